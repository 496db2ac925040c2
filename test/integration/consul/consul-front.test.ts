import { EventEmitter } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { expect, it } from 'vitest';
import { nextTurn } from '../../../src/base/clock.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { ConsulFront, type ConsulOptions } from '../../../src/consul/consul-front.ts';
import type { Page } from '../../../src/http/routes.ts';
import { ReplicaDouble } from '../../kit/doubles/replica-double.ts';

function fronted(): { readonly front: ConsulFront; readonly replica: ReplicaDouble } {
  const replica = Object.assign(new ReplicaDouble(), { onReplaced: () => undefined });
  const front = new ConsulFront({
    replica,
    clock: replica.clock,
    waitingMax: 2,
    datacenter: 'dc1',
    clusters: { isRemote: () => false },
    access: { check: () => undefined, sees: () => true },
    counts: { follow: () => () => undefined },
    callerOf: () => Promise.resolve({}),
  } as unknown as ConsulOptions);
  return { front, replica };
}

function ask(front: ConsulFront, query: string, socket = new EventEmitter()): Promise<Page> {
  return front.answer({ url: `/v1/catalog/services${query}`, method: 'GET', headers: {}, socket } as IncomingMessage);
}

it('refuses a waiting query above the maximum, until another one has ended', async () => {
  const { front, replica } = fronted();
  const first = await ask(front, '');
  const index = first.headers?.['X-Consul-Index'];
  const waiting = [ask(front, `?index=${index}&wait=1s`), ask(front, `?index=${index}&wait=1s`)];
  const refused = await ask(front, '');
  expect(refused).toMatchObject({ status: 429, body: expect.stringContaining('2 waiting queries') as string });
  replica.clock.advance(1_000);
  for (const { status } of await Promise.all(waiting)) expect(status).toBe(200);
  expect(await ask(front, '')).toMatchObject({ status: 200 });
});

it('takes a client that leaves while it waits for no error', async () => {
  const { front } = fronted();
  const { headers } = await ask(front, '');
  const socket = new EventEmitter();
  const waiting = ask(front, `?index=${headers?.['X-Consul-Index']}&wait=1s`, socket);
  await nextTurn(new SystemClock());
  socket.emit('close');
  expect(await waiting).toMatchObject({ body: '' });
});

import { getEventListeners } from 'node:events';
import { createServer } from 'node:http';
import { setImmediate } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

let client: RollcallClient;
let controller: AbortController;
beforeEach(async () => {
  client = newClient({ servers: await deadAddress() });
  controller = new AbortController();
});

describe('an aborted signal', () => {
  it('ends a call at once, with its reason as the cause', async () => {
    const { signal } = controller;
    const calls = [
      client.discover({ service: 'web', signal }),
      client.discoverStream({ service: 'web', signal }),
      client.register({ instance: { service: 'web', endpoints: [{ port: 1 }] }, lifetime: { ttlMs: 1_000 }, signal }),
      client.cluster.members({ signal }),
      client.openSession().deregister({ service: 'web', id: 'web-1' }, { signal }),
    ].map((call) => call.catch((error: unknown) => error));
    const cause = new Error('not needed any more');
    controller.abort(cause);
    for (const error of await Promise.all(calls)) expect(error).toMatchObject({ reason: 'CANCELLED', cause });
  });

  it('prevents new calls', async () => {
    controller.abort();
    const call = client.status({ signal: controller.signal });
    await expect(call).rejects.toMatchObject({ reason: 'CANCELLED', mayHaveApplied: false });
  });

  it('closes the resources that the method opened', async () => {
    const { signal } = controller;
    const next = client.watch({ signal }).next();
    const session = client.openSession({ signal });
    const keeper = client.keepAlive({ signal, leaseIds: [1] });
    controller.abort();
    await expect(next).resolves.toEqual({ done: true, value: undefined });
    expect([session.state, keeper.size]).toEqual(['ended', 0]);
    await expect(client.watch({ signal }).next()).resolves.toMatchObject({ done: true });
  });
});

it.each<[string, (signal: AbortSignal) => Promise<unknown>]>([
  ['a lock', (signal) => client.lock('jobs', { signal })],
  ['a settings view', (signal) => client.config.view({ parse: (values) => values, signal })],
  ['a first fetch', (signal) => client.fetch('web', '/', { signal })],
  ['a backup', (signal) => client.cluster.backup({ signal }).next()],
])('keeps nothing on the signal of %s that has ended', async (_, start) => {
  const listeners = () => getEventListeners(controller.signal, 'abort').length;
  const ended = start(controller.signal).catch((error: unknown) => error);
  await expect.poll(listeners).toBe(1);
  client.close();
  expect(await ended).toMatchObject({ reason: 'CLOSED' });
  await expect.poll(listeners).toBe(0);
});

// A rejection would end a released program that has `ready().then(...)` without an error handler.
it.each<[string, (resolver: { close(): void }) => void]>([
  ['itself', (resolver) => resolver.close()],
  ['its client', () => client.close()],
  ['its signal', () => controller.abort()],
])('does not reject the wait for a resolver that is closed by %s', async (_, close) => {
  const resolver = client.resolver('web', { signal: controller.signal });
  const ready = resolver.ready();
  close(resolver);
  await expect.poll(() => getEventListeners(controller.signal, 'abort')).toEqual([]);
  expect(await Promise.race([ready, setImmediate('pending')])).toBe('pending');
});

it('rejects a fetch after the client has closed', async () => {
  await expect(client.fetch('web', '/', { signal: AbortSignal.timeout(1) })).rejects.toThrow('timeout');
  client.close();
  await setImmediate();
  for (const service of ['web', 'api']) {
    await expect(client.fetch(service, '/')).rejects.toMatchObject({ reason: 'CLOSED' });
  }
});

it('ends the wait for a server to listen when the client closes', async () => {
  const registered = client.registerServer(createServer(), { service: 'web' });
  client.close();
  await expect(registered).rejects.toMatchObject({ reason: 'CLOSED' });
});

it.each([false, true])('ends a waiting settings watch by return or throw (allowStale: %s)', async (allowStale) => {
  const open = () => client.config.watch({ allowStale, signal: controller.signal });
  const [returned, thrown] = [open(), open()];
  const waiting = Promise.all([returned.next(), thrown.next()]);
  await returned.return?.();
  await expect(thrown.throw?.(new Error('stop'))).rejects.toThrow('stop');
  expect(await waiting).toMatchObject([{ done: true }, { done: true }]);
  expect(getEventListeners(controller.signal, 'abort')).toEqual([]);
});

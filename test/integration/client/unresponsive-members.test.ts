// Members that are powered off or stalled, which only a timeout can detect.
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import { clientLimits } from '../../../src/client/limits.ts';
import { VirtualClock } from '../../kit/cluster/virtual-clock.ts';
import { deadAddress, FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { QuietPort } from '../../kit/doubles/quiet-port.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { newClient } from '../../kit/support/client/new-client.ts';
import { member, snapshot, steps, take } from '../../kit/support/client/watch-harness.ts';

const ports: QuietPort[] = [];
const clock = new VirtualClock();
cleanUp(() => clock.stop());
/** Only sockets to this test's port; other test files share the process. */
let sockets: Socket[] = [];
const onSocket = (message: unknown): void => {
  const { socket } = message as { readonly socket: Socket };
  socket.once('connectionAttempt', (host: string, port: number) => {
    if (ports.some(({ address }) => address === `${host}:${port}`)) sockets.push(socket);
  });
};

beforeEach(() => {
  sockets = [];
  subscribe('net.client.socket', onSocket);
});
afterEach(() => void unsubscribe('net.client.socket', onSocket));

async function quiet(kind: 'mute' | 'off'): Promise<string> {
  const port = await QuietPort[kind]();
  ports.push(port);
  return port.address;
}

function client(servers: readonly string[], options: Partial<ClientOptions> = {}): RollcallClient {
  return newClient({ spread: false, ...options, servers });
}

describe.each(['mute', 'off'] as const)('close() of a client whose member is %s', (kind) => {
  it.each([
    ['a call', (made: RollcallClient) => made.discover({ service: 'web' })],
    ['a watch', (made: RollcallClient) => made.watch().next()],
    ['a session', async (made: RollcallClient) => void made.openSession()],
    ['a keeper of leases', async (made: RollcallClient) => void made.keepAlive({ leaseIds: [1] })],
    ['a report of one member', (made: RollcallClient, address: string) => made.statusOf(address)],
  ])('closes the socket of %s', async (_, use) => {
    const address = await quiet(kind);
    const made = client([address]);
    const used = use(made, address).catch(() => undefined);
    await until(() => sockets.length > 0, 'a connection is tried');
    made.close();
    await used;
    const open = (): number => sockets.filter(({ destroyed }) => !destroyed).length;
    await expect.poll(open).toBe(0);
  });
});

describe('a client whose member was off for a while', () => {
  it('opens a new connection, since the kernel backs off its connect retries', async () => {
    const address = await quiet('off');
    const made = client([address], { attemptTimeoutMs: clientLimits.connectMsMax + 100 });
    void made.discover({ service: 'web' }).catch(() => undefined);
    await until(() => sockets.length > 1, 'another connection');
    expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, false]);
  });
});

describe('a client whose member restarts', () => {
  it.each(['127.0.0.1', 'localhost'])('reconnects to %s on the first call after each restart', async (host) => {
    const port = Number((await deadAddress()).split(':')[1]);
    const made = client([`${host}:${port}`], { failFast: true });
    for (let returns = 0; returns < 2; returns++) {
      for (let i = 0; i < 4; i++) {
        await expect(made.status()).rejects.toBeInstanceOf(ClientError);
        await sleep(clientLimits.reconnectMsMin);
      }
      const back = await FakeMember.start({ unary: () => v1.StatusResponse.encode({}) }, port);
      await expect(made.status().finally(() => back.kill())).resolves.toBeDefined();
    }
  });
});

describe('a watch whose first member is unresponsive', () => {
  it.each(['mute', 'off'] as const)('starts on the next member: %s', async (kind) => {
    const address = await quiet(kind);
    const good = await member((_, send) => send(snapshot(5, '1')));
    const watch = client([address, good.address], { clock }).watch();
    expect(steps(await clock.advanceDuring(take(watch, 1)))).toEqual(['snapshot 0-5']);
  });
});

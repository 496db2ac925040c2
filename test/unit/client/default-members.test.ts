import { afterEach, expect, it, vi } from 'vitest';
import type { Random } from '../../../src/base/random.ts';
import { localServers } from '../../../src/client/connection/addresses.ts';
import type { Connect } from '../../../src/client/connection/channel.ts';
import { RollcallClient } from '../../../src/client/client.ts';

afterEach(() => vi.unstubAllEnvs());

/** Always draws the last one. */
const random: Random = { below: (_, bound) => bound - 1, bytes: (_, length) => new Uint8Array(length) };

/** The addresses in the order in which a client with this environment tries them. */
async function asked(servers: string): Promise<string[]> {
  vi.stubEnv('ROLLCALL_SERVER', servers);
  const addresses: string[] = [];
  const connect: Connect = (address) => {
    addresses.push(address);
    throw new Error('this test needs no connection');
  };
  const client = new RollcallClient({ connect, random, callTimeoutMs: 100 });
  await client.status().catch(() => undefined);
  client.close();
  return addresses;
}

it('all clients try the same default address first, since two local clusters may be running', async () => {
  expect((await asked(''))[0]).toBe('127.0.0.1:7400');
  expect((await asked(localServers))[0]).toBe('127.0.0.1:7400');
});

it('clients spread across explicitly configured servers', async () => {
  expect((await asked('a:1,b:1,c:1'))[0]).not.toBe('a:1');
});

// 100,000 leases expire within a moment under `fail-open full`. ROLLCALL_SCALE=0.02 shrinks the run for debugging.
import { createServer } from 'node:net';
import { expect, it, vi } from 'vitest';
import { stateMachineLimits } from '../../../src/core/state-machine/types.ts';
import { productDefaults, startCluster } from '../../kit/cluster/test-cluster.ts';
import { listen } from '../../kit/fixtures/servers.ts';

const scale = Number(process.env['ROLLCALL_SCALE'] ?? 1);
const services = Array.from({ length: Math.ceil(500 * scale) }, (_, i) => `s${i}`);
const instancesPerService = 200;
const leases = services.length * instancesPerService;
/** The time for all registrations. Every lease ends when it is over. */
const setupMs = 30_000 + 150_000 * scale;
const polling = { timeout: 600_000, interval: 2_000 };

/** A port that passes TCP checks. */
function openPort(): Promise<number> {
  return listen(createServer((socket) => socket.on('error', () => undefined).resume()));
}

it(`${leases} leases that expire together cause no election`, { timeout: 1_500_000 }, async () => {
  const cluster = await startCluster({ size: 3, processes: true, configuration: productDefaults });
  // With the library's own timeout.
  const client = cluster.client({ namespace: 'default', callTimeoutMs: undefined });
  await client.setPolicy('*', { failOpen: 'full' });
  const ports = await Promise.all(Array.from({ length: instancesPerService }, openPort));
  const endMs = performance.now() + setupMs;
  for (const service of services) {
    const lifetime = { ttlMs: Math.round(endMs - performance.now()) };
    const register = (port: number): Promise<unknown> => {
      const endpoints = [{ name: 'main', protocol: 'tcp', address: '127.0.0.1', port }];
      return client.register({ instance: { service, id: `i${port}`, endpoints }, lifetime });
    };
    await Promise.all(ports.map(register));
  }
  const counts = async (): Promise<number[]> =>
    Array.from((await cluster.statuses()).values(), (status) => status.instances);
  const { term } = await cluster.whole(60_000);
  expect(Math.max(...(await counts()))).toBe(leases);

  await vi.waitFor(async () => expect(await counts()).toEqual([0, 0, 0]), polling);
  process.stdout.write(`all had expired ${Math.round(performance.now() - endMs)} ms after their deadline\n`);
  await vi.waitFor(async () => {
    let missing = 0;
    for (const service of services) {
      const { expiry } = await client.explain(service);
      expect(expiry?.instances.filter(({ called, state }) => !called || state !== 'passing')).toEqual([]);
      missing += expiry?.missing ?? 0;
    }
    expect(missing).toBe(Math.min(leases, stateMachineLimits.missingMax));
  }, polling);
  expect((await cluster.whole(60_000)).term).toBe(term);
  await cluster.converged(60_000);
});

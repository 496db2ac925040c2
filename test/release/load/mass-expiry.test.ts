// 100,000 leases expire within a moment under `fail-open full`. ROLLCALL_SCALE=0.02 shrinks the run for debugging.
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { stateMachineLimits } from '../../../src/core/state-machine/types.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';

const scale = Number(process.env['ROLLCALL_SCALE'] ?? 1);
const services = Array.from({ length: Math.ceil(500 * scale) }, (_, i) => `s${i}`);
const instancesPerService = 200;
const leases = services.length * instancesPerService;
/** The time for all registrations. Every lease ends when it is over. */
const setupMs = 30_000 + 150_000 * scale;
const polling = { timeout: 600_000, interval: 2_000 };

/** A port that passes TCP checks. */
async function listen(): Promise<number> {
  const server = createServer((socket) => socket.on('error', () => undefined).resume());
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

it(`${leases} leases that expire together cause no election`, { timeout: 1_500_000 }, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-expiry-'));
  const cluster = new Cluster({ directory, members: await planMembers(3, true) });
  const client = new RollcallClient({ servers: cluster.clientAddresses, namespace: 'default' });
  onTestFinished(async () => {
    client.close();
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }, 60_000);
  cluster.startAll();
  await cluster.whole(60_000);
  await vi.waitFor(() => client.setPolicy('*', { failOpen: 'full' }), 60_000);
  const ports = await Promise.all(Array.from({ length: instancesPerService }, listen));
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

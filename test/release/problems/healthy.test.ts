import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { range, Tasks } from '../../../scripts/bench/fleet/tasks.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { sleep } from '../../kit/fixtures/waiting.ts';

const services = ['web', 'cart', 'pay'];
const random = new SeededRandom(1);

/** An instance with a long tail of latency and a rare error. Returns the function that retires it. */
async function startInstance(client: RollcallClient, service: string, slot: number, version: string) {
  const server = createServer((_request, response) => {
    const draw = random.below('call', 1_000);
    setTimeout(() => response.writeHead(draw === 0 ? 500 : 200).end(), draw < 30 ? 400 : 30 + (draw % 30));
  }).listen(0, '127.0.0.1');
  // `cart` keeps its ids, like a StatefulSet.
  const id = service === 'cart' && slot < 3 ? `cart-${slot}` : `${service}-${version}-${slot}`;
  const registration = await client.registerServer(server, {
    service,
    id,
    version,
    zone: `zone-${slot % 3}`,
    check: { kind: 'tcp' },
  });
  return async () => {
    await registration.retire();
    await once(server.close(), 'close');
  };
}

it('half an hour of deployments, canaries, drains and new leaders raises no problem', {
  timeout: 3_600_000,
}, async () => {
  const cluster = await startCluster({ size: 3, processes: true, configuration: 'auth: { administrators: [] }' });
  // With the library's own timeout.
  const client = cluster.client({ callTimeoutMs: undefined });
  const tasks = new Tasks();
  const running = new Map<string, () => Promise<void>>();
  onTestFinished(async () => {
    await tasks.stop();
    await Promise.all(Array.from(running.values(), (retire) => retire()));
  });
  const run = async (line: string, thenSeconds: number) => {
    await cluster.must(line);
    await sleep(thenSeconds * 1_000);
  };
  const deploy = async (service: string, slot: number, version: string) => {
    await running.get(service + slot)?.();
    running.set(service + slot, await startInstance(client, service, slot, version));
  };
  for (const service of services) {
    for (const slot of range(3)) await deploy(service, slot, 'v1');
    tasks.every(8, async () => (await client.fetch(service, '/')).text());
  }
  for (let release = 2, endMs = performance.now() + 1_800_000; performance.now() < endMs; release++) {
    const version = `v${release}`;
    for (const service of services) {
      await run(`route ${service} ${version}=10`, 5);
      await deploy(service, 3, version);
      await sleep(60_000);
      await run(`route ${service} --remove`, 0);
      for (const slot of range(3)) await deploy(service, slot, version).then(() => sleep(10_000));
      await run(`drain ${service} --zone zone-1 --wait 30s`, 70);
      await run(`drain ${service} --zone zone-1 --undo`, 20);
      expect(await client.problems()).toMatchObject({ problems: [], gaps: [] });
    }
    // An upgrade of the members. Ended problems stay listed, so none can slip through between two looks.
    for (const id of 'abc') {
      await cluster.kill(id, 'SIGTERM');
      cluster.start(id);
      await cluster.whole();
      await sleep(10_000);
    }
  }
  expect(await client.problems()).toMatchObject({ problems: [], gaps: [] });
  expect([...tasks.failures]).toEqual([]);
});

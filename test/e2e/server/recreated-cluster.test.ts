import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import type { Watch } from '../../../src/client/watch/watch.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';

const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 80 }];

/** Reads until `id` has come; resolves with the kinds of what was read. */
async function readUntil(watch: Watch, id: string): Promise<string[]> {
  const kinds: string[] = [];
  while (!watch.instances.has(`web/${id}`)) {
    const { value } = await watch.next();
    kinds.push(value?.kind ?? 'done');
  }
  return kinds;
}

it('notifies watches, sessions and leases when their cluster is recreated at the same addresses', async () => {
  const cluster = await startCluster();
  const client = cluster.client();
  const register = (id: string) =>
    client.register({ instance: { service: 'web', id, endpoints }, lifetime: { persistent: true } });
  /** Starts a lasting command, and returns a function that reads its output. */
  const running = (command: string) => {
    const run = cluster.startCli(command);
    cleanUp(() => {
      run.interrupt();
      return run.exitCode;
    });
    return () => run.stdout() + run.stderr();
  };
  for (const id of ['old-1', 'old-2', 'old-3']) await register(id);
  const watch = client.watch({ service: 'web' });
  expect(await readUntil(watch, 'old-3')).toEqual(['snapshot']);
  const { clusterId, revision } = watch;
  // Sessions and leases count from 1 in every cluster.
  const one = cluster.client().openSession({ ttlMs: 30_000 });
  await one.register({ service: 'kept', id: 'one', endpoints });
  await cluster.client().openSession({ ttlMs: 30_000 }).register({ service: 'kept', id: 'two', endpoints });
  const watching = running('watch web');
  const serving = running('run run --id run-1 --endpoint main=http://127.0.0.1:80 --no-wait -- sleep 300');
  await expect.poll(serving).toContain('registered run/run-1');
  await expect.poll(watching).toContain('3 instances there');
  const { leaseId } = await client.grantLease({ ttlMs: 30_000 });
  const lost = new Promise<number>((onLost) => void client.keepAlive({ leaseIds: [leaseId], onLost }));
  await cluster.kill('a', 'SIGTERM');
  rmSync(cluster.dataDirectoryOf('a'), { recursive: true });

  cluster.start('a');
  await cluster.ready();
  // The clients back off, and renew every ten seconds.
  await cluster.clock.advance(10_000);
  for (const id of ['new-1', 'new-2', 'new-3', 'new-4']) await register(id);
  expect((await readUntil(watch, 'new-4'))[0]).toBe('reset');
  expect([...watch.instances.keys()]).toEqual(['web/new-1', 'web/new-2', 'web/new-3', 'web/new-4']);
  expect(watch.clusterId).not.toBe(clusterId);

  expect(await lost).toBe(leaseId);
  const present = async () => (await client.discover({ service: 'kept' })).instances.map(({ id }) => id);
  await expect.poll(present).toEqual(['one', 'two']);
  await one.close();
  expect(await present()).toEqual(['two']);
  await expect.poll(serving).toContain('registered run/run-1 again');
  await expect.poll(watching).toContain('a new cluster');

  const resumed = client.watch({ service: 'web', since: revision, clusterId });
  expect(await readUntil(resumed, 'new-4')).toEqual(['reset']);
  expect([...resumed.instances.keys()]).toEqual([...watch.instances.keys()]);
});

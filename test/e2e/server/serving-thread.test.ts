// A member with a memory budget runs in a worker thread, and must behave like any other process.
import { expect, it } from 'vitest';
import { planCluster, startCluster } from '../../kit/cluster/test-cluster.ts';

const mib = 1024 * 1024;
const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 80 }];

const budget = (size: string): string => `limits:\n  memoryBytes: ${size}`;

async function startMember(memory: string, nodeFlags: readonly string[] = []) {
  const cluster = await planCluster({ processes: true, configuration: budget(memory) });
  cluster.start('a', [], nodeFlags);
  return { cluster, status: await cluster.ready(), log: () => cluster.logOf('a') };
}

it('ignores SIGHUP, and stops cleanly at SIGTERM', async () => {
  const { cluster, log, status } = await startMember('512 MiB');
  expect(Number(status.memoryBudgetBytes)).toBe(512 * mib);
  cluster.signal('a', 'SIGHUP');
  await expect.poll(log).toContain('SIGHUP');
  expect(await cluster.kill('a', 'SIGTERM')).toBe(0);
  expect(log()).toContain('"msg":"stopped"');
});

it('rejects growth before a heap that is smaller than the budget runs out, and starts again', async () => {
  const flags = ['--max-old-space-size=96'];
  const { cluster } = await startMember('2 GiB', flags);
  // Too short for the retry that a full cluster suggests.
  const client = cluster.client({ callTimeoutMs: 4_900 });
  let [count, rejection] = [0, ''];
  while (count < 100_000 && !rejection.includes('memory budget') && cluster.isRunning('a')) {
    const instances = Array.from({ length: 500 }, () => ({
      service: `s${count++}`,
      id: 'one',
      endpoints,
    }));
    rejection = await client.batchRegister({ instances, lifetime: { persistent: true } }).then(() => '', String);
  }
  expect(rejection).toContain('memory budget');
  await cluster.kill('a', 'SIGKILL');
  cluster.start('a', [], flags);
  expect(Number((await cluster.whole()).instances)).toBeGreaterThan(5_000);
});

it('restarts within its process if a snapshot does not fit beside its state', async () => {
  const cluster = await startCluster({ size: 3, processes: true, configuration: 'storage: { logKeepBytes: 1 MiB }' });
  const client = cluster.client({ servers: cluster.clientAddresses.slice(0, 2) });
  const write = async (prefix: string, count: number): Promise<void> => {
    for (let i = 0; i < count; i++) await client.config.put(`${prefix}${i}`, Buffer.alloc(500_000, i));
  };
  await write('a', 110);
  await cluster.whole();
  await cluster.kill('c', 'SIGTERM');
  // More than the log that the others keep.
  await write('b', 70);
  await expect.poll(() => cluster.logOf('a')).toContain('dropped a log prefix');
  // Only now, since the capacity of a stopped voter would limit the writes for a minute.
  cluster.reconfigure('c', budget('256 MiB'));
  cluster.start('c');
  const pid = cluster.pidOf('c');
  await cluster.converged();
  expect(cluster.logOf('c')).toContain('restarts to load the snapshot');
  expect(cluster.pidOf('c')).toBe(pid);
});

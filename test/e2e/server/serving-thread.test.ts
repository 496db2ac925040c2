// A member with a memory budget runs in a worker thread, and must behave like any other process.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';

const mib = 1024 * 1024;
const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 80 }];

const budget = (size: string): string => `limits:\n  memoryBytes: ${size}\nchecks:\n  networks: [127.0.0.0/8]`;

/** Plans the members a, b and so on, each with these lines of configuration. */
async function newCluster(configurations: readonly string[]): Promise<Cluster> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-serving-thread-'));
  const members = await planMembers(configurations.length);
  const configuration = new Map(members.map(({ id }, i) => [id, configurations[i] ?? '']));
  const cluster = new Cluster({ directory, members, configuration });
  onTestFinished(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  });
  return cluster;
}

async function startMember(memory: string, nodeFlags: readonly string[] = []) {
  const cluster = await newCluster([budget(memory)]);
  cluster.start('a', [], nodeFlags);
  return { cluster, status: await cluster.whole(60_000), log: () => readFileSync(cluster.logFileOf('a'), 'utf8') };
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
  const client = new RollcallClient({ servers: cluster.clientAddresses, callTimeoutMs: 4_900 });
  onTestFinished(() => client.close());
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
  expect(Number((await cluster.whole(60_000)).instances)).toBeGreaterThan(5_000);
});

it('restarts within its process if a snapshot does not fit beside its state', { timeout: 400_000 }, async () => {
  const shortLog = 'storage:\n  logKeepBytes: 1 MiB';
  const cluster = await newCluster([shortLog, shortLog, budget('256 MiB')]);
  cluster.start('a');
  cluster.start('b');
  cluster.start('c');
  await cluster.whole(60_000);
  const client = new RollcallClient({ servers: cluster.clientAddresses.slice(0, 2), callTimeoutMs: 120_000 });
  onTestFinished(() => client.close());
  const write = async (prefix: string, count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      // The capacity of a stopped voter counts for a minute, which is longer than the client retries.
      await vi.waitFor(() => client.config.put(`${prefix}${i}`, Buffer.alloc(500_000, i)), 180_000);
    }
  };
  await write('a', 110);
  await cluster.whole(120_000);
  await cluster.kill('c', 'SIGTERM');
  // More than the log that the others keep.
  await write('b', 70);
  await expect.poll(() => readFileSync(cluster.logFileOf('a'), 'utf8')).toContain('dropped a log prefix');
  cluster.start('c');
  const pid = cluster.pidOf('c');
  await cluster.converged(120_000);
  expect(readFileSync(cluster.logFileOf('c'), 'utf8')).toContain('restarts to load the snapshot');
  expect(cluster.pidOf('c')).toBe(pid);
});

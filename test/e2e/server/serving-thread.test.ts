// A member with a memory budget runs in a worker thread, and must behave like any other process.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { planMembers, ProcessCluster } from '../../kit/processes/process-cluster.ts';

const mib = 1024 * 1024;
const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 80 }];

async function startMember(memory: string, nodeFlags: readonly string[] = []) {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-serving-thread-'));
  const extraConfiguration = `limits:\n  memoryBytes: ${memory}\nchecks:\n  networks: [127.0.0.0/8]`;
  const cluster = new ProcessCluster({ directory, members: await planMembers(1), extraConfiguration });
  onTestFinished(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  });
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

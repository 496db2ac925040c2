import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { fillLarge } from '../../kit/processes/large-state.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { launcher } from '../../kit/processes/launcher.ts';

const mib = 1024 * 1024;

it('saves and verifies a large backup in about the memory of an empty one', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-snapshot-'));
  const cluster = new Cluster({ directory, members: await planMembers(1) });
  onTestFinished(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  });
  cluster.startAll();
  await cluster.whole(60_000);
  const [file, probe] = [join(directory, 'backup'), join(directory, 'probe.cjs')];
  // Unlike `maxRSS`, samples do not include the peak of the parent process.
  const script = `let peak = 0;
    const sample = () => (peak = Math.max(peak, process.memoryUsage.rss()));
    setInterval(sample, 5).unref();
    process.on('exit', () => process.stdout.write('peak ' + sample()));`;
  writeFileSync(probe, script);
  const peakOf = async (...args: string[]): Promise<number> => {
    const line = ['--require', probe, launcher, '--server', cluster.clientAddresses.join(), 'snapshot', ...args];
    const { stdout } = await promisify(execFile)(process.execPath, line);
    return Number(/peak (\d+)/.exec(stdout)?.[1]);
  };
  const empty = await peakOf('save', file);
  await fillLarge(cluster, 4_000);
  expect((await peakOf('save', file, '--force')) - empty).toBeLessThan(32 * mib);
  expect((await peakOf('verify', file)) - empty).toBeLessThan(24 * mib);
  expect(statSync(file).size).toBeGreaterThan(50 * mib);
});

import { execFile } from 'node:child_process';
import { statSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { fillLarge } from '../../kit/cluster/large-state.ts';
import { launcher } from '../../kit/processes/launcher.ts';

const mib = 1024 * 1024;

it('saves and verifies a large backup in about the memory of an empty one', async () => {
  // The large state would stay in the heap of this worker.
  const cluster = await startCluster({ processes: true });
  const file = cluster.scratch.file('backup');
  // Unlike `maxRSS`, samples do not include the peak of the parent process.
  const script = `let peak = 0;
    const sample = () => (peak = Math.max(peak, process.memoryUsage.rss()));
    setInterval(sample, 5).unref();
    process.on('exit', () => process.stdout.write('peak ' + sample()));`;
  const probe = cluster.scratch.write('probe.cjs', script);
  const peakOf = async (...args: string[]): Promise<number> => {
    const line = ['--require', probe, launcher, '--server', cluster.servers, 'snapshot', ...args];
    const { stdout } = await promisify(execFile)(process.execPath, line);
    return Number(/peak (\d+)/.exec(stdout)?.[1]);
  };
  const empty = await peakOf('save', file);
  await fillLarge(cluster, 4_000);
  expect((await peakOf('save', file, '--force')) - empty).toBeLessThan(32 * mib);
  expect((await peakOf('verify', file)) - empty).toBeLessThan(24 * mib);
  expect(statSync(file).size).toBeGreaterThan(50 * mib);
});

import { describe, expect, it } from 'vitest';
import { Scratch } from '../../../kit/fixtures/scratch.ts';
import { eventually, sleep } from '../../../kit/fixtures/waiting.ts';
import type { SeedReport, SeedRun } from '../../../kit/simulator/run/run-seed.ts';
import { SeedPool, reportCpuTime } from '../../../kit/simulator/run/seed-pool.ts';

/**
 * A fake worker: exits on seed 2, is killed on 3, stalls on 4, spins on 5, is slow as on a busy machine on 6, and
 * echoes all other seeds.
 */
const worker = `
  process.on('disconnect', () => process.exit(0));
  process.on('message', async ({ seed, profile }) => {
    if (seed === 2) process.exit(7);
    if (seed === 3) process.kill(process.pid, 'SIGKILL');
    if (seed === 4) for (;;);
    for (let i = 1; seed === 5 || (seed === 6 && i < 8); i++) {
      await new Promise((resolve) => setTimeout(resolve, 300));
      process.send({ kind: 'busy', cpuMs: (seed === 5 ? 300 : 30) * i });
    }
    process.send({ kind: 'report', report: { seed, profile, traceHash: String(process.pid) } });
  });
  process.send({ kind: 'ready' });
`;

function poolOf(seeds: readonly number[], text: string, onReport: (report: SeedReport) => void = () => undefined) {
  const script = new Scratch().write('worker.mjs', text);
  const left = seeds.map((seed): SeedRun => ({ seed, profile: 'mixed' }));
  const reports: SeedReport[] = [];
  const pool = new SeedPool({
    script,
    workers: 2,
    next: () => left.shift(),
    onReport: (report) => {
      reports.push(report);
      onReport(report);
    },
    seedMsMax: 1_500,
  });
  return { pool, reports, left };
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

describe('the pool of workers', () => {
  it('reports a seed that exits, kills or hangs its worker as a violation, and continues', async () => {
    const { pool, reports } = poolOf([1, 2, 3, 4, 5, 6, 7], worker);
    await pool.run();
    const told = reports
      .toSorted((one, other) => one.seed - other.seed)
      .map(({ seed, breach }) => (breach === undefined ? `${seed}` : `${seed} ${breach.checker}: ${breach.text}`));
    expect(told).toEqual([
      '1',
      '2 worker: the run has ended its process with 7',
      '3 worker: the run has ended its process with SIGKILL',
      '4 worker: the run made no progress for 1500 ms',
      '5 worker: the run has not ended in 1500 ms of processor time',
      '6',
      '7',
    ]);
  });

  it('gets CPU reports from a busy worker, but not from an idle one', async () => {
    const told: number[] = [];
    const stop = reportCpuTime((cpuMs) => told.push(cpuMs), 50);
    await eventually(() => {
      for (const endMs = performance.now() + 10; performance.now() < endMs;);
      expect(told.length).toBeGreaterThan(1);
    });
    const { length } = told;
    await sleep(500);
    stop();
    expect(told.length).toBeLessThan(length + 5);
    expect(told).toEqual(told.toSorted((one, other) => one - other));
  });

  it('ends its workers and takes no more seeds when stopped', async () => {
    const { pool, reports, left } = poolOf(
      Array.from({ length: 1_000 }, (_, i) => i + 10),
      worker,
      () => pool.stop(),
    );
    await pool.run();
    expect(reports.length).toBe(1);
    expect(left.length).toBeGreaterThan(900);
    expect(reports.filter(({ traceHash }) => isRunning(Number(traceHash)))).toEqual([]);
  });

  it('rejects if a worker cannot start', async () => {
    const { pool } = poolOf([1], 'process.exit(3);');
    await expect(pool.run()).rejects.toThrow('a worker has ended its process with 3 before its first seed');
  });
});

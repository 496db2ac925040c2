import { describe, expect, it } from 'vitest';
import { ThroughputTracker } from '../../../kit/chaos/run/throughput-tracker.ts';
import type { RunResult } from '../../../kit/chaos/run/types.ts';
import { htmlReport } from '../../../kit/chaos/report/html-report.ts';
import { summarize } from '../../../kit/chaos/report/summary.ts';
import { table, textReport, timeline, verdictLine } from '../../../kit/chaos/report/text-report.ts';

const fault = { name: 'kill-one', text: 'kill -9 a', recoveryMs: 300, rateBefore: 150, evidence: '<a> ran no more' };

function result(unavailableMs: number, fields: Partial<RunResult> = {}): RunResult {
  return {
    plan: { seed: 1, members: 3, faults: ['kill-one'], actionsPerSecond: 200 },
    place: 'processes',
    formMs: 1_000,
    durationMs: 10_000,
    faults: [{ ...fault, beginMs: 4_000, healMs: 5_000, unavailableMs, unavailableFromMs: 4_000, begunMeanwhile: 9 }],
    operations: { ok: 90, refused: 10, failed: 3, unknown: 1 },
    watchSteps: 5,
    startsMs: [400, 600, 900],
    voidBecause: '',
    violations: [],
    undecided: '',
    slices: [
      { atMs: 0, begun: 12, ok: 10, writes: 5, failed: 0, unknown: 0 },
      { atMs: 100, begun: 24, ok: 20, writes: 9, failed: 1, unknown: 1 },
    ],
    history: [],
    usage: { residentBytes: [1, 2], handles: [3, 4] },
    ...fields,
  };
}

describe('the summary of runs', () => {
  it('passes without violations, and reports write downtime', () => {
    const summary = summarize([result(100), result(300), result(200)]);
    expect(summary).toMatchObject({ isGood: true, runs: 3, operations: 300 });
    expect(summary.kinds).toMatchObject([{ name: 'kill-one', count: 3, unavailableMs: { p50: 200, p99: 300 } }]);
    expect(table(summary)).toContain('| kill-one | 3 | 200 | 300 | 300 | 300 |');
    expect(verdictLine(summary)).toMatch(/^GOOD: 3 runs, 0 violations, 0 void.* 1 MiB and 1 handles/);
    expect(verdictLine(summary)).toContain('members start in 600 ms (p50) and 900 ms (p99)');
  });

  it('fails on a violation, or if more than 5% of runs are inconclusive', () => {
    const bad = result(1, { violations: [{ checker: 'reads', text: 'old' }] });
    expect(summarize([result(1), bad]).isGood).toBe(false);
    const isVoid = result(1, { voidBecause: 'too slow' });
    const nineteen = Array.from({ length: 19 }, () => result(1));
    expect(summarize([...nineteen, isVoid]).isGood).toBe(true);
    expect(summarize([...nineteen.slice(1), isVoid])).toMatchObject({ isGood: false, voidRuns: 1 });
    expect(summarize([isVoid]).kinds).toEqual([]);
  });

  it('renders as text and as a self-contained page', () => {
    expect(timeline(result(1)).split('\n')).toEqual([
      expect.stringMatching(/^ {2}\|\+@ +\| one column 100 ms, @ is 200 operations\/s$/),
      `   ${' '.repeat(40)}${'^'.repeat(10)} kill-one`,
    ]);
    const page = htmlReport(summarize([result(1)]), [result(1)], 'npm run chaos');
    expect(page).toContain('&lt;a&gt; ran no more');
    expect(page).not.toMatch(/(?:src|href)=/);
  });

  it('allows a configurable share of inconclusive runs, but requires one valid run', () => {
    const [good, empty] = [result(100), result(100, { voidBecause: 'too slow' })];
    expect(summarize([good, empty]).isGood).toBe(false);
    expect(summarize([good, empty], 0.5).isGood).toBe(true);
    expect(summarize([empty, empty], 1).isGood).toBe(false);
  });

  it('lists the faults, environment and findings in the text report', () => {
    const results = [result(100), result(100, { violations: [{ checker: 'leases', text: 'ended early' }] })];
    const text = textReport(summarize(results), results, 'npm run chaos -- --minutes 1');
    expect(text).toMatch(/^npm run chaos -- --minutes 1\n\nNOT GOOD: 2 runs, 1 violations/);
    expect(text).toContain('run 1: 3 members, processes\n  kill-one: kill -9 a; <a> ran no more\n  |');
    expect(text).toContain('VIOLATION of leases: ended early');
  });
});

describe('throughput tracking', () => {
  it('finds the longest time without an acknowledged write', () => {
    const pace = new ThroughputTracker();
    const operation = { number: 1, client: 'x', startMs: 0, endMs: 1 };
    const action = { kind: 'deregister', key: 'k', incarnation: 0 } as const;
    const outcome = { kind: 'ok', revision: 1, member: 'a' } as const;
    for (const atMs of [100, 200, 900, 1_000]) {
      pace.see(atMs, { kind: 'invoked', operation: { ...operation, action, outcome: undefined } });
      pace.see(atMs, { kind: 'returned', operation: { ...operation, action, outcome } });
    }
    expect([pace.begun(100, 900), pace.begun(300, 900)]).toEqual([2, 0]);
    expect(pace.longestGap(250, 1_100)).toEqual({ fromMs: 200, ms: 700 });
    expect(pace.longestGap(1_000, 3_000)).toEqual({ fromMs: 1_000, ms: 2_000 });
    expect([pace.rate(0, 1_000), pace.writesSince(200), pace.writesSince(901)]).toEqual([3, 3, 1]);
  });
});

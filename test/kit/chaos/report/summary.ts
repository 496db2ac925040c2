import type { FaultResult, RunResult } from '../run/types.ts';

/** The default limit on the fraction of inconclusive (void) runs. */
export const voidShareMaxDefault = 0.05;

export interface KindSummary {
  readonly name: string;
  readonly count: number;
  readonly unavailableMs: { readonly p50: number; readonly p99: number };
  readonly recoveryMs: { readonly p50: number; readonly p99: number };
}

export interface Summary {
  readonly runs: number;
  readonly voidRuns: number;
  readonly violations: number;
  readonly undecided: number;
  readonly operations: number;
  /** The largest resource growth of any member during a run. */
  readonly grown: { readonly bytes: number; readonly handles: number };
  /** Time from process start until a member serves requests. */
  readonly startMs: { readonly p50: number; readonly p99: number };
  readonly kinds: readonly KindSummary[];
  /** True if there is no violation, at least one run is conclusive, and few enough are inconclusive. */
  readonly isGood: boolean;
}

export function summarize(results: readonly RunResult[], voidShareMax: number = voidShareMaxDefault): Summary {
  const voidOnes = results.filter(({ voidBecause }) => voidBecause !== '');
  // A run interrupted before its first fault counts as neither conclusive nor inconclusive.
  const counting = results.filter((result) => result.voidBecause === '' && result.faults.length > 0);
  const faults = counting.flatMap((result) => result.faults);
  const violations = results.reduce((sum, result) => sum + result.violations.length, 0);
  const voidRuns = voidOnes.length;
  return {
    runs: results.length,
    voidRuns,
    violations,
    undecided: results.filter(({ undecided }) => undecided !== '').length,
    operations: counting.reduce((sum, { operations }) => sum + operations.ok + operations.refused, 0),
    grown: {
      bytes: Math.max(0, ...results.map(({ usage }) => usage.residentBytes[1] - usage.residentBytes[0])),
      handles: Math.max(0, ...results.map(({ usage }) => usage.handles[1] - usage.handles[0])),
    },
    startMs: quantilesOf(counting.flatMap(({ startsMs }) => startsMs)),
    kinds: [...new Set(faults.map(({ name }) => name))].toSorted().map((name) => {
      return summaryOf(
        name,
        faults.filter((fault) => fault.name === name),
      );
    }),
    isGood: violations === 0 && counting.length > 0 && voidRuns <= voidShareMax * results.length,
  };
}

function summaryOf(name: string, faults: readonly FaultResult[]): KindSummary {
  return {
    name,
    count: faults.length,
    unavailableMs: quantilesOf(faults.map(({ unavailableMs }) => unavailableMs)),
    recoveryMs: quantilesOf(faults.map(({ recoveryMs }) => recoveryMs)),
  };
}

function quantilesOf(values: readonly number[]): KindSummary['recoveryMs'] {
  const sorted = values.toSorted((one, other) => one - other);
  return { p50: at(sorted, 0.5), p99: at(sorted, 0.99) };
}

function at(sorted: readonly number[], quantile: number): number {
  return Math.round(sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * quantile))] ?? 0);
}

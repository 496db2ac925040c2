import type { SeedReport, SeedRun } from './run-seed.ts';

export interface ShrinkOptions {
  readonly run: SeedRun;
  /** The numbers of the candidates to omit. Those that `run` already omits stay omitted. */
  readonly faults: readonly number[];
  readonly actions: readonly number[];
  /** Whether a run still violates the same guarantee. */
  readonly fails: (run: SeedRun) => Promise<boolean>;
  readonly onProgress: (text: string) => void;
  readonly runsMax: number;
}

/**
 * Omits as many faults and actions as possible while the same guarantee is still violated: halves first, then smaller
 * parts (delta debugging: Zeller, Hildebrandt 2002). Omissions do not change the remaining random draws.
 */
export async function shrink(options: ShrinkOptions): Promise<SeedRun> {
  const budget = { left: options.runsMax };
  const { run } = options;
  const { withoutFaults = [], withoutActions = [] } = run;
  const withFaults = options.faults.filter((one) => !withoutFaults.includes(one));
  const faults = await reduce('faults', withFaults, options, budget, (without) => ({
    ...run,
    withoutFaults: inOrder(withoutFaults, without),
  }));
  const lessFaults = { ...run, withoutFaults: inOrder(withoutFaults, faults) };
  const withActions = options.actions.filter((one) => !withoutActions.includes(one));
  const actions = await reduce('actions', withActions, options, budget, (without) => ({
    ...lessFaults,
    withoutActions: inOrder(withoutActions, without),
  }));
  return { ...lessFaults, withoutActions: inOrder(withoutActions, actions) };
}

function inOrder(before: readonly number[], more: readonly number[]): readonly number[] {
  return [...before, ...more].sort((one, other) => one - other);
}

/** Returns what can be left out of `all`. */
async function reduce(
  what: string,
  all: readonly number[],
  { fails, onProgress }: ShrinkOptions,
  budget: { left: number },
  withoutThese: (without: readonly number[]) => SeedRun,
): Promise<readonly number[]> {
  let kept = [...all];
  let parts = 2;
  const outside = (rest: readonly number[]): readonly number[] => all.filter((one) => !rest.includes(one));
  while (kept.length > 0 && parts <= 2 * kept.length && budget.left > 0) {
    const size = Math.ceil(kept.length / parts);
    let found = false;
    for (let at = 0; at < kept.length && budget.left > 0; at += size) {
      const rest = [...kept.slice(0, at), ...kept.slice(at + size)];
      budget.left--;
      if (!(await fails(withoutThese(outside(rest))))) continue;
      kept = rest;
      found = true;
      onProgress(`${kept.length} of ${all.length} ${what} are left`);
      break;
    }
    if (found) parts = Math.max(2, parts - 1);
    else if (size === 1) break;
    else parts = Math.min(kept.length, parts * 2);
  }
  return outside(kept);
}

export function sameViolation(report: SeedReport, checker: string): boolean {
  return report.breach?.checker === checker;
}

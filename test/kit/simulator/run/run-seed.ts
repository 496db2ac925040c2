import { SeededRandom } from '../../../../src/base/random.ts';
import type { Observer, RunView } from '../types.ts';
import { type ProfileName, planRun } from './profiles.ts';
import { type Violation, type RunReport, Simulation } from './simulation.ts';

/** Identifies a run: its seed, its profile, and the omitted faults and actions. */
export interface SeedRun {
  readonly seed: number;
  readonly profile: ProfileName;
  readonly withoutFaults?: readonly number[];
  readonly withoutActions?: readonly number[];
}

/** A report that passes between processes. */
export interface SeedReport {
  readonly seed: number;
  readonly profile: ProfileName;
  readonly breach: Violation | undefined;
  readonly virtualMs: number;
  readonly wallMs: number;
  readonly steps: number;
  readonly events: number;
  readonly operations: RunReport['operations'];
  readonly watchSteps: number;
  readonly faults: readonly (readonly [string, number])[];
  readonly situations: readonly string[];
  readonly traceHash: string;
  readonly undecided: string;
}

/** Runs one seed from its beginning to its end, or to its first violation. One at a time in a process. */
export async function runSeed(run: SeedRun, observers?: (view: RunView) => readonly Observer[]): Promise<SeedReport> {
  const { seed, profile } = run;
  const startMs = performance.now();
  const simulation = new Simulation({
    plan: planRun(seed, profile, new SeededRandom(seed)),
    withoutFaults: new Set(run.withoutFaults),
    withoutActions: new Set(run.withoutActions),
    ...(observers === undefined ? {} : { observers }),
  });
  const unhandled = (error: unknown): void => simulation.unhandled(error);
  // Handles exceptions from microtasks, which no caller can catch.
  const uncaught = (error: unknown): void => simulation.uncaught(error);
  process.on('unhandledRejection', unhandled);
  process.on('uncaughtException', uncaught);
  try {
    const report = await simulation.run();
    return {
      seed,
      profile,
      breach: report.breach,
      virtualMs: report.virtualMs,
      wallMs: performance.now() - startMs,
      steps: report.steps,
      events: report.events,
      operations: report.operations,
      watchSteps: report.watchSteps,
      faults: [...report.faults],
      situations: [...report.situations],
      traceHash: report.traceHash,
      undecided: report.undecided,
    };
  } finally {
    process.off('unhandledRejection', unhandled);
    process.off('uncaughtException', uncaught);
  }
}

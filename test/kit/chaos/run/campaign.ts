import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { WaitTimeoutError } from '../../fixtures/waiting.ts';
import type { Fault } from '../faults/fault.ts';
import type { Place, PlaceOptions } from '../places/place.ts';
import { story } from '../report/text-report.ts';
import { ChaosRun } from './chaos-run.ts';
import { FaultDeck } from './fault-deck.ts';
import type { RunPlan, RunResult } from './types.ts';

/** Estimated overhead per run and time per fault, used to finish the last run on time. */
const runMs = 30_000;
const faultMs = 12_000;
/** The campaign stops after this many consecutive setup failures. */
const notBegunMax = 3;
/** The disk size for disk-full faults. */
const smallDiskBytes = 256 * 2 ** 20;

/** Directories of active runs, to clean up if the process exits early. */
const directories = new Set<string>();
process.once('exit', () => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true });
});

export interface CampaignOptions {
  readonly seed: number;
  /** Cluster sizes, used in rotation. */
  readonly members: readonly number[];
  readonly faults: readonly Fault[];
  readonly faultsPerRun: number;
  readonly actionsPerSecond: number;
  /** The maximum number of runs, including inconclusive ones. */
  readonly runsMax: number;
  /** A soft deadline, as a performance.now() time. No run starts that would end much later. */
  readonly untilMs: number;
  readonly shim: string | undefined;
  readonly makePlace: (options: PlaceOptions) => Promise<Place>;
  readonly onProgress: (line: string) => void;
  /** Where to save the members' logs after a violation. Default: they are not saved. */
  readonly logsDirectory?: string;
  /** Called with the environment before members start, and with undefined after cleanup. */
  readonly onPlace?: (place: Place | undefined) => void;
  /** Polled between runs and between faults, for a graceful stop. */
  readonly isInterrupted: () => boolean;
  /** Called after each run. Return true to stop. */
  readonly onResult: (result: RunResult) => boolean;
}

/** Executes runs, each on a new cluster, until `untilMs` or `runsMax`. Runs at least once unless interrupted. */
export async function runCampaign(options: CampaignOptions): Promise<readonly RunResult[]> {
  const results: RunResult[] = [];
  const deck = new FaultDeck(options.faults, options.seed);
  const sizes = options.members.filter((size) => options.faults.some(({ membersMin = 3 }) => membersMin <= size));
  let notBegun = 0;
  while (results.length < options.runsMax && !options.isInterrupted()) {
    const number = results.length;
    const members = sizes[number % sizes.length];
    if (members === undefined) throw new Error('none of these faults can be done to so few members');
    const leftMs = options.untilMs - performance.now();
    const count = Math.max(1, Math.min(options.faultsPerRun, Math.floor((leftMs - runMs) / faultMs)));
    const faults = deck.deal(count, members);
    const result = await runOnce(options, options.seed * 1_000 + number, members, faults);
    results.push(result);
    // The faults of an inconclusive run count as untested.
    deck.giveBack(result.voidBecause === '' ? faults.slice(result.faults.length) : faults);
    notBegun = result.formMs === 0 ? notBegun + 1 : 0;
    if (options.onResult(result) || notBegun === notBegunMax) break;
    if (performance.now() + runMs + faultMs >= options.untilMs) break;
  }
  return results;
}

async function runOnce(
  { actionsPerSecond, isInterrupted, logsDirectory, makePlace, onPlace, onProgress, shim }: CampaignOptions,
  seed: number,
  members: number,
  faults: readonly Fault[],
): Promise<RunResult> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-chaos-'));
  directories.add(directory);
  const names = faults.map(({ name }) => name);
  onProgress(`run ${seed}: ${members} members, ${names.join(', ')}`);
  const plan = { seed, members, faults: names, actionsPerSecond };
  let place: Place | undefined;
  let result: RunResult;
  try {
    place = await makePlace({
      members,
      spares: faults.reduce((sum, { spares = 0 }) => sum + spares, 0),
      directory,
      diskBytes: faults.some(({ needs }) => needs === 'small-disk') ? smallDiskBytes : undefined,
      shim,
    });
    onPlace?.(place);
    const tell = (line: string): void => onProgress(`  ${line}`);
    const run = new ChaosRun({ plan, faults, place, directory, isInterrupted, onProgress: tell });
    result = await run.run();
  } catch (error) {
    // Keep the earlier results and continue with the next run.
    result = withoutResult(plan, place, error);
  }
  onProgress(story(result));
  try {
    if (place !== undefined && result.violations.length > 0 && logsDirectory !== undefined) {
      onProgress(`  logs of the members: ${await saveLogs(place, join(logsDirectory, `logs-${seed}`))}`);
    }
  } catch (error) {
    onProgress(`  the logs of the members could not be saved: ${String(error)}`);
  }
  try {
    await place?.close();
    rmSync(directory, { recursive: true, force: true });
    directories.delete(directory);
  } catch (error) {
    onProgress(`  not all that the run had made could be removed: ${String(error)}`);
  }
  onPlace?.(undefined);
  return result;
}

/** A bootstrap timeout is a violation. A harness failure only makes the run inconclusive. */
function withoutResult(plan: RunPlan, place: Place | undefined, error: unknown): RunResult {
  const text = error instanceof Error ? error.message : String(error);
  const isFinding = error instanceof WaitTimeoutError;
  return {
    plan,
    place: place?.name ?? 'nowhere',
    formMs: 0,
    durationMs: 0,
    faults: [],
    operations: { ok: 0, refused: 0, failed: 0, unknown: 0 },
    watchSteps: 0,
    startsMs: [],
    voidBecause: isFinding ? '' : text,
    violations: isFinding ? [{ checker: 'formation', text }] : [],
    undecided: '',
    slices: [],
    history: [],
    usage: { residentBytes: [0, 0], handles: [0, 0] },
  };
}

/** Returns the directory. */
async function saveLogs(place: Place, directory: string): Promise<string> {
  mkdirSync(directory, { recursive: true });
  for (const id of place.ids) writeFileSync(join(directory, `${id}.log`), await place.logOf(id));
  return directory;
}

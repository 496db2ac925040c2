import { seedMsMaxDefault } from '../run/seed-pool.ts';
import { boundedRun } from './bounded-run.ts';
import type { Mutant } from './mutants.ts';
import { RepositoryCopy } from './repository-copy.ts';
import { replayCommand, simulatorCommand, simulatorFinding } from './simulator-run.ts';
import type { Finding } from './simulator-run.ts';

/** The simulator's result for one mutant. */
export interface MutantResult {
  readonly bug: Mutant;
  /** Undefined: not found. */
  readonly finding: Finding | undefined;
  /** Why the run was inconclusive, if it was. */
  readonly trouble: string | undefined;
  readonly seconds: number;
}

export interface MutantRunOptions {
  readonly bugs: readonly Mutant[];
  readonly minutesEach: number;
  readonly firstSeed: number;
  /** By name, the seed that last found a bug. Its search begins there instead of at `firstSeed`. */
  readonly knownSeeds?: Readonly<Record<string, number>>;
  readonly onResult?: (result: MutantResult) => void;
  /** The number of mutants to run in parallel. */
  readonly lanes: number;
  /** Another command than scripts/test/simulate.ts, as a JSON list. */
  readonly simulator?: string | undefined;
  /** The directory to copy and mutate; default: this repository. */
  readonly root?: string | undefined;
  readonly say: (line: string) => void;
}

/** The extra time allowed for startup and for a last seed that hangs. */
const graceMs = seedMsMaxDefault + 60_000;

/**
 * Runs each mutant in a copy of the sources. A violation counts only if the unmodified sources pass the same seed.
 * Resolves with one result per mutant, in order.
 */
export async function runMutants(options: MutantRunOptions): Promise<MutantResult[]> {
  const { bugs, lanes, say } = options;
  // One copy for each lane, not for each bug: tsx caches compiled files by their path.
  const copies = Array.from({ length: Math.min(lanes, bugs.length) }, () => new RepositoryCopy(options.root));
  const controls: Controls = new Map();
  const results: MutantResult[] = [];
  const queue = bugs.entries();
  let done = 0;
  const lane = async (copy: RepositoryCopy): Promise<void> => {
    for (const [at, bug] of queue) {
      const result = await runOne(bug, copy, controls, options);
      results[at] = result;
      options.onResult?.(result);
      say(`${++done} of ${bugs.length}: ${bug.name}: ${verdictOf(result)} after ${result.seconds.toFixed(1)} s`);
    }
  };
  try {
    await Promise.all(copies.map(lane));
    return results;
  } finally {
    for (const copy of copies) copy.remove();
  }
}

/** What a seed finds in the unchanged sources. A few seeds find most bugs, so each is checked only once. */
type Controls = Map<string, Promise<Finding | undefined>>;

async function runOne(
  bug: Mutant,
  copy: RepositoryCopy,
  controls: Controls,
  { minutesEach, firstSeed, knownSeeds, simulator }: MutantRunOptions,
): Promise<MutantResult> {
  const startMs = performance.now();
  const limits = { directory: copy.directory, limitMs: minutesEach * 60_000 + graceMs };
  const run = async (command: string[]): Promise<Finding | undefined> =>
    simulatorFinding(await boundedRun(command, limits));
  let seconds: number | undefined;
  const ended = (): number => (seconds ??= (performance.now() - startMs) / 1000);
  try {
    copy.apply(bug.name, bug.diff);
    const search = simulatorCommand(simulator, minutesEach, knownSeeds?.[bug.name] ?? firstSeed);
    if (bug.profile !== undefined) search.push('--profile', bug.profile);
    const finding = await run(search).finally(() => copy.restore());
    const result = { bug, finding, trouble: undefined, seconds: ended() };
    if (finding === undefined) return result;
    const key = `${finding.profile} ${finding.seed}`;
    if (!controls.has(key)) controls.set(key, run(replayCommand(simulator, finding)));
    const same = await controls.get(key);
    if (same === undefined) return result;
    const trouble = `seed ${finding.seed} breaches (${same.checker}) without the bug as well`;
    return { ...result, finding: undefined, trouble: `${trouble}; it was found by ${finding.checker}` };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return { bug, finding: undefined, trouble: error.message, seconds: ended() };
  }
}

function verdictOf({ finding, trouble }: MutantResult): string {
  if (finding !== undefined) return `${finding.checker} (seed ${finding.seed})`;
  return trouble ?? 'NOT FOUND';
}

/** The results as a Markdown table, slowest first, with the median below it. */
export function mutantTable(results: readonly MutantResult[]): string {
  const rows = results
    .toSorted((one, other) => rank(other) - rank(one))
    .map(({ bug, finding, trouble, seconds }) => {
      const found = finding?.checker ?? (trouble === undefined ? '**not found**' : '**no verdict**');
      return `| ${bug.name} | ${bug.title} | ${found} | ${finding?.seed ?? ''} | ${seconds.toFixed(1)} |`;
    });
  const found = results.filter(({ finding }) => finding !== undefined);
  const median = medianOf(results.map(({ finding, seconds }) => (finding === undefined ? Infinity : seconds)));
  const medianText = Number.isFinite(median) ? `${median.toFixed(1)} s` : 'none, since too few were found';
  return [
    '| planted bug | what it is | found by | seed | seconds |',
    '|---|---|---|---|---|',
    ...rows,
    '',
    `${found.length} of ${results.length} found; median ${medianText}`,
  ].join('\n');
}

function rank({ finding, seconds }: MutantResult): number {
  return finding === undefined ? Infinity : seconds;
}

/** An undetected mutant counts as infinite time. */
export function medianOf(values: readonly number[]): number {
  const sorted = values.toSorted((one, other) => one - other);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] ?? Infinity;
  const lower = sorted[middle - 1];
  return sorted.length % 2 === 1 || lower === undefined ? upper : (lower + upper) / 2;
}

import type { Target } from './cases.ts';
import { callCases, corpusEntryCase } from './call-cases.ts';
import type { CaseKind, CorpusEntry, FuzzCase } from './cases.ts';
import { Draw } from './draw.ts';
import type { Verdict } from './judge.ts';
import { misuseCases } from './misuse-cases.ts';
import { Tally } from './tally.ts';
import { FuzzWorld } from './world.ts';

export interface FuzzRunOptions {
  readonly targets: readonly Target[];
  readonly corpus: readonly CorpusEntry[];
  readonly seed: number;
  /** Cases that run at once. */
  readonly lanes: number;
  /** 'all' includes gRPC and HTTP/2 protocol violations. */
  readonly kinds: 'calls' | 'all';
  readonly onBreach: (text: string) => void;
}

/** Configures a member for fuzzing. Requests contain random addresses, and the member must not connect to them. */
export const withoutChecks = 'checks:\n  enabled: false\n';

const sentShownBytes = 400;
const breachesMax = 50;

/** Sends cases on concurrent lanes and checks each outcome. Always call `close`. */
export class FuzzRun {
  readonly #options: FuzzRunOptions;
  readonly #world: FuzzWorld;
  readonly #kinds: readonly CaseKind[];
  readonly #running = new Map<number, string>();
  readonly byMethod = new Tally();
  readonly byKind = new Tally();
  requests = 0;
  cases = 0;
  breaches = 0;
  #next = 0;
  #stopped = false;

  constructor(options: FuzzRunOptions) {
    this.#options = options;
    this.#world = new FuzzWorld(options.targets, options.corpus);
    this.#kinds = options.kinds === 'all' ? [...callCases, ...misuseCases] : callCases;
  }

  /** The in-flight cases, which are the suspects if a member crashes. */
  get running(): readonly number[] {
    return [...this.#running.keys()];
  }

  get lostConnections(): number {
    return this.#world.lost;
  }

  stop(): void {
    this.#stopped = true;
  }

  close(): void {
    this.#world.close();
  }

  /** Runs further cases until the total reaches `requests`, or `stop` is called. */
  async runUntil(requests: number): Promise<void> {
    const lane = async (): Promise<void> => {
      while (!this.#stopped && this.requests < requests && this.breaches < breachesMax)
        await this.runCase(this.#next++);
    };
    await Promise.all(Array.from({ length: this.#options.lanes }, lane));
  }

  /** Runs one case, independently of earlier ones. */
  async runCase(number: number): Promise<void> {
    const draw = new Draw(this.#options.seed, number);
    const kind = draw.weighted(this.#kinds);
    await this.#run(number, kind.name, kind.make(this.#world, draw));
  }

  /** Every entry of the corpus as it is, once on each member. */
  async runCorpus(): Promise<void> {
    for (const entry of this.#options.corpus) {
      for (const [i] of this.#options.targets.entries()) {
        const made = corpusEntryCase(this.#world, new Draw(this.#options.seed, i), entry);
        await this.#run(-1, `corpus: ${entry.name}`, made);
      }
    }
  }

  async #run(number: number, name: string, made: FuzzCase): Promise<void> {
    this.requests += made.requests;
    this.cases++;
    this.#running.set(number, name);
    let verdict: Verdict;
    try {
      verdict = await made.run();
    } catch (error) {
      verdict = { key: 'broken', breach: `the fuzzer failed: ${String(error instanceof Error ? error.stack : error)}` };
    }
    this.#running.delete(number);
    this.byMethod.add(made.method, verdict.key, made.requests);
    this.byKind.add(name.startsWith('corpus:') ? 'corpus' : made.kind, verdict.key, made.requests);
    // Ignore calls aborted by `stop`.
    if (verdict.breach === undefined || this.#stopped) return;
    this.breaches++;
    const sent = made.sent.map((bytes) => shown(bytes)).join(' ');
    this.#options.onBreach(`case ${number} (${name}, ${made.method}): ${verdict.breach}; sent ${sent}`);
  }
}

function shown(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes.subarray(0, sentShownBytes)).toString('hex');
  return bytes.length <= sentShownBytes ? `[${hex}]` : `[${hex}... ${bytes.length} bytes]`;
}

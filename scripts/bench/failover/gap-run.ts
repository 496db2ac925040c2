import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { Random } from '../../../src/base/random.ts';
import { Load, type WriteGap } from '../../../test/kit/load/load.ts';
import { sleep, waitFor } from '../../../test/kit/processes/process-cluster.ts';
import type { Leader, MeasuredCluster } from './measured-cluster.ts';

/**
 * What is done to the leader: SIGKILL; SIGSTOP for one and a half to three seconds; SIGTERM; nothing at all, which
 * shows what gaps there are without it.
 */
export const eventKinds = ['kill', 'pause', 'term', 'none'] as const;
export type EventKind = (typeof eventKinds)[number];

export interface GapRunOptions {
  readonly cluster: MeasuredCluster;
  /** See GapResult. */
  readonly setup: string;
  readonly random: Random;
  /** In which order what is done. */
  readonly plan: readonly EventKind[];
  readonly clients: number;
  readonly lanes: number;
  readonly pauseMs: number;
  /** The clients rest while the member that was struck starts anew: it is back sooner, and the next round begins. */
  readonly isCalm: boolean;
  /** On the clock of performance.now(). */
  readonly untilMs: number;
  readonly onRound: (round: GapRound, number: number) => void;
}

export interface GapRound {
  readonly kind: EventKind;
  /** The longest time without an acknowledged write, from the strike to the next one. */
  readonly gapMs: number;
  /** When that began, after the strike. */
  readonly fromMs: number;
  /** Of elections: by so much the term has risen. */
  readonly terms: number;
  /** By so much a timer of the measuring process was late meanwhile: what the machine itself was short of. */
  readonly lateMs: number;
  /** Acknowledged, from when nobody was missing until the strike. */
  readonly writesPerSecond: number;
  /** Attempts that were repeated. */
  readonly retries: number;
  /** Writes that were not acknowledged within 15 s of attempts. */
  readonly failed: number;
  /** From the strike until nobody was missing any more. */
  readonly wholeMs: number;
}

export interface GapResult {
  readonly name: string;
  /** Of the clients: figures of two sorts are not to be added up. */
  readonly setup: string;
  readonly rounds: readonly GapRound[];
  readonly acknowledged: number;
  readonly breaches: readonly string[];
  readonly seconds: number;
}

/** Between two looks at everything that was acknowledged. */
const roundsPerCheck = 25;
const wholeMsMax = 60_000;
/** Calm: writes flow for so long behind a strike, and before the next one. */
const flowMs = 400;

/** Does one thing after another to whoever leads, under load, and measures how long no write was acknowledged. */
export class GapRun {
  readonly #options: GapRunOptions;
  readonly #load: Load;
  readonly #rounds: GapRound[] = [];
  readonly #breaches: string[] = [];
  readonly #delay = monitorEventLoopDelay({ resolution: 5 });
  readonly #startMs = performance.now();
  #isInterrupted = false;

  constructor(options: GapRunOptions) {
    this.#options = options;
    const { cluster } = options;
    this.#load = new Load({
      ...options,
      storeOf: () => cluster.store(),
      addresses: () => [...cluster.addresses.values()],
      onBreach: (text) => this.#breaches.push(text),
    });
  }

  interrupt(): void {
    this.#isInterrupted = true;
  }

  close(): void {
    this.#load.close();
    this.#delay.disable();
  }

  /** Of what was done until now, also after a failure. */
  get result(): GapResult {
    return {
      name: this.#options.cluster.name,
      setup: this.#options.setup,
      rounds: this.#rounds,
      acknowledged: this.#load.acknowledged,
      breaches: this.#breaches,
      seconds: Math.round((performance.now() - this.#startMs) / 1_000),
    };
  }

  /** Ends with the plan, the time, an interruption or a breach. Rejects where the cluster does not come back. */
  async run(): Promise<void> {
    const { cluster, plan, onRound, untilMs } = this.#options;
    cluster.startAll();
    let leader = await cluster.whole(wholeMsMax);
    this.#delay.enable();
    for (const [i, kind] of plan.entries()) {
      if (this.#isInterrupted || performance.now() > untilMs || this.#breaches.length > 0) break;
      if (i % roundsPerCheck === 0) {
        await this.#check();
        this.#load.start();
        await this.#flowing();
      }
      const round = await this.#round(kind, leader).catch((error: unknown) => {
        // What was not over in time would else be missing from the figures, and these look the better for it.
        this.#breaches.push(`${kind} of ${leader.id}: ${error instanceof Error ? error.message : String(error)}`);
        throw error;
      });
      leader = round.leader;
      this.#rounds.push(round.told);
      onRound(round.told, i + 1);
    }
    await this.#check();
  }

  /** @param before Who leads, with nobody missing. */
  async #round(kind: EventKind, before: Leader): Promise<{ readonly told: GapRound; readonly leader: Leader }> {
    const { random } = this.#options;
    const load = this.#load;
    const { acknowledged, retries, unknown } = load;
    load.spread();
    const startMs = performance.now();
    await sleep(150 + random.below('moment', 200));
    const strikeMs = performance.now();
    const writesPerSecond = Math.round(((load.acknowledged - acknowledged) * 1_000) / (strikeMs - startMs));
    load.beginGap();
    this.#delay.reset();
    await this.#strike(kind, before.id);
    const restart = (): void => {
      if (kind === 'kill' || kind === 'term') this.#options.cluster.start(before.id);
    };
    const { leader, gap } = this.#options.isCalm ? await this.#rest(restart) : await this.#goOn(restart);
    const told = {
      kind,
      ...gap,
      terms: leader.term - before.term,
      lateMs: Math.round(this.#delay.max / 1e6),
      writesPerSecond,
      retries: load.retries - retries,
      failed: load.unknown - unknown,
      wholeMs: Math.round(performance.now() - strikeMs),
    };
    return { told, leader };
  }

  /** Writes go on until nobody is missing: what the return of the member does to them is part of the gap. */
  async #goOn(restart: () => void): Promise<{ readonly leader: Leader; readonly gap: WriteGap }> {
    await sleep(this.#options.random.below('down', 300));
    restart();
    const leader = await this.#options.cluster.whole(wholeMsMax);
    await this.#flowing();
    return { leader, gap: this.#load.gap };
  }

  async #rest(restart: () => void): Promise<{ readonly leader: Leader; readonly gap: WriteGap }> {
    await this.#flowing();
    // It takes longer than this until it can answer anybody.
    restart();
    await sleep(flowMs);
    const { gap } = this.#load;
    await this.#load.pause();
    const leader = await this.#options.cluster.whole(wholeMsMax);
    this.#load.start();
    await this.#flowing();
    await sleep(flowMs);
    return { leader, gap };
  }

  async #strike(kind: EventKind, leader: string): Promise<void> {
    const { cluster, random } = this.#options;
    if (kind === 'none') return;
    if (kind === 'pause') {
      cluster.signal(leader, 'SIGSTOP');
      await sleep(1_500 + random.below('pause', 1_500));
      cluster.signal(leader, 'SIGCONT');
      return;
    }
    await cluster.kill(leader, kind === 'kill' ? 'SIGKILL' : 'SIGTERM');
  }

  /** So that a gap that is still open is seen in full. */
  async #flowing(): Promise<void> {
    const enough = this.#load.acknowledged + 20;
    await waitFor('acknowledged writes', 30_000, async () => (this.#load.acknowledged >= enough ? true : undefined));
  }

  /** Everything acknowledged is there, on every member. */
  async #check(): Promise<void> {
    await this.#load.pause();
    await this.#options.cluster.settled(30_000);
    await this.#load.check(this.#options.cluster.addresses);
    this.#load.forgetRemoved();
  }
}

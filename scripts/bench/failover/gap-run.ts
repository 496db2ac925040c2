import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { Random } from '../../../src/base/random.ts';
import { Load, type WriteGap } from '../../../test/kit/load/load.ts';
import { sleep, until } from '../../../test/kit/fixtures/waiting.ts';
import type { Leader, MeasuredCluster } from './measured-cluster.ts';

/** The faults injected into the leader: SIGKILL, SIGSTOP for 1.5 to 3 s, SIGTERM, or none as a baseline. */
export const eventKinds = ['kill', 'pause', 'term', 'none'] as const;
export type EventKind = (typeof eventKinds)[number];

export interface GapRunOptions {
  readonly cluster: MeasuredCluster;
  /** See GapResult. */
  readonly setup: string;
  readonly random: Random;
  /** The faults to inject, in order. */
  readonly plan: readonly EventKind[];
  readonly clients: number;
  readonly lanes: number;
  readonly pauseMs: number;
  /** Pauses the clients while the affected member restarts, so that the next round begins sooner. */
  readonly isCalm: boolean;
  /** The deadline, as a performance.now() time. */
  readonly untilMs: number;
  readonly onRound: (round: GapRound, number: number) => void;
}

export interface GapRound {
  readonly kind: EventKind;
  /** The longest time without an acknowledged write between this fault and the next. */
  readonly gapMs: number;
  /** The start of the gap, relative to the fault. */
  readonly fromMs: number;
  /** The increase of the Raft term. */
  readonly terms: number;
  /** Timer lag of the measuring process, which indicates an overloaded machine. */
  readonly lateMs: number;
  /** The acknowledged write rate between the last recovery and the fault. */
  readonly writesPerSecond: number;
  readonly retries: number;
  /** Writes that were not acknowledged within 15 s of attempts. */
  readonly failed: number;
  /** Time from the fault until all members had recovered. */
  readonly wholeMs: number;
}

export interface GapResult {
  readonly name: string;
  /** The client settings. Results from different setups must not be combined. */
  readonly setup: string;
  readonly rounds: readonly GapRound[];
  readonly acknowledged: number;
  readonly breaches: readonly string[];
  readonly seconds: number;
}

/** Rounds between two verifications of all acknowledged writes. */
const roundsPerCheck = 25;
const wholeMsMax = 60_000;
/** With `isCalm`, how long writes continue after a fault and before the next one. */
const flowMs = 400;

/** Injects a series of faults into the leader under load, and measures write downtime. */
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

  /** The results so far, available even after a failure. */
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

  /** Runs until the plan ends, a timeout, an interruption or a violation. Rejects if the cluster does not recover. */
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
        // Dropping a round that timed out would make the results look better than they are.
        this.#breaches.push(`${kind} of ${leader.id}: ${error instanceof Error ? error.message : String(error)}`);
        throw error;
      });
      leader = round.leader;
      this.#rounds.push(round.told);
      onRound(round.told, i + 1);
    }
    await this.#check();
  }

  /** @param before The leader of the fully recovered cluster. */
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

  /** Keeps writing until all members have recovered, so that disruption by the restart counts too. */
  async #goOn(restart: () => void): Promise<{ readonly leader: Leader; readonly gap: WriteGap }> {
    await sleep(this.#options.random.below('down', 300));
    restart();
    const leader = await this.#options.cluster.whole(wholeMsMax);
    await this.#flowing();
    return { leader, gap: this.#load.gap };
  }

  async #rest(restart: () => void): Promise<{ readonly leader: Leader; readonly gap: WriteGap }> {
    await this.#flowing();
    // The member needs longer than `flowMs` to start serving.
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

  /** Waits for writes to resume, so that an ongoing gap is measured in full. */
  async #flowing(): Promise<void> {
    const enough = this.#load.acknowledged + 20;
    await until(() => this.#load.acknowledged >= enough, 'acknowledged writes', 30_000);
  }

  /** Verifies that every member has every acknowledged write. */
  async #check(): Promise<void> {
    await this.#load.pause();
    await this.#options.cluster.settled(30_000);
    await this.#load.check(this.#options.cluster.addresses);
    this.#load.forgetRemoved();
  }
}

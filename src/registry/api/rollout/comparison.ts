// Compares the calls to a canary with those to the other versions. docs/architecture/rollouts.md explains the test.
import { bucketOf, type Latency, mergeLatency, noLatency, percentileUs, timedCalls } from '../../../domain/latency.ts';
import type { ComparedCalls } from '../../../gen/responses.ts';

/** The calls to one side in some seconds. */
export interface Side {
  readonly calls: number;
  readonly errors: number;
  readonly clientErrors: number;
  readonly warmingCalls: number;
  /** Without the calls to instances that warm up. */
  readonly latency: Latency;
}

export interface Interval {
  readonly canary: Side;
  readonly others: Side;
  readonly ms: number;
}

export type Symptom = 'errors' | 'slowCalls' | 'clientErrors';

export const noSide: Side = { calls: 0, errors: 0, clientErrors: 0, warmingCalls: 0, latency: noLatency };
export const noCalls: ComparedCalls = { calls: 0, errors: 0, clientErrors: 0, timedCalls: 0, slowCalls: 0 };

/** The canary may be this many times worse than the others. */
const tolerated = 1.5;
/** The test runs for each of these alternatives. */
const worse = [3, 10, 100] as const;
/** The others count as having at least these rates, since nobody would notice less. */
const rateMin: Readonly<Record<Symptom, number>> = { errors: 0.001, slowCalls: 0.02, clientErrors: 0.01 };
/** Scores are logarithms of likelihood ratios. */
const scores = {
  /** Of one interval, so that a hiccup is never enough. */
  gainMax: Math.log(10),
  /** Lost in each interval, so that old hiccups fade. */
  fade: 0.05,
  suspect: 2,
  failing: Math.log(10_000),
} as const;

/** A call is slow above twice the others' 90th percentile, and at least 20 ms above it. */
const slow = { percent: 90, factor: 2, marginUs: 20_000, callsMin: 20, callsMax: 2_000 } as const;
/** A quiet service's calls are collected until both sides have some, but not for longer than this. */
const intervalMsMax = 60_000;
/** The error rates for which the comparison works out whether it would have noticed them. */
const supposedRates = [0.003, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 0.8] as const;

interface Counts {
  readonly events: number;
  readonly calls: number;
}

/** A cumulative sum (CUSUM) test, which stays valid however often its result is read. */
class RatioTest {
  readonly #rateMin: number;
  #scores: readonly number[] = worse.map(() => 0);

  constructor(symptom: Symptom) {
    this.#rateMin = rateMin[symptom];
  }

  get score(): number {
    return Math.max(...this.#scores);
  }

  add(canary: Counts, others: Counts, gainMax: number): void {
    if (canary.calls <= 0 || others.calls <= 0) return;
    const othersEvents = Math.max(others.events, this.#rateMin * others.calls);
    const exposure = (ratio: number): number => Math.log(ratio * canary.calls + others.calls);
    this.#scores = worse.map((ratio, i) => {
      // Given an event, the chance that it is the canary's depends only on the ratio of the two rates.
      const gain =
        canary.events * Math.log(ratio / tolerated) -
        (canary.events + othersEvents) * (exposure(ratio) - exposure(tolerated));
      const score = (this.#scores[i] ?? 0) + Math.min(gain, gainMax) - scores.fade;
      return Math.min(Math.max(0, score), scores.failing + scores.gainMax);
    });
  }
}

export class Comparison {
  /** Of all intervals that counted. */
  canary = noCalls;
  others = noCalls;
  /** What counts for the present step. */
  step = { ms: 0, calls: 0 };
  /** 0: unknown. */
  slowUs = 0;
  /** Whether the others failed most calls of the last interval. */
  isOutage = false;
  readonly #tests: Readonly<Record<Symptom, RatioTest>> = {
    errors: new RatioTest('errors'),
    slowCalls: new RatioTest('slowCalls'),
    clientErrors: new RatioTest('clientErrors'),
  };
  readonly #supposed = supposedRates.map((rate) => ({ rate, test: new RatioTest('errors'), isRevealed: false }));
  #usual = noLatency;
  #pending = { canary: noSide, others: noSide, ms: 0, ageMs: 0 };

  /** The lowest error rate that would probably have stopped the rollout; 0: none. */
  get revealedRate(): number {
    return this.#supposed.find(({ isRevealed }) => isRevealed)?.rate ?? 0;
  }

  /** The symptom with the most evidence, if it has at least this much. */
  worst(level: 'failing' | 'suspect', symptoms: readonly Symptom[]): Symptom | undefined {
    return symptoms
      .filter((each) => this.#tests[each].score >= scores[level])
      .sort((a, b) => this.#tests[b].score - this.#tests[a].score)[0];
  }

  nextStep(): void {
    this.step = { ms: 0, calls: 0 };
  }

  /**
   * Returns whether both sides had calls to compare.
   *
   * @param forcedRetries How many of the canary's errors in an interval the others' errors may have caused.
   */
  add(interval: Interval, forcedRetries: (compared: Interval) => number): boolean {
    const before = this.#pending.ageMs < intervalMsMax ? this.#pending : undefined;
    const canary = addSides(before?.canary ?? noSide, interval.canary);
    const others = addSides(before?.others ?? noSide, interval.others);
    // A gap in the reports is no time.
    const ms = (before?.ms ?? 0) + (interval.others.calls > 0 ? interval.ms : 0);
    this.#pending = { canary, others, ms, ageMs: (before?.ageMs ?? 0) + interval.ms };
    if (canary.calls === 0 || others.calls === 0) return false;
    this.#pending = { canary: noSide, others: noSide, ms: 0, ageMs: 0 };
    this.#compare({ canary, others, ms }, forcedRetries({ canary, others, ms }));
    return true;
  }

  #compare(interval: Interval, forcedRetries: number): void {
    this.#learnUsual(interval.others.latency);
    const [canary, others] = [this.counted(interval.canary), this.counted(interval.others)];
    this.isOutage = 2 * others.errors > others.calls;
    // Leaving such intervals out would drop only the others' bad moments, so they may still speak for the canary.
    const gainMax = this.isOutage ? 0 : scores.gainMax;
    const addErrors = (test: RatioTest, errors: number): void => {
      const excused = Math.min(errors, forcedRetries);
      const own = { events: errors - excused, calls: canary.calls - excused };
      test.add(own, { events: others.errors, calls: others.calls }, gainMax);
    };
    addErrors(this.#tests.errors, canary.errors);
    if (this.isOutage) return;
    for (const each of this.#supposed) {
      addErrors(each.test, each.rate * canary.calls);
      each.isRevealed ||= each.test.score >= scores.failing / 2;
    }
    const slowOf = (side: ComparedCalls): Counts => ({ events: side.slowCalls, calls: side.timedCalls });
    const rejectedOf = (side: ComparedCalls): Counts => ({
      events: side.clientErrors,
      calls: side.calls - side.errors,
    });
    this.#tests.slowCalls.add(slowOf(canary), slowOf(others), gainMax);
    this.#tests.clientErrors.add(rejectedOf(canary), rejectedOf(others), gainMax);
    [this.canary, this.others] = [addCounts(this.canary, canary), addCounts(this.others, others)];
    // Calls during a warm-up say nothing about latency.
    const judged = Math.max(0, canary.calls - interval.canary.warmingCalls);
    this.step = { ms: this.step.ms + interval.ms, calls: safeSum(this.step.calls, judged) };
  }

  #learnUsual(latency: Latency): void {
    const { counts, first } = this.#usual;
    const kept = Math.min(1, slow.callsMax / (timedCalls(this.#usual) || 1));
    this.#usual = mergeLatency({ first, counts: counts.map((count) => count * kept) }, latency);
    const highUs = timedCalls(this.#usual) < slow.callsMin ? undefined : percentileUs(this.#usual, slow.percent);
    this.slowUs = highUs === undefined ? 0 : Math.max(slow.factor * highUs, highUs + slow.marginUs);
  }

  counted({ calls, clientErrors, errors, latency }: Side): ComparedCalls {
    const { counts, first } = this.slowUs === 0 ? noLatency : latency;
    const slowCalls = timedCalls({ first, counts: counts.slice(Math.max(0, bucketOf(this.slowUs) + 1 - first)) });
    return { calls, errors, clientErrors, timedCalls: timedCalls({ first, counts }), slowCalls };
  }
}

export function addSides(a: Side, b: Side): Side {
  return {
    calls: a.calls + b.calls,
    errors: a.errors + b.errors,
    clientErrors: a.clientErrors + b.clientErrors,
    warmingCalls: a.warmingCalls + b.warmingCalls,
    latency: mergeLatency(a.latency, b.latency),
  };
}

function addCounts(a: ComparedCalls, b: ComparedCalls): ComparedCalls {
  return {
    calls: safeSum(a.calls, b.calls),
    errors: safeSum(a.errors, b.errors),
    clientErrors: safeSum(a.clientErrors, b.clientErrors),
    timedCalls: safeSum(a.timedCalls, b.timedCalls),
    slowCalls: safeSum(a.slowCalls, b.slowCalls),
  };
}

/** Clients may report any numbers, and the sums must still be encoded. */
function safeSum(a: number, b: number): number {
  return Math.min(a + b, Number.MAX_SAFE_INTEGER);
}

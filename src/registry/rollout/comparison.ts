// Compares the calls to a canary with those to the other versions. docs/architecture/rollouts.md explains the tests.
import { type Latency, mergeLatency, noLatency, percentileUs, timedCalls } from '../../domain/latency.ts';
import {
  addFigures,
  type Figures,
  type Measure,
  measures,
  noFigures,
  scaled,
  slowerThan,
} from '../call-stats/figures.ts';
import {
  addSamples,
  evidenceOf,
  isWorse,
  minus,
  noSample,
  outlierLimits,
  rateOf,
  type Sample,
  timesWorse,
} from '../call-stats/outlier-test.ts';
import { judges, slowMeasures, type Symptom as Shared } from '../call-stats/symptoms.ts';

/** The calls to one side in some seconds. `latency` leaves out those to instances that warm up. */
export interface Side extends Figures {
  readonly warmingCalls: number;
  /** As in `CallDigest`. */
  readonly pauses: Latency;
  readonly openBodies: Latency;
}

export interface Interval {
  readonly canary: Side;
  readonly others: Side;
  readonly ms: number;
}

export const symptoms = ['errors', 'abandoned', 'slow', 'verySlow', 'mostlySlow', 'denied', 'rejected'] as const;
export type Symptom = (typeof symptoms)[number];

export const noSide: Side = { warmingCalls: 0, pauses: noLatency, openBodies: noLatency, ...noFigures };

/** A call is slow above twice the others' 90th percentile, and at least 20 ms above it; very slow at ten times that. */
const slow = { percent: 90, factor: 2, marginUs: 20_000, very: 10, callsMin: 20, callsMax: 2_000 } as const;
/** The test runs for each of these alternatives. */
const worseFactors = [3, 10, 100] as const;
/** A step passes only if the calls speak for so few points more, rather than for so many. */
const points = { tolerated: 0.015, worse: 0.05 } as const;
/** Scores are logarithms of likelihood ratios. */
const scores = {
  /** Of one interval, so that a hiccup is never enough. */
  gainMax: Math.log(10),
  /** Lost in each interval, so that old hiccups fade. */
  fade: 0.05,
  suspect: 2,
  /** Against five points more errors, before a promotion. */
  cleared: -Math.log(100),
  failing: Math.log(10_000),
} as const;
/** A quiet service's calls are collected until both sides have some, but not for longer than this. */
const intervalMsMax = 60_000;
/** The error rates for which the comparison works out whether it would have noticed them. */
const supposedRates = [0.003, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 0.8] as const;
const pointSymptoms: readonly Symptom[] = ['errors', 'abandoned', 'denied', 'rejected'];

/** One kind of bad call, over all intervals. */
export class SequentialTest {
  canary = noSample;
  others = noSample;
  /** Cumulative sums (CUSUM), which stay valid however often they are read. */
  #scores: readonly number[] = worseFactors.map(() => 0);
  #pointsScore = 0;
  /** The others' calls of about the last two minutes, so that a past outage does not set the scale. */
  #recent = noSample;

  get score(): number {
    return Math.max(...this.#scores);
  }

  /** The evidence for five points more, since a ratio cannot tell 10 % of bad calls from 15 %. */
  get pointsScore(): number {
    return this.#pointsScore;
  }

  /** @param excused Bad calls of the canary that are no evidence. */
  add(canary: Sample, others: Sample, rateMin: number, excused: number = 0): void {
    if (canary.calls <= 0 || others.calls <= 0) return;
    [this.canary, this.others] = [addSamples(this.canary, canary), addSamples(this.others, others)];
    const left = Math.min(excused, canary.bad);
    const own = minus(canary, { bad: left, calls: left });
    this.#recent = addSamples({ bad: 0.95 * this.#recent.bad, calls: 0.95 * this.#recent.calls }, others);
    const usual = Math.max(rateMin, rateOf(this.#recent));
    const gainOf = (tolerated: number, worse: number): number =>
      Math.min(scores.gainMax, evidenceOf(own, others, { others: usual, tolerated, worse }, rateMin));
    const tolerated = timesWorse(usual, outlierLimits.toleratedFactor);
    this.#scores = worseFactors.map((factor, i) => {
      const score = (this.#scores[i] ?? 0) + gainOf(tolerated, timesWorse(usual, factor)) - scores.fade;
      return Math.min(Math.max(0, score), scores.failing + scores.gainMax);
    });
    // The floor keeps a long guard's early calls from outweighing its present ones. A burst counts in full.
    this.#pointsScore = Math.max(-scores.failing, this.#pointsScore + pointsEvidenceOf(own, others, usual));
  }
}

/** Compares the difference of the rates, since their ratio says nothing while bad calls are rare. */
function pointsEvidenceOf(own: Sample, others: Sample, usual: number): number {
  if (own.calls <= 0) return 0;
  const { tolerated, worse } = points;
  const shared = Math.max(usual, Math.min(rateOf(own), rateOf(others)));
  const spreadAt = (rate: number): number => rate * (1 - rate);
  const variance = Math.max(spreadAt(shared + worse), spreadAt(worse)) / own.calls + spreadAt(shared) / others.calls;
  return ((rateOf(own) - rateOf(others) - (worse + tolerated) / 2) * (worse - tolerated)) / variance;
}

export class Comparison {
  readonly tests = Object.fromEntries(symptoms.map((each) => [each, new SequentialTest()])) as Readonly<
    Record<Symptom, SequentialTest>
  >;
  /** What counts for the present step, and the instance at whose end it has begun again. */
  step: { readonly ms: number; readonly calls: number; readonly endedId?: string } = { ms: 0, calls: 0 };
  /** 0: unknown. */
  slowUs = 0;
  /** Whether both sides failed most calls of the last interval, which then is no time of a step. */
  isOutage = false;
  /** How the whole service is far worse than before the guard. */
  decline: { readonly symptom: Shared; readonly now: Sample; readonly before: Sample } | undefined;
  readonly #supposed = supposedRates.map((rate) => ({ rate, test: new SequentialTest(), isRevealed: false }));
  #usual = noLatency;
  #whole = noFigures;
  #pending = { canary: noSide, others: noSide, ms: 0, ageMs: 0 };

  /** The lowest error rate that would probably have stopped the rollout; 0: none. */
  get revealedRate(): number {
    return this.#supposed.find(({ isRevealed }) => isRevealed)?.rate ?? 0;
  }

  /** A symptom for which the calls do not yet speak against five points more. A promotion needs more evidence. */
  uncleared(isLastStep: boolean): Symptom | undefined {
    return (isLastStep ? pointSymptoms : (['errors'] as const)).find((each) => {
      const { canary, pointsScore } = this.tests[each];
      return canary.bad > 0 && pointsScore > (isLastStep && each === 'errors' ? scores.cleared : 0);
    });
  }

  /** The symptom with the most evidence, if it has at least this much. */
  worst(level: 'failing' | 'suspect', among: readonly Symptom[]): Symptom | undefined {
    const isSuspect = (each: Symptom): boolean =>
      level === 'suspect' && pointSymptoms.includes(each) && this.tests[each].pointsScore >= scores.suspect;
    return among
      .filter((each) => this.tests[each].score >= scores[level] || isSuspect(each))
      .sort((a, b) => this.tests[b].score - this.tests[a].score)[0];
  }

  nextStep(): void {
    this.step = { ms: 0, calls: 0 };
  }

  measureOf(symptom: Symptom): Measure {
    if (symptom === 'slow') return slowerThan(this.slowUs);
    // Long polls may make up the 90th percentile.
    if (symptom === 'mostlySlow')
      return (this.slowUs > 0 && slowMeasures({ ...noFigures, latency: this.#usual })[0]) || slowerThan(0);
    return symptom === 'verySlow' ? slowerThan(slow.very * this.slowUs, 0.005) : measures[symptom];
  }

  /** Judges the calls to all versions as the list of problems does, with those before the guard as the usual ones. */
  addWhole(calls: Figures, usual: Figures, among: readonly Shared[]): void {
    if (calls.calls === 0 || usual.calls < slow.callsMin) return;
    // Older intervals fade within half a minute.
    const now = (this.#whole = addFigures(scaled(this.#whole, 0.8), calls));
    const declineOf = (symptom: Shared): Comparison['decline'] => {
      const isKnown = this.decline?.symptom === symptom;
      const shown = judges[symptom]({ now, usual, listed: isKnown ? 'warning' : undefined });
      if (shown === undefined) return undefined;
      const [own, before] = [shown.measure.of(now), shown.measure.of(usual)];
      // The version may be the fix for a symptom.
      const isNew = isWorse(own, before, { excessMin: points.worse, isKnown, rateMin: shown.measure.rateMin });
      return isNew ? { symptom, now: own, before } : undefined;
    };
    this.decline = among.map(declineOf).find(Boolean);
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

  #compare({ canary, ms, others: reported }: Interval, forcedRetries: number): void {
    const others = { ...reported, latency: comparableLatency(reported, canary) };
    this.#learnUsual(others);
    this.isOutage = 2 * others.errors > others.calls && 2 * canary.errors > canary.calls;
    for (const symptom of symptoms) {
      const { of, rateMin } = this.measureOf(symptom);
      this.tests[symptom].add(of(canary), of(others), rateMin, symptom === 'errors' ? forcedRetries : 0);
    }
    if (this.isOutage) return;
    const { of, rateMin } = measures.errors;
    for (const each of this.#supposed) {
      each.test.add({ bad: each.rate * canary.calls, calls: canary.calls }, of(others), rateMin, forcedRetries);
      each.isRevealed ||= each.test.score >= scores.failing / 2;
    }
    if (this.decline !== undefined) return;
    // Calls during a warm-up say nothing about latency.
    const calls = this.step.calls + Math.max(0, canary.calls - canary.warmingCalls);
    this.step = { ...this.step, calls, ms: this.step.ms + ms };
  }

  #learnUsual({ latency }: Figures): void {
    const { counts, first } = this.#usual;
    const kept = Math.min(1, slow.callsMax / (timedCalls(this.#usual) || 1));
    this.#usual = mergeLatency({ first, counts: counts.map((count) => count * kept) }, latency);
    const highUs = timedCalls(this.#usual) < slow.callsMin ? undefined : percentileUs(this.#usual, slow.percent);
    this.slowUs = highUs === undefined ? 0 : slowLimitUs(highUs);
  }
}

/** Rejections are quick, so those that only the others make are no latency to match. */
function comparableLatency(others: Figures, canary: Figures): Latency {
  const { latency } = others;
  const more = rateOf(measures.rejected.of(others)) - rateOf(measures.rejected.of(canary));
  let left = Math.round(Math.max(0, more) * timedCalls(latency));
  const counts = latency.counts.map((count) => {
    const dropped = Math.min(count, left);
    left -= dropped;
    return count - dropped;
  });
  return { ...latency, counts };
}

function slowLimitUs(highUs: number): number {
  return Math.max(slow.factor * highUs, highUs + slow.marginUs);
}

export function addSides(a: Side, b: Side): Side {
  return {
    warmingCalls: a.warmingCalls + b.warmingCalls,
    pauses: mergeLatency(a.pauses, b.pauses),
    openBodies: mergeLatency(a.openBodies, b.openBodies),
    ...addFigures(a, b),
  };
}

// Rollouts with random calls. Each interval has 5 s, and each step 2 minutes.
import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../src/base/random.ts';
import { bucketOf, latencyOf, mergeLatency, noLatency } from '../../../src/domain/latency.ts';
import { noReasons } from '../../../src/domain/call-reasons.ts';
import type { Guard } from '../../../src/domain/routing/guarded-route.ts';
import { allFailed, BadInstances } from '../../../src/registry/rollout/bad-instances.ts';
import { addSides, Comparison, noSide, type Side } from '../../../src/registry/rollout/comparison.ts';
import { forcedRetries, verdictOf } from '../../../src/registry/rollout/verdict.ts';
import { firstSeed } from '../../kit/project/effort.ts';

interface Version {
  readonly errors?: number;
  readonly rejected?: number;
  readonly medianMs?: number;
}

interface Case {
  readonly perSecond: number;
  readonly others?: Version;
  readonly canary?: Version;
  /** Of the logarithm of the latency. */
  readonly spread?: number;
  /** Intervals of half an hour in which the canary fails, or is slow for, half of its calls. */
  readonly hiccups?: number;
  /** The part of the canary's calls that take 4 s. */
  readonly stalls?: number;
  /** The part of the calls that fail at every instance, and are tried three times. */
  readonly poisoned?: number;
  readonly otherInstances?: number;
  /** Errors of both sides, from the first to the third minute. */
  readonly outage?: number;
  /** Stays at this share for half an hour. */
  readonly share?: number;
}

const guard = { version: 'v2', reporters: [], stepTimeMs: 120_000, minCalls: 100 } as unknown as Guard;
const random = new SeededRandom(firstSeed);
const roll = () => (random.below('calls', 2 ** 32) + 0.5) / 2 ** 32;
const normal = () => Math.sqrt(-2 * Math.log(roll())) * Math.cos(2 * Math.PI * roll());
const pick = <T>(...items: T[]) => items[Math.floor(roll() * items.length)] as T;

function poisson(mean: number) {
  if (mean > 30) return Math.max(0, Math.round(mean + Math.sqrt(mean) * normal()));
  let count = 0;
  for (let left = roll(); left > Math.exp(-mean); left *= roll()) count++;
  return count;
}

/** A logistic distribution of the logarithm has a longer tail than a normal one. */
function latency(calls: number, medianMs: number, spread: number) {
  const below = (bucket: number) =>
    1 / (1 + Math.exp((-1.7 * Math.log((0.1 * 2 ** (bucket / 4)) / medianMs)) / spread));
  const middle = bucketOf(medianMs * 1_000);
  const counts = new Map<number, number>();
  for (let at = middle - 16; at < middle + 28; at += 1) counts.set(at, poisson(calls * (below(at + 1) - below(at))));
  return latencyOf((bucket) => counts.get(bucket) ?? 0);
}

function side(mean: number, { errors = 0, medianMs = 20, rejected = 0 }: Version, spread: number, late = 0): Side {
  const successes = mean * (1 - errors);
  const timed = mergeLatency(
    latency(successes * (1 - late), medianMs, spread),
    late === 0 ? noLatency : latency(successes * late, 30 * medianMs, spread),
  );
  const [served, failed] = [timed.counts.reduce((sum, each) => sum + each, 0), poisson(mean * errors)];
  const clientErrors = Math.min(served, rejected === 1 ? served : poisson(served * rejected));
  return { ...noSide, calls: served + failed, errors: failed, clientErrors, latency: timed };
}

const failing = (own: Side, count: number) => ({ ...own, calls: own.calls + count, errors: own.errors + count });

function rollOut(given: Case) {
  const { hiccups = 0, otherInstances = 5, others = {}, outage = 0, perSecond, poisoned = 0, spread = 0.5 } = given;
  const { canary = others } = given;
  const steps = given.share === undefined ? [0.05, 0.25, 0.5] : [given.share];
  const comparison = new Comparison();
  let verdict;
  for (let seconds = 5; seconds <= 1_800; seconds += 5) {
    const share = steps[0] ?? 1;
    const capacity = { canary: 2, warming: 0, others: otherInstances, share };
    const shared = seconds > 60 && seconds <= 180 ? outage : 0;
    const hiccup = roll() < hiccups / 360 ? pick('errors', 'slow') : '';
    const errorsOf = ({ errors = 0 }: Version) => errors + (1 - errors) * shared;
    const errors = hiccup === 'errors' ? 0.5 : errorsOf(canary);
    const usual = side(5 * perSecond * share, { ...canary, errors }, spread, hiccup === 'slow' ? 0.5 : 0);
    const own = given.stalls ? addSides(usual, side(given.stalls * usual.calls, { medianMs: 4_000 }, 0.2)) : usual;
    const rest = side(5 * perSecond * (1 - share), { ...others, errors: errorsOf(others) }, spread);
    const tried = { canary: 0, others: 0 };
    for (let call = poisson(5 * perSecond * poisoned); call > 0; call--) {
      const left = { canary: capacity.canary, others: otherInstances };
      for (let attempt = 0; attempt < 3; attempt++) {
        const to = left.others === 0 || (left.canary > 0 && roll() < share) ? 'canary' : 'others';
        [left[to], tried[to]] = [left[to] - 1, tried[to] + 1];
      }
    }
    const interval = { canary: failing(own, tried.canary), others: failing(rest, tried.others), ms: 5_000 };
    comparison.add(interval, (counted) => forcedRetries(capacity, counted));
    ({ verdict } = verdictOf(comparison, guard, capacity));
    if (verdict === 'failing' || verdict === 'rejecting') return { verdict, seconds, comparison };
    if (verdict !== 'passed' || given.share !== undefined) continue;
    steps.shift();
    comparison.nextStep();
    if (steps.length === 0) return { verdict: 'promoted', seconds, comparison };
  }
  return { verdict, seconds: 1_800, comparison };
}

function equalPair(): Case {
  return {
    perSecond: pick(2, 10, 100, 1_000),
    others: { errors: pick(0, 0.001, 0.01, 0.05, 0.2), rejected: pick(0, 0.02, 0.3), medianMs: pick(2, 20, 300) },
    spread: pick(0.2, 0.5, 1.2),
    hiccups: pick(0, 2),
    poisoned: pick(0, 0.001, 0.01),
    otherInstances: pick(1, 2, 5),
    outage: pick(0, 0, 0.3, 0.9),
  };
}

const count = (runs: number, make: () => Case, ...verdicts: string[]) =>
  Array.from({ length: runs }, () => rollOut(make())).filter(({ verdict = '' }) => verdicts.includes(`${verdict}`))
    .length;

describe('equal versions, with hiccups, retries and shared outages', () => {
  it('are stopped in at most 2 of 1,000 guards of half an hour', () => {
    const guarded = () => ({ ...equalPair(), share: pick(0.05, 0.25, 0.5) });
    expect(count(1_000, guarded, 'failing', 'rejecting')).toBeLessThanOrEqual(2);
  });

  it('are promoted', () => {
    expect(count(200, equalPair, 'promoted')).toBeGreaterThanOrEqual(196);
  });
});

it.each<[string, Version, string]>([
  ['80 % errors', { errors: 0.8 }, 'failing'],
  ['5 % errors', { errors: 0.05 }, 'failing'],
  ['five times the latency', { medianMs: 100 }, 'failing'],
  ['404 for every call', { rejected: 1, medianMs: 1 }, 'rejecting'],
])('stops a version with %s', (_, canary, verdict) => {
  const others = { errors: 0.001, rejected: 0.02 };
  const make = () => ({ perSecond: pick(100, 1_000), spread: pick(0.2, 1), others, canary });
  expect(count(50, make, verdict)).toBe(50);
});

it('stops a version with 3 % of very slow calls', () => {
  expect(count(20, () => ({ perSecond: 100, stalls: 0.03 }), 'failing')).toBe(20);
});

it('holds a version whose ordinary calls are slow, although long polls are slower', () => {
  const comparison = new Comparison();
  const withPolls = (medianMs: number) => addSides(side(85, { medianMs }, 0.2), side(15, { medianMs: 8_000 }, 0.2));
  for (let i = 0; i < 30; i++) comparison.add({ canary: withPolls(1_500), others: withPolls(5), ms: 5_000 }, () => 0);
  expect(verdictOf(comparison, guard, { canary: 1, warming: 0, others: 1, share: 0.5 }).verdict).toBe('suspect');
});

it('does not take the errors of a bad version for the retries of a single, failing old instance', () => {
  const given = { perSecond: 100, otherInstances: 1, others: { errors: 0.05 }, canary: { errors: 0.8 }, share: 0.05 };
  for (let run = 0; run < 20; run++) expect(rollOut(given)).toSatisfy(({ seconds }) => seconds < 120);
});

it.each([
  [0, 0],
  [10, 5],
])('with %i of ten errors of two old instances retried, excuses %i errors', (retried, excused) => {
  const others = { ...noSide, calls: 100, errors: 10, reasons: { ...noReasons, serverError: 10, retried } };
  const capacity = { canary: 1, warming: 0, others: 2, share: 0.5 };
  expect(forcedRetries(capacity, { canary: { ...noSide, calls: 100 }, others, ms: 5_000 })).toBe(excused);
});

it('holds a version that rejects many more calls, but not twice as many', () => {
  const make = () => ({ perSecond: 10, others: { rejected: 0.35 }, canary: { rejected: 0.65 } });
  expect(count(20, make, 'promoted')).toBe(0);
});

it.each([0.95, 1])('promotes a version that serves the share of %d that the others reject quickly', (rejected) => {
  const comparison = new Comparison();
  for (let i = 0; i < 30; i++) {
    const quick = side(100 * rejected, { medianMs: 1, rejected: 1 }, 0.2);
    const others = addSides(quick, side(100 * (1 - rejected), { medianMs: 100 }, 0.2));
    comparison.add({ canary: side(100, { medianMs: 100 }, 0.2), others, ms: 5_000 }, () => 0);
  }
  expect(verdictOf(comparison, guard, { canary: 1, warming: 0, others: 1, share: 0.5 }).verdict).toBe('passed');
});

it('rules out five points more after a single error in 300 calls', () => {
  const comparison = new Comparison();
  const good = { ...noSide, calls: 50 };
  for (const errors of [1, 0, 0, 0, 0, 0]) {
    expect(comparison.uncleared(true)).toBe(errors === 1 || comparison.step.calls > 200 ? undefined : 'errors');
    comparison.add({ canary: { ...good, errors }, others: good, ms: 5_000 }, () => 0);
  }
});

it('passes no step at 9 errors in 100 calls against 5', () => {
  const comparison = new Comparison();
  const sideOf = (calls: number, errors: number) => ({ ...noSide, calls, errors });
  comparison.add({ canary: sideOf(100, 9), others: sideOf(2_000, 100), ms: 120_000 }, () => 0);
  const { detail } = verdictOf(comparison, guard, { canary: 1, warming: 0, others: 1, share: 0.05 });
  expect(detail).toContain('more calls must rule out that it is worse');
});

it.each([
  [0, 'the last 20 calls to its instance web-9 have failed; repair or replace that instance'],
  [100, undefined],
])('an instance whose calls are all abandoned, beside %i of 100 at the others', (abandoned, expected) => {
  const bad = new BadInstances();
  const others = { ...noSide, calls: 100, reasons: { ...noReasons, abandoned } };
  bad.add([{ id: 'web-9', calls: 20, quickest: allFailed }], others, 0);
  expect(bad.worst(() => true)).toBe(expected);
});

it.each([100, 1_000])('never clears a version that fails in bursts, at %i calls a second', (perSecond) => {
  const comparison = new Comparison();
  const good = { ...noSide, calls: 5 * perSecond };
  for (let i = 0; i < 60; i++) {
    const canary = { ...good, errors: i % 12 === 0 ? 0.8 * good.calls : 0 };
    comparison.add({ canary, others: good, ms: 5_000 }, () => 0);
    expect(comparison.uncleared(true)).toBe('errors');
  }
});

it('tolerates a difference in latency that nobody would notice', () => {
  const make = () => ({ perSecond: 100, others: { medianMs: 1 }, canary: { medianMs: 5 } });
  expect(count(10, make, 'promoted')).toBe(10);
});

it.each([2, 10, 100])('mostly reveals the error rate that it states, at %i calls a second', (perSecond) => {
  const { revealedRate } = rollOut({ perSecond }).comparison;
  expect(revealedRate).toBeGreaterThan(0);
  expect(count(50, () => ({ perSecond, canary: { errors: revealedRate } }), 'promoted')).toBeLessThan(20);
});

it('counts no time or calls without both sides, during an outage of both, or during a warm-up', () => {
  const comparison = new Comparison();
  const good = { ...noSide, calls: 100 };
  const add = (canary: Side, others: Side, times = 1) => {
    for (let i = 0; i < times; i++) comparison.add({ canary, others, ms: 5_000 }, () => 0);
  };
  add(noSide, good, 12);
  add(good, noSide, 12);
  add({ ...good, errors: 51 }, { ...good, errors: 51 });
  expect(comparison.step).toEqual({ ms: 0, calls: 0 });
  add({ ...good, warmingCalls: 70 }, good);
  expect(comparison.step).toEqual({ ms: 5_000, calls: 30 });
});

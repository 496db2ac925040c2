// Callers avoid an instance that fails or is slow, so it hardly shows in the figures of its version.
import { bucketOf, latencyBuckets } from '../../domain/latency.ts';
import type { GuardedInstance } from '../../gen/peer-queries.ts';
import { type Figures, measures, slowerThan } from '../call-stats/figures.ts';
import { addSamples, isWorse, type Sample } from '../call-stats/outlier-test.ts';

/** Of one canary, in a response and on the leader. */
export const instancesMax = 24;

/** The `quickest` of an instance without a successful call. */
export const allFailed = latencyBuckets;

/** Adds up the calls to each instance, and keeps the worst ones. */
export function addInstances(a: readonly GuardedInstance[], b: readonly GuardedInstance[]): GuardedInstance[] {
  const byId = new Map<string, GuardedInstance>();
  for (const { calls, id, quickest } of [...a, ...b]) {
    const known = byId.get(id) ?? { calls: 0, quickest };
    byId.set(id, { id, calls: Math.min(known.calls + calls, 2 ** 32), quickest: Math.min(known.quickest, quickest) });
  }
  return [...byId.values()].sort((x, y) => y.quickest - x.quickest).slice(0, instancesMax);
}

/** The instances of a canary whose latest calls have all failed or been slow. */
export class BadInstances {
  #streaks: readonly GuardedInstance[] = [];
  /** The others' failed or slow calls, which fade. */
  #others: Sample = { bad: 0, calls: 0 };

  /** @param others The calls to the other versions in the same seconds. */
  add(instances: readonly GuardedInstance[], others: Figures, slowUs: number): void {
    const goodMax = slowUs === 0 ? allFailed - 1 : bucketOf(slowUs);
    const worse = instances.filter(({ quickest }) => quickest > goodMax);
    const good = new Set(instances.flatMap(({ id, quickest }) => (quickest > goodMax ? [] : id)));
    const bad = measures.failed.of(others).bad + slowerThan(slowUs).of(others).bad;
    const { bad: badBefore, calls } = this.#others;
    this.#others = addSamples({ bad: 0.9 * badBefore, calls: 0.9 * calls }, { bad, calls: others.calls });
    // A full list may have left out the good calls of an instance.
    const isFull = instances.length === instancesMax;
    const kept = this.#streaks.filter(({ id }) => (isFull ? worse.some((each) => each.id === id) : !good.has(id)));
    this.#streaks = addInstances(kept, worse);
  }

  /** Describes one of those that still get calls. */
  worst(isCalled: (id: string) => boolean): string | undefined {
    this.#streaks = this.#streaks.filter(({ id }) => isCalled(id));
    const sensitivity = { excessMin: 0.5, rateMin: measures.errors.rateMin, isKnown: false };
    const found = this.#streaks.find(({ calls }) => isWorse({ bad: calls, calls }, this.#others, sensitivity));
    if (found === undefined) return undefined;
    const how = found.quickest === allFailed ? 'failed' : 'been slow or failed';
    return `the last ${found.calls} calls to its instance ${found.id} have ${how}; repair or replace that instance`;
  }
}

// Callers avoid an instance that fails or is slow, so it hardly shows in the figures of its version.
import { bucketOf, latencyBuckets } from '../../../domain/latency.ts';
import type { GuardedInstance } from '../../../gen/peer-queries.ts';
import type { ComparedCalls } from '../../../gen/responses.ts';

export const badInstanceLimits = {
  /** Of one canary, in a response and on the leader. */
  instancesMax: 24,
  /** Bad calls in a row. */
  callsMin: 3,
  /** If more of the others' calls are bad, the cause is shared. */
  othersPartMax: 0.1,
} as const;

/** The `quickest` of an instance without a successful call. */
export const allFailed = latencyBuckets;

/** Adds up the calls to each instance, and keeps the worst ones. */
export function addInstances(a: readonly GuardedInstance[], b: readonly GuardedInstance[]): GuardedInstance[] {
  const byId = new Map<string, GuardedInstance>();
  for (const { calls, id, quickest } of [...a, ...b]) {
    const known = byId.get(id) ?? { calls: 0, quickest };
    byId.set(id, { id, calls: Math.min(known.calls + calls, 2 ** 32), quickest: Math.min(known.quickest, quickest) });
  }
  return [...byId.values()].sort((x, y) => y.quickest - x.quickest).slice(0, badInstanceLimits.instancesMax);
}

/** The instances of a canary whose latest calls have all failed or been slow. */
export class BadInstances {
  #streaks: readonly GuardedInstance[] = [];

  /** @param others The calls to the other versions in the same seconds. */
  add(instances: readonly GuardedInstance[], others: ComparedCalls, slowUs: number): void {
    const { instancesMax, othersPartMax } = badInstanceLimits;
    const goodMax = slowUs === 0 ? allFailed - 1 : bucketOf(slowUs);
    const bad = instances.filter(({ quickest }) => quickest > goodMax);
    const good = new Set(instances.flatMap(({ id, quickest }) => (quickest > goodMax ? [] : id)));
    const isShared = others.errors + others.slowCalls > othersPartMax * others.calls;
    // A full list may have left out the good calls of an instance.
    const isFull = instances.length === instancesMax;
    const kept = this.#streaks.filter(({ id }) => (isFull ? bad.some((each) => each.id === id) : !good.has(id)));
    this.#streaks = addInstances(kept, isShared ? [] : bad);
  }

  /** Describes one of those that still get calls. */
  worst(isCalled: (id: string) => boolean): string | undefined {
    this.#streaks = this.#streaks.filter(({ id }) => isCalled(id));
    const found = this.#streaks.find(({ calls }) => calls >= badInstanceLimits.callsMin);
    if (found === undefined) return undefined;
    const how = found.quickest === allFailed ? 'failed' : 'been slow or failed';
    return `the last ${found.calls} calls to its instance ${found.id} have ${how}; repair or replace that instance`;
  }
}

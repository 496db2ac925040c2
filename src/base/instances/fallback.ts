import { type CallableSet, type Choosable, isCallable } from './choose-instances.ts';
import type { RoutePart } from '../route-parts.ts';

/** What another cluster has of a service. */
export interface Place<Instance extends Choosable> {
  readonly cluster: string;
  readonly set: CallableSet<Instance>;
  /** How many instances can be called there. */
  readonly callable: number;
  /** That cluster does not answer: this is the last that was heard of it. */
  readonly isStale: boolean;
}

/** How long the calls take to come back from other clusters, if all instances return at once. */
export const recoveryMs = 30_000;

/** Of a degraded set, only some count. */
export function countCallable({ degraded, instances }: CallableSet<Choosable>): number {
  return degraded ? instances.filter(isCallable).length : instances.length;
}

/**
 * Gives other clusters, in their order, the calls of the instances that are missing here. What can be called comes
 * first, here and then elsewhere; then what is degraded here; and last what is degraded or stale elsewhere. Clusters
 * that work and are not needed get the share 0.
 *
 * @param counted How many own instances count: see Recovery.
 */
export function withFallback<Instance extends Choosable>(
  own: CallableSet<Instance>,
  places: readonly Place<Instance>[],
  { atLeast, counted }: { readonly atLeast: number; readonly counted: number },
): CallableSet<Instance> {
  let missing = atLeast - counted;
  const working = places.filter(({ callable, isStale }) => callable > 0 && !isStale);
  const taken = working.map((place) => {
    const count = Math.min(missing, place.callable);
    missing -= count;
    return { place, count };
  });
  const last = places.find(({ set }) => set.instances.length > 0);
  if (working.length === 0 && (own.instances.length > 0 || last === undefined)) return own;
  const all = atLeast - missing;
  const shares =
    last && working.length === 0
      ? [{ place: last, share: 1 }]
      : taken.map(({ count, place }) => ({ place, share: count / all }));
  const ownShare = working.length === 0 ? 0 : counted / all;
  const scaled = (set: CallableSet<Instance>, share: number, cluster?: string): RoutePart<Instance>[] =>
    set.parts
      .filter(({ instances }) => instances.length > 0)
      .map((part) => ({ ...part, share: part.share * share, ...(cluster !== undefined && { cluster }) }));
  const parts = [
    ...(ownShare > 0 ? scaled(own, ownShare) : []),
    ...shares.flatMap(({ place, share }) => scaled(place.set, share, place.cluster)),
  ];
  const degraded = (ownShare > 0 && own.degraded) || shares.some(({ place, share }) => share > 0 && place.set.degraded);
  return { instances: parts.flatMap(({ instances }) => instances), parts, degraded, replaced: own.replaced };
}

/** Without the clusters that get no calls now. */
export function calledNow<Part extends { readonly cluster?: string | undefined; readonly share: number }>(
  parts: readonly Part[],
): Part[] {
  return parts.filter(
    ({ cluster }) => cluster === undefined || parts.some((part) => part.cluster === cluster && part.share > 0),
  );
}

/** Counts the own instances of a service for a fallback. A loss counts at once; a return counts slowly. */
export class Recovery {
  #counted: number | undefined;
  #atMs = 0;
  #isRising = false;

  /** Ask again soon: the count is still on its way up. */
  get isRising(): boolean {
    return this.#isRising;
  }

  /** From 0 to `atLeast`, and 0 only if nothing can be called. */
  count(callable: number, atLeast: number, nowMs: number): number {
    const full = Math.min(callable, atLeast);
    const grown = this.#isRising ? ((nowMs - this.#atMs) / recoveryMs) * atLeast : 0;
    this.#counted = Math.min(full, Math.max(atLeast / 20, (this.#counted ?? full) + grown));
    this.#atMs = nowMs;
    this.#isRising = this.#counted < full;
    return this.#counted;
  }
}

import type { Target } from '../../base/balance/balancer.ts';
import type { TargetPart } from '../../base/balance/routed-balancer.ts';
import type { CallableSet, Choosable } from '../../base/instances/callable-set.ts';
import { chooseFrom, subsetWeights } from '../../base/instances/choose-instances.ts';
import { routeParts } from '../../base/route-parts.ts';
import { gatewayProtocol } from './fallback-places.ts';

/** An instance as the balancer sees it. */
export interface Called<Instance> extends Target {
  readonly instance: Instance;
}

export interface CallerWish {
  readonly zone: string;
  /** Decides which instances a caller with a limit gets. */
  readonly seed: string;
  /** Undefined: all instances are called. */
  readonly limit: number | undefined;
}

/**
 * Groups a caller's instances by route part. With a limit, each part keeps at least one.
 *
 * @param all Includes instances that are not callable.
 */
export function calledParts<Instance extends Choosable & { readonly incarnation: number; readonly protocol: string }>(
  set: CallableSet<Instance>,
  all: readonly Instance[],
  { limit, seed, zone }: CallerWish,
): TargetPart<Called<Instance>>[] {
  const near = limit === undefined && zone !== '' ? routeParts(all.filter((each) => each.zone === zone)) : [];
  return set.parts.map(({ cluster, instances, share, version }) => {
    const countMax = Math.max(1, Math.floor(((limit ?? 0) * instances.length) / Math.max(1, set.instances.length)));
    const chosen = limit === undefined ? instances : chooseFrom(instances, { zone, seed, countMax });
    // The choice prefers the caller's zone, so the subset stands for that zone if it has no other instances.
    const isNear = zone !== '' && chosen.every((each) => each.zone === zone);
    const weightOf = subsetWeights(isNear ? instances.filter((each) => each.zone === zone) : instances, chosen.length);
    const targets = chosen.map((instance) => {
      const { id, incarnation, zone: own } = instance;
      return { id, incarnation, zone: own, weight: weightOf(instance), instance };
    });
    const nearRegistered = near.find((part) => part.version === version)?.instances.length ?? 0;
    const isGateway = instances[0]?.protocol === gatewayProtocol;
    return { name: `${cluster ?? ''}/${version}`, cluster, isGateway, share, targets, nearRegistered };
  });
}

import { type GroupTarget, groupsOf, type TargetGroup } from '../../domain/balance/routed-balancer.ts';
import type { CallableSet, Choosable } from '../../domain/routing/callable-set.ts';
import { type RoutingOptions, routingAnswer } from '../../domain/routing/routing.ts';
import { routeParts } from '../../domain/routing/route-parts.ts';

export interface Called<Instance> extends GroupTarget {
  readonly instance: Instance;
}

export type CallerWish = Pick<RoutingOptions<never>, 'limit' | 'seed' | 'zone'>;

/** A caller's routing answer by group. Unused here, but a released export. */
export function calledParts<Instance extends Choosable & { readonly incarnation: number; readonly protocol: string }>(
  set: CallableSet<Instance>,
  all: readonly Instance[],
  caller: CallerWish,
): (TargetGroup<Called<Instance>> & { readonly name: string; readonly nearRegistered: number })[] {
  const near = routeParts(all.filter(({ zone }) => caller.limit === undefined && zone !== '' && zone === caller.zone));
  const targets = routingAnswer({ ...set, registered: all }, caller);
  return groupsOf(targets.map((target) => ({ ...target.instance, ...target }))).map((group) => {
    const version = routeParts(group.targets)[0]?.version;
    const nearRegistered = near.find((part) => part.version === version)?.instances.length ?? 0;
    return { name: `${group.cluster ?? ''}/${version}`, nearRegistered, ...group };
  });
}

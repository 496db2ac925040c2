import { type GroupTarget, groupsOf, type TargetGroup } from '../../base/balance/routed-balancer.ts';
import type { CallableSet, Choosable } from '../../base/instances/callable-set.ts';
import { type RoutingOptions, routingAnswer } from '../../base/instances/routing.ts';

export interface Called<Instance> extends GroupTarget {
  readonly instance: Instance;
}

export type CallerWish = Pick<RoutingOptions<never>, 'limit' | 'seed' | 'zone'>;

/** A caller's routing answer by group. Unused here, but a released export. */
export function calledParts<Instance extends Choosable & { readonly incarnation: number; readonly protocol: string }>(
  set: CallableSet<Instance>,
  _all: readonly Instance[],
  caller: CallerWish,
): TargetGroup<Called<Instance>>[] {
  return groupsOf(routingAnswer(set, caller).map((target) => ({ ...target.instance, ...target })));
}

import { localZoneShare } from '../balance/shares.ts';
import { type RoutePart, routeParts } from './route-parts.ts';
import type { CallableSet, Choosable } from './callable-set.ts';
import { chooseFrom, subsetWeights } from './choose-instances.ts';
import { calledNow } from './fallback.ts';
import { distinctAddresses } from './shared-addresses.ts';

/** The values of `rollcall.v1.Target.priority`. Each further standby cluster has the next number. */
export const priorities = { called: 0, otherZone: 1, lastResort: 2, standbyCluster: 3 } as const;

/** An instance with its share of the calls: rollcall.v1.Target. */
export interface RoutingTarget<Instance> {
  readonly instance: Instance;
  readonly priority: number;
  /** Above 0. The shares of one priority add up to 1. */
  readonly share: number;
  /** Its part of the route and its cluster. The share of a target that fails should stay in its group. */
  readonly group: number;
}

export interface RoutingOptions<Instance> {
  /** The caller's zone. Default: unknown. */
  readonly zone?: string;
  /** The size of a stable subset, in which each group keeps at least one instance. Default: all instances. */
  readonly limit?: number | undefined;
  /** Equal seeds give equal subsets. */
  readonly seed?: string;
  /** Instead of `limit`: a subset from `chooseInstances`. */
  readonly subset?: ReadonlySet<Instance>;
  /** Leaves out the instances that an interface cannot encode. */
  readonly isUsable?: (instance: Instance) => boolean;
}

interface Group<Instance> extends RoutePart<Instance> {
  /** The subset of `instances` that this caller gets. */
  readonly chosen: readonly Instance[];
}

/**
 * Computes which instances one caller calls, and how often. It divides the calls by cluster and version, then by zone,
 * then by weight. Every interface only encodes this result. Unless it is empty, it has a target of priority 0.
 */
export function routingAnswer<Instance extends Choosable>(
  set: CallableSet<Instance>,
  options: RoutingOptions<Instance> = {},
): RoutingTarget<Instance>[] {
  const { zone = '' } = options;
  const groups = groupsOf(set, options);
  const called = new Set(calledNow(groups));
  const standby = [...new Set(groups.filter((group) => !called.has(group)).map(({ cluster }) => cluster))];
  const inZone = zone === '' ? [] : routeParts(distinctAddresses(set.registered.filter((each) => each.zone === zone)));
  const targets = groups.flatMap((part, group) => {
    const lastPriority = called.has(part)
      ? priorities.lastResort
      : priorities.standbyCluster + standby.indexOf(part.cluster);
    const registeredInZone = inZone.find(({ version }) => version === part.version)?.instances.length ?? 0;
    const fractions = fractionsOf(part, zone, registeredInZone);
    return part.chosen.map((instance) => {
      const found = part.share === 0 ? undefined : fractions.get(instance);
      const share = found === undefined ? instance.weight || 1 : part.share * found.fraction;
      return { instance, priority: found?.priority ?? lastPriority, share, group };
    });
  });
  const sums: number[] = [];
  for (const { priority, share } of targets) sums[priority] = (sums[priority] ?? 0) + share;
  for (const target of targets) target.share /= sums[target.priority] ?? 1;
  return targets;
}

/** A share as the API sends it. */
export function millionths(share: number): number {
  return Math.max(1, Math.round(share * 1_000_000));
}

function groupsOf<Instance extends Choosable>(
  { parts }: CallableSet<Instance>,
  { isUsable, limit = Infinity, seed = '', subset, zone = '' }: RoutingOptions<Instance>,
): Group<Instance>[] {
  const usable = isUsable ? parts.map((part) => ({ ...part, instances: part.instances.filter(isUsable) })) : parts;
  const count = usable.reduce((sum, { instances }) => sum + instances.length, 0);
  const choose = (instances: readonly Instance[]): readonly Instance[] => {
    if (subset !== undefined) return instances.filter((instance) => subset.has(instance));
    if (limit >= count) return instances;
    return chooseFrom(instances, { zone, seed, countMax: Math.max(1, Math.floor((limit * instances.length) / count)) });
  };
  const groups = usable
    .map((part) => ({ chosen: choose(part.instances), ...part }))
    .filter(({ chosen }) => chosen.length > 0);
  // If no group with a share is left, the first of the others takes the calls.
  const [first] = groups;
  if (first !== undefined && groups.every(({ share }) => share === 0)) first.share = 1;
  return groups;
}

/** Divides the calls of one group. Leaves out instances of weight 0, unless it has no others. */
function fractionsOf<Instance extends Choosable>(
  { chosen, instances }: Group<Instance>,
  zone: string,
  registeredInZone: number,
): Map<Instance, { readonly priority: number; readonly fraction: number }> {
  const hasWeights = chosen.some(({ weight }) => weight > 0);
  const side = (isNear: boolean): { readonly all: Instance[]; readonly own: Instance[] } => {
    const belongs = (each: Instance): boolean =>
      (each.weight > 0 || !hasWeights) && (zone !== '' && each.zone === zone) === isNear;
    return { all: instances.filter(belongs), own: chosen.filter(belongs) };
  };
  const [near, far] = [side(true), side(false)];
  const available = near.own.length === 0 ? 0 : near.all.length;
  const staying = far.own.length === 0 ? 1 : localZoneShare(available, Math.max(available, registeredInZone));
  const fractions = new Map<Instance, { priority: number; fraction: number }>();
  for (const [{ all, own }, part] of [
    [near, staying],
    [far, 1 - staying],
  ] as const) {
    const weightOf = hasWeights ? subsetWeights(all, own.length) : (): number => 1;
    const sum = own.reduce((total, each) => total + weightOf(each), 0);
    const priority = part > 0 ? priorities.called : priorities.otherZone;
    for (const each of own) fractions.set(each, { priority, fraction: ((part || 1) * weightOf(each)) / sum });
  }
  return fractions;
}

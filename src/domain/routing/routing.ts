import { localZoneShare } from '../balance/shares.ts';
import { type RoutePart, routeParts } from './route-parts.ts';
import type { CallableSet, Choosable } from './callable-set.ts';
import { chooseFrom, subsetWeights } from './choose-instances.ts';
import { calledNow } from './fallback.ts';
import { distinctAddresses } from './shared-addresses.ts';
import { type Loadable, zoneFractions } from './zone-loads.ts';

/** How long a resolver keeps the targets that a new cluster does not know. */
export const keptTargetsMs = 600_000;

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
  /** Registered instances of this version in the caller's zone. */
  readonly registeredInZone: number;
  /** The division among all `instances`, if the policy for zones or a warm-up decides it. */
  readonly planned: Fractions<Instance> | undefined;
}

/** Each instance's part of the calls of its group and priority. */
type Fractions<Instance> = Map<Instance, { readonly priority: number; readonly fraction: number }>;

/**
 * Computes which instances one caller calls, and how often. It divides the calls by cluster and version, then by zone,
 * then by weight. Every interface only encodes this result. Unless it is empty, it has a target of priority 0.
 */
export function routingAnswer<Instance extends Choosable>(
  set: CallableSet<Instance>,
  options: RoutingOptions<Instance> = {},
): RoutingTarget<Instance>[] {
  const zone = set.zones === 'off' ? '' : (options.zone ?? '');
  const groups = groupsOf(set, zone, options);
  const called = new Set(calledNow(groups));
  const standby = [...new Set(groups.filter((group) => !called.has(group)).map(({ cluster }) => cluster))];
  const targets = groups.flatMap((part, group) => {
    const lastPriority = called.has(part)
      ? priorities.lastResort
      : priorities.standbyCluster + standby.indexOf(part.cluster);
    const fractions = part.planned ? withinSubset(part.planned, part.chosen) : fractionsOf(part, zone);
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

/** Whether zones and weights alone do not say which instances of a set get most calls. */
export function hasPlannedShares(set: CallableSet<Choosable>): boolean {
  return (set.zones ?? 'prefer') !== 'prefer' || isWarming(set, set.instances);
}

/** A service that fails open needs every instance. */
function isWarming({ failedOpen }: CallableSet<Choosable>, instances: readonly Choosable[]): boolean {
  return failedOpen.size === 0 && instances.some(({ warmUpPercent }) => warmUpPercent !== undefined);
}

function groupsOf<Instance extends Choosable>(
  set: CallableSet<Instance>,
  zone: string,
  { isUsable, limit = Infinity, seed = '', subset }: RoutingOptions<Instance>,
): Group<Instance>[] {
  const { parts, registered } = set;
  const usable = isUsable ? parts.map((part) => ({ ...part, instances: part.instances.filter(isUsable) })) : parts;
  const count = usable.reduce((sum, { instances }) => sum + instances.length, 0);
  const choose = (instances: readonly Instance[], planned: Fractions<Instance> | undefined): readonly Instance[] => {
    if (subset !== undefined) return instances.filter((instance) => subset.has(instance));
    if (limit >= count) return instances;
    const countMax = Math.max(1, Math.floor((limit * instances.length) / count));
    const shares =
      planned &&
      new Map(
        Array.from(planned, ([each, { fraction, priority }]) => [each, { priority, share: millionths(fraction) }]),
      );
    return chooseFrom(instances, { zone, seed, countMax, shares });
  };
  const inZone = zone === '' ? [] : routeParts(distinctAddresses(registered.filter((each) => each.zone === zone)));
  const groups = usable
    .map((part) => {
      const registeredInZone = inZone.find(({ version }) => version === part.version)?.instances.length ?? 0;
      const planned = plannedFractions(set, part.instances, zone, registeredInZone);
      return { chosen: choose(part.instances, planned), registeredInZone, planned, ...part };
    })
    .filter(({ chosen }) => chosen.length > 0);
  // If no group with a share is left, the first of the others takes the calls.
  const [first] = groups;
  if (first !== undefined && groups.every(({ share }) => share === 0)) first.share = 1;
  return groups;
}

/** Divides the calls of one group. Leaves out instances of weight 0, unless it has no others. */
function fractionsOf<Instance extends Choosable>(
  { chosen, instances, registeredInZone }: Group<Instance>,
  zone: string,
): Fractions<Instance> {
  const hasWeights = chosen.some(({ weight }) => weight > 0);
  const side = (isNear: boolean): { readonly all: Instance[]; readonly own: Instance[] } => {
    const belongs = (each: Instance): boolean =>
      (each.weight > 0 || !hasWeights) && (zone !== '' && each.zone === zone) === isNear;
    return { all: instances.filter(belongs), own: chosen.filter(belongs) };
  };
  const [near, far] = [side(true), side(false)];
  const available = near.own.length === 0 ? 0 : near.all.length;
  const staying = far.own.length === 0 ? 1 : localZoneShare(available, Math.max(available, registeredInZone));
  const fractions: Fractions<Instance> = new Map();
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

/** Like `fractionsOf` without a subset. Undefined if neither `balanced` nor a warm-up applies. */
function plannedFractions<Instance extends Choosable>(
  set: CallableSet<Instance>,
  instances: readonly Instance[],
  zone: string,
  registeredInZone: number,
): Fractions<Instance> | undefined {
  const { zones = 'prefer' } = set;
  const warms = isWarming(set, instances);
  if (zones !== 'balanced' && !warms) return undefined;
  const weighted = instances.filter(({ weight }) => weight > 0);
  const all = weighted.length > 0 ? weighted : instances;
  const loadOf = ({ warmUpPercent = 100, weight, zone: own }: Instance): Loadable => {
    return { zone: own, weight: weight || 1, warmth: warms ? warmUpPercent / 100 : 1 };
  };
  const far = all.filter((each) => zone === '' || each.zone !== zone);
  const near = all.length - far.length;
  // `balanced` already counts only the callable instances.
  const isShort = zones === 'prefer' && near > 0 && far.length > 0;
  const staying = isShort ? localZoneShare(near, Math.max(near, registeredInZone)) : 1;
  const spilled = new Map(zoneFractions(far.map(loadOf), '', zones).map((fraction, i) => [far[i], fraction]));
  const usual = zoneFractions(all.map(loadOf), zone, zones);
  return new Map(
    all.map((each, i) => {
      const standby = spilled.get(each) ?? 0;
      const fraction = staying * (usual[i] ?? 0) + (1 - staying) * standby;
      const priority = fraction > 0 ? priorities.called : priorities.otherZone;
      return [each, { priority, fraction: fraction || standby }];
    }),
  );
}

function withinSubset<Instance>(planned: Fractions<Instance>, chosen: readonly Instance[]): Fractions<Instance> {
  const fractions: Fractions<Instance> = new Map();
  const own = chosen.flatMap((instance) => {
    const found = planned.get(instance);
    return found === undefined ? [] : { instance, priority: found.priority, weight: found.fraction };
  });
  for (const priority of [priorities.called, priorities.otherZone]) {
    const all: { readonly weight: number }[] = [];
    for (const each of planned.values()) if (each.priority === priority) all.push({ weight: each.fraction });
    const side = own.filter((each) => each.priority === priority);
    const weightOf = subsetWeights(all, side.length);
    const sum = side.reduce((total, each) => total + weightOf(each), 0);
    for (const each of side) fractions.set(each.instance, { priority, fraction: weightOf(each) / sum });
  }
  return fractions;
}

import { statusDraining, statusStarting, statusUp } from '../instance-status.ts';
import { type Routed, type RoutePart, routeParts } from './route-parts.ts';
import { type Addressed, addressKeyOf, distinctAddresses, replacedIds } from './shared-addresses.ts';
import type { ZoneMode } from './zone-loads.ts';

/** The fields that decide whether and how often an instance is called. */
export interface Choosable extends Addressed, Routed {
  /** The health check's rollcall.v1.CheckFailure; 0: not failing. */
  readonly failure: number;
  readonly drained: boolean;
  /** 0 or more; 100 if the instance reports none. */
  readonly weight: number;
  readonly zone: string;
  /** The percentage of its share during its warm-up. Undefined: it is warm. */
  readonly warmUpPercent?: number | undefined;
  /** Cached result of `idHashOf`; saves time if the set is rebuilt after each change. */
  readonly idHash?: number;
  /** Set if its lease has expired. `failure` is then 0 only while it passes its check. */
  readonly missing?: { readonly state: MissingState; readonly expiryRevision: number } | undefined;
  /**
   * In a restored cluster. `restored`: leased, and known only from the backup. Otherwise it has registered since, with
   * an id of the backup (`returned`) or another (`new`).
   */
  readonly sinceRestore?: 'restored' | 'returned' | 'new' | undefined;
}

/** The check result of a missing instance, in the order of rollcall.v1.MissingState, from 1. The index is stored. */
export const missingStates = ['unchecked', 'passing', 'silent'] as const;
export type MissingState = (typeof missingStates)[number];

/** In the order of rollcall.v1.FailOpenMode, from 1. */
export const failOpenModes = ['off', 'checks', 'full'] as const;
export type FailOpenMode = (typeof failOpenModes)[number];

/** The fail-open policy that applies to a service. */
export interface FailOpen {
  readonly mode: FailOpenMode;
  /** The policy names the service, so it covers Consul registrations too. Their checks often choose a role. */
  readonly isExplicit: boolean;
}

export const defaultFailOpen: FailOpen = { mode: 'checks', isExplicit: false };

/** Decisions that depend on all instances of a service, and are made before any filter. */
interface ServiceDecisions {
  /** Ids of instances whose address and port belong to a newer registration. */
  readonly replaced: ReadonlySet<string>;
  /** Ids of instances that are called although they are missing or their checks fail. */
  readonly failedOpen: ReadonlySet<string>;
  /** Default: `prefer`. */
  readonly zones?: ZoneMode | undefined;
}

/** The instances of a service that can be called. It is the same for all callers. */
export interface CallableSet<Instance extends Choosable> extends ServiceDecisions {
  readonly instances: readonly Instance[];
  /** The same instances, one for each address and port, grouped by route. */
  readonly parts: readonly RoutePart<Instance>[];
  /** The set includes failing or missing instances, because too few healthy ones are left. */
  readonly degraded: boolean;
  /** Includes the instances that are not callable, but no replaced or missing ones. */
  readonly registered: readonly Instance[];
}

/** Whether the instance is up, not drained and not failing its check. */
export function isCallable(instance: Choosable): boolean {
  return instance.failure === 0 && isOffered(instance);
}

/** A drain covers the instance, or its owner is retiring it. */
export function isDrained({ status, drained }: Choosable): boolean {
  return drained || status === statusDraining;
}

/** Neither its owner nor an operator has taken it out of service. */
function isOffered({ status, drained }: Choosable): boolean {
  return (status === 0 || status === statusUp) && !drained;
}

/** Selects the callable instances from all instances of a service, including the missing ones. */
export function callableSet<Instance extends Choosable>(
  all: readonly Instance[],
  { isExplicit, mode }: FailOpen = defaultFailOpen,
  zones?: ZoneMode,
): CallableSet<Instance> {
  const registered = all.filter(({ missing }) => missing === undefined);
  const replaced = replacedIds(registered);
  const offered = registered.filter((instance) => isOffered(instance) && !replaced.has(instance.id));
  const isCovered = ({ source }: Choosable): boolean => mode !== 'off' && (isExplicit || source === undefined);
  const missing = mode === 'full' && registered.length < all.length ? offeredMissing(all).filter(isCovered) : [];
  const needed = neededMissing(offered, missing);
  const failing = failingMajority([...offered, ...needed.filter(isCallable)]).filter(isCovered);
  const isEmpty = failing.length === 0 && !offered.some(isCallable) && !needed.some(isCallable);
  const added = isEmpty ? missing : [...failing, ...needed];
  return filteredSet({ zones, replaced, failedOpen: new Set(added.map(({ id }) => id)) }, all);
}

/** Narrows the set of a whole service to the instances that match a filter. */
export function filteredSet<Instance extends Choosable>(
  { failedOpen, replaced, zones }: ServiceDecisions,
  matching: readonly Instance[],
): CallableSet<Instance> {
  const isRegistered = ({ id, missing }: Instance): boolean => missing === undefined && !replaced.has(id);
  const registered = matching.filter(isRegistered);
  const instances = withoutOutdated(
    matching.filter((instance) => (isRegistered(instance) && isCallable(instance)) || failedOpen.has(instance.id)),
  );
  const degraded = failedOpen.size > 0 && instances.some(({ id }) => failedOpen.has(id));
  return {
    instances,
    parts: routeParts(distinctAddresses(instances)),
    degraded,
    registered,
    replaced,
    failedOpen,
    zones,
  };
}

/** A check that fails everywhere is probably wrong. The same holds for versions with over half of a route's calls. */
function failingMajority(offered: readonly Choosable[], works = isCallable): Choosable[] {
  if (offered.every(works)) return [];
  const failing = routeParts(offered).filter(({ instances }) => !instances.some(works));
  // A small margin for rounding: exactly half is not more than half.
  if (failing.reduce((sum, { share }) => sum + share, 0) <= 0.5 + 1e-9) return [];
  return failing.flatMap(({ instances }) => instances);
}

/** A registration hides a missing instance at its address, unless it is newer than the expiry and still starting. */
function offeredMissing(all: readonly Choosable[]): Choosable[] {
  const holders = new Map(all.filter(({ missing }) => !missing).map((each) => [addressKeyOf(each), each]));
  return all.filter((instance) => {
    if (instance.missing === undefined || !isOffered(instance)) return false;
    const holder = holders.get(addressKeyOf(instance));
    if (holder === undefined) return true;
    const { drained, incarnation = 0, status } = holder;
    return status === statusStarting && !drained && incarnation > instance.missing.expiryRevision;
  });
}

/**
 * The missing instances that pass their check, if they are needed: fewer than half of the service's instances work, or
 * none works in versions that get over half of the calls.
 */
function neededMissing(offered: readonly Choosable[], missing: readonly Choosable[]): Choosable[] {
  if (missing.length === 0) return [];
  const all = [...offered, ...missing];
  const works = (each: Choosable): boolean => each.missing === undefined && isCallable(each);
  const working = offered.filter(works).length;
  if (2 * working >= all.length && failingMajority(all, works).length === 0) return [];
  // Include unchecked instances, or the first one that passes its check would get all calls.
  return missing.filter((each) => isCallable(each) || (working === 0 && each.missing?.state === 'unchecked'));
}

/** @param restoredAt The revision at which the cluster was restored, if it was. */
export function sinceRestore(
  meta: Readonly<Record<'createRevision' | 'incarnation' | 'leaseId', number>>,
  restoredAt: number | undefined,
): Choosable['sinceRestore'] {
  if (restoredAt === undefined) return undefined;
  if (meta.incarnation > restoredAt) return meta.createRevision > restoredAt ? 'new' : 'returned';
  return meta.leaseId === 0 ? undefined : 'restored';
}

/**
 * Drops restored instances in favour of those in the same route part that have registered since the restore. If only
 * ids from the backup have returned, the backup seems current: restored instances then stay until half have returned,
 * so that the first to return does not get all calls.
 */
function withoutOutdated<Instance extends Choosable>(all: readonly Instance[]): readonly Instance[] {
  if (!all.some(isRestored)) return all;
  if (isRouteOutdated(all)) return all.filter((each) => !isRestored(each));
  return routeParts(all).flatMap(({ instances }) => {
    const current = instances.filter(isCurrent);
    const yields =
      current.some(({ sinceRestore }) => sinceRestore === 'new') ||
      current.length >= instances.filter(isRestored).length;
    return yields ? instances.filter((each) => !isRestored(each)) : instances;
  });
}

/** Whether a later deployment seems to have replaced the versions of the backup, and is no small canary. */
function isRouteOutdated(all: readonly Choosable[]): boolean {
  const restored = all.filter(isRestored);
  if (2 * all.filter(isCurrent).length < restored.length) return false;
  const known = new Set(restored.map(({ version }) => version));
  const isSuccessor = ({ route, sinceRestore, version }: Choosable): boolean =>
    sinceRestore === 'new' && !route?.named && !known.has(version);
  return !restored.some(isCallable) || all.every((each) => isRestored(each) || isSuccessor(each));
}

function isRestored({ sinceRestore }: Choosable): boolean {
  return sinceRestore === 'restored';
}

function isCurrent(instance: Choosable): boolean {
  return instance.sinceRestore !== undefined && !isRestored(instance) && isCallable(instance) && instance.weight > 0;
}

import { type Routed, type RoutePart, routeParts } from '../route-parts.ts';
import { type Addressed, distinctAddresses, replacedIds } from './shared-addresses.ts';

/** The fields that decide whether and how often an instance is called. */
export interface Choosable extends Addressed, Routed {
  /** As the instance reports it; numbered as rollcall.v1.InstanceStatus. */
  readonly status: number;
  /** The health check's rollcall.v1.CheckFailure; 0: not failing. */
  readonly failure: number;
  readonly drained: boolean;
  /** 0 or more; 100 if the instance reports none. */
  readonly weight: number;
  readonly zone: string;
  /** Cached result of `idHashOf`; saves time if the set is rebuilt after each change. */
  readonly idHash?: number;
}

/** In the order of rollcall.v1.FailOpenMode, from 1. */
export const failOpenModes = ['off', 'checks'] as const;
export type FailOpenMode = (typeof failOpenModes)[number];

/** The fail-open policy that applies to a service. */
export interface FailOpen {
  readonly mode: FailOpenMode;
  /** The policy names the service, so it covers Consul registrations too. Their checks often choose a role. */
  readonly isExplicit: boolean;
}

export const defaultFailOpen: FailOpen = { mode: 'checks', isExplicit: false };

/** What is decided on the whole service, before any filter. */
interface ServiceDecisions {
  /** Ids of instances whose address and port belong to a newer registration. */
  readonly replaced: ReadonlySet<string>;
  /** Ids of instances that are called although their checks fail. */
  readonly failedOpen: ReadonlySet<string>;
}

/** The instances of a service that can be called. It is the same for all callers. */
export interface CallableSet<Instance extends Choosable> extends ServiceDecisions {
  readonly instances: readonly Instance[];
  /** The same instances, one for each address and port, grouped by route. */
  readonly parts: readonly RoutePart<Instance>[];
  /** The set includes instances with failing checks, because too few healthy ones are left. */
  readonly degraded: boolean;
  /** Includes the instances that are not callable, but not the replaced ones. */
  readonly registered: readonly Instance[];
}

const statusUp = 2;

/** Whether the instance is up, not drained and not failing its check. */
export function isCallable(instance: Choosable): boolean {
  return instance.failure === 0 && isOffered(instance);
}

/** Neither its owner nor an operator has taken it out of service. */
function isOffered({ status, drained }: Choosable): boolean {
  return (status === 0 || status === statusUp) && !drained;
}

/** Selects the callable instances from all instances of a service. */
export function callableSet<Instance extends Choosable>(
  all: readonly Instance[],
  failOpen: FailOpen = defaultFailOpen,
): CallableSet<Instance> {
  const replaced = replacedIds(all);
  const offered = all.filter((instance) => isOffered(instance) && !replaced.has(instance.id));
  return filteredSet({ replaced, failedOpen: new Set(failingOpen(offered, failOpen).map(({ id }) => id)) }, all);
}

/** Narrows the set of a whole service to the instances that match a filter. */
export function filteredSet<Instance extends Choosable>(
  { failedOpen, replaced }: ServiceDecisions,
  matching: readonly Instance[],
): CallableSet<Instance> {
  const registered = replaced.size === 0 ? matching : matching.filter(({ id }) => !replaced.has(id));
  const instances = registered.filter((instance) => isCallable(instance) || failedOpen.has(instance.id));
  const degraded = failedOpen.size > 0 && !instances.every(isCallable);
  return { instances, parts: routeParts(distinctAddresses(instances)), degraded, registered, replaced, failedOpen };
}

/** A check that fails everywhere is probably wrong. The same holds for versions with over half of a route's calls. */
function failingOpen(offered: readonly Choosable[], { isExplicit, mode }: FailOpen): Choosable[] {
  if (mode === 'off' || offered.every(isCallable)) return [];
  const failing = routeParts(offered).filter(({ instances }) => !instances.some(isCallable));
  // A small margin for rounding: exactly half is not more than half.
  if (failing.reduce((sum, { share }) => sum + share, 0) <= 0.5 + 1e-9) return [];
  return failing.flatMap(({ instances }) => instances).filter(({ source }) => isExplicit || source === undefined);
}

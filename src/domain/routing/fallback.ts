import { type CallableSet, type Choosable, isCallable } from './callable-set.ts';
import type { RoutePart } from './route-parts.ts';
import { addressKeyOf } from './shared-addresses.ts';

/** A service's instances in one remote cluster. */
export interface RemoteSet<Instance extends Choosable> {
  readonly cluster: string;
  readonly set: CallableSet<Instance>;
  /** How many instances can be called there. */
  readonly callable: number;
  /** The cluster is unreachable; these are its last known instances. */
  readonly isStale: boolean;
}

/** How long the calls take to come back from other clusters, if all instances return at once. */
export const recoveryMs = 30_000;

/** Excludes the failing instances of a degraded set. */
export function countCallable({ degraded, instances }: CallableSet<Choosable>): number {
  return degraded ? instances.filter(isCallable).length : instances.length;
}

/**
 * Sends the share of absent local instances to remote clusters, in order. Priority: callable local instances, callable
 * remote ones, degraded local ones, degraded or stale remote ones, then silent missing ones. Healthy clusters that are
 * not needed get a share of 0.
 *
 * @param counted The effective number of local instances; see Recovery.
 */
export function withFallback<Instance extends Choosable>(
  own: CallableSet<Instance>,
  places: readonly RemoteSet<Instance>[],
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
  const hasOwn = own.instances.some((each) => each.missing === undefined || isCallable(each));
  if (working.length === 0 && (hasOwn || last === undefined)) return own;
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
  const parts = withoutSharedAddresses(own, [
    ...(ownShare > 0 ? scaled(own, ownShare) : []),
    ...shares.flatMap(({ place, share }) => scaled(place.set, share, place.cluster)),
  ]);
  const degraded = (ownShare > 0 && own.degraded) || shares.some(({ place, share }) => share > 0 && place.set.degraded);
  return { ...own, instances: parts.flatMap(({ instances }) => instances), parts, degraded };
}

/** An address that several clusters know is called once, and not at all if it is drained here. */
function withoutSharedAddresses<Instance extends Choosable>(
  own: CallableSet<Instance>,
  parts: readonly RoutePart<Instance>[],
): RoutePart<Instance>[] {
  const local = parts.flatMap(({ cluster, instances }) => (cluster === undefined ? instances : []));
  const taken = new Set([...local, ...own.registered.filter(({ drained }) => drained)].map(addressKeyOf));
  const isFree = (instance: Instance): boolean => {
    const key = addressKeyOf(instance);
    return key === undefined || taken.size < taken.add(key).size;
  };
  return parts
    .map((part) => (part.cluster === undefined ? part : { ...part, instances: part.instances.filter(isFree) }))
    .filter(({ instances }) => instances.length > 0);
}

/** The protocol of an endpoint that is the gateway of another cluster. */
export const gatewayProtocol = 'rollcall-gateway';

/** The instance that stands for a cluster behind a gateway. @param gateway `host:port`. */
export function gatewayInstance(
  cluster: string,
  gateway: string,
): Choosable &
  Record<'address' | 'cluster' | 'name' | 'protocol' | 'version', string> &
  Record<'incarnation' | 'port', number> {
  const at = gateway.lastIndexOf(':');
  const address = gateway.slice(0, at).replace(/^\[(.*)\]$/, '$1');
  const endpoint = { name: 'gateway', protocol: gatewayProtocol, address, port: Number(gateway.slice(at + 1)) };
  const callable = { status: 0, failure: 0, drained: false, weight: 100 };
  return {
    id: `${cluster}/gateway`,
    cluster,
    zone: `${cluster}/`,
    version: '',
    incarnation: 0,
    ...endpoint,
    ...callable,
  };
}

/** Filters out remote clusters that currently get no calls. */
export function calledNow<Part extends { readonly cluster?: string | undefined; readonly share: number }>(
  parts: readonly Part[],
): Part[] {
  return parts.filter(
    ({ cluster }) => cluster === undefined || parts.some((part) => part.cluster === cluster && part.share > 0),
  );
}

/** The effective number of local instances for a fallback. It drops at once and ramps up slowly. */
export class Recovery {
  #counted: number | undefined;
  #atMs = 0;
  #isRising = false;

  /** The count is still ramping up, so call `count` again soon. */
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

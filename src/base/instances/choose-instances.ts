import { assert, must } from '../assert.ts';
import { mixed } from '../random.ts';
import { partAt, type Routed, type RoutePart, routeParts } from '../route-parts.ts';

/** The fields that decide whether and how often an instance is called. */
export interface Choosable extends Routed {
  /** Unique within the service. */
  readonly id: string;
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
  readonly address?: string;
  readonly port?: number;
  /**
   * The incarnation of a registration that outlives its process, like those of Consul clients. It is ignored if a newer
   * registration, or one of another kind, has the same address and port. A synced copy has `copyLasting`.
   */
  readonly lasting?: number | undefined;
}

/** The instances of a service that can be called, ready for many choices. */
export interface CallableSet<Instance extends Choosable> {
  readonly instances: readonly Instance[];
  /** The same instances, grouped by route. */
  readonly parts: readonly RoutePart<Instance>[];
  /** The set includes instances with failing checks, because too few healthy ones are left. */
  readonly degraded: boolean;
  /** Ids of instances that are ignored because another registration represents the same process. */
  readonly replaced: ReadonlySet<string>;
}

export interface ChoiceOptions {
  /** The caller's zone; '' if unknown. */
  readonly zone: string;
  /** Equal seeds give equal orders: the name of the caller, or a random text for another order each time. */
  readonly seed: string;
  readonly countMax: number;
}

/** Lower than every incarnation, so an original always takes precedence over a copy. */
export const copyLasting = 0;

const statusUp = 2;
const wordRange = 2 ** 32;
/** Above every score, so that ranks never mix: -ln of the smallest number that is drawn is less than 23. */
const rankStep = 32;

/** Whether the instance is up, not drained and not failing its check. */
export function isCallable(instance: Choosable): boolean {
  return instance.failure === 0 && isOffered(instance);
}

/** Neither its owner nor an operator has taken it out of service. */
function isOffered({ status, drained }: Choosable): boolean {
  return (status === 0 || status === statusUp) && !drained;
}

/**
 * Selects the callable instances from all instances of a service. If none is callable, it fails open and ignores health
 * checks, because a check that fails everywhere is probably wrong. The same applies to versions with more than half of
 * a route's calls. Instances that their owner or an operator took out of service are never included.
 */
export function callableSet<Instance extends Choosable>(all: readonly Instance[]): CallableSet<Instance> {
  const replaced = replacedIn(all);
  const offered = all.filter((instance) => isOffered(instance) && !replaced.has(instance.id));
  const working = offered.filter(isCallable);
  const failing =
    working.length === offered.length ? [] : routeParts(offered).filter(({ instances }) => !instances.some(isCallable));
  // A small margin for rounding: exactly half is not more than half.
  const degraded = failing.reduce((sum, { share }) => sum + share, 0) > 0.5 + 1e-9;
  const instances = degraded ? [...working, ...failing.flatMap((part) => part.instances)] : working;
  return { instances, parts: routeParts(instances), degraded, replaced };
}

const none: ReadonlySet<string> = new Set();

function replacedIn(all: readonly Choosable[]): ReadonlySet<string> {
  const lasting = all.filter((instance) => instance.lasting !== undefined && instance.port !== 0);
  if (lasting.length === 0) return none;
  const placeOf = ({ address, port }: Choosable): string => `${address} ${port}`;
  const last = new Map<string, number>();
  for (const instance of all) {
    const place = placeOf(instance);
    last.set(place, Math.max(last.get(place) ?? 0, instance.lasting ?? Number.POSITIVE_INFINITY));
  }
  return new Set(
    lasting.filter((instance) => (last.get(placeOf(instance)) ?? 0) > (instance.lasting ?? 0)).map(({ id }) => id),
  );
}

/**
 * Chooses from a set. Under a route, each position in the result is first assigned a version, by share.
 * Versions without a share come last. Within a version, the order is that of `chooseFrom`.
 */
export function chooseInstances<Instance extends Choosable>(
  { parts }: Pick<CallableSet<Instance>, 'parts'>,
  wish: ChoiceOptions,
): Instance[] {
  if (parts.length < 2) return chooseFrom(parts[0]?.instances ?? [], wish);
  let left = parts.map(({ instances: own, share }) => ({ share, queue: chooseFrom(own, wish).reverse() }));
  const chosen: Instance[] = [];
  const seedHash = idHashOf(wish.seed);
  while (chosen.length < wish.countMax && left.length > 0) {
    const roll = (mixed(mixed(seedHash) + chosen.length) >>> 0) / wordRange;
    chosen.push(must((partAt(left, roll) ?? left[0])?.queue.pop(), 'instance of a part'));
    left = left.filter(({ queue }) => queue.length > 0);
  }
  return chosen;
}

/**
 * Call weights for a subset of `count` instances picked by `chooseFrom`. Weights already biased that pick, so they
 * apply again only to the extent that it could not honour them: an instance is picked at most once.
 */
export function subsetWeights(
  from: readonly Pick<Choosable, 'weight'>[],
  count: number,
): (instance: Pick<Choosable, 'weight'>) => number {
  const mean = count >= from.length ? 0 : from.reduce((sum, { weight }) => sum + weight, 0) / count;
  return ({ weight }) => (weight === 0 ? 0 : Math.max(weight, mean));
}

/**
 * Orders instances: those of the caller's zone first, then the others, and last those of weight 0. Within each of
 * these, the order is random, biased by weight.
 *
 * Each instance has a score of its own, so an instance that comes or goes does not move the others: with the same seed,
 * it replaces at most one of the first `countMax`.
 */
export function chooseFrom<Instance extends Pick<Choosable, 'id' | 'idHash' | 'weight' | 'zone'>>(
  instances: readonly Instance[],
  { zone, seed, countMax }: ChoiceOptions,
): Instance[] {
  const seedHash = idHashOf(seed);
  const scores = new Float64Array(instances.length);
  for (let i = 0; i < instances.length; i++) {
    const { id, idHash = idHashOf(id), weight, zone: own } = instances[i] as Instance;
    // Two rounds: one alone would pair instances whose hashes differ by the same bits.
    const word = mixed(mixed(idHash ^ seedHash) + seedHash) >>> 0;
    // The smallest of exponentially distributed numbers belongs to an instance in proportion to its rate.
    const score = -Math.log((word + 0.5) / wordRange) / (weight || 1);
    const rank = (weight === 0 ? 2 : 0) + (zone !== '' && own === zone ? 0 : 1);
    scores[i] = rank * rankStep + score;
  }
  return smallest(scores, countMax).map((place) => instances[place] as Instance);
}

/** Indexes of the smallest numbers, smallest first. */
function smallest(numbers: Float64Array, countMax: number): number[] {
  assert(countMax >= 1, 'a choice of no instances');
  let places: number[] = [];
  let limit = Number.POSITIVE_INFINITY;
  const sort = (): void => {
    places.sort((a, b) => (numbers[a] as number) - (numbers[b] as number));
    if (places.length < countMax) return;
    places = places.slice(0, countMax);
    limit = numbers[places[countMax - 1] as number] as number;
  };
  // Sorts now and then instead of once: most of a large set is then never sorted.
  const pendingMax = 2 * countMax + 16;
  for (let place = 0; place < numbers.length; place++) {
    if ((numbers[place] as number) >= limit) continue;
    places.push(place);
    if (places.length === pendingMax) sort();
  }
  sort();
  return places;
}

/** A 32-bit hash of an id. It must be stable across versions, or callers would get different instances. */
export function idHashOf(text: string): number {
  let hash = text.length;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193) + i;
  return mixed(hash);
}

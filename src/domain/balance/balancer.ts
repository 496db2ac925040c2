import { priorities } from '../routing/routing.ts';
import { CallCost } from './call-cost.ts';
import { callsMax, type HashRing, hashRing, nodesFor } from './hash-ring.ts';
import { capacityFactors, capacityOf } from './load-report.ts';
import { isConnectionReason, type Outcome } from './outcome.ts';
import { Peers } from './peers.ts';
import { evenRoll, localZoneShare, placeAt, type Share, shareAt, type Shares, sharesOf } from './shares.ts';

/** How to choose among the instances that can be called. */
export type Policy = (typeof policies)[number];

export const policies = [
  /** In turn, each the same number of calls. */
  'round-robin',
  /** In turn, in proportion to weight and reported load. */
  'weighted-round-robin',
  /** At random, in the same proportion. */
  'random',
  /** Picks two at random and uses the one with fewer calls in flight. */
  'least-loaded',
  /** Calls without a key get a random one. */
  'consistent-hash',
] as const;

export interface BalancerOptions {
  readonly policy: Policy;
  /** The caller's zone; '' if unknown. */
  readonly zone: string;
  /** Ramp-up time of a new instance, in ms; 0: it gets its full share at once. */
  readonly slowStartMs: number;
  /** Gives most calls of a slow instance to its peers. Default false. */
  readonly passOverSlow?: boolean;
  /** As in ResolverOptions. */
  readonly loadBoundPercent?: number | undefined;
}

export interface Target {
  /** Unique among the targets. */
  readonly id: string;
  /** As in rollcall.v1.Target. */
  readonly priority: number;
  /** Relative to the other targets of its priority. */
  readonly share: number;
  /** For keys, whose ring must be the same for callers in all zones. */
  readonly weight: number;
  readonly zone: string;
  /** Changes when the instance restarts. */
  readonly incarnation?: number;
}

export type { Outcome };

/** Ends the measurement of a call; see `CallCost.end`. */
export type Stopwatch = (nowMs: number, isError: boolean) => void;

export interface Wish {
  /** Equal keys get the same instance while it is callable, under every policy. */
  readonly key?: string | undefined;
  /** Ids of instances that this call has tried. */
  readonly except?: ReadonlySet<string> | undefined;
  /**
   * `except` has the attempts of one call, not the targets for which a gRPC channel has no connection.
   * @internal
   */
  readonly isRetry?: boolean;
  /**
   * `own`: no other cluster. `gateways`: also the gateways of others. Default: instances, wherever they are.
   * @internal
   */
  readonly reach?: 'own' | 'gateways' | undefined;
}

export const balancerBounds = {
  /** An instance is avoided for this time after a failed call, twice as long after each further one. */
  avoidMsMin: 1_000,
  avoidMsMax: 30_000,
  /** Consecutive errors and abandoned calls that count as a failure. */
  errorsMax: 5,
  /** So many targets without a connection, and no success between them, make a larger group unreachable. */
  disconnectedMax: 10,
  /** The fraction of its full share that a new instance starts with. */
  slowStartMin: 0.1,
  /** How often shares are recomputed for load reports and slow start. */
  shareAgeMsMax: 1_000,
  /** Older load reports are ignored. */
  reportAgeMsMax: 180_000,
} as const;

/** A balancer's state for one instance. */
interface Server<Target> {
  target: Target;
  readonly cost: CallCost;
  /** When its slow start begins; in the future while it is avoided. */
  startedMs: number;
  /** Calls in flight. */
  calls: number;
  /** Times that it was avoided since the last success. */
  failures: number;
  /** Calls since its last success. */
  errors: number;
  /** The balancer's success count at the first of these `errors`, or when the server was last avoided. */
  successesSeen: number;
  avoidedUntilMs: number;
  /** Its last call got no connection. */
  isDisconnected: boolean;
  /** Whether it currently receives calls. */
  isOpen: boolean;
  /** Calls per second that it could handle, according to its load report. */
  capacity: number | undefined;
  reportedMs: number;
}

/** Spreads the calls of one caller over one group of routing targets. */
export class Balancer<T extends Target> {
  readonly #options: BalancerOptions;
  readonly #roll: () => number;
  readonly #start: number;
  readonly #servers = new Map<string, Server<T>>();
  /** In the order of the last update. */
  #order: Server<T>[] = [];
  /** The servers that currently receive calls. */
  #open: Server<T>[] = [];
  #shares: Shares = { sums: new Float64Array(0), areEqual: true };
  #sharesUntilMs = 0;
  /** Built on first use and cached until the next update. */
  #ring: HashRing<Server<T>> | undefined;
  /** By `sideOf`; empty without `passOverSlow`. */
  #peers: ReadonlyMap<number, Peers<Server<T>>> = new Map();
  /** For `passesOver`; built on first use. */
  #equalPeers: Peers<Server<T>> | undefined;
  #avoided: readonly T[] = [];
  #isUnreachable = false;
  #successes = 0;
  #turn = 0;
  #calls = 0;

  /** @param roll Returns a random number in [0, 1). */
  constructor(options: BalancerOptions, roll: () => number) {
    this.#options = options;
    this.#roll = roll;
    // Callers that start together must not all begin with the same instance.
    this.#start = roll();
  }

  /** Replaces the instances to call. @param isWarm Whether a new target already had calls in another group. */
  update(targets: readonly T[], nowMs: number, isWarm?: (target: T) => boolean): void {
    // No slow start for the initial targets: the caller is new, not the instances.
    const startOf = (target: T): number =>
      this.#order.length === 0 || isWarm?.(target) ? Number.NEGATIVE_INFINITY : nowMs;
    const ids = new Set(targets.map(({ id }) => id));
    for (const [id, { calls }] of this.#servers) {
      if (ids.has(id)) continue;
      this.#servers.delete(id);
      this.#calls -= calls;
    }
    this.#order = targets.map((target) => {
      const known = this.#servers.get(target.id);
      if (known !== undefined && known.target.incarnation === target.incarnation) {
        known.target = target;
        return known;
      }
      const server = newServer(target, startOf(target), known?.calls ?? 0);
      this.#servers.set(target.id, server);
      return server;
    });
    this.#ring = undefined;
    this.#sharesUntilMs = Number.NEGATIVE_INFINITY;
  }

  /** Gives new instances their full share now. Instances whose calls have failed still ramp up slowly. */
  endSlowStart(): void {
    const never = Number.NEGATIVE_INFINITY;
    for (const server of this.#order) if (server.avoidedUntilMs === never) server.startedMs = never;
    this.#sharesUntilMs = Number.NEGATIVE_INFINITY;
  }

  /** The instance for the next call; undefined if there is none besides those of `except`. */
  pick(nowMs: number, { except, key }: Wish = {}): T | undefined {
    if (this.#order.length === 0) return undefined;
    if (nowMs >= this.#sharesUntilMs) this.#share(nowMs);
    const isLeft = (server: Server<T>): boolean => except?.has(server.target.id) !== true;
    const isHashed = key !== undefined || this.#options.policy === 'consistent-hash';
    const picked = isHashed ? this.#ofKey(key ?? `${this.#roll()}`, isLeft) : this.#draw();
    if (picked !== undefined && isLeft(picked)) {
      const peers = key === undefined ? this.#peers.get(sideOf(picked.target, this.#options.zone)) : undefined;
      const faster = peers?.insteadOf(picked, nowMs, this.#roll);
      return (faster !== undefined && isLeft(faster) ? faster : picked).target;
    }
    const others = this.#open.filter(isLeft);
    // An avoided server is better than none.
    const left = preferred(others.length > 0 ? others : this.#order.filter(isLeft));
    return left[Math.floor(this.#roll() * left.length)]?.target;
  }

  /** Instances that get no calls because calls to them have failed. */
  avoided(nowMs: number): readonly T[] {
    if (nowMs >= this.#sharesUntilMs) this.#share(nowMs);
    return this.#avoided;
  }

  /** Whether a target besides those of `except` may accept a connection. */
  isReachable(nowMs: number, except?: ReadonlySet<string>): boolean {
    if (nowMs >= this.#sharesUntilMs) this.#share(nowMs);
    return !this.#isUnreachable && this.#order.some(({ target }) => except?.has(target.id) !== true);
  }

  /** Whether two of these targets got no connection, so that a call should not spend its last attempt here too. */
  hasMissedTwice(tried: Iterable<string> = []): boolean {
    return [...tried].filter((id) => this.#servers.get(id)?.isDisconnected).length > 1;
  }

  /** Its failed and abandoned calls since the last success. */
  errorsInRow(id: string): number {
    return this.#servers.get(id)?.errors ?? 0;
  }

  /** For a caller that picks in turn by itself, without weights: whether this call should go to another instance. */
  passesOver(id: string, nowMs: number): boolean {
    if (nowMs >= this.#sharesUntilMs) this.#share(nowMs);
    const server = this.#servers.get(id);
    if (server === undefined || !this.#options.passOverSlow) return false;
    this.#equalPeers ??= new Peers(new Map(this.#open.map((each) => [each, 1])));
    return this.#equalPeers.insteadOf(server, nowMs, this.#roll) !== undefined;
  }

  /** Begins to measure the latency of a call. Undefined: nothing would use it. */
  timed(id: string, nowMs: number): Stopwatch | undefined {
    const cost = this.#options.passOverSlow ? this.#servers.get(id)?.cost : undefined;
    const call = cost?.begin(nowMs);
    return call && ((endMs, isError) => cost?.end(call, endMs, isError));
  }

  /** A call to the instance begins. */
  started(id: string): void {
    const server = this.#servers.get(id);
    if (server === undefined) return;
    server.calls++;
    this.#calls++;
  }

  /** A call that was `started` has ended. */
  ended(id: string, nowMs: number, { abandoned, erred, failed, load, reason }: Outcome = {}): void {
    const server = this.#servers.get(id);
    if (server === undefined) return;
    // The instance may have been replaced during the call.
    if (server.calls > 0) {
      server.calls--;
      this.#calls--;
    }
    const capacity = load === undefined ? undefined : capacityOf(load);
    if (capacity !== undefined) {
      server.capacity = capacity;
      server.reportedMs = nowMs;
      this.#sharesUntilMs = Math.min(this.#sharesUntilMs, nowMs + balancerBounds.shareAgeMsMax);
    }
    const isDisconnected = isConnectionReason(reason);
    if (isDisconnected ? !server.isDisconnected : this.#isUnreachable) this.#sharesUntilMs = nowMs;
    server.isDisconnected = isDisconnected;
    if (!failed && !erred && !abandoned) {
      server.failures = server.errors = 0;
      this.#successes++;
      return;
    }
    if (server.errors++ === 0) server.successesSeen = this.#successes;
    // If no other instance has succeeded meanwhile, the requests or a shared dependency are at fault.
    const isOutlier = server.errors >= balancerBounds.errorsMax && this.#successes > server.successesSeen;
    if ((failed || isOutlier) && nowMs >= server.avoidedUntilMs) this.#avoid(server, nowMs);
  }

  #avoid(server: Server<T>, nowMs: number): void {
    const { avoidMsMax, avoidMsMin } = balancerBounds;
    server.avoidedUntilMs = nowMs + Math.min(avoidMsMax, avoidMsMin * 2 ** Math.min(server.failures, 16));
    // The server returns with a slow start, so only a few calls are at risk if it still fails.
    server.startedMs = server.avoidedUntilMs;
    server.failures++;
    server.successesSeen = this.#successes;
    this.#sharesUntilMs = nowMs;
  }

  #draw(): Server<T> | undefined {
    const { policy } = this.#options;
    const { areEqual, sums } = this.#shares;
    if (policy === 'random') return this.#open[placeAt(sums, this.#roll())];
    if (policy === 'least-loaded') return this.#lessLoaded(placeAt(sums, this.#roll()), placeAt(sums, this.#roll()));
    this.#turn++;
    const { length } = this.#open;
    if (areEqual) return this.#open[(Math.floor(this.#start * length) + this.#turn) % length];
    return this.#open[placeAt(sums, evenRoll(this.#start, this.#turn))];
  }

  /**
   * Compares calls in flight, relative to each server's share. The other counts with the new call, or an idle server with a
   * small share would win against every busy one.
   */
  #lessLoaded(one: number, other: number): Server<T> | undefined {
    const { sums } = this.#shares;
    const load = (place: number, added: number): number =>
      ((this.#open[place]?.calls ?? 0) + added) / shareAt(sums, place);
    // Equal shares differ by rounding.
    return this.#open[load(other, 1) < load(one, 0) * (1 + 1e-6) ? other : one];
  }

  #ofKey(key: string, isLeft: (server: Server<T>) => boolean): Server<T> | undefined {
    this.#ring ??= hashRing(this.#order);
    const factor = (this.#options.loadBoundPercent ?? Infinity) / 100;
    for (const { node, share } of nodesFor(this.#ring, key)) {
      if (node.isOpen && node.calls < callsMax(this.#calls, share, factor) && isLeft(node)) return node;
    }
    return undefined;
  }

  /** Recomputes the shares. */
  #share(nowMs: number): void {
    const open = openServers(this.#order, nowMs);
    const { policy, slowStartMs, zone } = this.#options;
    const { reportAgeMsMax, shareAgeMsMax, slowStartMin } = balancerBounds;
    const capacities = open.map((server) => (nowMs - server.reportedMs < reportAgeMsMax ? server.capacity : undefined));
    const factors = capacityFactors(capacities);
    // Shares change over time, as load reports expire and new instances ramp up.
    let isMoving = capacities.some((capacity) => capacity !== undefined);
    const shareOf = policy === 'round-robin' ? evenShares(this.#order, zone) : ({ share }: Target): number => share;
    const isCalled = ({ target }: Server<T>): boolean => target.priority === priorities.called;
    const shares = open.map(({ startedMs, target }, i): Share => {
      const grown = slowStartMs === 0 ? 1 : Math.min(1, (nowMs - startedMs) / slowStartMs);
      isMoving ||= grown < 1;
      const own = shareOf(target) * (policy === 'round-robin' ? 1 : (factors[i] as number));
      return { weight: own * Math.max(slowStartMin, grown), isNear: target.priority === priorities.called };
    });
    this.#open = open;
    this.#isUnreachable = isUnreachable(this.#order, this.#successes, nowMs);
    this.#equalPeers = undefined;
    if (this.#options.passOverSlow) this.#peers = peersOf(open, shares, zone);
    this.#avoided = this.#order.flatMap((each) => (!each.isOpen && each.avoidedUntilMs > nowMs ? [each.target] : []));
    // Avoided instances count as absent, so calls may spill over to the standby zones.
    this.#shares = sharesOf(shares, localZoneShare(open.filter(isCalled).length, this.#order.filter(isCalled).length));
    this.#sharesUntilMs = isMoving ? nowMs + shareAgeMsMax : Number.POSITIVE_INFINITY;
    for (const { avoidedUntilMs } of this.#order) {
      if (avoidedUntilMs > nowMs) this.#sharesUntilMs = Math.min(this.#sharesUntilMs, avoidedUntilMs);
    }
  }
}

/** Equal for targets of one priority on the same side of the zone boundary. */
function sideOf(target: Target, zone: string): number {
  return 2 * target.priority + Number(zone !== '' && target.zone === zone);
}

function peersOf<S extends Server<Target>>(
  open: readonly S[],
  shares: readonly Share[],
  zone: string,
): Map<number, Peers<S>> {
  const sides = new Map<number, Map<S, number>>();
  for (const [i, server] of open.entries()) {
    const side = sideOf(server.target, zone);
    sides.set(side, (sides.get(side) ?? new Map<S, number>()).set(server, (shares[i] as Share).weight));
  }
  return new Map(Array.from(sides, ([side, weights]) => [side, new Peers(weights)]));
}

/** Removes the weights from the shares, but keeps the division between the caller's zone and the others. */
function evenShares(servers: readonly Server<Target>[], zone: string): (target: Target) => number {
  const sides = new Map<number, { readonly sum: number; readonly count: number }>();
  for (const { target } of servers) {
    const { count = 0, sum = 0 } = sides.get(sideOf(target, zone)) ?? {};
    sides.set(sideOf(target, zone), { sum: sum + target.share, count: count + 1 });
  }
  return (target) => {
    const { count = 1, sum = 1 } = sides.get(sideOf(target, zone)) ?? {};
    return sum / count;
  };
}

function newServer<Target>(target: Target, startedMs: number, calls: number): Server<Target> {
  const never = Number.NEGATIVE_INFINITY;
  const news = { failures: 0, avoidedUntilMs: never, isOpen: false, capacity: undefined, reportedMs: never };
  return {
    target,
    cost: new CallCost(),
    startedMs,
    calls,
    errors: 0,
    successesSeen: 0,
    isDisconnected: false,
    ...news,
  };
}

/** Trying each server of a large group would use up the retries, so some stand for all. */
function isUnreachable<Target>(all: readonly Server<Target>[], successes: number, nowMs: number): boolean {
  const down = all.filter(({ isDisconnected }) => isDisconnected);
  const lately = down.filter(({ successesSeen }) => successesSeen === successes);
  return (
    (down.length === all.length || lately.length >= balancerBounds.disconnectedMax) &&
    lately.some(({ avoidedUntilMs }) => avoidedUntilMs > nowMs)
  );
}

/**
 * The servers that get calls now. At most half of them are avoided: if calls to more of them fail, the fault is more
 * likely elsewhere, and the others would get too many calls.
 */
function openServers<Target extends { readonly priority: number }>(
  all: readonly Server<Target>[],
  nowMs: number,
): Server<Target>[] {
  const failed = all.filter(({ avoidedUntilMs }) => avoidedUntilMs > nowMs);
  failed.sort((a, b) => b.failures - a.failures);
  const avoided = new Set(failed.slice(0, Math.floor(all.length / 2)));
  const working = all.filter((server) => !avoided.has(server));
  const usual = working.filter(({ target }) => target.priority < priorities.lastResort);
  const open = usual.length > 0 ? usual : preferred(working);
  for (const server of all) server.isOpen = false;
  for (const server of open) server.isOpen = true;
  return open;
}

/** The servers with the lowest priority number. */
function preferred<Target extends { readonly priority: number }>(servers: readonly Server<Target>[]): Server<Target>[] {
  const lowest = servers.reduce((min, { target }) => Math.min(min, target.priority), Infinity);
  return servers.filter(({ target }) => target.priority === lowest);
}

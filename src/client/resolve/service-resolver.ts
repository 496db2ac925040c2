import { setMaxListeners } from 'node:events';
import type { Outcome } from '../../base/balance/balancer.ts';
import { RoutedBalancer } from '../../base/balance/routed-balancer.ts';
import type { CallSpan } from '../../base/call-span.ts';
import { callableSet } from '../../base/instances/callable-set.ts';
import { calledNow } from '../../base/instances/fallback.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { checkArguments } from '../arguments.ts';
import { ClientError } from '../client-error.ts';
import { checkWithin } from '../input-checks.ts';
import { clientLimits } from '../limits.ts';
import { type Called, calledParts } from './called-parts.ts';
import { type Candidate, candidateOf, endpointOf, leftOutOf } from './choosable.ts';
import { gatewayProtocol, placesOf } from './fallback-places.ts';
import { FallbackWatch } from './fallback-watch.ts';
import type { FetchOptions, PickedEndpoint, PickOptions, ResolverOptions } from './resolver-types.ts';
import { ServiceFetch } from './service-fetch.ts';
import type { CallMeter, CallReporter } from '../tracing/call-reporter.ts';
import type { ClientSpans } from '../tracing/client-spans.ts';
import type { Instance, ResolvedEndpoint, SetChange, WatchedSetOptions } from '../types.ts';
import type { WatchedSet } from '../watch/watched-set.ts';

/** @internal */
export interface ResolverParts {
  readonly watchSet: (options: WatchedSetOptions) => WatchedSet;
  readonly clock: Clock;
  readonly random: Random;
  /** Undefined: calls are not traced. */
  readonly spans: ClientSpans | undefined;
  /** Undefined: calls are not counted. */
  readonly reporter: CallReporter | undefined;
}

const rollRange = 2 ** 32;
/** Instances that one span names as avoided. */
const avoidedMax = 10;

/**
 * Caches one service's instances and picks one for each call without contacting the registry. If the cluster is
 * unreachable, it keeps using the cached instances.
 */
export class ServiceResolver {
  readonly service: string;
  readonly #options: ResolverOptions;
  readonly #parts: ResolverParts;
  readonly #balancer: RoutedBalancer<Called<Candidate>>;
  readonly #fallback: FallbackWatch;
  readonly #fetch = new ServiceFetch(this, () => this.service);
  /** Instances with a suitable endpoint, callable or not, by id. */
  readonly #candidates = new Map<string, Candidate>();
  readonly #ready: Promise<void>;
  /** The seed for subsetting; random unless the caller gave an id. */
  readonly #caller: string;
  #settle: { readonly resolve: () => void; readonly reject: (error: ClientError) => void } | undefined;
  /** The watch whose instances are in use. */
  #set: WatchedSet | undefined;
  /** The latest watch; becomes `#set` once its instances arrive. */
  #opened: WatchedSet | undefined;
  #retryTimer: Timer | undefined;
  #failure: ClientError | undefined;
  #endpoints: readonly ResolvedEndpoint[] = [];
  #reachable: readonly ResolvedEndpoint[] = [];
  /** Excluded instances with reasons. Built lazily for the first span after a change. */
  #leftOut: string[] | undefined;
  #meter: CallMeter | undefined;
  #degraded = false;
  #isRouted = false;
  #closed = false;
  readonly #close = (): void => this.close();

  /**
   * For the client only: use RollcallClient.resolver.
   * @internal
   */
  constructor(service: string, options: ResolverOptions, parts: ResolverParts) {
    checkArguments.name('service', service);
    checkArguments.resolver('', options);
    const { caller, limit, policy = 'weighted-round-robin', signal, slowStartMs = 10_000, zone = '' } = options;
    checkWithin('slowStartMs', slowStartMs, 0, clientLimits.slowStartMsMax);
    if (limit !== undefined) checkWithin('limit', limit, 1, Number.MAX_SAFE_INTEGER);
    this.service = service;
    this.#options = options;
    this.#parts = parts;
    const { random } = parts;
    const roll = (): number => random.below('pick', rollRange) / rollRange;
    this.#caller = caller ?? `${roll()}`;
    this.#balancer = new RoutedBalancer({ policy, zone, slowStartMs }, roll);
    this.#fallback = new FallbackWatch({ ...parts, service, options, onChange: () => this.#tell() });
    this.#ready = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    // Callers that do not use `ready` get the failure by `pick`.
    this.#ready.catch(() => undefined);
    this.#watch();
    if (signal !== undefined) setMaxListeners(0, signal);
    signal?.addEventListener('abort', this.#close);
    if (signal?.aborted === true) this.close();
  }

  /** Resolves once the instances are known. Rejects with ClientError if the registry rejects the watch. */
  ready(): Promise<void> {
    return this.#ready;
  }

  /**
   * The instance for the next call.
   *
   * @throws ClientError NOT_CALLABLE if none can be called, or if they are not known yet.
   */
  pick(options: PickOptions = {}): PickedEndpoint {
    checkArguments.pick('', options);
    const { clock } = this.#parts;
    const startMs = clock.monotonicMs();
    const picked = this.choose(options, startMs);
    if (picked === undefined) {
      this.counted(0, true);
      throw this.noInstance();
    }
    const { id } = picked;
    this.started(id);
    let isOpen = true;
    const done = (outcome: Outcome = {}): void => {
      if (!isOpen) return;
      isOpen = false;
      const endMs = clock.monotonicMs();
      this.#balancer.ended(id, endMs, outcome);
      this.counted(endMs - startMs, outcome.failed === true || outcome.erred === true);
    };
    const cut = picked.cluster === undefined ? undefined : this.#fallback.cutOf(picked.cluster);
    return cut === undefined ? { ...picked, done } : { ...picked, done, cut };
  }

  /**
   * Like `pick`, but does not count the call: a gRPC channel picks before it knows whether the call starts.
   * @internal
   */
  choose(options: PickOptions, nowMs: number = this.#parts.clock.monotonicMs()): ResolvedEndpoint | undefined {
    const picked = this.#balancer.pick(nowMs, options);
    return picked && endpointOf(picked.instance);
  }

  /** @internal */
  started(id: string): void {
    this.#balancer.started(id);
  }

  /** @internal */
  ended(id: string, outcome: Outcome): void {
    this.#balancer.ended(id, this.#parts.clock.monotonicMs(), outcome);
  }

  /**
   * Records a call for the service map.
   * @internal
   */
  counted(durationMs: number, isError: boolean): void {
    this.#meter?.add(durationMs, isError);
  }

  /** @internal */
  get spans(): ClientSpans | undefined {
    return this.#parts.spans;
  }

  /**
   * Adds the instance selection attributes to a span.
   * @internal
   */
  describe(span: CallSpan, picked: ResolvedEndpoint | undefined, attempts: number): void {
    this.#leftOut ??= leftOutOf([...this.#candidates.values()], this.#reachable, avoidedMax);
    const failing = this.#balancer.avoided(this.#parts.clock.monotonicMs()).slice(0, avoidedMax);
    const avoided = [...failing.map(({ id }) => `${id}: calls have failed`), ...this.#leftOut].slice(0, avoidedMax);
    span.set({
      'rollcall.namespace': this.#options.namespace,
      'rollcall.service': this.service,
      'rollcall.instance.id': picked?.id,
      'rollcall.instance.version': picked?.version || undefined,
      'rollcall.instance.zone': picked?.zone || undefined,
      'rollcall.attempts': attempts,
      'rollcall.avoided': avoided.length === 0 ? undefined : avoided,
    });
    if (picked !== undefined) span.setPeer(picked.address, picked.port);
  }

  /**
   * Calls the service over HTTP, like Node's `fetch`. If an instance is unreachable or returns 502, 503 or 504, retries
   * on another one if that is safe: GET, HEAD, OPTIONS, PUT, DELETE and requests with an `Idempotency-Key` are retried,
   * others only if they were never sent.
   */
  async fetch(path: string, options: FetchOptions = {}): Promise<Response> {
    return this.#fetch.call(path, options);
  }

  /** The callable endpoints; a new array after each change. */
  get endpoints(): readonly ResolvedEndpoint[] {
    return this.#endpoints;
  }

  /**
   * `endpoints`, plus gateways and the remote endpoints that only get retries.
   * @internal
   */
  get reachable(): readonly ResolvedEndpoint[] {
    return this.#reachable;
  }

  /** The number of endpoints currently avoided because of failed calls. */
  get avoided(): number {
    return this.#balancer.avoided(this.#parts.clock.monotonicMs()).length;
  }

  /**
   * All registered instances, callable or not, each with its selected endpoint.
   * @internal
   */
  get registered(): readonly (ResolvedEndpoint & { readonly instance: Instance })[] {
    return [...this.#candidates.values()].map((each) => ({ ...endpointOf(each), instance: each.instance }));
  }

  /**
   * Calls must be chosen by `choose`, not spread evenly over `endpoints`.
   * @internal
   */
  get isRouted(): boolean {
    return this.#isRouted;
  }

  /** Instances with failing checks are in use, because no others are callable, or too few for the route. */
  get degraded(): boolean {
    return this.#degraded;
  }

  /** The maximum age of the cache, ms; grows while the cluster is unreachable. Undefined before the first load. */
  get ageMs(): number | undefined {
    return this.#isWaiting() ? undefined : this.#set?.ageMs;
  }

  get revision(): number {
    return this.#set?.revision ?? 0;
  }

  /**
   * Builds the error that explains why no instance is callable.
   * @internal
   */
  noInstance(): ClientError {
    const { service } = this;
    const cause = this.#failure;
    const unknown = `the instances of ${service} are not known: ${cause?.message ?? 'await ready() first'}`;
    const { cluster } = this.#options;
    const command = cluster ? `resolve ${service} --cluster ${cluster}` : `explain ${service}`;
    const none = `no instance of ${service} can be called; \`rollcall ${command}\` says why`;
    return new ClientError('UNAVAILABLE', 'NOT_CALLABLE', this.#set === undefined ? unknown : none, { cause });
  }

  /** Ends the watch. `pick` keeps using the last instances. */
  close(): void {
    if (this.#meter !== undefined && !this.#closed) this.#meter.users -= 1;
    this.#closed = true;
    this.#options.signal?.removeEventListener('abort', this.#close);
    this.#retryTimer?.cancel();
    this.#fallback.close();
    this.#set?.close();
    this.#opened?.close();
  }

  #watch(): void {
    const { cluster, filter, namespace } = this.#options;
    const set = this.#parts.watchSet({
      service: this.service,
      namespace,
      filter,
      obeysRoutes: true,
      ...(cluster ? { cluster } : { onFallbacks: () => this.#fallback.begin() }),
      onChange: (changes) => this.#changed(set, changes),
      onFailed: (error) => this.#failed(error),
      onInterrupted: (error) => {
        if (this.#set === undefined) this.#failure = error;
      },
    });
    this.#opened = set;
    set.ready().then(
      // A service without instances has no first change.
      () => this.#changed(set, []),
      () => undefined,
    );
  }

  #changed(set: WatchedSet, changes: readonly SetChange[]): void {
    if (set !== this.#set) {
      this.#set = set;
      const { cluster, namespace } = this.#options;
      if (!cluster && !this.#closed)
        this.#meter ??= this.#parts.reporter?.meterOf({ namespace, service: this.service });
      this.#candidates.clear();
      for (const instance of set.instances.values()) this.#put(instance);
    } else if (changes.length === 0) {
      return;
    } else {
      for (const change of changes) {
        if (change.kind === 'put') this.#put(change.instance);
        else this.#candidates.delete(change.before.id);
      }
    }
    this.#failure = undefined;
    this.#tell();
  }

  /** No local instance is callable, and the fallback's instances have not arrived yet. */
  #isWaiting(): boolean {
    return this.#settle !== undefined && this.#fallback.isPending && this.#reachable.length === 0;
  }

  #tell(): void {
    if (this.#set === undefined) return;
    this.#update();
    if (this.#isWaiting()) return;
    this.#settle?.resolve();
    this.#settle = undefined;
    this.#options.onChange?.();
  }

  #put(instance: Instance): void {
    const candidate = candidateOf(instance, this.#options);
    if (candidate === undefined) this.#candidates.delete(instance.id);
    else this.#candidates.set(instance.id, candidate);
  }

  #update(): void {
    const { limit, zone = '' } = this.#options;
    const all = [...this.#candidates.values()];
    const [there] = this.#options.cluster
      ? placesOf(
          all.map(({ instance }) => instance),
          this.#options,
        )
      : [];
    const set = this.#options.cluster ? (there?.set ?? callableSet([])) : this.#fallback.mix(callableSet(all));
    const parts = calledParts(set, all, { zone, seed: this.#caller, limit });
    this.#degraded = set.degraded;
    this.#leftOut = undefined;
    this.#isRouted = set.instances.some(({ cluster, route }) => (route ?? cluster) !== undefined);
    const endpointsOf = (some: typeof parts): ResolvedEndpoint[] =>
      some.flatMap(({ targets }) => targets.map(({ instance }) => endpointOf(instance)));
    this.#reachable = endpointsOf(parts);
    const isPlain = set.parts.every(({ cluster }) => cluster === undefined) && !this.#options.cluster;
    this.#endpoints = isPlain
      ? this.#reachable
      : endpointsOf(calledNow(parts)).filter(({ protocol }) => protocol !== gatewayProtocol);
    this.#balancer.update(parts, this.#parts.clock.monotonicMs());
  }

  #failed(error: ClientError): void {
    if (this.#closed || error.reason === 'CLOSED') return;
    this.#failure = error;
    this.#settle?.reject(error);
    this.#settle = undefined;
    this.#options.onFailed?.(error);
    const { clock, random } = this.#parts;
    const { resolverRetryMs } = clientLimits;
    // Permissions and tokens may be corrected while the program runs.
    const pauseMs = resolverRetryMs + random.below('resolver-retry', resolverRetryMs);
    this.#retryTimer = clock.setTimer(pauseMs, () => this.#retry(), { unref: true });
  }

  #retry(): void {
    try {
      this.#watch();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#failed(error);
    }
  }
}

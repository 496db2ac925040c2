import { setMaxListeners } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { balancerBounds } from '../../domain/balance/balancer.ts';
import { completeOutcome, isErrorReason, isRejectionReason, type Outcome } from '../../domain/balance/outcome.ts';
import { RoutedBalancer } from '../../domain/balance/routed-balancer.ts';
import type { CallReason } from '../../domain/call-reasons.ts';
import type { CallSpan } from '../../domain/call-span.ts';
import type { Timer } from '../../base/clock.ts';
import { gatewayProtocol } from '../../domain/routing/fallback.ts';
import { priorities } from '../../domain/routing/routing.ts';
import { checkArguments } from '../arguments.ts';
import { callListener } from '../call-listener.ts';
import { ClientError } from '../client-error.ts';
import { defaultNamespace } from '../convert.ts';
import { KeptTargets } from '../follow/kept-targets.ts';
import type { RoutedEndpoint, RoutingAnswer } from '../follow/routing-answer.ts';
import { type FeedParts, RoutingFeed } from '../follow/routing-feed.ts';
import { CallSecurity } from '../mutual-tls/call-security.ts';
import type { IdentityFiles } from '../mutual-tls/identity-files.ts';
import { checkFilter, checkNamespace, checkService, checkWithin } from '../input-checks.ts';
import { clientLimits } from '../limits.ts';
import { startTimer } from '../start-timer.ts';
import { endpointOf } from './choosable.ts';
import { ClusterSignals } from './cluster-signals.ts';
import type { FetchOptions, PickedEndpoint, PickOptions, ResolverOptions } from './resolver-types.ts';
import { ServiceFetch } from './service-fetch.ts';
import type { CallMeter, CallReporter } from '../tracing/call-reporter.ts';
import type { ClientSpans } from '../tracing/client-spans.ts';
import type { Instance, ResolvedEndpoint } from '../types.ts';
import { LongestPause } from '../tracing/call-meter.ts';

/** @internal */
export interface ResolverParts extends FeedParts {
  /** Undefined: calls are not traced. */
  readonly spans: ClientSpans | undefined;
  /** Undefined: calls are not counted. */
  readonly reporter: CallReporter | undefined;
  /** Undefined: the program has no identity. */
  readonly identity?: IdentityFiles | undefined;
}

/** What is known about a picked call. */
interface CallState {
  readonly startMs: number;
  isCounted: boolean;
  isError: boolean;
  isSuccess: boolean;
  latencyMs: number | undefined;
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
  /** @internal */
  readonly security: CallSecurity;
  readonly #options: ResolverOptions;
  readonly #parts: ResolverParts;
  readonly #feed: RoutingFeed;
  readonly #kept: KeptTargets;
  readonly #balancer: RoutedBalancer<RoutedEndpoint>;
  readonly #clusters = new ClusterSignals();
  readonly #fetch = new ServiceFetch(this, () => this.service);
  readonly #known: Promise<void>;
  readonly #ready: Promise<void>;
  readonly #startTimer: Timer;
  #settle: { readonly resolve: () => void; readonly reject: (error: ClientError) => void } | undefined;
  #answer: RoutingAnswer | undefined;
  /** The last answer that needed no kept targets. */
  #complete: RoutingAnswer | undefined;
  #targets: readonly RoutedEndpoint[] = [];
  /** These two are built on first use after a change, since calls do not need them. */
  #endpoints: readonly ResolvedEndpoint[] | undefined;
  #reachable: readonly ResolvedEndpoint[] | undefined;
  #meter: CallMeter | undefined;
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
    const { filter, limit, loadBoundPercent, signal, slowStartMs = 10_000, zone = '' } = options;
    const policy = options.policy ?? options.defaultPolicy ?? 'weighted-round-robin';
    checkService('service', service);
    checkNamespace('namespace', options.namespace ?? '');
    if (filter !== undefined) checkFilter(filter);
    checkWithin('slowStartMs', slowStartMs, 0, clientLimits.slowStartMsMax);
    if (limit !== undefined) checkWithin('limit', limit, 1, Number.MAX_SAFE_INTEGER);
    if (loadBoundPercent !== undefined) checkWithin('loadBoundPercent', loadBoundPercent, 100, Number.MAX_SAFE_INTEGER);
    this.service = service;
    this.#options = options;
    this.#parts = parts;
    const { clock, defaults, random } = parts;
    const roll = (): number => random.below('pick', rollRange) / rollRange;
    const passOverSlow = options.policy === undefined && defaults.passOverSlow;
    this.#balancer = new RoutedBalancer({ policy, zone, slowStartMs, passOverSlow, loadBoundPercent }, roll);
    this.#kept = new KeptTargets(clock, filter, () => this.#update());
    this.#feed = new RoutingFeed(service, options, parts, {
      onAnswer: (answer) => this.#take(answer),
      onFailed: (error) => this.#failed(error),
    });
    this.#known = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    this.#ready = new Promise((resolve, reject) => {
      this.#known.then(resolve, (error: ClientError) => {
        if (error.reason !== 'CLOSED') reject(error);
      });
    });
    // Callers that do not use `ready` get the failure by `pick`.
    this.#ready.catch(() => undefined);
    this.security = new CallSecurity(service, parts.identity, () => callListener(() => options.onChange?.()));
    try {
      this.#feed.start();
    } catch (error) {
      this.security.close();
      throw error;
    }
    this.#startTimer = startTimer(clock, defaults, {
      subject: `the instances of ${service}`,
      cause: () => this.#feed.failure,
      fail: (error) => this.#settle?.reject(error),
    });
    if (signal !== undefined) setMaxListeners(0, signal);
    signal?.addEventListener('abort', this.#close);
    if (signal?.aborted === true) this.close();
  }

  /**
   * Resolves once the instances are known. Rejects with ClientError if the query fails, or after `startTimeoutMs`.
   * Stays pending if the resolver is closed first, so that a wait without an error handler cannot end the process.
   */
  ready(): Promise<void> {
    return this.#answer === undefined ? this.#ready : Promise.resolve();
  }

  /**
   * Like `ready`, but also rejects if the resolver is closed first.
   * @internal
   */
  known(): Promise<void> {
    return this.#answer === undefined ? this.#known : Promise.resolve();
  }

  /**
   * The instance for the next call.
   *
   * @throws ClientError NOT_CALLABLE if none can be called, or if they are not known yet; NO_IDENTITY if the service
   *   needs an identity that this program lacks.
   */
  pick(options: PickOptions = {}): PickedEndpoint {
    checkArguments.pick('', options);
    const { clock } = this.#parts;
    const startMs = clock.monotonicMs();
    const { problem, tls } = this.security;
    if (problem !== undefined) throw problem;
    const picked = this.choose(options.except?.size ? { ...options, isRetry: true } : options, startMs);
    if (picked === undefined) {
      this.counted(0, 'noInstance');
      throw this.noInstance();
    }
    const { cluster, id } = picked;
    this.started(id);
    const measured = this.timed(id);
    let isOpen = true;
    const call: CallState = { startMs, isCounted: false, isError: false, isSuccess: false, latencyMs: undefined };
    const retried = (): void => {
      if (call.isError) this.retried(picked);
    };
    const done = (given: Outcome = {}): void => {
      if (!isOpen) return;
      isOpen = false;
      const endMs = clock.monotonicMs();
      const outcome = completeOutcome(given);
      this.ended(id, outcome, endMs);
      let { reason } = outcome;
      measured(reason !== undefined);
      if (call.isError) reason = 'serverError';
      else if (reason === 'abandoned' && given.reason === undefined && this.#hangs(id, endMs - startMs))
        reason = 'timeout';
      call.isError = isErrorReason(reason);
      call.isSuccess = reason === undefined;
      call.latencyMs ??= endMs - startMs;
      this.#countOnce(picked, call, endMs, reason);
      // An error response proves that the connection works.
      if (outcome.failed && !outcome.erred) this.unreachable(id);
    };
    const cut = cluster === undefined || this.#options.cluster ? undefined : this.#clusters.signalOf(cluster);
    const endpoint = Object.assign(
      this.#responseReports(picked, call),
      { done, measured, retried },
      picked,
      tls?.pickFields,
    );
    return cut === undefined ? endpoint : { cut, ...endpoint };
  }

  /** The methods of a picked endpoint that follow its response. */
  #responseReports(picked: ResolvedEndpoint, call: CallState) {
    const { clock } = this.#parts;
    const { cluster, id, version } = picked;
    const pause = new LongestPause();
    return {
      responded: (): void => void (call.latencyMs = clock.monotonicMs() - call.startMs),
      received: (): void => void pause.after(clock.monotonicMs()),
      bodyOpened: (isAwaited = (): boolean => true): (() => void) | undefined => {
        const confirm = (): boolean => {
          // Members compare open bodies with calls, so a call must not wait for the end of its body.
          if (!call.isError) this.#countOnce(picked, call, clock.monotonicMs(), undefined);
          return isAwaited();
        };
        if (cluster !== undefined) return undefined;
        return this.#meter?.openBodies.add({ version, startMs: clock.monotonicMs(), confirm });
      },
      bodyFailed: (): void => {
        if (call.isCounted && !call.isError) {
          this.#meter?.revoke(call.latencyMs ?? 0, version, id);
          this.#meter?.note('serverError', version, id);
        }
        call.isError = true;
      },
      bodyAbandoned: (): void => {
        if (call.isSuccess) this.#meter?.abandon(call.latencyMs ?? 0, version, id);
      },
      bodyEnded: (): void => {
        if (call.isSuccess) this.#meter?.paused(pause.after(clock.monotonicMs()), version, id);
      },
    };
  }

  #countOnce(picked: ResolvedEndpoint, call: CallState, endMs: number, reason: CallReason | undefined): void {
    if (!call.isCounted) this.counted(endMs - call.startMs, reason, picked, call.latencyMs);
    call.isCounted = true;
  }

  /**
   * Like `pick`, but does not count the call: a gRPC channel picks before it knows whether the call starts.
   * @internal
   */
  choose(options: PickOptions, nowMs: number = this.#parts.clock.monotonicMs()): ResolvedEndpoint | undefined {
    if (this.#meter !== undefined && options.key !== undefined) this.#meter.byKey = true;
    const except = this.#kept.exceptions(options.except);
    const picked = this.#balancer.pick(nowMs, except === options.except ? options : { ...options, except });
    return picked && endpointOf(picked);
  }

  /** @internal */
  passesOver(id: string): boolean {
    return this.#balancer.passesOver(id, this.#parts.clock.monotonicMs());
  }

  /**
   * Measures the latency of a call that begins now, until the first call of the returned function.
   * @internal
   */
  timed(id: string): (isError: boolean) => void {
    const { clock } = this.#parts;
    let stop = this.#balancer.timed(id, clock.monotonicMs());
    return (isError) => {
      stop?.(clock.monotonicMs(), isError);
      stop = undefined;
    };
  }

  /** @internal */
  started(id: string): void {
    this.#balancer.started(id);
  }

  /** @internal */
  ended(id: string, outcome: Outcome, nowMs: number = this.#parts.clock.monotonicMs()): void {
    this.#balancer.ended(id, nowMs, outcome);
    if (this.#kept.size === 0) return;
    if (this.#kept.setFailing(id, this.#balancer.errorsInRow(id) >= balancerBounds.errorsMax)) this.#update();
  }

  /**
   * A connection to the instance has failed.
   * @internal
   */
  unreachable(id: string): void {
    if (this.#kept.drop(id)) this.#update();
  }

  /** Tells a timeout from an abandoned call: the caller has waited long, or gets no response from the instance at all. */
  #hangs(id: string, waitedMs: number): boolean {
    return waitedMs >= clientLimits.cancelledMsMax || this.#balancer.errorsInRow(id) >= clientLimits.cancelledInRowMax;
  }

  /**
   * Records a call for the service map.
   * @internal
   */
  counted(durationMs: number, reason: CallReason | undefined, instance?: ResolvedEndpoint, latencyMs?: number): void {
    const { id, version } = instance ?? {};
    this.#meter?.add(durationMs, isErrorReason(reason), version, id, latencyMs);
    if (isRejectionReason(reason)) this.#meter?.rejected(version, id);
    if (reason !== undefined) this.#meter?.note(reason, version, id);
  }

  /**
   * A call that was `counted` as an error is tried again.
   * @internal
   */
  retried(instance: ResolvedEndpoint | undefined): void {
    this.#meter?.retried(instance?.version, instance?.id);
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
    const failing = this.#balancer.avoided(this.#parts.clock.monotonicMs()).slice(0, avoidedMax);
    const excluded = this.#answer?.excluded ?? [];
    const avoided = [...failing.map(({ id }) => `${id}: calls have failed`), ...excluded].slice(0, avoidedMax);
    span.set({
      'rollcall.namespace': this.#options.namespace || defaultNamespace,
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
    return (this.#endpoints ??= this.reachable.filter(
      ({ protocol }, i) =>
        protocol !== gatewayProtocol && (this.#targets[i]?.priority ?? 0) < priorities.standbyCluster,
    ));
  }

  /**
   * `endpoints`, plus gateways and the remote endpoints that only get retries.
   * @internal
   */
  get reachable(): readonly ResolvedEndpoint[] {
    return (this.#reachable ??= this.#targets.map(endpointOf));
  }

  /** @internal */
  get targets(): readonly RoutedEndpoint[] {
    return this.#targets;
  }

  /** The number of endpoints currently avoided because of failed calls. */
  get avoided(): number {
    return this.#balancer.avoided(this.#parts.clock.monotonicMs()).length;
  }

  /** @internal */
  isAvoided(id: string): boolean {
    return this.#balancer.avoided(this.#parts.clock.monotonicMs()).some((target) => target.id === id);
  }

  /**
   * With the option `withInstances`: all registered instances, callable or not, each with its selected endpoint.
   * @internal
   */
  registered(): Promise<readonly (ResolvedEndpoint & { readonly instance: Instance })[]> {
    return this.#feed.instances();
  }

  /**
   * Calls must be chosen by `choose`, not spread evenly over `endpoints`.
   * @internal
   */
  get isRouted(): boolean {
    return this.#isRouted;
  }

  /** Instances that fail their checks or are no longer registered are in use, because too few others are callable. */
  get degraded(): boolean {
    return this.#answer?.degraded === true || this.#kept.size > 0;
  }

  /** The maximum age of the cache, ms; grows while the cluster is unreachable. Undefined before the first load. */
  get ageMs(): number | undefined {
    return this.#feed.ageMs;
  }

  get revision(): number {
    return this.#feed.revision;
  }

  /**
   * Builds the error that explains why no instance is callable.
   * @internal
   */
  noInstance(): ClientError {
    const { service } = this;
    const cause = this.#feed.failure;
    const unknown = `the instances of ${service} are not known: ${cause?.message ?? 'await ready() first'}`;
    const { cluster } = this.#options;
    const command = cluster ? `resolve ${service} --cluster ${cluster}` : `explain ${service}`;
    const none = this.#answer?.whyEmpty || `no instance of ${service} can be called; \`rollcall ${command}\` says why`;
    return new ClientError('UNAVAILABLE', 'NOT_CALLABLE', this.#answer === undefined ? unknown : none, { cause });
  }

  /** Stops following the service. `pick` keeps using the last instances. */
  close(): void {
    if (this.#meter !== undefined && !this.#closed) this.#meter.users -= 1;
    this.#closed = true;
    this.#options.signal?.removeEventListener('abort', this.#close);
    this.#settle?.reject(ClientError.closed('the resolver'));
    this.#startTimer.cancel();
    this.#kept.close();
    this.security.close();
    this.#feed.stop();
  }

  #take(answer: RoutingAnswer): void {
    const { cluster, namespace } = this.#options;
    if (!cluster) this.#meter ??= this.#parts.reporter?.meterOf({ namespace, service: this.service });
    const hasNewRule = !isDeepStrictEqual(answer.rule, this.#answer?.rule);
    this.#answer = answer;
    this.security.obey(answer.rule);
    this.#kept.update(answer);
    this.#startTimer.cancel();
    this.#settle?.resolve();
    this.#update(hasNewRule);
    // Last, so that aborted calls retry with the new targets.
    this.#clusters.update(answer.staleClusters);
  }

  #update(hasNewRule = false): void {
    const targets = (this.#targets = this.#kept.targets());
    const isKeeping = this.#kept.size > 0;
    this.#balancer.update(targets, this.#parts.clock.monotonicMs());
    // Instances that fail-open brings back are already warm. A slow start would overload the remaining healthy ones.
    if (this.#answer?.degraded) this.#balancer.endSlowStart();
    const hasWarmUp = Boolean(this.#answer?.warmUpMs);
    // `round-robin` ignores the shares, and with them the warm-up.
    if (hasWarmUp && this.#options.policy !== 'round-robin') this.#balancer.endSlowStart();
    this.#isRouted =
      isKeeping ||
      hasWarmUp ||
      Boolean(this.#options.zone) ||
      targets.some(({ cluster, group }) => group > 0 || cluster !== undefined);
    this.#reachable = this.#endpoints = undefined;
    if (this.#closed) return;
    // Until the new cluster knows the kept targets, only the rule changes in the cache file.
    if (!isKeeping) this.#complete = this.#answer;
    if (this.#complete !== undefined && (!isKeeping || hasNewRule)) this.#feed.save(this.#complete);
    callListener(() => this.#options.onChange?.());
  }

  #failed(error: ClientError): void {
    this.#settle?.reject(error);
    if (error.reason === 'CLOSED') return this.close();
    this.#startTimer.cancel();
    callListener(() => this.#options.onFailed?.(error));
  }
}

import type { ChannelOptions, experimental, LoadBalancingConfig, MethodConfig, ServiceConfig } from '@grpc/grpc-js';
import { ClientError } from '../client-error.ts';
import { isNamespace, isService } from '../input-checks.ts';
import type { ResolvedEndpoint } from '../traffic/traffic-types.ts';
import { chooserName, type InstanceEndpoint } from './choosing-balancer.ts';
import type { FollowedService, FollowedServices, ServiceUpdate, ServiceName } from './followed-services.ts';
import { guardName, type GuardOptions } from './guarded-balancer.ts';
import { inBackground } from '../tracing/background.ts';

/** The listener interface of grpc-js before 1.14. */
interface FormerListener {
  onSuccessfulResolution(
    endpoints: readonly experimental.Endpoint[],
    config: unknown,
    error: null,
    selector: null,
    attributes: object,
  ): void;
}

export type ResolverArguments = readonly [
  target: experimental.GrpcUri,
  listener: experimental.ResolverListener,
  options: ChannelOptions,
];

export interface ResolverParts {
  readonly services: FollowedServices;
  /** Whether Rollcall picks the instance for each call, instead of grpc-js. */
  readonly hasChooser: boolean;
}

/** The minimum number of calls per interval before an instance can be ejected. */
const failedCallsMin = 3;
/** At each change, grpc-js rebuilds its balancer and compares all pairs of instances: 0.3 s for 2,000. */
const roundRobinInstancesMax = 200;

/** Notifies one channel of its service's instances. */
export class ChannelResolver implements experimental.Resolver {
  readonly #parts: ResolverParts;
  readonly #name: ServiceName;
  readonly #listener: experimental.ResolverListener | FormerListener;
  readonly #programConfig: string | undefined;
  #leave: (() => void) | undefined;

  constructor(parts: ResolverParts, ...[target, listener, options]: ResolverArguments) {
    this.#parts = parts;
    this.#name = serviceOf(target);
    this.#listener = listener;
    this.#programConfig = options['grpc.service_config'];
  }

  /** Also called after a lost connection and when there is no instance; the existing watch is reused. */
  updateResolution(): void {
    if (this.#leave !== undefined) return;
    try {
      const service = this.#parts.services.get(this.#name);
      this.#leave = service.follow((news) => this.#report(news, service));
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      let isWanted = true;
      this.#leave = () => {
        isWanted = false;
      };
      queueMicrotask(() => {
        if (!isWanted) return;
        // The next call tries again.
        this.#leave = undefined;
        this.#report({ endpoints: [], problem: error.message });
      });
    }
  }

  destroy(): void {
    this.#leave?.();
    this.#leave = undefined;
  }

  #report({ endpoints, isRouted = false, problem, roles, tls }: ServiceUpdate, chooser?: FollowedService): void {
    const isChosen = this.#parts.hasChooser || isRouted || haveDifferentWeights(endpoints);
    const called = isChosen ? endpoints : calledInTurn(endpoints);
    // With equal weights, the chooser calls the instances in turn too.
    const hasChooser = isChosen || called.length > roundRobinInstancesMax;
    const childPolicy = hasChooser ? [{ [chooserName]: { chooser } }] : roundRobin(called.length);
    const config = serviceConfig(this.#programConfig, {
      problem,
      childPolicy,
      isRoundRobin: !hasChooser,
      service: chooser,
      tls,
    });
    const list = called.map(
      ({ address, id, port }): InstanceEndpoint => ({ id, role: roles?.get(id), addresses: [{ host: address, port }] }),
    );
    const listener = this.#listener;
    const report = (): void => {
      if (typeof listener === 'function') listener({ ok: true, value: list }, {}, { ok: true, value: config }, '');
      else listener.onSuccessfulResolution(list, config, null, null, {});
    };
    // grpc-js starts the waiting calls from here. They must not inherit the trace of the first one.
    inBackground(report);
  }
}

/** `round_robin` ignores weights. */
function haveDifferentWeights(endpoints: readonly ResolvedEndpoint[]): boolean {
  return new Set(endpoints.flatMap(({ weight }) => weight || [])).size > 1;
}

/** Instances with weight 0 are included only if there are no others. */
function calledInTurn(endpoints: readonly ResolvedEndpoint[]): ResolvedEndpoint[] {
  const usual = endpoints.filter(({ weight }) => weight > 0);
  const called = usual.length > 0 ? usual : endpoints;
  return [...new Map(called.map((endpoint) => [`${endpoint.address} ${endpoint.port}`, endpoint])).values()];
}

/**
 * The name that servers get as `:authority`, and that their certificates must have.
 *
 * @throws ClientError for a target that names no service.
 */
export function authorityOf(target: experimental.GrpcUri): string {
  const { service } = serviceOf(target);
  // With a proxy in the environment, grpc-js would bypass the resolver. It skips the proxy for targets that are not
  // valid hosts, such as one with a negative port. For an empty one, OpenTelemetry's instrumentation records NaN, and
  // Jaeger then cannot show the trace.
  target.path = `${service}:-1`;
  return service;
}

function serviceOf({ authority: namespace = '', path }: experimental.GrpcUri): ServiceName {
  const service = path.replace(/:(?:-1)?$/, '');
  if (service === '' || !isService(service) || !isNamespace(namespace)) {
    const wanted = 'rollcall:///SERVICE or rollcall://NAMESPACE/SERVICE, in lowercase';
    throw ClientError.invalidField('target', `is "rollcall://${namespace}/${service}", must be ${wanted}`);
  }
  return { namespace, service };
}

/**
 * The default policy: round robin with outlier detection. Every 2 s, grpc-js ejects instances that fail most calls for
 * 10 s, and longer on each repeat. It silently replaces an invalid config with `pick_first`.
 */
function roundRobin(instances: number): LoadBalancingConfig[] {
  const child = { round_robin: {} };
  const outlierDetection = {
    interval: { seconds: 2, nanos: 0 },
    base_ejection_time: { seconds: 10, nanos: 0 },
    max_ejection_time: { seconds: 60, nanos: 0 },
    // grpc-js checks the limit before each ejection, so `50` would allow two of three.
    max_ejection_percent: (Math.floor(instances / 2) * 100) / instances,
    failure_percentage_ejection: {
      threshold: 50,
      enforcement_percentage: 100,
      minimum_hosts: 1,
      request_volume: failedCallsMin,
    },
    child_policy: [child],
  };
  // The second policy is the fallback for programs that have disabled outlier detection.
  return [{ outlier_detection: outlierDetection }, child];
}

/** Extends the program's `grpc.service_config`, already validated: wraps its balancer, or ours, in the guard. */
function serviceConfig(program: string | undefined, defaults: GuardOptions): ServiceConfig {
  const own = JSON.parse(program ?? '{}') as Partial<ServiceConfig>;
  const { loadBalancingConfig = [], methodConfig = [] } = own;
  const guardOptions: GuardOptions =
    loadBalancingConfig.length > 0 ? { ...defaults, childPolicy: loadBalancingConfig, isRoundRobin: false } : defaults;
  return { ...own, methodConfig: methodConfig.map(withDuration), loadBalancingConfig: [{ [guardName]: guardOptions }] };
}

/** grpc-js parses duration strings only in configs that do not come from a resolver. */
function withDuration(config: MethodConfig): MethodConfig {
  const { timeout } = config as { readonly timeout?: unknown };
  if (typeof timeout !== 'string') return config;
  const [seconds = '0', fraction = ''] = timeout.slice(0, -1).split('.');
  return { ...config, timeout: { seconds: Number(seconds), nanos: Number(fraction.padEnd(9, '0')) } };
}

import type { ChannelOptions, experimental } from '@grpc/grpc-js';
import { ClientError } from '../client-error.ts';
import { isNamespace, isService } from '../input-checks.ts';
import type { ResolvedEndpoint } from '../traffic/traffic-types.ts';
import { chooserName, type InstanceEndpoint } from './choosing-balancer.ts';
import type { FollowedService, FollowedServices, News, ServiceName } from './followed-services.ts';
import { roundRobin, serviceConfig } from './service-config.ts';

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
      this.#leave = service.follow((news) => this.#tell(news, service));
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
        this.#tell({ endpoints: [], problem: error.message });
      });
    }
  }

  destroy(): void {
    this.#leave?.();
    this.#leave = undefined;
  }

  #tell({ endpoints, isRouted = false, problem, roles }: News, chooser?: FollowedService): void {
    const hasChooser = this.#parts.hasChooser || isRouted;
    const called = hasChooser ? endpoints : calledInTurn(endpoints);
    const childPolicy = hasChooser ? [{ [chooserName]: { chooser } }] : roundRobin(called.length);
    const config = serviceConfig(this.#programConfig, {
      problem,
      childPolicy,
      isRoundRobin: !hasChooser,
      service: chooser,
    });
    const list = called.map(
      ({ address, id, port }): InstanceEndpoint => ({ id, role: roles?.get(id), addresses: [{ host: address, port }] }),
    );
    const listener = this.#listener;
    const tell = (): void => {
      if (typeof listener === 'function') listener({ ok: true, value: list }, {}, { ok: true, value: config }, '');
      else listener.onSuccessfulResolution(list, config, null, null, {});
    };
    // grpc-js starts the waiting calls from here. They must not inherit the trace of the first one.
    const spans = chooser?.resolver.spans;
    if (spans === undefined) tell();
    else spans.outside(tell);
  }
}

/** `round_robin` ignores weights. Instances with weight 0 are included only if there are no others. */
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
  // valid hosts, such as one with an empty port.
  target.path = `${service}:`;
  return service;
}

function serviceOf({ authority: namespace = '', path }: experimental.GrpcUri): ServiceName {
  const service = path.replace(/:$/, '');
  if (service === '' || !isService(service) || !isNamespace(namespace)) {
    const wanted = 'rollcall:///SERVICE or rollcall://NAMESPACE/SERVICE, in lowercase';
    throw ClientError.invalidField('target', `is "rollcall://${namespace}/${service}", must be ${wanted}`);
  }
  return { namespace, service };
}

import type { Clock, Timer } from '../base/clock.ts';
import type { RollcallClient } from '../client/client.ts';
import { isService } from '../client/input-checks.ts';
import type { ServiceResolver } from '../client/resolve/service-resolver.ts';
import { RetryBudget } from '../domain/balance/retries.ts';
import { anyService, type GatewayConfig, type ServiceSettings } from './config.ts';
import { GrpcCalls } from './grpc/grpc-calls.ts';
import { RateLimit } from './known-callers.ts';
import type { ServedService } from './listener/gateway-server.ts';
import { Problem, retrySoonHeaders } from './problem.ts';
import type { RemoteHopLookup } from './remote-gateways.ts';
import { knownMsMax, resolverOptions } from './selection.ts';

/** A service takes two of the client's 1,000 resolvers, and `Selection` takes 100. */
export const unlistedLimits = {
  /** Listed and unlisted services together. Above this, the least recently called unlisted one is dropped. */
  servicesMax: 400,
  /** Names that are being looked up at once. */
  lookupsMax: 40,
} as const;

export interface OpenService extends ServedService {
  readonly resolver: ServiceResolver;
  readonly grpc: GrpcCalls;
  /** Stops following the service. Calls in flight finish. */
  readonly close: () => void;
}

export interface ServedServicesOptions {
  readonly client: RollcallClient;
  readonly settings: GatewayConfig['services'];
  readonly findHop: RemoteHopLookup;
  readonly clock: Clock;
  readonly onDropped: (name: string) => void;
}

/**
 * The services that a gateway follows: the listed ones from the start, and with `*` any other from its first call. A
 * list from the registry would lack those of fallback clusters.
 */
export class ServedServices {
  readonly #options: ServedServicesOptions;
  readonly #open = new Map<string, OpenService>();
  /** Least recently called first. */
  readonly #unlisted = new Set<string>();
  readonly #lookups = new Map<string, Promise<OpenService>>();

  constructor(options: ServedServicesOptions) {
    this.#options = options;
    for (const [name, settings] of Object.entries(options.settings)) {
      if (name !== anyService) this.#open.set(name, this.#follow(name, settings, false));
    }
  }

  /** Changes as unlisted services are found and dropped. */
  get open(): ReadonlyMap<string, OpenService> {
    return this.#open;
  }

  isListed(name: string): boolean {
    return this.#open.has(name) && !this.#unlisted.has(name);
  }

  /** Undefined: the configuration does not cover the name. Rejects with Problem or ClientError. */
  find(name: string): Promise<OpenService> | OpenService | undefined {
    if (this.#unlisted.delete(name)) this.#unlisted.add(name);
    const found = this.#open.get(name) ?? this.#lookups.get(name);
    const settings = this.#options.settings[anyService];
    if (found !== undefined || settings === undefined) return found;
    if (!isService(name)) throw new Problem(404, 'the request names no valid service; request /SERVICE/path');
    if (this.#lookups.size >= unlistedLimits.lookupsMax) {
      throw new Problem(503, 'the gateway is looking up too many other services; try again', retrySoonHeaders);
    }
    const lookup = this.#lookUp(name, settings).finally(() => this.#lookups.delete(name));
    this.#lookups.set(name, lookup);
    return lookup;
  }

  /** Keeps only a service that exists, so that made-up names displace nothing. */
  async #lookUp(name: string, settings: ServiceSettings): Promise<OpenService> {
    const service = this.#follow(name, settings, true);
    let timer: Timer | undefined;
    const late = new Promise<never>((_, reject) => {
      const text = `the registry did not return the instances of ${name} within ${knownMsMax} ms`;
      timer = this.#options.clock.setTimer(knownMsMax, () => reject(new Problem(503, text, retrySoonHeaders)));
    });
    try {
      await Promise.race([assertExists(service), late]);
    } catch (error) {
      service.close();
      throw error;
    } finally {
      timer?.cancel();
    }
    const [oldest] = this.#unlisted;
    if (oldest !== undefined && this.#open.size >= unlistedLimits.servicesMax) this.#drop(oldest);
    this.#open.set(name, service);
    this.#unlisted.add(name);
    return service;
  }

  #drop(name: string): void {
    this.#open.get(name)?.close();
    this.#open.delete(name);
    this.#unlisted.delete(name);
    this.#options.onDropped(name);
  }

  #follow(name: string, settings: ServiceSettings, mayNotExist: boolean): OpenService & Loading {
    const { client, clock, findHop } = this.#options;
    const { callsPerSecond, host, serverName, timeoutMs } = settings;
    const options = { ...resolverOptions(settings), viaGateways: true, mayNotExist };
    const resolver = client.resolver(name, { ...options, withInstances: true });
    const gate = new RateLimit(callsPerSecond || Infinity, clock);
    const service = { name, resolver, budget: new RetryBudget(), timeoutMs, gate, host, serverName, findHop };
    // An instance may serve both HTTP and gRPC, on different ports.
    const grpcResolver = client.resolver(name, { ...options, prefer: ['grpc'], onChange: () => grpc.update() });
    const grpc = new GrpcCalls({ ...service, resolver: grpcResolver }, clock);
    const close = (): void => {
      resolver.close();
      grpcResolver.close();
      grpc.leave();
    };
    return { ...service, grpc, close, known: () => Promise.all([resolver.known(), grpcResolver.known()]) };
  }
}

interface Loading {
  readonly known: () => Promise<unknown>;
}

async function assertExists({ known, resolver }: OpenService & Loading): Promise<void> {
  await known();
  if (resolver.reachable.length > 0 || (await resolver.registered()).length > 0) return;
  throw new Problem(404, resolver.noInstance().message);
}

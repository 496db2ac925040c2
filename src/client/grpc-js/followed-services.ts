import { isDeepStrictEqual } from 'node:util';
import type { Metadata } from '@grpc/grpc-js';
import type { Outcome } from '../../domain/balance/balancer.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { SystemRandom } from '../../base/system-random.ts';
import type { RollcallClient } from '../client.ts';
import type { MutualTls } from '../mutual-tls/mutual-tls.ts';
import { clientLimits } from '../limits.ts';
import type { ResolverOptions } from '../resolve/resolver-types.ts';
import type { ServiceResolver } from '../resolve/service-resolver.ts';
import type { ResolvedEndpoint } from '../traffic/traffic-types.ts';
import type { Chooser } from './choosing-balancer.ts';
import type { ObservedService } from './observed-picker.ts';
import type { RegisterOptions } from './register-options.ts';
import { type StandbyRole, standbyRoles } from './standby.ts';

/** A service update for channels. */
export interface ServiceUpdate {
  readonly endpoints: readonly ResolvedEndpoint[];
  /** Why no call can be sent; '' if calls can. */
  readonly problem: string;
  /** Routing applies, so round robin must not be used. Default false. */
  readonly isRouted?: boolean;
  /** By id. Default: no endpoint is on standby. */
  readonly roles?: ReadonlyMap<string, StandbyRole>;
  /** Default: the channel's own credentials apply. */
  readonly tls?: MutualTls | undefined;
}

type Listener = (news: ServiceUpdate) => void;

export interface ServiceName {
  /** '': the default. */
  readonly namespace: string;
  readonly service: string;
}

/**
 * The services that channels call, each with one resolver for all its channels. A service stays cached after its last
 * channel unsubscribes: idle channels also unsubscribe, and may be needed again during an outage of the registry.
 */
export class FollowedServices {
  readonly #client: RollcallClient;
  readonly #options: RegisterOptions;
  readonly #clock: Clock;
  readonly #services = new Map<string, FollowedService>();

  constructor(client: RollcallClient, options: RegisterOptions, clock: Clock) {
    this.#client = client;
    this.#options = options;
    this.#clock = clock;
  }

  /** @throws ClientError if the client cannot watch the service. */
  get({ namespace, service }: ServiceName): FollowedService {
    const key = `${namespace}/${service}`;
    const known = this.#services.get(key);
    if (known !== undefined) return known;
    if (this.#services.size >= clientLimits.grpcServicesKept) this.#forgetOne();
    const { keyFrom, ...options } = this.#options;
    const place = namespace === '' ? {} : { namespace };
    const policy = keyFrom === undefined ? {} : { policy: 'consistent-hash' as const };
    const made = new FollowedService({
      resolve: (listener) =>
        this.#client.resolver(service, { prefer: ['grpc'], ...policy, ...options, ...place, ...listener }),
      keyFrom,
      clock: this.#clock,
    });
    this.#services.set(key, made);
    return made;
  }

  #forgetOne(): void {
    for (const [key, service] of this.#services) {
      if (service.isFollowed) continue;
      service.close();
      this.#services.delete(key);
      return;
    }
  }
}

interface FollowedServiceParts {
  readonly resolve: (listener: Pick<ResolverOptions, 'onChange' | 'onFailed'>) => ServiceResolver;
  readonly keyFrom: string | undefined;
  readonly clock: Clock;
}

export class FollowedService implements Chooser, ObservedService {
  readonly resolver: ServiceResolver;
  readonly clock: Clock;
  readonly #keyFrom: string | undefined;
  readonly #listeners = new Set<Listener>();
  /** The timeout for the registry's first response. */
  readonly #timeout: Timer;
  /** Spreads programs over the standby targets. */
  readonly #seed = `${new SystemRandom().below('standby', 2 ** 32)}`;
  #news: ServiceUpdate | undefined;
  /** Built lazily for the first call after a change. */
  #byAddress: ReadonlyMap<string, ResolvedEndpoint> | undefined;

  constructor({ clock, keyFrom, resolve }: FollowedServiceParts) {
    this.#keyFrom = keyFrom;
    this.clock = clock;
    this.resolver = resolve({ onChange: () => this.#look(), onFailed: () => this.#giveUp() });
    this.#timeout = clock.setTimer(clientLimits.callTimeoutMs, () => this.#giveUp(), { unref: true });
  }

  /** Subscribes a channel to updates, never synchronously. Returns a function that unsubscribes. */
  follow(listener: Listener): () => void {
    this.#listeners.add(listener);
    queueMicrotask(() => {
      if (this.#news !== undefined && this.#listeners.has(listener)) listener(this.#news);
    });
    return () => void this.#listeners.delete(listener);
  }

  get isFollowed(): boolean {
    return this.#listeners.size > 0;
  }

  close(): void {
    this.#timeout.cancel();
    this.resolver.close();
  }

  keyOf(metadata: Metadata): string | undefined {
    return this.#keyFrom === undefined ? undefined : metadata.get(this.#keyFrom)[0]?.toString();
  }

  choose(except: ReadonlySet<string>, key: string | undefined): string | undefined {
    return this.resolver.choose({ except, key })?.id;
  }

  started(id: string): void {
    this.resolver.started(id);
  }

  ended(id: string, outcome: Outcome): void {
    this.resolver.ended(id, outcome);
  }

  unreachable(id: string): void {
    // Deferred, because the channel is updating its picker and this call may change its instances.
    queueMicrotask(() => this.resolver.unreachable(id));
  }

  endpointAt(address: string): ResolvedEndpoint | undefined {
    this.#byAddress ??= new Map(this.resolver.reachable.map((each) => [`${each.address}:${each.port}`, each]));
    return this.#byAddress.get(address.startsWith('[') ? address.replace(/[[\]]/g, '') : address);
  }

  #look(): void {
    this.#byAddress = undefined;
    this.#timeout.cancel();
    const { isRouted, reachable: endpoints, security, targets } = this.resolver;
    const roles = standbyRoles(targets, this.#seed);
    this.#report({
      endpoints,
      isRouted,
      roles,
      tls: security.tls,
      problem: security.problem?.message ?? (endpoints.length === 0 ? this.resolver.noInstance().message : ''),
    });
  }

  /** During an outage, calls keep going to the known instances. */
  #giveUp(): void {
    if (this.#news === undefined) this.#report({ endpoints: [], problem: this.resolver.noInstance().message });
  }

  #report(news: ServiceUpdate): void {
    if (this.#news !== undefined && isSame(this.#news, news)) return;
    this.#news = news;
    for (const listener of this.#listeners) listener(news);
  }
}

/** Most changes of instances do not concern connections. */
function isSame(old: ServiceUpdate, { endpoints, isRouted, problem, roles, tls }: ServiceUpdate): boolean {
  if (old.problem !== problem || old.isRouted !== isRouted || old.endpoints.length !== endpoints.length) return false;
  if (old.tls !== tls || !isDeepStrictEqual(old.roles, roles)) return false;
  return endpoints.every((endpoint, i) => {
    const before = old.endpoints[i];
    return (['id', 'address', 'port', 'weight'] as const).every((field) => before?.[field] === endpoint[field]);
  });
}

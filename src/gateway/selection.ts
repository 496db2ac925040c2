import { must } from '../base/assert.ts';
import type { Clock } from '../base/clock.ts';
import type { RollcallClient } from '../client/client.ts';
import { KeptResolvers } from '../client/resolve/kept-resolvers.ts';
import type { ResolverOptions } from '../client/resolve/resolver-types.ts';
import type { ServiceResolver } from '../client/resolve/service-resolver.ts';
import type { InstanceFilter } from '../client/types.ts';
import { type GatewayConfig, type ServiceSettings, settingsOf } from './config.ts';
import type { FormFields } from './routes/form-fields.ts';

/** Parameters that say which instances of a service a caller wants. */
export const conditionNames = ['version', 'protocol', 'zone', 'tag', 'meta.'] as const;
/** The timeout for loading instances from the registry, ms. */
export const knownMsMax = 5_000;

/** A query, used as the cache key of its resolver. */
interface Wanted {
  readonly service: string;
  readonly protocol: string;
  readonly filter: InstanceFilter;
}

/** Finds the instances of a service that meet the conditions of a caller. */
export class Selection {
  readonly #services: ReadonlyMap<string, { readonly resolver: ServiceResolver }>;
  readonly #kept: KeptResolvers;

  constructor(
    client: RollcallClient,
    config: GatewayConfig,
    services: ReadonlyMap<string, { readonly resolver: ServiceResolver }>,
    clock: Clock,
  ) {
    this.#services = services;
    const open = (key: string): ServiceResolver => {
      const { service, ...conditions } = JSON.parse(key) as Wanted;
      const options = resolverOptions(must(settingsOf(config, service), service));
      // Callers choose these queries, and must not be able to fill the cache directory.
      return client.resolver(service, { withInstances: true, isTemporary: true, ...options, ...conditions });
    };
    this.#kept = new KeptResolvers(open, clock, knownMsMax);
  }

  /** Resolves once the instances are known. Rejects with ClientError if they cannot be. */
  async of(service: string, fields: FormFields): Promise<ServiceResolver> {
    const metadata = [...fields.metadata()].map(([key, equals]) => ({ key, equals }));
    const filter = {
      versionRange: fields.one('version') ?? '',
      zones: fields.all('zone'),
      tags: fields.all('tag'),
      metadata,
    };
    const protocol = fields.one('protocol') ?? '';
    const isWhole = protocol === '' && Object.values(filter).every(({ length }) => length === 0);
    if (!isWhole) return this.#kept.at(JSON.stringify({ service, protocol, filter } satisfies Wanted));
    const whole = must(this.#services.get(service), service).resolver;
    if (whole.ageMs === undefined) throw whole.noInstance();
    return whole;
  }
}

/** How the gateway chooses among the instances of a service. */
export function resolverOptions({ namespace, policy, zone }: ServiceSettings): ResolverOptions {
  const choice: ResolverOptions = policy === 'auto' ? { defaultPolicy: 'least-loaded' } : { policy };
  return { namespace, zone, prefer: ['http', 'https'], ...choice };
}

import type { Clock } from '../base/clock.ts';
import type { Replica } from '../core/replica/types.ts';
import { formatHostPort } from '../daemon/config/config-fields.ts';
import { HostCache } from '../frontends/dns/hosts/host-cache.ts';
import { HostLookup } from '../frontends/dns/hosts/host-lookup.ts';
import { HostResolver } from '../frontends/dns/hosts/host-resolver.ts';
import { defaultDomains, Domains } from '../frontends/dns/names.ts';
import type { ClusterView } from '../registry/api/traffic/cluster-view.ts';
import type { Access } from '../registry/auth/access.ts';
import type { MemberConfig } from './config.ts';
import { nodeDirectory } from './node-directory.ts';

export type HostNameSettings = Pick<MemberConfig['dns'], 'domains' | 'nameServers'>;

/** Resolves registered host names for DNS and xDS. */
export interface HostNames {
  readonly resolver: HostResolver;
  stop(): void;
}

export function hostNames(
  { access, clusters, replica }: { readonly access: Access; readonly clusters: ClusterView; readonly replica: Replica },
  clock: Clock,
  settings?: HostNameSettings,
): HostNames {
  const lookup = new HostLookup({ clock, nameServers: settings?.nameServers.map(formatHostPort) ?? [] });
  const resolver = new HostResolver({
    view: clusters,
    domains: new Domains(settings?.domains ?? defaultDomains),
    nodes: nodeDirectory(replica, access, clock),
    cache: new HostCache(lookup, clock),
  });
  return { resolver, stop: () => lookup.stop() };
}

import type { Clock } from '../../../src/base/clock.ts';
import { HostCache } from '../../../src/frontends/dns/hosts/host-cache.ts';
import type { HostRecord } from '../../../src/frontends/dns/hosts/host-lookup.ts';
import { HostResolver, type NodeDirectory } from '../../../src/frontends/dns/hosts/host-resolver.ts';
import { Domains } from '../../../src/frontends/dns/names.ts';
import type { ClusterView } from '../../../src/registry/routing/cluster-view.ts';

/** Name servers whose responses a test sets. Other names have no address. */
export class NameServersDouble {
  readonly names = new Map<string, readonly string[] | 'fails' | 'hangs'>();
  readonly lookups: string[] = [];

  async find(name: string): Promise<readonly HostRecord[]> {
    this.lookups.push(name);
    const found = this.names.get(name) ?? [];
    if (found === 'hangs') return new Promise(() => undefined);
    if (found === 'fails') throw new Error('ETIMEOUT');
    return found.map((address) => ({ address, ttl: 5 }));
  }
}

/** A resolver for a cluster with members at 10.9.0.1 and 10.9.0.2. */
export function hostsDouble(
  view: ClusterView,
  clock: Clock,
): { readonly hosts: HostResolver; readonly nameServers: NameServersDouble; readonly nodes: Map<string, string> } {
  const nameServers = new NameServersDouble();
  const nodes = new Map<string, string>();
  const directory: NodeDirectory = {
    memberAddresses: () => ['10.9.0.1', '10.9.0.2'],
    loading: () => undefined,
    addressOf: (node) => nodes.get(node),
    namesAt: (address) => [...nodes.keys()].filter((node) => nodes.get(node) === address),
  };
  const domains = new Domains(['consul', 'cluster.local', 'Example.Internal.']);
  const hosts = new HostResolver({ view, domains, nodes: directory, cache: new HostCache(nameServers, clock) });
  return { hosts, nameServers, nodes };
}

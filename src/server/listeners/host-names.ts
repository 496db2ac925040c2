import type { Clock } from '../../base/clock.ts';
import type { Replica } from '../../core/replica/types.ts';
import { formatHostPort, parseHostPort } from '../../daemon/config/config-fields.ts';
import { registeredIn, type RegisteredInstances } from '../../frontends/consul/registrations/registered.ts';
import { HostCache } from '../../frontends/dns/hosts/host-cache.ts';
import { HostLookup } from '../../frontends/dns/hosts/host-lookup.ts';
import { HostResolver, type NodeDirectory } from '../../frontends/dns/hosts/host-resolver.ts';
import { defaultDomains, Domains } from '../../frontends/dns/names.ts';
import { serviceTarget } from '../../registry/auth/permissions.ts';
import type { ClusterView } from '../../registry/routing/cluster-view.ts';
import type { Access } from '../../registry/auth/access.ts';
import type { MemberConfig } from '../config/config.ts';

export type HostNameSettings = Pick<MemberConfig['dns'], 'domains' | 'nameServers'>;

/** Resolves registered host names for DNS and xDS. */
export interface HostNames {
  readonly resolver: HostResolver;
  stop(): void;
}

interface NamedAddress {
  readonly name: string;
  readonly address: string;
}

const namespace = 'default';
const dnsCaller = { actor: 'dns', origin: '' };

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

/** Gives DNS the nodes of Consul's API. A node is visible if one of its registrations is. */
function nodeDirectory(replica: Replica, access: Access, clock: Clock): NodeDirectory {
  const index = (): RegisteredInstances => registeredIn(replica, clock);
  const members = (): NamedAddress[] =>
    replica.admin.membership().members.flatMap(({ memberId: name, peerAddress }) => {
      const address = parseHostPort(peerAddress)?.host;
      return address === undefined ? [] : [{ name, address }];
    });
  const isVisible = (node: NamedAddress): boolean =>
    index()
      .onNode(namespace, node.name)
      .some(({ name }) => access.sees(dnsCaller, serviceTarget(name)));
  return {
    memberAddresses: () => members().map(({ address }) => address),
    loading: () => (index().isWhole ? undefined : index().whole(new AbortController().signal)),
    addressOf: (name) => {
      const member = members().find((each) => each.name.toLowerCase() === name);
      if (member !== undefined) return member.address;
      const node = index().nodeNamed(namespace, name);
      return node !== undefined && isVisible(node) ? node.address : undefined;
    },
    namesAt: (address) => {
      const own = members().filter((member) => member.address === address);
      return [...new Set([...own, ...index().nodesAt(namespace, address).filter(isVisible)].map(({ name }) => name))];
    },
  };
}

import type { Clock } from '../base/clock.ts';
import type { Replica } from '../core/replica/types.ts';
import { parseHostPort } from '../daemon/config/config-fields.ts';
import { type RegisteredInstances, registeredIn } from '../frontends/consul/registrations/registered.ts';
import type { NodeDirectory } from '../frontends/dns/hosts/host-resolver.ts';
import { serviceTarget } from '../registry/api/allowed-commands.ts';
import type { Access } from '../registry/auth/access.ts';

interface NamedAddress {
  readonly name: string;
  readonly address: string;
}

const namespace = 'default';
const dns = { actor: 'dns', origin: '' };

/** Gives DNS the nodes of Consul's API. A node is visible if one of its registrations is. */
export function nodeDirectory(replica: Replica, access: Access, clock: Clock): NodeDirectory {
  const index = (): RegisteredInstances => registeredIn(replica, clock);
  const members = (): NamedAddress[] =>
    replica.admin.membership().members.flatMap(({ memberId: name, peerAddress }) => {
      const address = parseHostPort(peerAddress)?.host;
      return address === undefined ? [] : [{ name, address }];
    });
  const isVisible = (node: NamedAddress): boolean =>
    index()
      .onNode(namespace, node.name)
      .some(({ name }) => access.sees(dns, serviceTarget(name)));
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

import { SocketAddress } from 'node:net';
import { type NamedService, serviceOfLabels, serviceOfPath } from '../../registry/routing/service-names.ts';

/** What a name in one of the member's domains refers to. */
export type OwnName =
  /** `isParent`: the name exists even without instances. */
  | { readonly kind: 'service'; readonly service: NamedService; readonly isParent: boolean }
  | { readonly kind: 'node'; readonly node: string; readonly cluster: string }
  | { readonly kind: 'address'; readonly address: string }
  /** `parent` is an empty non-terminal. After NXDOMAIN, a resolver would not query the names below it. */
  | { readonly kind: 'apex' | 'name-server' | 'parent' | 'unknown' };

export const defaultDomains = ['rollcall', 'consul', 'cluster.local'] as const;

/** Reserved labels that determine how a name is interpreted. */
const markers: ReadonlySet<string> = new Set(['service', 'svc', 'addr', 'ns', 'dc']);

/** The domains of a member. */
export class Domains {
  /** The domain for names in PTR records. */
  readonly preferred: string;
  /** The longest first. */
  readonly #domains: readonly (readonly string[])[];

  constructor(domains: readonly string[]) {
    const names = domains.map(normalizedName);
    this.preferred = names.includes('consul') ? 'consul' : (names[0] ?? '');
    this.#domains = names.map((name) => name.split('.')).sort((a, b) => b.length - a.length);
  }

  /** The number of trailing labels that form one of the domains, or 0. */
  suffixLength(labels: readonly string[]): number {
    const matches = (domain: readonly string[]): boolean =>
      domain.every((label, i) => labels[labels.length - domain.length + i] === label);
    return this.#domains.find(matches)?.length ?? 0;
  }
}

export function normalizedName(name: string): string {
  return name.toLowerCase().replace(/\.$/, '');
}

/** @param labels In lower case, without the domain. */
export function parseOwnName(labels: readonly string[], isCluster: (name: string) => boolean): OwnName {
  const [first = '', second = ''] = labels;
  if (labels.length === 0) return { kind: 'apex' };
  if (second === 'addr' && labels.length <= 3 && /^(?:[0-9a-f]{8}|[0-9a-f]{32})$/.test(first)) {
    return { kind: 'address', address: addressOfHex(first) };
  }
  if (labels.some((label) => /[./]/.test(label))) return { kind: 'unknown' };
  if (labels.length === 1 && first === 'ns') return { kind: 'name-server' };
  if (labels.length === 1 && (markers.has(first) || isCluster(first))) return { kind: 'parent' };
  const service = labels.length === 1 ? serviceOfPath(first) : serviceOfLabels(labels);
  // `_udp.sip.service` is the parent of `_sip._udp.sip.service`, and may also name a tag.
  const isSrvParent = first.startsWith('_') && !second.startsWith('_');
  if (isSrvParent && !(service?.tag && isCluster(service.cluster))) return { kind: 'parent' };
  if (service !== undefined) {
    // `node` is a service's short name, and also the parent of the nodes.
    const isParent = isSrvParent || labels.join('.') === 'node';
    return isCluster(service.cluster) ? { kind: 'service', service, isParent } : { kind: 'unknown' };
  }
  const [match, node, cluster = ''] = /^(?:(.+)\.)?node(?:\.([^.]+)(?:\.dc)?)?$/.exec(labels.join('.')) ?? [];
  if (match !== undefined && isCluster(cluster)) {
    return node === undefined ? { kind: 'parent' } : { kind: 'node', node, cluster };
  }
  return { kind: markers.has(first) || markers.has(second) ? 'parent' : 'unknown' };
}

/** The address of a name under in-addr.arpa or ip6.arpa. */
export function addressOfReverseName(labels: readonly string[]): string | undefined {
  const [top, family, ...parts] = labels.toReversed();
  if (top !== 'arpa') return undefined;
  if (family === 'in-addr') return parts.length === 4 ? parts.join('.') : undefined;
  const hex = parts.join('');
  return family === 'ip6' && parts.length === 32 && /^[0-9a-f]{32}$/.test(hex) ? addressOfHex(hex) : undefined;
}

function addressOfHex(hex: string): string {
  if (hex.length === 8) return Buffer.from(hex, 'hex').join('.');
  return new SocketAddress({ address: hex.replace(/.{4}(?!$)/g, '$&:'), family: 'ipv6' }).address;
}

import { isIPv4 } from 'node:net';
import { must } from '../../base/assert.ts';
import { addressBytes } from '../../base/net/ip-address.ts';

export const notAnAddress = 'not an IP address';
const loopback = 'loopback address';

/** Human-readable reason why an address may not be health-checked. */
export type TargetProblem =
  | typeof notAnAddress
  | 'unspecified address'
  | typeof loopback
  | 'link-local address'
  | 'multicast address'
  | 'broadcast address'
  | 'reserved address'
  | 'address of a cloud metadata service'
  | 'port of a member'
  | 'outside the networks that the members may check';

export interface TargetRules {
  /** Where members listen, as IP addresses. */
  readonly listening: readonly { readonly address: string; readonly port: number }[];
  /** True for members that listen only on loopback, since all their clients are on the same machine. */
  readonly allowsLoopback: boolean;
  /** Allowed networks; empty allows all. */
  readonly networks: readonly Network[];
}

/** 32-bit words: one for an IPv4 address, four for an IPv6 address. */
type Words = readonly number[];

/** A CIDR range. */
export interface Network {
  readonly words: Words;
  readonly masks: Words;
}

/** The first range that covers an address decides. */
const ranges: readonly (readonly [Network, TargetProblem | undefined])[] = [
  ...within('address of a cloud metadata service', [
    '100.100.100.200', // Alibaba Cloud
    'fd00:100::100:200',
    '168.63.129.16', // Azure
    '192.0.0.192', // Oracle Cloud
    'fd00:c1::a9fe:a9fe',
    'fd00:ec2::/32', // AWS
    'fd20:ce::254', // Google Cloud
    'fd00:42::42', // Scaleway
    'fd00:a9fe:a9fe::1', // Akamai
  ]),
  ...within('unspecified address', ['0.0.0.0/8', '::']),
  ...within(loopback, ['127.0.0.0/8', '::1']),
  ...within('link-local address', ['169.254.0.0/16', 'fe80::/10']),
  ...within('multicast address', ['224.0.0.0/4', 'ff00::/8']),
  ...within('broadcast address', ['255.255.255.255']),
  // For protocols and documentation, or not assigned.
  ...within('reserved address', ['192.0.0.0/24', '192.0.2.0/24', '198.51.100.0/24', '203.0.113.0/24', '240.0.0.0/4']),
  ...within('reserved address', ['2001::/23', '2001:db8::/32', '3fff::/20']),
  ...within(undefined, ['0.0.0.0/0', '2000::/3', 'fc00::/7']),
  ...within('reserved address', ['::/0']),
];

function within(problem: TargetProblem | undefined, networks: readonly string[]) {
  return networks.map((text) => [must(parseNetwork(text), text), problem] as const);
}

/**
 * Returns why a member must not connect to an address, or undefined if it may. Anyone who registers an instance can
 * choose the address. Check the result of the DNS lookup, and connect to exactly that address.
 */
export function targetProblem(address: string, port: number, rules: TargetRules): TargetProblem | undefined {
  const words = wordsOf(address);
  if (words === undefined) return notAnAddress;
  const [, problem] = must(
    ranges.find(([network]) => covers(network, words)),
    'range',
  );
  if (problem !== undefined && !(problem === loopback && rules.allowsLoopback)) return problem;
  if (rules.listening.some((one) => one.port === port && isSame(wordsOf(one.address), words)))
    return 'port of a member';
  if (rules.networks.length === 0 || rules.networks.some((network) => covers(network, words))) return undefined;
  return 'outside the networks that the members may check';
}

/**
 * Parses CIDR notation; without a prefix length, a single address. Returns undefined if the text is invalid, has host
 * bits set, or writes IPv4 addresses in IPv6 notation.
 */
export function parseNetwork(text: string): Network | undefined {
  const [, address = '', lengthText] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const words = wordsOf(address);
  if (words === undefined || (words.length === 1 && !isIPv4(address))) return undefined;
  const length = Number(lengthText ?? 32 * words.length);
  const masks = words.map((_, i) => maskOf(length - 32 * i));
  const isExact = words.every((word, i) => (word & ~(masks[i] ?? 0)) === 0);
  return length <= 32 * words.length && isExact ? { words, masks } : undefined;
}

export function isWithin(address: string, networks: readonly Network[]): boolean {
  const words = wordsOf(address);
  return words !== undefined && networks.some((network) => covers(network, words));
}

const privateNetworks = ['127.0.0.0/8', '10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '::1', 'fc00::/7'].map(
  (text) => must(parseNetwork(text), text),
);

/** Whether the address is loopback, or in a range that the internet does not route (RFC 1918 and 4193). */
export function isPrivate(address: string): boolean {
  // NAT64 and 6to4 addresses are public, whatever they embed.
  return !/^(?:64:ff9b|2002):/i.test(address) && isWithin(address, privateNetworks);
}

/** A 32-bit mask with this many leading ones. */
function maskOf(ones: number): number {
  if (ones <= 0) return 0;
  return ones >= 32 ? 0xffffffff : (0xffffffff << (32 - ones)) >>> 0;
}

function covers({ words, masks }: Network, address: Words): boolean {
  if (words.length !== address.length) return false;
  for (let i = 0; i < words.length; i += 1) {
    if ((((words[i] ?? 0) ^ (address[i] ?? 0)) & (masks[i] ?? 0)) !== 0) return false;
  }
  return true;
}

function isSame(one: Words | undefined, other: Words): boolean {
  return one?.length === other.length && one.every((word, i) => word === other[i]);
}

/** An IPv6 address that embeds an IPv4 address is treated as the IPv4 address. */
function wordsOf(address: string): Words | undefined {
  const bytes = addressBytes(address);
  if (bytes === undefined) return undefined;
  if (bytes.length === 4) return [bytes.readUInt32BE()];
  const words = [0, 4, 8, 12].map((at) => bytes.readUInt32BE(at));
  const [first = 0, second = 0, third = 0, last = 0] = words;
  const isMapped = first === 0 && second === 0 && third === 0xffff;
  const isNat64 = first === 0x0064ff9b && second === 0 && third === 0;
  if (isMapped || isNat64) return [last];
  const is6to4 = first >>> 16 === 0x2002;
  return is6to4 ? [((first << 16) | (second >>> 16)) >>> 0] : words;
}

// Where `rollcall dev` listens, and under which names others reach it.
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { hostname, type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { InvalidArgumentError } from 'commander';
import { addressBytes } from '../../base/net/ip-address.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import { hostOf } from '../../client/connection/addresses.ts';
import { isPrivate } from '../../daemon/net/targets.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

export const loopback = '127.0.0.1';
/** How long the start may wait for a name server. */
const lookupMsMax = 1_000;

export interface DevNetwork {
  /** The address of every listener except that for peers. */
  readonly host: string;
  /** Other machines can connect. */
  readonly isOpen: boolean;
  /** The host at which others reach the member. */
  readonly advertised: string;
  /** The host at which commands on this machine reach it. */
  readonly local: string;
  /** All its host names. */
  readonly names: readonly string[];
}

export interface NetworkFlags {
  readonly listen?: string;
  readonly advertise?: string;
}

export function parseListen(text: string): string {
  if (isIP(text) !== 0 && !text.includes('%')) return text;
  throw new InvalidArgumentError('Write an IP address without a port, such as 0.0.0.0; --port sets the port.');
}

/** @param servers Where commands go. In a Compose file, that is the name of this member's service. */
export async function devNetworkOf(
  { advertise, listen: host = loopback }: NetworkFlags,
  servers: readonly string[],
): Promise<DevNetwork> {
  if (isLoopback(host)) {
    if (advertise === undefined) return { host, isOpen: false, advertised: host, local: host, names: [] };
    const message = '--advertise has no effect while only this machine can connect';
    throw new CliError(exitCodes.usage, message, 'add --listen 0.0.0.0', { field: 'advertise' });
  }
  const isWildcard = addressBytes(host)?.every((byte) => byte === 0) === true;
  const own = interfaces().filter(({ address, family, internal, scopeid }) => {
    return isWildcard ? !internal && !scopeid && (family === 'IPv4' || isIP(host) === 6) : address === host;
  });
  if (!isWildcard && own.length === 0) {
    const message = `--listen ${host} is no address of this machine`;
    throw new CliError(exitCodes.usage, message, 'write one of its addresses, or 0.0.0.0 for all', { field: 'listen' });
  }
  const addresses = own.map(({ address }) => address);
  const named = servers.length === 1 ? await ifOwn(hostOf(servers[0] ?? ''), addresses) : undefined;
  const advertised = advertise ?? named ?? addresses[0] ?? loopback;
  const names = [advertised, named ?? '', hostname()].filter((name) => /^[a-z\d][\w.-]*$/i.test(name) && !isIP(name));
  return { host, isOpen: true, advertised, local: isWildcard ? loopback : host, names };
}

export function hostsOf({ advertised, host, local, names }: DevNetwork): string[] {
  return [...new Set([advertised, host, local, ...names, ...(isLoopback(local) ? ['localhost'] : [])])];
}

/** Whether a host is that of the member. */
export function isOwnHost(host: string, network: DevNetwork): boolean {
  return hostsOf(network).includes(host);
}

/** Loopback, and the private networks that this machine is in. */
export function ownNetworks(): string[] {
  const networks = interfaces().flatMap(({ address, cidr, netmask }) => {
    const [bytes, mask] = [addressBytes(address), addressBytes(netmask)];
    if (cidr === null || bytes === undefined || mask === undefined || !isPrivate(address)) return [];
    const first = Buffer.from(bytes.map((byte, i) => byte & (mask[i] ?? 0)));
    const text = first.length === 4 ? first.join('.') : first.toString('hex').replace(/.{4}(?!$)/g, '$&:');
    return `${text}${cidr.slice(cidr.indexOf('/'))}`;
  });
  return [...new Set(['127.0.0.0/8', ...networks])];
}

function interfaces(): NetworkInterfaceInfo[] {
  return Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
}

/** The host, if it stands for one of the addresses. */
async function ifOwn(host: string, addresses: readonly string[]): Promise<string | undefined> {
  const late = new Promise<[]>((resolve) => setTimeout(resolve, lookupMsMax, []).unref());
  const found = await Promise.race([lookup(host, { all: true }).catch(() => []), late]);
  return found.some(({ address }) => addresses.includes(address)) ? host : undefined;
}

import { isIP } from 'node:net';
import { isWithin, type Network } from './targets.ts';

/** Removes the prefix that an IPv4 address has on an IPv6 socket. */
export function plainAddress(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/i, '');
}

/** The address in an entry of a forwarding header. Some load balancers add the port. */
export function addressIn(entry: string): string {
  return plainAddress(entry.trim().replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2'));
}

/**
 * The client's address according to trusted proxies, or undefined if they give none. Each proxy appends its own client
 * to `X-Forwarded-For`, so whatever precedes the last untrusted entry may be forged.
 */
export function forwardedAddress(peer: string, header: string, trusted: readonly Network[]): string | undefined {
  let client: string | undefined;
  for (const entry of header.split(',').reverse()) {
    if (!isWithin(client ?? peer, trusted)) break;
    const address = addressIn(entry);
    if (isIP(address) === 0) return undefined;
    // A loopback entry means that the client runs on the proxy's machine.
    if (address === '127.0.0.1' || address === '::1') return client ?? peer;
    client = address;
  }
  return client;
}

// Programs trust local callers, as PostgreSQL and Redis do by default. A relayed caller must not look like one.
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, isIP, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { isLoopback } from '../base/net/loopback.ts';

/** Returns the address from which to connect to the program, for a caller that has reached the relay at this one. */
export type SourceOf = (reached: string) => string;

const timeoutMs = 1_000;
/** Most rules for local callers name only 127.0.0.1. */
const otherLoopback = '127.0.0.6';
const linkLocal = /^fe[89ab]/i;

/** An IPv4 address as such, even from a socket of both families, and an IPv6 address without its zone. */
export function plainAddress(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '').replace(/%.*/, '');
}

/**
 * Prefers the address that the caller has reached, then another one of this machine, and loopback last. It decides
 * before any caller arrives, so that no flood of connections can force the less safe choice.
 *
 * @param programHost 127.0.0.1 or ::1.
 * @param isAllowed Whether the system lets this address connect to that host.
 */
export async function sourcesFor(
  programHost: string,
  own: readonly string[] = ownAddresses(),
  isAllowed: (source: string, host: string) => Promise<boolean> = connectsFrom,
): Promise<SourceOf> {
  const fits = (address: string): boolean => isIP(address) === isIP(programHost) && !linkLocal.test(address);
  const candidates = [...own, otherLoopback].filter(fits);
  let substitute = programHost;
  for (const candidate of candidates) {
    if (!(await isAllowed(candidate, programHost))) continue;
    substitute = candidate;
    break;
  }
  const isForbidden = isLoopback(substitute) && !candidates.every(isLoopback);
  return (reached) => {
    if (isLoopback(reached)) return fits(reached) ? reached : programHost;
    return fits(reached) && !isForbidden ? reached : substitute;
  };
}

/** Undefined if the program sees the address that the caller has reached, or the caller is local. */
export function sourceWarning(reached: string, source: string): string | undefined {
  if (source === reached || isLoopback(reached)) return undefined;
  const effect = isLoopback(source)
    ? 'it may trust them as local callers; check its rules for loopback'
    : 'its rules for that address apply to them';
  const loopback = isIP(reached) === 6 ? '::1' : '127.0.0.1';
  const remedy = isIP(source) === isIP(reached) ? '' : `, or make it listen on ${loopback}`;
  return `the relay cannot connect from ${reached}, so the command sees callers as ${source}, and ${effect}${remedy}`;
}

function ownAddresses(): string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.map(({ address }) => address));
  return all.filter((address) => !isLoopback(address));
}

/** Uses a listener of its own, since a connection to the program would fill its log. */
async function connectsFrom(source: string, host: string): Promise<boolean> {
  const server = createServer((socket) => socket.on('error', () => undefined).resume());
  let socket: Socket | undefined;
  try {
    await once(server.listen(0, host), 'listening');
    socket = connect({ host, port: (server.address() as AddressInfo).port, localAddress: source, timeout: timeoutMs });
    await once(
      socket.once('timeout', () => socket?.destroy(new Error('timeout'))),
      'connect',
    );
    return true;
  } catch {
    return false;
  } finally {
    socket?.destroy();
    server.close();
  }
}

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import { isLoopback } from '../../base/net/loopback.ts';
import { hostOf } from '../../client/connection/addresses.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

/** An empty or wildcard host in an endpoint. */
const openHost = /(?<=:\/\/)(?:0\.0\.0\.0|\[::\])?(?=:[^:]+$)/;

/** Puts the address into an endpoint whose host is empty or a wildcard. */
export function withHost(endpoint: string, address: string): string {
  return endpoint.replace(openHost, isIPv6(address) ? `[${address}]` : address);
}

/**
 * Completes endpoints with the address from which this machine reaches the members. It comes from the routing table, so
 * it is known while the members are down, and a proxy in front of them does not change it.
 */
export async function withOwnAddress(
  endpoints: readonly string[],
  { output, servers }: CliContext,
): Promise<readonly string[]> {
  if (!endpoints.some((text) => openHost.test(text))) return endpoints;
  const needsIPv4 = endpoints.some((text) => text.includes('://0.0.0.0:'));
  const types = needsIPv4 ? (['udp4'] as const) : (['udp4', 'udp6'] as const);
  const found = await Promise.all(types.flatMap((type) => servers.map((server) => sourceAddress(type, server))));
  const addresses = found.filter((each) => each !== undefined);
  const address = addresses.find((each) => !isLoopback(each)) ?? addresses[0];
  const hint = 'write the host into --endpoint, as in main=http://10.0.0.7:8080';
  if (address === undefined) {
    const message = `no ${needsIPv4 ? 'IPv4 ' : ''}address of this machine reaches ${servers.join(', ')}`;
    throw new CliError(exitCodes.usage, message, `correct --server, or ${hint}`, { field: 'endpoint' });
  }
  if (isLoopback(address)) {
    output.message(`rollcall: using ${address}, since the members are on loopback; for other machines, ${hint}`);
  }
  return endpoints.map((text) => withHost(text, address));
}

/** Connecting a UDP socket selects a route, and sends nothing. */
async function sourceAddress(type: 'udp4' | 'udp6', server: string): Promise<string | undefined> {
  const socket = createSocket(type);
  try {
    socket.connect(Number(server.slice(server.lastIndexOf(':') + 1)), hostOf(server));
    await once(socket, 'connect');
    const { address } = socket.address();
    // The zone of a link-local address means nothing on other machines.
    return address.includes('%') ? undefined : address;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}

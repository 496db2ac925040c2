import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { isLoopback } from '../../base/net/loopback.ts';
import { hostOf } from './addresses.ts';

/**
 * The address from which this machine reaches the members. It comes from the routing table, so it is known while the
 * members are down, and a proxy in front of them does not change it.
 */
export async function ownAddress(servers: readonly string[], needsIPv4: boolean): Promise<string | undefined> {
  const types = needsIPv4 ? (['udp4'] as const) : (['udp4', 'udp6'] as const);
  const found = await Promise.all(types.flatMap((type) => servers.map((server) => sourceAddress(type, server))));
  const addresses = found.filter((each) => each !== undefined);
  return addresses.find((each) => !isLoopback(each)) ?? addresses[0];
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

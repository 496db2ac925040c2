import { isIPv6 } from 'node:net';
import { isLoopback } from '../../base/net/loopback.ts';
import { ownAddress } from '../../client/connection/own-address.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

/** An empty or wildcard host in an endpoint. */
const openHost = /(?<=:\/\/)(?:0\.0\.0\.0|\[::\])?(?=:[^:]+$)/;

/** Puts the address into an endpoint whose host is empty or a wildcard. */
export function withHost(endpoint: string, address: string): string {
  return endpoint.replace(openHost, isIPv6(address) ? `[${address}]` : address);
}

/** Completes endpoints with the address from which this machine reaches the members. */
export async function withOwnAddress(
  endpoints: readonly string[],
  { output, servers }: CliContext,
): Promise<readonly string[]> {
  if (!endpoints.some((text) => openHost.test(text))) return endpoints;
  const needsIPv4 = endpoints.some((text) => text.includes('://0.0.0.0:'));
  const address = await ownAddress(servers, needsIPv4);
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

import { networkInterfaces } from 'node:os';
import type { Listener } from '../../registry/health/check-messages.ts';
import { parseHostPort } from '../../daemon/config/config-fields.ts';

/**
 * The addresses at which a member is reachable, so that health checks never target them.
 *
 * @param listening The bound addresses. A wildcard stands for all addresses of this machine.
 * @param advertised The advertised addresses, as `host:port`.
 */
export function ownListeners(listening: readonly Listener[], advertised: readonly string[]): Listener[] {
  const own = Object.values(networkInterfaces()).flatMap((some) => some?.map(({ address }) => address) ?? []);
  return [
    ...advertised.flatMap((address) => parseHostPort(address) ?? []),
    ...listening.flatMap(({ host, port }) => (isWildcard(host) ? own : [host]).map((one) => ({ host: one, port }))),
  ];
}

function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}

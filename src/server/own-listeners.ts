import { networkInterfaces } from 'node:os';
import type { Listener } from '../registry/health/check-messages.ts';
import { parseHostPort } from '../daemon/config/config-fields.ts';

/**
 * Where others can reach a member, so that none of them checks its ports for an instance.
 *
 * @param listening Where it listens. A wildcard stands for all addresses of this machine.
 * @param advertised Where it says that it can be reached, as `host:port`.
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

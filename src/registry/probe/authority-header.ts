import { isIPv6 } from 'node:net';
import type { ProbeTarget } from '../health/probe.ts';

/** Host and port as clients send them: without the default port. */
export function authorityOf({ address, authority, host, port, tls }: ProbeTarget): string {
  if (authority) return authority;
  const name = host || address;
  const written = isIPv6(name) ? `[${name}]` : name;
  return port === (tls ? 443 : 80) ? written : `${written}:${port}`;
}

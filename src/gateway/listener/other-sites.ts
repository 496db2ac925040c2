import type { IncomingHttpHeaders } from 'node:http';
import { isLoopback } from '../../base/net/loopback.ts';
import { anyService, type GatewayConfig } from '../config.ts';

export function rejectsOtherSites({ listen, otherSites, services }: GatewayConfig): boolean {
  return otherSites === 'auto' ? anyService in services && isLoopback(listen.host) : otherSites === 'reject';
}

/** Whether a page of another site has sent a request to a loopback address: directly, or by DNS rebinding. */
export function isFromOtherSite(headers: IncomingHttpHeaders, allowedOrigins: readonly string[]): boolean {
  const { host, origin } = headers;
  if (origin !== undefined) return !allowedOrigins.includes(origin) && !isLocal(origin);
  // Over plain HTTP, browsers send Sec-Fetch-Site only to loopback names, but always send Accept-Language.
  const isOfPage = headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined;
  return headers['sec-fetch-site'] === 'cross-site' || (isOfPage && host !== undefined && mayBeOfSite(host));
}

/** No site can own a name without a dot, such as that of a container. */
function mayBeOfSite(host: string): boolean {
  return host.includes('.') && !isLocal(`http://${host}`);
}

function isLocal(url: string): boolean {
  const name = URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '') : '';
  return isLoopback(name) || name.endsWith('.localhost');
}

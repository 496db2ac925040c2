import type { IncomingHttpHeaders } from 'node:http';
import { isLoopback } from '../../base/net/loopback.ts';

/** Browsers send one of these headers with each request that is neither GET nor HEAD, and no page can remove them. */
export function isFromPage(headers: IncomingHttpHeaders): boolean {
  return headers.origin !== undefined || headers['sec-fetch-site'] !== undefined;
}

/**
 * Whether a page of another site has sent the request: directly, or by DNS rebinding. Only HTTPS rules out rebinding,
 * so the gateway's own site over plain HTTP must be among the allowed origins.
 */
export function isFromOtherSite(headers: IncomingHttpHeaders, allowedOrigins: readonly string[]): boolean {
  const { host = '', origin, 'sec-fetch-site': relation } = headers;
  if (relation === 'same-origin') return false;
  const isAllowed = (each: string): boolean => allowedOrigins.includes(each) || isLocal(each);
  if (origin !== undefined) return !isAllowed(origin) && origin !== `https://${publicHost(headers)}`;
  if (relation === 'cross-site') return !isLink(headers) || isLocal(`http://${publicHost(headers)}`);
  // Over plain HTTP, browsers send Sec-Fetch-* only to loopback names, but always send Accept-Language.
  const isOfPage = headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined;
  // No site can own a name without a dot, such as that of a container.
  return isOfPage && host.includes('.') && !isAllowed(`http://${host}`);
}

/** A page can set X-Forwarded-Host for another origin only after a preflight request, which has no such header. */
function publicHost({ host, 'x-forwarded-host': forwarded }: IncomingHttpHeaders): string {
  return String(forwarded ?? host).replace(/,.*/, '');
}

/** Without an Origin, a navigation is a GET. */
function isLink(headers: IncomingHttpHeaders): boolean {
  return headers['sec-fetch-mode'] === 'navigate' && headers['sec-fetch-dest'] === 'document';
}

function isLocal(url: string): boolean {
  const name = URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '') : '';
  return isLoopback(name) || name.endsWith('.localhost');
}

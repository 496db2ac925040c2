import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { ResolvedEndpoint } from '../client/types.ts';
import { isWithin, type Network } from '../daemon/net/targets.ts';
import { formatHostPort } from '../daemon/config/config-fields.ts';
import { type Headers, headersOf, type RawHeaders, withSingletons } from './header-fields.ts';
import { shownAddress } from './container-addresses.ts';
import { externalUrlOf } from './listener/proxies.ts';

/** The header with the caller's token; never forwarded. */
export const tokenHeader = 'rollcall-token';

/** The header in which a remote gateway names the service. Such requests never go on to a third cluster. */
export const fromGatewayHeader = 'rollcall-from-gateway';

/** Headers that apply to a single connection (RFC 9110, 7.6.1). */
export const hopByHop: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'transfer-encoding',
  'upgrade',
]);
/** Hop-by-hop headers, and those that the gateway replaces or consumes. Node has already handled `expect`. */
const notForwarded: ReadonlySet<string> = new Set([
  ...hopByHop,
  tokenHeader,
  fromGatewayHeader,
  'expect',
  'host',
  'via',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-prefix',
  'x-forwarded-proto',
]);

/** Removes hop-by-hop headers. */
export function endToEnd(raw: RawHeaders): Headers {
  return without(hopByHop, raw);
}

function without(dropped: ReadonlySet<string>, raw: RawHeaders): Headers {
  const headers = headersOf(raw);
  const named = connectionOptions(headers);
  for (const name of Object.keys(headers)) {
    // Also drop HTTP/2 pseudo-headers.
    if (dropped.has(name) || named.includes(name) || name.startsWith(':')) delete headers[name];
  }
  return headers;
}

/** Headers that `Connection` names belong to the connection as well. */
function connectionOptions({ connection }: Headers): readonly string[] {
  if (connection === undefined) return [];
  // Instances may send the header twice.
  return [connection].flat().flatMap((each) => each.split(',').map((name) => name.trim().toLowerCase()));
}

export interface Forwarded {
  /** The part of the path that named the service, such as `/web`. */
  readonly prefix: string;
  /** Name of this gateway in `Via`. */
  readonly pseudonym: string;
  readonly isSecure: boolean;
  /** The `Host` header sent to instances; '': their address. */
  readonly host: string;
  /** The name in the certificates of instances; see `instanceTls`. */
  readonly serverName?: string | undefined;
  readonly trustedProxies: readonly Network[];
}

/** Builds the headers of the upstream request. */
export function headersFor(
  request: IncomingMessage,
  { address, port }: Pick<ResolvedEndpoint, 'address' | 'port'>,
  { host: ownHost, isSecure, prefix, pseudonym, trustedProxies }: Forwarded,
): Headers {
  const headers = withSingletons(without(notForwarded, request.rawHeaders));
  const { traceparent, tracestate, via, 'x-forwarded-for': callers } = request.headers;
  // HTTP/2 may split cookies, but HTTP/1.1 may not.
  if (Array.isArray(headers['cookie'])) headers['cookie'] = headers['cookie'].join('; ');
  // The gateway's span has replaced the caller's.
  if (traceparent !== headers['traceparent']) Object.assign(headers, { traceparent }, tracestate && { tracestate });
  const { remoteAddress = '' } = request.socket;
  const outside = externalUrlOf(request.headers, remoteAddress, trustedProxies);
  // Many frameworks prefer it to the X-Forwarded headers.
  if (!isWithin(remoteAddress, trustedProxies)) delete headers['forwarded'];
  const outsideHost = outside.host ?? request.headers.host;
  headers['host'] = ownHost || formatHostPort({ host: shownAddress(address), port });
  headers['via'] = via === undefined ? `1.1 ${pseudonym}` : `${via}, 1.1 ${pseudonym}`;
  headers['x-forwarded-for'] = callers === undefined ? remoteAddress : [callers, remoteAddress].flat().join(', ');
  headers['x-forwarded-proto'] = outside.proto ?? (isSecure ? 'https' : 'http');
  headers['x-forwarded-prefix'] = (outside.prefix ?? '') + prefix;
  if (outsideHost !== undefined) headers['x-forwarded-host'] = outsideHost;
  return headers;
}

/** The trailers of the upstream request. They must not bring back what the gateway removes from the headers. */
export function trailersFor({ rawTrailers }: IncomingMessage): Headers {
  const trailers = without(notForwarded, rawTrailers);
  delete trailers['content-length'];
  delete trailers['forwarded'];
  return trailers;
}

/** Which clusters a call may go to. */
export function reachOf(headers: IncomingHttpHeaders): { readonly reach: 'own' | 'gateways' } {
  return { reach: headers[fromGatewayHeader] === undefined ? 'gateways' : 'own' };
}

/** Whether the call has already passed through this gateway. */
export function isLoop({ via }: IncomingHttpHeaders, pseudonym: string): boolean {
  return via !== undefined && via.split(',').some((each) => each.trim().split(/\s+/)[1] === pseudonym);
}

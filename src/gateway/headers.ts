import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { ResolvedEndpoint } from '../client/types.ts';
import type { Network } from '../daemon/net/targets.ts';
import { formatHostPort } from '../daemon/config/config-fields.ts';
import { outsideOf } from './listener/proxies.ts';

/** By lower-case names. */
export type Headers = Record<string, string | string[] | undefined>;

/** In which callers send their token; never forwarded. */
export const tokenHeader = 'rollcall-token';

/** In which the gateway of another cluster names the service. Such a call goes to no further cluster. */
export const fromGatewayHeader = 'rollcall-from-gateway';

/** They concern one connection, not the call (RFC 9110, 7.6.1). */
export const hopByHop: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
]);
/** Those, and what is replaced or for the gateway alone. Node has already answered `expect`. */
const notForwarded: ReadonlySet<string> = new Set([
  ...hopByHop,
  tokenHeader,
  fromGatewayHeader,
  'expect',
  'host',
  'via',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-proto',
]);

/** Without what concerns only the connection over which they came. */
export function endToEnd(headers: IncomingHttpHeaders): Headers {
  return without(hopByHop, headers);
}

function without(dropped: ReadonlySet<string>, headers: IncomingHttpHeaders): Headers {
  const named = connectionOptions(headers);
  const kept: Headers = {};
  for (const name of Object.keys(headers)) {
    // HTTP/2 has the request line among its headers.
    if (!dropped.has(name) && !named.includes(name) && !name.startsWith(':')) kept[name] = headers[name];
  }
  return kept;
}

/** Headers that `Connection` names belong to the connection as well. */
function connectionOptions({ connection }: IncomingHttpHeaders): readonly string[] {
  if (connection === undefined) return [];
  // Instances may say it twice.
  return [connection].flat().flatMap((each) => each.split(',').map((name) => name.trim().toLowerCase()));
}

export interface Forwarded {
  /** The part of the path that named the service, such as `/web`. */
  readonly prefix: string;
  /** Name of this gateway in `Via`. */
  readonly pseudonym: string;
  readonly isSecure: boolean;
  /** What instances get as `Host`; '': their address. */
  readonly host: string;
  readonly trustedProxies: readonly Network[];
}

/** What an instance gets in place of the headers of the caller. */
export function headersFor(
  request: IncomingMessage,
  { address, port }: Pick<ResolvedEndpoint, 'address' | 'port'>,
  { host: ownHost, isSecure, prefix, pseudonym, trustedProxies }: Forwarded,
): Headers {
  const headers = without(notForwarded, request.headers);
  const { via, 'x-forwarded-for': callers } = request.headers;
  const { remoteAddress = '' } = request.socket;
  const outside = outsideOf(request, isSecure, trustedProxies);
  headers['host'] = ownHost || formatHostPort({ host: address, port });
  headers['via'] = via === undefined ? `1.1 ${pseudonym}` : `${via}, 1.1 ${pseudonym}`;
  headers['x-forwarded-for'] = callers === undefined ? remoteAddress : [callers, remoteAddress].flat().join(', ');
  headers['x-forwarded-proto'] = outside.proto;
  headers['x-forwarded-prefix'] = outside.prefix + prefix;
  if (outside.host !== undefined) headers['x-forwarded-host'] = outside.host;
  return headers;
}

/** Which clusters a call may go to. */
export function reachOf(headers: IncomingHttpHeaders): { readonly reach: 'own' | 'gateways' } {
  return { reach: headers[fromGatewayHeader] === undefined ? 'gateways' : 'own' };
}

/** The call has come from this gateway before. */
export function isLoop({ via }: IncomingHttpHeaders, pseudonym: string): boolean {
  return via !== undefined && via.split(',').some((each) => each.trim().split(/\s+/)[1] === pseudonym);
}

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isWithin, type Network } from '../../daemon/net/targets.ts';

/** The external URL that the caller requested. */
export interface ExternalUrl {
  readonly host: string | undefined;
  readonly proto: string;
  /** The path prefix stripped by a proxy in front of the gateway. */
  readonly prefix: string;
}

/** Uses forwarding headers only from trusted proxies, since anyone can send them. */
export function externalUrlOf(request: IncomingMessage, isSecure: boolean, trusted: readonly Network[]): ExternalUrl {
  const { headers, socket } = request;
  const own = { host: headers.host, proto: isSecure ? 'https' : 'http', prefix: '' };
  if (!isWithin(socket.remoteAddress ?? '', trusted)) return own;
  return {
    host: firstOf(headers, 'x-forwarded-host') ?? standard(headers, 'host') ?? own.host,
    proto: firstOf(headers, 'x-forwarded-proto') ?? standard(headers, 'proto') ?? own.proto,
    prefix: firstOf(headers, 'x-forwarded-prefix')?.replace(/\/+$/, '') ?? '',
  };
}

/** Returns the first value, which comes from the proxy nearest the caller. */
function firstOf(headers: IncomingHttpHeaders, name: string): string | undefined {
  const [first = ''] = [headers[name] ?? ''].flat().join().split(',', 1);
  return first.trim() || undefined;
}

/** Reads a parameter of the `Forwarded` header (RFC 7239). */
function standard(headers: IncomingHttpHeaders, name: string): string | undefined {
  const pairs = firstOf(headers, 'forwarded')?.split(';') ?? [];
  const found = pairs.map((pair) => pair.trim().split('=')).find(([key = '']) => key.toLowerCase() === name);
  return found?.[1]?.replaceAll('"', '');
}

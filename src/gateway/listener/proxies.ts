import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isWithin, type Network } from '../../daemon/net/targets.ts';

/** The address that a caller has asked for. */
export interface Outside {
  readonly host: string | undefined;
  readonly proto: string;
  /** What a proxy in front of the gateway has taken from the path. */
  readonly prefix: string;
}

/** What a proxy says counts only if the gateway trusts it: anybody can send the same headers. */
export function outsideOf(request: IncomingMessage, isSecure: boolean, trusted: readonly Network[]): Outside {
  const { headers, socket } = request;
  const own = { host: headers.host, proto: isSecure ? 'https' : 'http', prefix: '' };
  if (!isWithin(socket.remoteAddress ?? '', trusted)) return own;
  return {
    host: firstOf(headers, 'x-forwarded-host') ?? standard(headers, 'host') ?? own.host,
    proto: firstOf(headers, 'x-forwarded-proto') ?? standard(headers, 'proto') ?? own.proto,
    prefix: firstOf(headers, 'x-forwarded-prefix')?.replace(/\/+$/, '') ?? '',
  };
}

/** The first proxy, which the caller has asked, writes first. */
function firstOf(headers: IncomingHttpHeaders, name: string): string | undefined {
  const [first = ''] = [headers[name] ?? ''].flat().join().split(',', 1);
  return first.trim() || undefined;
}

/** The same by the header `Forwarded` (RFC 7239). */
function standard(headers: IncomingHttpHeaders, name: string): string | undefined {
  const pairs = firstOf(headers, 'forwarded')?.split(';') ?? [];
  const found = pairs.map((pair) => pair.trim().split('=')).find(([key = '']) => key.toLowerCase() === name);
  return found?.[1]?.replaceAll('"', '');
}

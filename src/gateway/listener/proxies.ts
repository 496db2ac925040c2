import type { IncomingHttpHeaders } from 'node:http';
import { addressIn } from '../../daemon/net/forwarded-address.ts';
import { isWithin, type Network } from '../../daemon/net/targets.ts';

/** The external URL that the caller requested, as far as proxies report it. */
export interface ExternalUrl {
  readonly host?: string | undefined;
  readonly proto?: string | undefined;
  /** The path prefix stripped by a proxy in front of the gateway. */
  readonly prefix?: string | undefined;
}

/** The headers that carry an `ExternalUrl`. */
export const urlHeaders = ['x-forwarded-host', 'x-forwarded-proto', 'x-forwarded-prefix'] as const;

const proxyHeaders = ['forwarded', 'x-forwarded-for', 'x-real-ip', 'via', ...urlHeaders];

/** Whether the request says that it has passed a proxy, which then hides the caller's address. */
export function isProxied(headers: IncomingHttpHeaders): boolean {
  return proxyHeaders.some((name) => headers[name] !== undefined);
}

/**
 * Uses only what trusted proxies have written, since anyone can send these headers. Each proxy appends its element, so
 * the lists are read from the end, up to the first proxy whose client is not trusted.
 */
export function externalUrlOf(headers: IncomingHttpHeaders, peer: string, trusted: readonly Network[]): ExternalUrl {
  if (!isWithin(peer, trusted)) return {};
  /** @param clients The client of each proxy, in the order of the hops. */
  const outermost = (values: readonly string[], clients: readonly string[]): string | undefined => {
    const hops = clients.length - clients.findLastIndex((client) => !isWithin(addressIn(client), trusted));
    return values.slice(-Math.max(1, Math.min(hops, clients.length)))[0] || undefined;
  };
  const clients = listOf(headers, 'x-forwarded-for');
  const [host, proto, prefix] = urlHeaders.map((name) => outermost(listOf(headers, name), clients));
  const elements = listOf(headers, 'forwarded');
  const element = outermost(
    elements,
    elements.map((each) => parameterOf(each, 'for') ?? ''),
  );
  return {
    host: host ?? parameterOf(element, 'host'),
    proto: proto ?? parameterOf(element, 'proto'),
    prefix: prefix?.replace(/\/+$/, ''),
  };
}

/** Ignores quotes: one that the caller leaves open must not swallow the elements of the proxies. */
function listOf(headers: IncomingHttpHeaders, name: string): string[] {
  return [headers[name] ?? []].flat().flatMap((line) => line.split(',').map((value) => value.trim()));
}

/** Reads a parameter of an element of `Forwarded` (RFC 7239). */
function parameterOf(element: string | undefined, name: string): string | undefined {
  const pairs = element?.split(';') ?? [];
  const found = pairs.map((pair) => pair.trim().split('=')).find(([key = '']) => key.toLowerCase() === name);
  return found?.[1]?.replaceAll('"', '');
}

import type { Headers } from '../headers.ts';

/**
 * Rewrites an instance's Location header so that the redirect goes through the gateway.
 *
 * @param sent The headers sent to the instance.
 * @param isServed Whether the gateway serves a service of this name.
 */
export function throughGateway(location: string, sent: Headers, isServed: (service: string) => boolean): string {
  const path = pathAt(location, String(sent['host']));
  if (path === undefined) return location;
  const prefix = String(sent['x-forwarded-prefix']);
  const [, outside = ''] = /^(.*?)(?:\/service)?\/[^/]*$/.exec(prefix) ?? [];
  // Some programs add the prefix themselves, and some redirect to other services.
  const [, name = ''] =
    /^\/(?:service\/)?([^/?#]*)/.exec(path.startsWith(`${outside}/`) ? path.slice(outside.length) : '') ?? [];
  return isServed(decoded(name)) ? path : prefix + path;
}

/** Returns undefined if the location is on another server or relative to the request path. */
function pathAt(location: string, host: string): string | undefined {
  if (/^\/(?!\/)/.test(location)) return location;
  if (!/^https?:/i.test(location) || !URL.canParse(location)) return undefined;
  const { hash, host: named, pathname, protocol, search } = new URL(location);
  return named === new URL(`${protocol}//${host}`).host ? pathname + search + hash : undefined;
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}

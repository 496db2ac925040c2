import type { IncomingMessage, ServerResponse } from 'node:http';

/** How long browsers cache a preflight response, s. */
const rememberedSeconds = 600;

/**
 * Sets CORS headers for allowed origins. Returns true if it has responded to a preflight request, which carries no
 * token.
 */
export function handleCors(request: IncomingMessage, response: ServerResponse, origins: readonly string[]): boolean {
  if (origins.length === 0) return false;
  const { origin = '', 'access-control-request-method': method } = request.headers;
  response.setHeader('vary', 'Origin');
  if (!origins.includes(origin)) return false;
  response.setHeader('access-control-allow-origin', origin);
  response.setHeader('access-control-expose-headers', '*');
  if (request.method !== 'OPTIONS' || method === undefined) return false;
  response.setHeader('access-control-allow-methods', method);
  response.setHeader('access-control-allow-headers', request.headers['access-control-request-headers'] ?? '');
  response.setHeader('access-control-max-age', rememberedSeconds);
  response.writeHead(204).end();
  return true;
}

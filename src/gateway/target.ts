import { parametersOf } from './routes/form-fields.ts';
import { Problem } from './problem.ts';

/** Routes of the gateway itself. A service with one of these names is reached below `/service/`. */
const plainRoutes = ['register', 'query', 'invoke', 'dispatch', 'aggregate'] as const;
export type PlainRoute = (typeof plainRoutes)[number];

export interface PlainTarget {
  readonly route: PlainRoute;
  readonly query: URLSearchParams;
}

export interface ServiceTarget {
  readonly service: string;
  /** The upstream path, including the query. */
  readonly path: string;
  /** The part of the path that named the service. */
  readonly prefix: string;
}

/**
 * Parses a request target: `/SERVICE/path`, `/service/SERVICE/path` or a built-in route.
 *
 * @param named The service, if the gateway of another cluster has named it: the path is then that for the instance.
 * @throws Problem 400 or 404
 */
export function targetOf(url: string, named?: string | readonly string[]): PlainTarget | ServiceTarget {
  if (typeof named === 'string') return serviceAt(named, url, '');
  // Callers that use the gateway as a forward proxy send an absolute URL.
  const path = url.replace(/^https?:\/\/[^/?]*/i, '');
  const [, first = '', rest = ''] = /^\/([^/?]*)(.*)$/.exec(path) ?? [];
  const name = decoded(first);
  const route = plainRoutes.find((each) => each === name);
  if (route !== undefined && !rest.startsWith('/')) return { route, query: parametersOf(rest) };
  if (name === 'service') {
    const [, second = '', below = ''] = /^\/([^/?]*)(.*)$/.exec(rest) ?? [];
    return serviceAt(decoded(second), below, `/service/${second}`);
  }
  return serviceAt(name, rest, `/${first}`);
}

function serviceAt(service: string, rest: string, prefix: string): ServiceTarget {
  if (service === '') throw new Problem(404, 'the path names no service; request /SERVICE/path');
  return { service, path: rest.startsWith('/') ? rest : `/${rest}`, prefix };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw new Problem(400, `the path has an invalid escape: ${part}`);
  }
}

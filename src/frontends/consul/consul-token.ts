import type { IncomingMessage } from 'node:http';

/** The token of a request to Consul's interface, if it is not in the header `Authorization`. */
export function consulToken({ headers, url = '' }: Pick<IncomingMessage, 'headers' | 'url'>): string | undefined {
  const { searchParams } = new URL(url, 'http://member');
  return [searchParams.get('token') ?? '', headers['x-consul-token'] ?? ''].flat().find((each) => each !== '');
}

import type { TestCluster } from '../../kit/cluster/test-cluster.ts';

export interface Reply {
  readonly status: number;
  readonly index: string;
  readonly text: string;
  /** Parsed if it is JSON. */
  readonly body: unknown;
}

/** Calls Consul's API on the first member. A text or a buffer is sent verbatim, any other body as JSON. */
export function consulApi(cluster: TestCluster, token?: string) {
  const headers = token === undefined ? {} : { 'x-consul-token': token };
  const call = async (method: string, path: string, body?: unknown): Promise<Reply> => {
    const sent = typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body);
    const response = await fetch(`${cluster.webOf()}/v1/${path}`, { method, headers, body: sent });
    const text = await response.text();
    const isJson = response.headers.get('content-type')?.startsWith('application/json') === true;
    const index = response.headers.get('x-consul-index') ?? '';
    return { status: response.status, index, text, body: isJson ? (JSON.parse(text) as unknown) : text };
  };
  return {
    call,
    get: (path: string) => call('GET', path),
    put: (path: string, body?: unknown) => call('PUT', path, body),
  };
}

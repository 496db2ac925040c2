import { isDeepStrictEqual } from 'node:util';
import type { Copy, Original } from '../../../../src/sync/connector.ts';
import { KubernetesTarget } from '../../../../src/sync/registries/kubernetes/kubernetes-target.ts';
import { remoteOf, serve } from './helpers.ts';

export interface Stored {
  readonly spec?: object;
  readonly metadata: { readonly name: string; readonly resourceVersion?: string; readonly labels?: object };
}

type Watcher = (before: Stored | undefined, after: Stored | undefined) => void;

/** Follows the API server of Kubernetes 1.34, and stores objects by `KIND/NAME`. */
export async function mockKubernetes(services: Readonly<Record<string, object>> = {}, fields: object = {}) {
  const objects = new Map<string, Stored>();
  let version = 0;
  const watchers: Watcher[] = [];
  const put = (kind: string, object: Stored): Stored => {
    const before = objects.get(`${kind}/${object.metadata.name}`);
    if (isDeepStrictEqual(before, object)) return object;
    const stored = { ...object, metadata: { ...object.metadata, resourceVersion: String(++version) } };
    objects.set(`${kind}/${object.metadata.name}`, stored);
    for (const notify of watchers) notify(before, stored);
    return stored;
  };
  for (const [name, spec] of Object.entries(services)) put('services', { metadata: { name }, spec });
  const url = await serve(({ body, method, url: { pathname, searchParams } }, response) => {
    const [, kind = '', name] = /\/namespaces\/shop\/(\w+)(?:\/(.+))?$/.exec(pathname) ?? [];
    const reject = (status: number, message = ''): undefined =>
      void response.writeHead(status).end(JSON.stringify({ kind: 'Status', status: 'Failure', code: status, message }));
    const known = objects.get(`${kind}/${name}`);
    if (name !== undefined && known === undefined) return reject(404);
    if (method === 'DELETE') {
      for (const notify of watchers) notify(known, undefined);
      return objects.delete(`${kind}/${name}`);
    }
    const wantsOwn = searchParams.get('labelSelector')?.includes('managed-by=') === true;
    const isListed = (key: string): boolean => key.startsWith(kind) && key.includes('-rollcall-') === wantsOwn;
    const items = [...objects].flatMap(([key, each]) => (isListed(key) ? each : []));
    if (method === 'GET') return known ?? { metadata: { resourceVersion: String(version) }, items };
    if (body.includes('127.0.0.1')) return reject(422, 'may not be in the loopback range');
    if (body.includes('over-quota')) return reject(403, 'exceeded quota');
    const object = JSON.parse(body) as Stored;
    const present = objects.get(`${kind}/${object.metadata.name}`);
    return present?.metadata.resourceVersion === object.metadata.resourceVersion ? put(kind, object) : reject(409);
  });
  const connect = () => new KubernetesTarget(remoteOf({ kind: 'kubernetes', url, scope: 'shop', ...fields }));
  const target = connect();
  await target.read(new AbortController().signal);
  return {
    connect,
    objects,
    put,
    target,
    watch: (notify: Watcher) => watchers.push(notify),
    copyOf: (service: string, of: Original) => target.copyOf(service, of) as Copy,
  };
}

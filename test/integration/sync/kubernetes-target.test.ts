import { expect, it } from 'vitest';
import type { Copy, Original } from '../../../src/sync/connector.ts';
import { KubernetesTarget } from '../../../src/sync/registries/kubernetes-target.ts';
import { remoteOf, serve } from '../../kit/support/sync/helpers.ts';

interface Stored {
  readonly spec?: object;
  readonly metadata: { readonly name: string; readonly resourceVersion?: string };
}

const { signal } = new AbortController();

function original(id: string, address = '10.0.0.1', status: Original['status'] = 'up'): Original {
  return { id, status, zone: 'a', endpoints: [{ name: 'main', protocol: 'http', address, port: 8_080 }] };
}

/** A fake Kubernetes API server that stores objects by `KIND/NAME`. */
async function cluster(services: Readonly<Record<string, object>> = {}) {
  const objects = new Map<string, Stored>();
  let version = 0;
  const put = (kind: string, object: Stored): Stored => {
    const stored = { ...object, metadata: { ...object.metadata, resourceVersion: String(++version) } };
    objects.set(`${kind}/${object.metadata.name}`, stored);
    return stored;
  };
  for (const [name, spec] of Object.entries(services)) put('services', { metadata: { name }, spec });
  const url = await serve(({ body, method, url: { pathname } }, response) => {
    const [, kind = '', name] = /\/namespaces\/shop\/(\w+)(?:\/(.+))?$/.exec(pathname) ?? [];
    const refuse = (status: number, message = ''): undefined =>
      void response.writeHead(status).end(JSON.stringify({ message }));
    const known = objects.get(`${kind}/${name}`);
    if (name !== undefined && known === undefined) return refuse(404);
    if (method === 'DELETE') return objects.delete(`${kind}/${name}`);
    const items = [...objects].flatMap(([key, each]) => (key.startsWith(kind) ? each : []));
    if (method === 'GET') return known ?? { metadata: { resourceVersion: String(version) }, items };
    if (body.includes('127.0.0.1')) return refuse(422, 'may not be in the loopback range');
    const object = JSON.parse(body) as Stored;
    const present = objects.get(`${kind}/${object.metadata.name}`);
    return present?.metadata.resourceVersion === object.metadata.resourceVersion ? put(kind, object) : refuse(409);
  });
  const target = new KubernetesTarget(remoteOf({ kind: 'kubernetes', url, scope: 'shop' }));
  await target.read(signal);
  return { objects, put, target, copyOf: (service: string, of: Original) => target.copyOf(service, of) as Copy };
}

it('creates a Service without a selector, changes its slices, and reads back what it wrote', async () => {
  const { copyOf, objects, target } = await cluster();
  await target.write([copyOf('web', original('1'))], signal);
  const drained = copyOf('web', original('1', '10.0.0.1', 'down'));
  expect(await target.write([drained], signal)).toEqual([]);
  expect(await target.read(signal)).toEqual([drained]);
  expect([...objects.values()]).toMatchObject([
    { kind: 'Service', spec: { ports: [{ name: 'main', port: 8_080, appProtocol: 'http' }] } },
    { kind: 'EndpointSlice', endpoints: [{ conditions: { ready: false, serving: false }, zone: 'a' }] },
  ]);
  await target.remove([drained], signal);
  expect([...objects.keys()]).toEqual(['services/web']);
});

it("uses the Service's port name, and deletes only its own Services", async () => {
  const { copyOf, objects, target } = await cluster({ web: { ports: [{ name: 'public' }] } });
  const copies = [copyOf('web', original('1')), copyOf('db', original('1'))];
  await target.write(copies, signal);
  expect(objects.get(`endpointslices/${copies[0]?.id}`)).toMatchObject({ ports: [{ name: 'public' }] });
  await target.remove(copies, signal);
  await target.clear(signal);
  expect([...objects.keys()]).toEqual(['services/web']);
});

it('never writes to a Service with a selector, even a new one', async () => {
  const { copyOf, objects, put, target } = await cluster({ web: { selector: { app: 'web' } } });
  const refusal = { reason: expect.stringContaining('has a selector') };
  expect(copyOf('web', original('1'))).toMatchObject(refusal);
  put('services', { metadata: { name: 'db' }, spec: { selector: { app: 'db' } } });
  expect(await target.write([copyOf('db', original('1'))], signal)).toMatchObject([refusal]);
  expect([...objects.keys()]).toEqual(['services/web', 'services/db']);
});

it('skips instances that Kubernetes cannot represent, and writes the rest', async () => {
  const { copyOf, target } = await cluster();
  expect(copyOf('a_b', original('1'))).toMatchObject({ reason: expect.stringContaining('rename') });
  expect(copyOf('web', original('1', 'db.example.com'))).toMatchObject({
    reason: expect.stringContaining('host name'),
  });
  const copies = [copyOf('web', original('1', '127.0.0.1')), copyOf('web', original('2'))];
  expect(await target.write(copies, signal)).toEqual([
    { copy: copies[0], reason: expect.stringContaining('loopback') },
  ]);
  expect(await target.read(signal)).toEqual([copies[1]]);
});

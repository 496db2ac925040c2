// The JSON interface and the targets for Prometheus, on the port `listen.web` of a real member.
import { fromBinary, type JsonObject, toJson } from '@bufbuild/protobuf';
import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { GuardedMethod } from '../../../src/registry/auth/permissions.ts';
import { fileDescriptors } from '../../../src/frontends/grpc/file-descriptors.ts';
import { apiTypesOf } from '../../../src/frontends/http/api-types.ts';
import { eventPaths } from '../../../src/frontends/http/event-paths.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { requests } from '../../kit/support/api/methods.ts';

const url = (await startCluster()).webOf();

async function post(path: string, message: unknown, headers: Record<string, string> = {}): Promise<[number, object]> {
  const body = typeof message === 'string' || Buffer.isBuffer(message) ? message : JSON.stringify(message);
  const type = { 'content-type': 'application/json' };
  const response = await fetch(`${url}/api/v1/${path}`, { method: 'POST', headers: { ...type, ...headers }, body });
  return [response.status, (await response.json()) as object];
}

async function get(path: string, headers: Record<string, string> = {}): Promise<[number, unknown]> {
  const response = await fetch(`${url}${path}`, { headers });
  return [response.status, await response.json()];
}

const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 8080 }];
const instance = { service: 'web', id: 'web-1', endpoints, tags: ['blue'], metadata: { 'team-name': 'shop' } };

describe('JSON', () => {
  it('registers and finds an instance', async () => {
    expect(await post('registry/register', { instance, persistent: true })).toMatchObject([200, { replaced: false }]);
    const found = { endpoints: [{ id: 'web-1', address: '127.0.0.1', port: 8080 }], known: true };
    expect(await post('traffic/resolve', { service: 'web' })).toMatchObject([200, found]);
    expect(await get('/api/v1/traffic/resolve?service=web&filter.tags=blue')).toMatchObject([200, found]);
    expect(await get('/api/v1/traffic/resolve?service=web&filter.tags=red')).toMatchObject([200, { endpoints: [] }]);
  });

  it('returns problem details that name the field', async () => {
    expect(await post('traffic/resolve', { service: 'No Name' })).toMatchObject([
      400,
      { reason: 'INVALID_FIELD', field: 'service', status: 400 },
    ]);
    expect(await post('traffic/resolve', { servise: 'web' })).toMatchObject([400, { field: 'body' }]);
    expect(await post('traffic/resolve', '{')).toMatchObject([400, { field: 'body' }]);
    const latin = Buffer.from(JSON.stringify({ instance: { ...instance, metadata: { owner: 'José' } } }), 'latin1');
    expect(await post('registry/register', latin)).toMatchObject([400, { detail: 'body: is not valid UTF-8' }]);
    expect(await post('traffic/unknown', {})).toMatchObject([404, { reason: 'UNKNOWN_METHOD' }]);
    expect(await get('/api/v1/traffic/resolve?servise=web')).toMatchObject([400, { field: 'servise' }]);
    expect(await get('/api/v1/traffic/resolve?service=web&service=db')).toMatchObject([400, { field: 'service' }]);
    expect(await get('/api/v1/registry/discover?service=web&pageSize=abc')).toMatchObject([
      400,
      { field: 'page_size' },
    ]);
    expect(await get('/api/v1/config/list?keysOnly=yes')).toMatchObject([400, { field: 'keysOnly' }]);
    expect(await get('/api/v1/registry/register')).toMatchObject([400, { field: 'method' }]);
  });

  it('rejects cross-origin requests', async () => {
    const foreign = { origin: 'http://other.test' };
    expect(await post('traffic/resolve', { service: 'web' }, foreign)).toMatchObject([403, {}]);
    expect(await post('traffic/resolve', { service: 'web' }, { origin: url })).toMatchObject([200, {}]);
    expect(await post('traffic/resolve', { service: 'web' }, { 'content-type': 'text/plain' })).toMatchObject([
      400,
      {},
    ]);
  });

  it('has an OpenAPI document with all methods', async () => {
    const [, document] = await get('/api/v1/openapi.json');
    const { components, paths } = document as { paths: Record<string, object>; components: { schemas: object } };
    expect(Object.keys(paths).length).toBeGreaterThan(30);
    expect(Object.keys(paths['/api/v1/registry/register'] ?? {})).toEqual(['post']);
    for (const { path } of eventPaths) expect(Object.keys(paths[path] ?? {})).toEqual(['get']);
    const references = JSON.stringify(document).match(/#\/components\/schemas\/\w+/g) ?? [];
    const missing = references.filter((each) => !Object.hasOwn(components.schemas, each.replace(/^.*\//, '')));
    expect(missing).toEqual([]);
  });
});

/** The messages of a stream as they arrive. */
async function* eventsOf(path: string, lastId = ''): AsyncGenerator<{ readonly id: string }, void, undefined> {
  const { body, headers } = await fetch(`${url}/api/v1/${path}`, { headers: { 'last-event-id': lastId } });
  expect(headers.get('x-accel-buffering'), 'nginx passes events on at once').toBe('no');
  let text = '';
  for await (const part of (body ?? new ReadableStream()).pipeThrough(new TextDecoderStream())) {
    const events = (text + part).split('\n\n');
    text = events.pop() ?? '';
    for (const event of events) {
      const [, id = '', data] = /^(?:id: (.*)\n)?data: (.*)$/.exec(event) ?? [];
      if (data !== undefined) yield { ...(JSON.parse(data) as JsonObject), id };
    }
  }
}

describe('event streams', () => {
  it('send all instances of a service, then each change', async () => {
    const events = eventsOf('registry/watch?service=web&filter.tags=blue');
    const put = (id: string): object => ({ kind: 'WATCH_EVENT_KIND_PUT', instance: { spec: { id } } });
    expect((await events.next()).value).toMatchObject({ kind: 'WATCH_BATCH_KIND_SNAPSHOT', events: [put('web-1')] });
    await post('registry/register', { instance: { ...instance, id: 'web-2' }, persistent: true });
    expect((await events.next()).value).toMatchObject({ kind: 'WATCH_BATCH_KIND_DELTA', events: [put('web-2')] });
    await events.return();
  });

  it('send the counts of all services, then those that change', async () => {
    const events = eventsOf('traffic/watch-services');
    const web = { namespace: 'default', service: 'web', registered: 2, degraded: false };
    expect((await events.next()).value).toMatchObject({ services: [{ ...web, callable: 2 }] });
    await post('traffic/drain', { service: 'web', selector: { id: 'web-2' } });
    expect((await events.next()).value).toMatchObject({ services: [{ ...web, callable: 1 }], removed: [] });
    await post('registry/deregister', { key: { service: 'web', id: 'web-2' } });
    await events.return();
  });

  it('send the keys under a prefix, then each change, and resume after an interruption', async () => {
    const put = (key: string, text: string): Promise<[number, object]> =>
      post('config/put', { key, value: Buffer.from(text).toString('base64'), reason: 'test' });
    await put('web/timeout', '30s');
    const events = eventsOf('config/watch?prefix=web/');
    const first = { key: 'web/timeout', value: 'MzBz', version: '1', identity: 'anonymous', reason: 'test' };
    const { value: snapshot } = await events.next();
    expect(snapshot).toMatchObject({ kind: 'CONFIG_BATCH_KIND_SNAPSHOT', entries: [first] });
    await put('other', '');
    await put('web/timeout', '40s');
    const second = { kind: 'CONFIG_BATCH_KIND_DELTA', entries: [{ ...first, value: 'NDBz', version: '2' }] };
    expect((await events.next()).value).toMatchObject(second);
    await events.return();
    const again = eventsOf('config/watch?prefix=web/', snapshot?.id);
    expect((await again.next()).value).toMatchObject(second);
    await again.return();
    // The revisions of a restored cluster have 16 digits.
    for (const revision of [1, Number.MAX_SAFE_INTEGER]) {
      const elsewhere = eventsOf('config/watch?prefix=web/', `${revision}-${'0'.repeat(32)}`);
      expect((await elsewhere.next()).value).toMatchObject({ kind: 'CONFIG_BATCH_KIND_RESET', entries: [{}] });
      await elsewhere.return();
    }
    const inexact = { 'last-event-id': `${2 ** 53}-0` };
    expect(await get('/api/v1/config/watch', inexact)).toMatchObject([400, { field: 'last-event-id' }]);
  });

  it('reject unknown parameters', async () => {
    expect(await get('/api/v1/config/watch?key=web')).toMatchObject([400, { field: 'key' }]);
    expect(await get('/api/v1/config/watch', { 'last-event-id': '7' })).toMatchObject([
      400,
      { field: 'last-event-id' },
    ]);
    expect(await get('/api/v1/registry/watch?servise=web')).toMatchObject([400, { field: 'servise' }]);
  });
});

it('Prometheus gets each instance with labels', async () => {
  const labels = {
    __meta_rollcall_service: 'web',
    __meta_rollcall_id: 'web-1',
    __meta_rollcall_tags: ',blue,',
    __meta_rollcall_metadata_team_name: 'shop',
  };
  expect(await get('/sd/prometheus')).toMatchObject([200, [{ targets: ['127.0.0.1:8080'], labels }]]);
  expect(await get('/sd/prometheus?service=web&endpoint=metrics')).toEqual([200, []]);
});

it('a caller without permissions gets nothing on any path', async () => {
  const headersOf = async (name: string): Promise<{ readonly authorization: string }> => {
    const token = `rct_${name.padEnd(43, 'x')}`;
    const sha256 = createHash('sha256').update(token).digest('hex');
    expect(await post('access/create-token', { name, sha256 })).toMatchObject([200, {}]);
    return { authorization: `Bearer ${token}` };
  };
  const headers = await headersOf('none');
  const [, lease] = await post('registry/grant-lease', { ttlMs: 60_000 }, await headersOf('owner'));
  expect(await post('access/set-enforcement', { enforcement: 'ENFORCEMENT_ON' })).toMatchObject([200, {}]);
  const { leaseId } = lease as { leaseId: string };
  const types = apiTypesOf(fileDescriptors());
  const statuses: Record<string, number> = {};
  for (const { method, name, path } of types.methods.values()) {
    const message = toJson(
      method.input,
      fromBinary(method.input, requests[name as GuardedMethod]),
      types,
    ) as JsonObject;
    const valid = 'leaseId' in message ? { ...message, leaseId } : message;
    [statuses[path]] = await post(path.replace('/api/v1/', ''), valid, headers);
  }
  for (const path of [...eventPaths.map((each) => each.path), '/metrics/services', '/sd/prometheus']) {
    const response = await fetch(`${url}${path}`, { headers });
    const [, status] = /^event: end\ndata: .*"status":(\d+)/.exec(await response.text()) ?? [];
    statuses[path] = Number(status ?? response.status);
  }
  const served = Object.entries(statuses).filter(([, status]) => status !== 403);
  // This member has no company login.
  const logins = ['start', 'finish', 'renew', 'end'].map((step) => [`/api/v1/access/${step}-login`, 400]);
  expect(served).toEqual([['/api/v1/access/who-am-i', 200], ['/api/v1/access/get-login-provider', 200], ...logins]);
});

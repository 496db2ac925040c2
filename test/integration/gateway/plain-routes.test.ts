import type { RequestListener } from 'node:http';
import { beforeAll, describe, expect, it } from 'vitest';
import { startRegistry } from '../../../src/testkit/index.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { newClient } from '../../kit/support/client/new-client.ts';
import { startGateway } from '../../kit/support/gateway/whole-gateway.ts';
import { ShopService } from './shop-service.ts';

const services = 'web kept foreign asked invoked sent merged long leaving silent shop slow lenient down'.split(' ');

const registry = await startRegistry();
cleanUp(() => registry.stop());
const client = newClient({ servers: registry.address });
const { url } = await startGateway(registry.address, {
  metrics: '',
  anonymous: true,
  services: Object.fromEntries(services.map((name) => [name, { timeoutMs: name === 'slow' ? 300 : 5_000 }])),
});

interface Answer {
  readonly status: number;
  readonly json: unknown;
}

async function ask(path: string, init: RequestInit = {}): Promise<Answer> {
  const response = await fetch(`${url}${path}`, init);
  return { status: response.status, json: await response.json() };
}

const register = (fields: Record<string, string>): Promise<Answer> =>
  ask('/register', { method: 'POST', body: new URLSearchParams(fields) });

const detail = async (asked: Promise<Answer>): Promise<unknown> => {
  const { json, status } = await asked;
  return `${status} ${(json as { detail: string }).detail}`;
};

describe('POST /register', () => {
  it('registers by name, address and version, and returns the TTL', async () => {
    const fields = { name: 'web', address: '127.0.0.1:8080', version: '1.0.0' };
    expect(await register(fields)).toEqual({
      status: 201,
      json: { name: 'web', id: '127.0.0.1:8080', ttlSeconds: 30 },
    });
    const { instances } = await client.discover({ service: 'web' });
    expect(instances).toMatchObject([{ version: '1.0.0', endpoints: [{ protocol: 'http', port: 8080 }] }]);
  });

  it('renews the instance when repeated, without notifying watchers', async () => {
    const fields = { name: 'kept', address: '8081', version: '2', zone: 'a', 'meta.role': 'primary' };
    await register(fields);
    const { header, instances } = await client.discover({ service: 'kept' });
    expect((await register(fields)).status).toBe(200);
    const later = await client.discover({ service: 'kept' });
    expect([later.header.revision, later.instances]).toEqual([header.revision, instances]);
  });

  it('registers a changed or expired instance again', async () => {
    const fields = { name: 'kept', address: '8082' };
    await register(fields);
    expect((await register({ ...fields, ttl: '1m' })).status).toBe(201);
    expect((await register({ ...fields, ttl: '1m', tag: 'blue' })).status).toBe(201);
    await registry.expire({ service: 'kept', id: '127.0.0.1:8082' });
    expect((await register({ ...fields, ttl: '1m', tag: 'blue' })).status).toBe(201);
  });

  it('accepts JSON, even with a form content type', async () => {
    const fields = {
      name: 'web',
      id: 'json',
      address: '8083',
      version: '1.10',
      tags: ['a,b'],
      metadata: { 'ü=': '&' },
    };
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    expect((await ask('/register', { method: 'POST', headers, body: JSON.stringify(fields) })).status).toBe(201);
    const { instances } = await client.discover({ service: 'web', filter: { ids: ['json'] } });
    expect(instances).toMatchObject([{ version: '1.10', tags: ['a,b'], metadata: { 'ü=': '&' } }]);
    const body = JSON.stringify({ ...fields, version: 1.1 });
    expect(await detail(ask('/register', { method: 'POST', body }))).toBe('400 version: is 1.1; write a quoted string');
    const tagged = JSON.stringify({ ...fields, tags: 'blue' });
    expect(await detail(ask('/register', { method: 'POST', body: tagged }))).toMatch(/^400 tags: is not a list/);
  });

  it.each([
    ['a missing address', { name: 'web' }, /^400 address: is missing; write host:port, or the port alone/],
    ['a missing name', { address: '80' }, /^400 name: is missing/],
    ['a service that is not served', { name: 'other', address: '80' }, /^404 this gateway does not serve other/],
    [
      'an unknown field',
      { name: 'web', adress: '80' },
      /^400 "adress" is unknown here; valid names are name, id, address,/,
    ],
    ['an empty value', { name: 'web', address: '' }, /^400 address: is empty/],
    ['a port out of range', { name: 'web', address: '127.0.0.1:0' }, /^400 address: is "127.0.0.1:0"; write host:port/],
    ['a host name', { name: 'web', address: 'a.example:80' }, /^400 address: .* write the IP address/],
    ['a link-local address', { name: 'web', address: '169.254.0.1:80' }, /^400 address: .* link-local address/],
    ['a mapped address', { name: 'web', address: '[::ffff:169.254.0.1]:80' }, /^400 address: .* link-local/],
    ['a bad time to live', { name: 'web', address: '80', ttl: '30' }, /^400 ttl: is "30"; write a time from 1s to 24h/],
    ['a bad weight', { name: 'web', address: '80', weight: '-1' }, /^400 weight: is "-1"; write a number/],
    ['what the registry refuses', { name: 'web', address: '80', protocol: 'a b' }, /^400 protocol: /],
  ])('rejects %s', async (_what, fields: Record<string, string>, message) => {
    expect(await detail(register(fields))).toMatch(message);
  });

  it('rejects invalid UTF-8', async () => {
    const send = (body: Buffer | string) => detail(ask('/register', { method: 'POST', body }));
    const form = 'name=web&address=80&meta.owner=';
    expect(await send(Buffer.from(`${form}José`, 'latin1'))).toBe('400 the body is not in UTF-8');
    expect(await send(`${form}Jos%E9`)).toBe('400 %E9 is not valid UTF-8');
    expect(await detail(ask('/query?name=web&version=%E9'))).toBe('400 %E9 is not valid UTF-8');
  });

  it.each([
    [{ 'x-forwarded-for': '10.0.0.7' }],
    [{ forwarded: 'for=10.0.0.7' }],
    [{ 'x-real-ip': '10.0.0.7' }],
    [{ 'x-forwarded-proto': 'https' }],
  ])('rejects a loopback address from a caller behind a proxy that sends %o', async (headers) => {
    const behind = (address: string) =>
      detail(ask('/register', { method: 'POST', headers, body: new URLSearchParams({ name: 'web', address }) }));
    expect(await behind('127.0.0.1:80')).toMatch(/^400 address: .* loopback address/);
    expect(await behind('80')).toMatch(/^400 address: your call comes through a proxy/);
  });
});

it('DELETE /register removes an instance at once', async () => {
  await register({ name: 'leaving', address: '8080' });
  const remove = () => ask('/register?name=leaving&address=8080', { method: 'DELETE' });
  expect(await remove()).toEqual({ status: 200, json: { name: 'leaving', id: '127.0.0.1:8080', existed: true } });
  expect((await ask('/query?name=leaving')).json).toEqual([]);
  expect((await remove()).json).toMatchObject({ existed: false });
});

describe('/register', () => {
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 8080 }];
  const stored = async (id: string) => (await client.discover({ service: 'foreign', filter: { ids: [id] } })).instances;

  it.each([{ origin: 'https://other.test' }, { origin: 'http://localhost:3000' }, { 'sec-fetch-site': 'cross-site' }])(
    'rejects a page that sends %o, even if it may call services',
    async (headers) => {
      const settings = { otherSites: 'accept', allowedOrigins: ['https://other.test'], services: { foreign: {} } };
      const open = await startGateway(registry.address, { metrics: '', anonymous: true, ...settings });
      for (const method of ['POST', 'DELETE']) {
        const response = await fetch(`${open.url}/register?name=foreign&id=page&address=80`, { method, headers });
        expect(`${response.status} ${await response.text()}`).toMatch(/^403 .*a web page may not use/s);
      }
      expect(await stored('page')).toEqual([]);
    },
  );

  it.each([
    ['persistent', { persistent: true }, {}],
    ['leased', { ttlMs: 3_600_000 }, {}],
    ['copied', { ttlMs: 3_600_000 }, { 'rollcall-gateway': 'true', 'rollcall-sync': 'east' }],
  ] as const)('neither changes nor removes a %s instance of somebody else', async (id, lifetime, metadata) => {
    await client.register({ instance: { service: 'foreign', id, endpoints, metadata }, lifetime });
    const before = await stored(id);
    const rejection = new RegExp(`^409 instance ${id} of foreign was not registered through a gateway; choose`);
    for (const address of ['8080', '9090'])
      expect(await detail(register({ name: 'foreign', id, address }))).toMatch(rejection);
    expect(await detail(ask(`/register?name=foreign&id=${id}`, { method: 'DELETE' }))).toMatch(rejection);
    expect(await stored(id)).toEqual(before);
  });

  it('renews an equal instance that has no mark, without adopting it', async () => {
    await client.register({ instance: { service: 'foreign', id: 'old', endpoints }, lifetime: { ttlMs: 3_600_000 } });
    const fields = { name: 'foreign', id: 'old', address: '8080', ttl: '1h' };
    expect((await register(fields)).status).toBe(200);
    expect((await register({ ...fields, address: '9090' })).status).toBe(409);
  });

  it('accepts equal requests that arrive together', async () => {
    const all = await Promise.all([1, 2, 3].map(() => register({ name: 'foreign', id: 'raced', address: '8080' })));
    expect(all.map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([200, 200, 201]);
  });
});

describe('GET /query', () => {
  const ids = async (conditions: string): Promise<readonly string[]> => {
    const { json } = await ask(`/query?name=asked${conditions}`);
    return (json as readonly { id: string }[]).map(({ id }) => id);
  };

  beforeAll(async () => {
    await register({
      name: 'asked',
      address: '81',
      id: 'a',
      version: '1.2.3',
      zone: 'x',
      tag: 'blue',
      'meta.role': 'r',
    });
    await register({ name: 'asked', address: '82', id: 'b', version: '2.0.0', protocol: 'https' });
    await register({ name: 'asked', address: '83', id: 'c', version: '2.0.0' });
    await client.setStatus({ service: 'asked', id: 'c', status: 'draining' });
  });

  it('lists callable instances', async () => {
    await expect.poll(() => ids('')).toEqual(['a', 'b']);
    expect((await ask('/query?name=asked&version=^1.2')).json).toEqual([
      {
        id: 'a',
        address: '127.0.0.1',
        port: 81,
        protocol: 'http',
        version: '1.2.3',
        zone: 'x',
        tags: ['blue'],
        metadata: { role: 'r' },
      },
    ]);
  });

  it.each([
    ['&version=>=2', ['b']],
    ['&protocol=https', ['b']],
    ['&zone=x&tag=blue&meta.role=r', ['a']],
    ['&tag=blue&tag=red', []],
    ['&zone=x&zone=y', ['a']],
  ])('filters by %s', async (conditions, expected) => {
    expect(await ids(conditions)).toEqual(expected);
  });

  it('explains uncallable instances with all=true', async () => {
    await expect.poll(() => ids('')).toEqual(['a', 'b']);
    expect((await ask('/query?name=asked&all=true')).json).toMatchObject([
      { id: 'a', callable: true },
      { id: 'b', callable: true },
      { id: 'c', callable: false, reason: 'it reports the status draining' },
    ]);
  });

  it.each([
    ['version=~~', /^400 version: /],
    ['all=yes', /^400 all: is "yes"; write true or false/],
    ['zone=', /^400 zone: is empty/],
    ['protocol=a&protocol=b', /^400 protocol: is given 2 times/],
    ['role=r', /^400 "role" is unknown here; valid names are name, version, protocol, zone, tag, meta.KEY, all$/],
  ])('rejects %s', async (conditions, message) => {
    expect(await detail(ask(`/query?name=asked&${conditions}`))).toMatch(message);
  });
});

describe('/invoke', () => {
  it("returns one instance's response unchanged", async () => {
    const port = await serveHttp((request, response) => {
      response.writeHead(418, { 'x-own': request.url });
      request.pipe(response);
    });
    await register({ name: 'invoked', address: `${port}`, version: '1.0.0' });
    const path = encodeURIComponent('/ü b?c=d&e=%2F');
    const response = await fetch(`${url}/invoke?name=invoked&path=${path}`, { method: 'PUT', body: 'tea' });
    expect([response.status, response.headers.get('x-own')]).toEqual([418, '/%C3%BC%20b?c=d&e=%2F']);
    expect(await response.text()).toBe('tea');
  });

  it('calls only instances that meet the conditions', async () => {
    for (const version of ['1.0.0', '2.0.0']) {
      const port = await serveHttp((_, response) => response.end(version));
      await register({ name: 'invoked', id: version, address: `${port}`, version });
    }
    const responses = Array.from({ length: 4 }, async () =>
      (await fetch(`${url}/invoke?name=invoked&version=2`)).text(),
    );
    expect(await Promise.all(responses)).toEqual(['2.0.0', '2.0.0', '2.0.0', '2.0.0']);
    expect(await detail(ask('/invoke?name=invoked&version=3'))).toMatch(/^503 no instance of invoked can be called/);
    expect(await detail(ask('/invoke?name=invoked&version=3'))).toContain(
      'leaves out versions that are not like 1.4.0',
    );
    expect(await detail(ask('/invoke?name=invoked&path=/x?a=1&b=2'))).toMatch(/^400 "b" is unknown.* write & as %26$/);
  });
});

describe('/dispatch', () => {
  it('accepts responses with a duplicate Content-Length', async () => {
    const port = await serveHttp((_, response) => {
      response.socket?.end('HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\nok');
    });
    await register({ name: 'lenient', address: `${port}` });
    const { json } = await ask('/dispatch?name=lenient');
    expect(json).toEqual([{ id: `127.0.0.1:${port}`, status: 200, body: 'ok' }]);
  });

  it('calls every instance, and reports failures alongside responses', async () => {
    const responses: Record<string, RequestListener> = {
      a: (request, response) => {
        response.setHeader('content-type', 'application/json');
        request.pipe(response);
      },
      b: (_, response) => response.setHeader('content-type', 'text/plain').writeHead(500).end('7'),
      c: (_, response) => response.end(Buffer.from([0xff, 0])),
      d: ({ socket }) => socket.destroy(),
      e: (_, response) => response.end(Buffer.alloc(1024 * 1024 + 1)),
    };
    for (const [id, listener] of Object.entries(responses)) {
      await register({ name: 'sent', id, address: `${await serveHttp(listener)}` });
    }
    const body = '{"id": 12345678901234567890, "x": [1.50, "12345678901234567890"]}';
    const response = await fetch(`${url}/dispatch?name=sent&path=/x`, { method: 'POST', body });
    const text = await response.text();
    expect(text).toContain('"body":{"id":12345678901234567890,"x":[1.5,"12345678901234567890"]}');
    expect(JSON.parse(text)).toMatchObject([
      { id: 'a', status: 200 },
      { id: 'b', status: 500, body: '7' },
      { id: 'c', status: 200, body: '/wA=', encoding: 'base64' },
      { id: 'd', error: expect.stringContaining('the call to sent has failed (ECONNRESET)') },
      { id: 'e', error: 'its response has more than 1048576 bytes' },
    ]);
  });

  it('aborts its requests when the caller disconnects', async () => {
    let leave: () => void = () => undefined;
    const left = new Promise<void>((resolve) => (leave = resolve));
    const abort = new AbortController();
    const port = await serveHttp((request) => {
      request.socket.once('close', leave);
      abort.abort();
    });
    await register({ name: 'silent', address: `${port}` });
    await expect(fetch(`${url}/dispatch?name=silent`, { signal: abort.signal })).rejects.toThrow('aborted');
    await left;
  });

  it('rejects an oversized body', async () => {
    const large = { method: 'POST', body: Buffer.alloc(1024 * 1024 + 1) };
    expect(await detail(ask('/dispatch?name=sent', large))).toMatch(/^413 the body has more than 1048576 bytes/);
  });
});

it('/aggregate merges objects by their key, and lists conflicts and failures', async () => {
  const responses = {
    a: [{ sku: 1, stock: 5 }, { sku: 2 }],
    b: { sku: 1, stock: 6, price: 3 },
    c: { name: 'none' },
  };
  for (const [id, reply] of Object.entries(responses)) {
    const port = await serveHttp((_, response) => response.end(JSON.stringify(reply)));
    await register({ name: 'merged', id, address: `${port}` });
  }
  expect((await ask('/aggregate?name=merged&path=/stock&key=sku')).json).toEqual({
    items: [{ sku: 1, stock: 5, price: 3 }, { sku: 2 }],
    conflicts: [{ key: 1, field: 'stock', id: 'b', value: 6 }],
    furtherConflicts: 0,
    failures: [{ id: 'c', error: expect.stringMatching(/^object 1 of its response has no field "sku"/) }],
  });
  expect(await detail(ask('/aggregate?name=merged'))).toMatch(/^400 key: is missing/);
});

it('/aggregate distinguishes ids beyond the precision of a JavaScript number', async () => {
  const port = await serveHttp((_, response) =>
    response.end('[{"id":12345678901234567890},{"id":12345678901234567891}]'),
  );
  await register({ name: 'long', address: `${port}` });
  const text = await (await fetch(`${url}/aggregate?name=long&key=id`)).text();
  expect(text).toContain('"items":[{"id":12345678901234567890},{"id":12345678901234567891}]');
});

describe('calls to all instances of a gRPC service', () => {
  /** Calls the method of the service with JSON. */
  const post = (route: string, method: string, body: object): Promise<Answer> => {
    const headers = { 'content-type': 'application/json' };
    return ask(`${route}&path=/shop.v1.Orders/${method}`, { method: 'POST', headers, body: JSON.stringify(body) });
  };

  beforeAll(async () => {
    for (const [name, id] of [
      ['shop', 'a'],
      ['shop', 'b'],
      ['slow', 'a'],
    ] as const) {
      const shop = await ShopService.start();
      await register({ name, id, address: `${shop.port}`, protocol: 'grpc' });
    }
  });

  it('return JSON, or the status on failure', async () => {
    const order = { orderId: '9007199254740993', cardNumber: '1' };
    expect(await post('/dispatch?name=shop', 'Echo', order)).toEqual({
      status: 200,
      json: [
        { id: 'a', status: 200, body: order },
        { id: 'b', status: 200, body: order },
      ],
    });
    expect((await post('/dispatch?name=shop', 'List', { to: 2 })).json).toMatchObject([
      { id: 'a', status: 200, body: '{"itemName":"0"}\n{"itemName":"1"}\n' },
      { id: 'b' },
    ]);
    const failure = { error: 'zu früh', status: 400, grpcStatus: 'FAILED_PRECONDITION' };
    const { json } = await post('/dispatch?name=shop', 'Fail', {});
    expect(json).toMatchObject([
      { id: 'a', ...failure, details: expect.arrayContaining([expect.objectContaining({ reason: 'LATE' })]) },
      { id: 'b', ...failure },
    ]);
    expect((await post('/aggregate?name=shop&key=orderId', 'Fail', {})).json).toEqual({
      items: [],
      conflicts: [],
      furtherConflicts: 0,
      failures: json,
    });
  });

  it('are merged by /aggregate', async () => {
    const order = { orderId: '7', cardNumber: '1' };
    expect((await post('/aggregate?name=shop&key=orderId', 'Echo', order)).json).toMatchObject({
      items: [order],
      failures: [],
    });
  });

  it('have the same limits as HTTP dispatches', async () => {
    const error = async (route: string, method: string, to: number): Promise<unknown> => {
      const { json } = await post(route, method, { to });
      return (json as readonly { error: string }[])[0]?.error;
    };
    // In base64 it is longer by a third.
    expect(await error('/dispatch?name=shop', 'Fill', 900_000)).toBe('its response has more than 1048576 bytes');
    expect(await error('/dispatch?name=shop', 'Fill', 1024 * 1024)).toMatch(
      /^the response has \d+ bytes, more than 1048576;/,
    );
    expect(await error('/dispatch?name=slow', 'Hang', 0)).toBe('no answer within 300 ms');
  });

  it('report unreachable instances', async () => {
    const port = await closedPort();
    await register({ name: 'shop', id: 'gone', address: `${port}`, protocol: 'grpc' });
    expect((await post('/dispatch?name=shop', 'Echo', {})).json).toEqual([
      { id: 'a', status: 200, body: {} },
      { id: 'b', status: 200, body: {} },
      { id: 'gone', error: expect.stringMatching(/^the call to \w+ has failed \(ECONNREFUSED\)[^.]+$/) },
    ]);
    await ask('/register?name=shop&id=gone', { method: 'DELETE' });
    // This service's message types are not known yet.
    await register({ name: 'down', id: 'gone', address: `${port}`, protocol: 'grpc' });
    expect(await post('/dispatch?name=down', 'Echo', {})).toEqual({
      status: 200,
      json: [{ id: 'gone', error: expect.stringMatching(/^the call to \w+ has failed \(ECONNREFUSED\)[^.]+$/) }],
    });
  });

  it('are rejected immediately if the request is invalid', async () => {
    for (const route of ['/invoke?name=shop', '/dispatch?name=shop', '/aggregate?name=shop&key=id']) {
      expect(await detail(post(route, 'Echo', { orderID: 1 }))).toMatch(/^400 the body is not a valid shop.*"orderID"/);
      expect(await detail(post(route, 'Gone', {}))).toBe('404 shop.v1.Orders has no method Gone');
      expect(await detail(post(route, 'Send', {}))).toMatch(/^501 Send takes a stream/);
    }
    expect(await detail(ask('/dispatch?name=shop&path=/shop.v1.Orders/Echo'))).toMatch(
      /^405 shop speaks gRPC: send JSON by POST with path=\/package/,
    );
  });
});

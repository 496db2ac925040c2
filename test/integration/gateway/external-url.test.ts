import { once } from 'node:events';
import { createServer, request as send, type IncomingMessage, type RequestListener, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { parseNetwork } from '../../../src/daemon/net/targets.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { TestGateway, type TestGatewayOptions } from '../../kit/support/gateway/gateway-harness.ts';

async function gatewayTo(server: Server, options: Omit<TestGatewayOptions, 'ports'> = {}): Promise<TestGateway> {
  return TestGateway.start({ ports: [await listen(server)], ...options });
}

const echo: RequestListener = (request, response) => void response.end(JSON.stringify(request.headers));
const trustedProxies = [must(parseNetwork('127.0.0.0/8'), 'network')];
const twoProxies = [...trustedProxies, must(parseNetwork('10.0.0.1'), 'network')];

describe('an instance behind a proxy and the gateway', () => {
  const outside = { 'x-forwarded-proto': 'https', 'x-forwarded-host': 'shop.test', 'x-forwarded-prefix': '/api/' };

  async function seen(headers: Record<string, string>, options: Omit<TestGatewayOptions, 'ports'>): Promise<object> {
    const { port } = await gatewayTo(createServer(echo), options);
    return (await (await fetch(`http://127.0.0.1:${port}/greeter/`, { headers })).json()) as object;
  }

  it('receives the external URL from a trusted proxy', async () => {
    const expected = { 'x-forwarded-proto': 'https', 'x-forwarded-host': 'shop.test' };
    expect(await seen(outside, { trustedProxies })).toMatchObject({
      ...expected,
      'x-forwarded-prefix': '/api/greeter',
    });
    const forwarded = 'for=192.0.2.1;Proto=https;host="shop.test", for=10.0.0.1;proto=http';
    expect(await seen({ forwarded }, { trustedProxies: twoProxies })).toMatchObject({ ...expected, forwarded });
  });

  it.each([
    [{ forwarded: 'host=forged.test, host=shop.test' }],
    [{ forwarded: 'for=10.0.0.1;host=forged.test, for="192.0.2.1:5000";host=shop.test' }],
    [{ forwarded: 'host="forged.test, for=192.0.2.1;host=shop.test' }],
    [{ forwarded: 'host=forged.test, for=192.0.2.1;host=shop.test, for="10.0.0.1:80";host=inner.test' }],
    [{ 'x-forwarded-host': 'forged.test, shop.test' }],
    [{ 'x-forwarded-host': 'forged.test, shop.test', 'x-forwarded-for': '10.0.0.1, 192.0.2.1' }],
    [{ 'x-forwarded-host': 'forged.test, shop.test, inner.test', 'x-forwarded-for': '192.0.2.1, 10.0.0.1' }],
    [{ 'x-forwarded-host': 'shop.test', 'x-forwarded-for': '192.0.2.1, 10.0.0.1' }],
  ])('receives what the outermost trusted proxy has appended: %o', async (headers) => {
    expect(await seen(headers, { trustedProxies: twoProxies })).toMatchObject({ 'x-forwarded-host': 'shop.test' });
  });

  it('receives no forwarding headers from untrusted callers', async () => {
    const { port } = await gatewayTo(createServer(echo));
    const response = await fetch(`http://127.0.0.1:${port}/greeter/`, {
      headers: { ...outside, forwarded: 'proto=https' },
    });
    const received: unknown = await response.json();
    expect(received).not.toHaveProperty('forwarded');
    expect(received).toMatchObject({
      'x-forwarded-proto': 'http',
      'x-forwarded-host': `127.0.0.1:${port}`,
      'x-forwarded-prefix': '/greeter',
    });
  });
});

describe("an instance's redirect", () => {
  it.each([
    ['/login?next=%2F', '/greeter/login?next=%2F'],
    ['/', '/greeter/'],
    ['http://INSTANCE/login#top', '/greeter/login#top'],
    ['//INSTANCE/login?a=b', '/greeter/login?a=b'],
    // Programs that know X-Forwarded-Prefix, and redirects to other services.
    ['/greeter/login', '/greeter/login'],
    ['/service/greeter/login', '/service/greeter/login'],
    ['login', 'login'],
    ['//other.test/login', '//other.test/login'],
    ['https://other.test/login', 'https://other.test/login'],
  ])('to %s becomes %s', async (location, expected) => {
    const server = createServer((request, response) => {
      response.writeHead(302, { location: location.replace('INSTANCE', request.headers.host ?? '') }).end();
    });
    const { port } = await gatewayTo(server, { trustedProxies });
    const redirect = async (headers: Record<string, string>): Promise<string | null> => {
      const response = await fetch(`http://127.0.0.1:${port}/greeter/a`, { redirect: 'manual', headers });
      return response.headers.get('location');
    };
    expect(await redirect({})).toBe(expected);
    if (expected === '/greeter/') expect(await redirect({ 'x-forwarded-prefix': '/api' })).toBe('/api/greeter/');
  });
});

describe('an allowed CORS origin', () => {
  const origin = 'https://shop.test';

  it('can send a preflight without a token, and read responses', async () => {
    const server = createServer((_, response) => response.writeHead(200, { vary: 'Accept' }).end('ok'));
    const { port } = await gatewayTo(server, { allowedOrigins: [origin], anonymous: false });
    const url = `http://127.0.0.1:${port}/greeter/`;
    const asked = { 'access-control-request-method': 'PUT', 'access-control-request-headers': 'rollcall-token' };
    const question = await fetch(url, { method: 'OPTIONS', headers: { origin, ...asked } });
    expect([question.status, Object.fromEntries(question.headers)]).toMatchObject([
      204,
      {
        'access-control-allow-origin': origin,
        'access-control-allow-methods': 'PUT',
        'access-control-allow-headers': 'rollcall-token',
      },
    ]);
    const reply = await fetch(url, { headers: { origin, 'rollcall-token': 'secret' } });
    expect([reply.status, reply.headers.get('access-control-allow-origin')]).toEqual([200, origin]);
    expect(reply.headers.get('vary')).toBe('Accept, Origin');
    const rejection = await fetch(url, { headers: { origin } });
    expect([rejection.status, rejection.headers.get('access-control-allow-origin')]).toEqual([401, origin]);
    const other = await fetch(url, { method: 'OPTIONS', headers: { origin: 'https://other.test', ...asked } });
    expect([other.status, other.headers.get('access-control-allow-origin')]).toEqual([401, null]);
  });
});

describe('a service with a configured host', () => {
  it('receives it as the Host header and TLS server name', async () => {
    const plain = await gatewayTo(createServer(echo), { host: 'greeter.test' });
    const response = await fetch(`http://127.0.0.1:${plain.port}/greeter/`);
    expect(await response.json()).toMatchObject({ host: 'greeter.test' });
    const names: string[] = [];
    const SNICallback = (name: string, done: (error: Error | null) => void): void => {
      names.push(name);
      done(null);
    };
    const secure = await gatewayTo(createHttpsServer({ SNICallback }), { host: 'greeter.test', protocol: 'https' });
    expect((await fetch(`http://127.0.0.1:${secure.port}/greeter/`)).status).toBe(502);
    expect(names).toContain('greeter.test');
  });
});

describe('callers of the gateway', () => {
  it('can send an absolute URL, as to a forward proxy', async () => {
    const { port } = await gatewayTo(createServer((request, response) => response.end(request.url)));
    const path = `http://127.0.0.1:${port}/greeter/a?b`;
    const [reply] = (await once(send({ port, path }).end(), 'response')) as [IncomingMessage];
    expect(await text(reply)).toBe('/a?b');
  });

  it('receive an authentication challenge', async () => {
    const { port } = await gatewayTo(createServer(), { anonymous: false });
    const { headers, status } = await fetch(`http://127.0.0.1:${port}/greeter/`);
    expect([status, headers.get('www-authenticate')]).toEqual([401, 'Rollcall-Token']);
    const socket = connect(port, '127.0.0.1');
    socket.write('GET /greeter/ HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
    expect(await text(socket)).toMatch(/^HTTP\/1.1 401 [^]*www-authenticate: Rollcall-Token\r\n/);
  });

  it('are pointed to the metrics address for health and metrics', async () => {
    const { port } = await gatewayTo(createServer());
    const response = await fetch(`http://127.0.0.1:${port}/healthz`);
    expect([response.status, await response.text()]).toEqual([404, expect.stringContaining('`metrics`')]);
  });
});

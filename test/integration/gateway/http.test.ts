import { once } from 'node:events';
import { Agent, createServer, request as send, type IncomingMessage, type RequestListener } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { RetryBudget, retryLimits } from '../../../src/domain/balance/retries.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { KnownCallers, RateLimit } from '../../../src/gateway/known-callers.ts';
import type { CallReport } from '../../../src/gateway/telemetry/call-record.ts';
import { GatewayServer } from '../../../src/gateway/listener/gateway-server.ts';
import { PickedService } from '../../kit/doubles/picked-service.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { TestGateway } from '../../kit/support/gateway/gateway-harness.ts';
import { holdTimers } from '../../kit/support/held-timers.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { listen, serveHttp } from '../../kit/fixtures/servers.ts';

const clock = new SystemClock();

interface Gateway {
  readonly url: string;
  readonly port: number;
  readonly web: PickedService;
  readonly reports: CallReport[];
}

async function gatewayTo(...ports: readonly number[]): Promise<Gateway> {
  const web = new PickedService(...ports);
  const reports: CallReport[] = [];
  const gate = new RateLimit(Infinity, clock);
  const service = { name: 'web', resolver: web, budget: new RetryBudget(), timeoutMs: 5_000, gate, host: '' };
  const open = new Map([['web', service]]);
  const gateway = new GatewayServer({
    services: { open, isListed: (name) => open.has(name), find: (name) => open.get(name) },
    callers: new KnownCallers(new Map([['secret', { name: 'shop', hasToken: true, gate }]]), {
      name: 'anonymous',
      hasToken: false,
      gate,
    }),
    respondPlain: ({ route }) => Promise.resolve({ status: 200, json: { route } }),
    forwardJson: () => expect.fail('no instance speaks gRPC'),
    pseudonym: 'gateway-1',
    isSecure: false,
    trustedProxies: [],
    allowedOrigins: [],
    clock,
    random: new SeededRandom(1),
    onCall: (report) => reports.push(report),
    onFault: (error) => expect(error).toBeUndefined(),
  });
  const port = await listen(gateway.server);
  return { url: `http://127.0.0.1:${port}`, port, web, reports };
}

const echo: RequestListener = (request, response) => {
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify({ method: request.method, url: request.url, headers: request.headers }));
};

describe('a call through the gateway', () => {
  it('keeps its headers, except hop-by-hop headers and the token', async () => {
    const { reports, url } = await gatewayTo(await serveHttp(echo));
    const headers = { 'rollcall-token': 'secret', authorization: 'Bearer of-the-service', 'x-own': '1' };
    const response = (await (await fetch(`${url}/web/a%20b?c=d`, { headers })).json()) as { headers: object };
    expect(response).toMatchObject({ method: 'GET', url: '/a%20b?c=d' });
    expect(response.headers).toMatchObject({
      authorization: 'Bearer of-the-service',
      'x-own': '1',
      via: '1.1 gateway-1',
      'x-forwarded-for': '127.0.0.1',
      'x-forwarded-prefix': '/web',
    });
    expect(response.headers).not.toHaveProperty('rollcall-token');
    expect(reports).toMatchObject([{ service: 'web', caller: 'shop', method: 'GET', path: '/web/a%20b', status: 200 }]);
  });

  it('drops the headers listed in Connection', async () => {
    const { port } = await gatewayTo(await serveHttp(echo));
    const headers = { connection: 'close, X-Secret', 'x-secret': '1', te: 'trailers' };
    const [response] = (await once(send({ port, path: '/web/', headers }).end(), 'response')) as [IncomingMessage];
    const { headers: seen } = JSON.parse(await text(response)) as { headers: object };
    expect(Object.keys(seen)).not.toContain('x-secret');
    expect(Object.keys(seen)).not.toContain('te');
  });

  it('streams in both directions while neither side has ended', async () => {
    const { port } = await gatewayTo(await serveHttp((request, response) => request.pipe(response)));
    const call = send({ port, path: '/web/', method: 'POST' });
    call.write('one');
    const [reply] = (await once(call, 'response')) as [IncomingMessage];
    expect(String((await once(reply, 'data'))[0])).toBe('one');
    call.write('two');
    expect(String((await once(reply, 'data'))[0])).toBe('two');
    call.end();
    await once(reply.resume(), 'end');
  });

  it('keeps the connection reusable after an early response', async () => {
    const { port } = await gatewayTo(await serveHttp((_, response) => response.writeHead(413).end('too much')));
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    for (const ending of ['first', 'second']) {
      const call = send({ agent, port, path: '/web/', method: 'POST' });
      call.write(Buffer.alloc(200_000));
      const closed = once(call, 'close');
      const [response] = (await once(call, 'response')) as [IncomingMessage];
      call.end(Buffer.alloc(2_000_000));
      expect([response.statusCode, await text(response)]).toEqual([413, 'too much']);
      await closed;
      expect(call.reusedSocket).toBe(ending === 'second');
    }
    agent.destroy();
  });

  it('is aborted upstream when the caller disconnects', async () => {
    let leave: () => void = () => undefined;
    const left = new Promise<void>((resolve) => (leave = resolve));
    const { url, web } = await gatewayTo(
      await serveHttp((_, response) => void response.writeHead(200).once('close', leave).write('first')),
    );
    const abort = new AbortController();
    await fetch(`${url}/web/`, { signal: abort.signal });
    expect(web.calls).toBe(1);
    abort.abort();
    await left;
    expect(web.failed).toEqual([]);
  });

  it('is retried with its body on another instance if connecting fails', async () => {
    const dead = await closedPort();
    const { url, web } = await gatewayTo(dead, await serveHttp((request, response) => request.pipe(response)));
    const response = await fetch(`${url}/web/`, { method: 'POST', body: 'x'.repeat(200_000) });
    expect((await response.text()).length).toBe(200_000);
    expect(web.failed).toEqual([`${dead}`]);
  });

  it('is retried after a broken connection only if it is idempotent', async () => {
    const breaks = await serveHttp((request) => request.socket.destroy());
    const works = await serveHttp((_, response) => response.end('ok'));
    const { url } = await gatewayTo(breaks, works);
    expect((await fetch(`${url}/web/`)).status).toBe(200);
    const post = await fetch(`${url}/web/`, { method: 'POST', body: 'pay' });
    expect([post.status, post.headers.get('content-type')]).toEqual([502, 'application/problem+json']);
  });

  it("fails if the instance's certificate is from an unknown CA", async () => {
    const nowMs = Date.now();
    const names = { name: 'web', uri: 'rollcall://client/web', hosts: ['127.0.0.1'], nowMs };
    const { certificate, key } = await issue(await createCa('Nobody knows it', nowMs), names);
    const server = createHttpsServer({ cert: certificate, key }, (_, response) => response.end('ok'));
    const { url, web } = await gatewayTo(await listen(server));
    web.endpoints = web.endpoints.map((each) => ({ ...each, protocol: 'https' }));
    const reply = await fetch(`${url}/web/`, { headers: { 'rollcall-token': 'secret' } });
    expect([reply.status, await reply.text()]).toEqual([502, expect.stringMatching(/certificate/)]);
  });

  it('discards the rest of an error response when it is retried', async () => {
    let gone: Promise<unknown> | undefined;
    const endless = await serveHttp((request, response) => {
      gone = once(request.socket, 'close');
      response.writeHead(503);
      const more = (): void => {
        if (!request.socket.destroyed) response.write('busy', () => setImmediate(more));
      };
      more();
    });
    const { url } = await gatewayTo(endless, await serveHttp((_, response) => response.end('ok')));
    expect(await (await fetch(`${url}/web/`)).text()).toBe('ok');
    expect(gone).toBeDefined();
    await gone;
  });

  it('is retried on the same instance if an idle connection was just closed', async () => {
    let isFirst = true;
    const { url, web } = await gatewayTo(
      await serveHttp((request, response) => {
        // The second call on this connection finds it closed.
        request.socket.once('data', () => request.socket.destroy());
        response.end(isFirst ? 'first' : 'second');
        isFirst = false;
      }),
    );
    expect(await (await fetch(`${url}/web/`)).text()).toBe('first');
    expect(await (await fetch(`${url}/web/`)).text()).toBe('second');
    expect(web.failed).toEqual([]);
  });

  it('times out only once on a reused connection', async () => {
    let calls = 0;
    const port = await serveHttp((_, response) => {
      if (++calls === 1) response.end('ok');
    });
    const manual = new ManualClock();
    const gateway = await TestGateway.start({ ports: [port], timeoutMs: 2_000, callClock: manual });
    const call = () => fetch(`http://127.0.0.1:${gateway.port}/greeter/`);
    expect(await (await call()).text()).toBe('ok');
    const second = call();
    await expect.poll(() => calls).toBe(2);
    manual.advance(2_000);
    expect([(await second).status, calls]).toEqual([504, 2]);
  });

  it("is aborted if the instance's response is truncated", async () => {
    const { url } = await gatewayTo(
      await serveHttp((_, response) => response.write('half', () => response.socket?.destroy())),
    );
    await expect((await fetch(`${url}/web/`)).text()).rejects.toThrow('terminated');
  });
});

describe('the gateway rejects', () => {
  async function rejection(
    path: string,
    headers: Record<string, string> = {},
  ): Promise<{ status: number; detail: string }> {
    const { url } = await gatewayTo(await serveHttp(echo));
    const response = await fetch(`${url}${path}`, { headers });
    const { detail } = (await response.json()) as { detail: string };
    return { status: response.status, detail };
  }

  it('unconfigured services and request loops', async () => {
    expect(await rejection('/shop/')).toMatchObject({
      status: 404,
      detail: expect.stringContaining('does not serve shop'),
    });
    expect(await rejection('/')).toMatchObject({ status: 404 });
    expect(await rejection('/%/')).toMatchObject({ status: 400 });
    expect(await rejection('/web/', { via: '1.1 proxy, 1.1 gateway-1' })).toMatchObject({ status: 508 });
    expect(await rejection('/web/', { 'rollcall-token': 'guessed' })).toMatchObject({ status: 401 });
  });

  it('a body of ambiguous length', async () => {
    const { port, web } = await gatewayTo(await serveHttp(echo));
    const ambiguous = ['Content-Length: 5\r\nTransfer-Encoding: chunked', 'Content-Length: 5\r\nContent-Length: 6'];
    for (const lengths of ambiguous) {
      const socket = connect(port, '127.0.0.1');
      socket.write(`POST /web/ HTTP/1.1\r\nHost: a\r\n${lengths}\r\n\r\n0\r\n\r\n`);
      expect(await text(socket)).toMatch(/^HTTP\/1.1 400 /);
    }
    expect(web.calls).toBe(0);
  });
});

it.each([
  ['an upgrade request', 'upgrade, content-length\r\nUpgrade: echo'],
  ['an optional upgrade', 'upgrade, close, content-length\r\nUpgrade: h2c'],
  ['a plain request', 'close, content-length'],
])('the body of %s stays framed if Connection names its length', async (_, options) => {
  holdTimers(retryLimits.connectMsMax);
  const instance = await serveHttp((request, response) => void text(request).then((body) => response.end(`<${body}>`)));
  const { port } = await gatewayTo(instance);
  const socket = connect(port, '127.0.0.1');
  socket.write(`GET /web/ HTTP/1.1\r\nHost: a\r\nConnection: ${options}\r\nContent-Length: 5\r\n\r\nhello`);
  expect(await text(socket)).toContain('<hello>');
});

describe('an upgrade request', () => {
  it('is tunnelled until either side closes', async () => {
    holdTimers(retryLimits.connectMsMax);
    const instance = createServer().on('upgrade', (request, socket) => {
      socket.write(`HTTP/1.1 101 Switching\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n${request.url}`);
      socket.pipe(socket);
    });
    const { port, reports, web } = await gatewayTo(await listen(instance));
    const headers = { connection: 'Upgrade', upgrade: 'echo' };
    const upgraded = await once(send({ port, path: '/web/ws', headers }).end(), 'upgrade');
    const [response, socket, head] = upgraded as [IncomingMessage, Socket, Buffer];
    expect(response.headers.upgrade).toBe('echo');
    expect(String(head) || String((await once(socket, 'data'))[0])).toBe('/ws');
    socket.write('ping');
    expect(String((await once(socket, 'data'))[0])).toBe('ping');
    expect(web.calls).toBe(1);
    socket.end();
    await once(socket, 'close');
    await expect.poll(() => reports).toMatchObject([{ status: 101 }]);
    expect(web.calls).toBe(0);
  });

  it('receives the response of an instance that declines the upgrade', async () => {
    holdTimers(retryLimits.connectMsMax);
    const { port } = await gatewayTo(await serveHttp((_, response) => response.writeHead(403).end('no')));
    const headers = { connection: 'Upgrade', upgrade: 'echo' };
    const [reply] = (await once(send({ port, path: '/web/ws', headers }).end(), 'response')) as [IncomingMessage];
    expect([reply.statusCode, await text(reply)]).toEqual([403, 'no']);
  });
});

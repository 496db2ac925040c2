import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { type ClientHttp2Session, constants, connect as speakHttp2, type IncomingHttpHeaders } from 'node:http2';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectSecurely, type TLSSocket } from 'node:tls';
import { describe, expect, it } from 'vitest';
import { headerList, hello, rawFrame } from '../../kit/fuzz/raw-frames.ts';
import { clientUri } from '../../../src/domain/security/certificate-names.ts';
import { issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { openCertificate } from '../../../src/gateway/listener/certificate-files.ts';
import { gatewayLimits } from '../../../src/gateway/listener/gateway-server.ts';
import { http2Limits } from '../../../src/gateway/listener/http2-server.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { TestGateway, type TestGatewayOptions } from '../../kit/support/gateway/gateway-harness.ts';

const echo: RequestListener = (request, response) => {
  response.writeHead(200, { 'x-method': request.method, 'x-url': request.url, connection: 'close' });
  request.pipe(response);
};

async function gatewayWith(options: Omit<TestGatewayOptions, 'ports'> = {}): Promise<TestGateway> {
  return TestGateway.start({ ...options, ports: [await serveHttp(echo)] });
}

async function callOverHttp2(
  session: ClientHttp2Session,
  headers: Record<string, string>,
  body?: string,
): Promise<{ headers: IncomingHttpHeaders; body: string }> {
  cleanUp(() => session.destroy());
  const call = session.request({ ':path': '/greeter/a', ...headers }, { endStream: body === undefined });
  if (body !== undefined) call.end(body);
  const [response] = (await once(call, 'response')) as [IncomingHttpHeaders];
  return { headers: response, body: await text(call) };
}

function socketTo({ port }: TestGateway): Socket {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  cleanUp(() => socket.destroy());
  return socket;
}

describe('the gateway port', () => {
  it('accepts HTTP/2 with prior knowledge, and forwards over HTTP/1.1', async () => {
    const { port } = await gatewayWith();
    const session = speakHttp2(`http://127.0.0.1:${port}`);
    expect(await callOverHttp2(session, {})).toMatchObject({
      headers: { ':status': 200, 'x-method': 'GET', 'x-url': '/a' },
      body: '',
    });
    expect(await callOverHttp2(session, { ':method': 'POST' }, 'a body')).toMatchObject({ body: 'a body' });
    const rejection = await callOverHttp2(session, { ':method': 'POST', ':path': '/shop/' }, 'a body');
    expect(rejection).toMatchObject({
      headers: { ':status': 404 },
      body: expect.stringContaining('does not serve shop'),
    });
    expect((await fetch(`http://127.0.0.1:${port}/greeter/`)).status).toBe(200);
  });

  it('sends 100 Continue over HTTP/2', async () => {
    const { port } = await gatewayWith();
    const session = speakHttp2(`http://127.0.0.1:${port}`);
    cleanUp(() => session.destroy());
    const call = session.request({ ':path': '/greeter/a', ':method': 'POST', expect: '100-continue' });
    await once(call, 'continue');
    call.end('a body');
    expect(await text(call)).toBe('a body');
  });

  it('forwards grpc-web as plain HTTP, even over HTTP/2', async () => {
    const { port } = await gatewayWith();
    const session = speakHttp2(`http://127.0.0.1:${port}`);
    const headers = { ':method': 'POST', 'content-type': 'application/grpc-web+proto' };
    expect(await callOverHttp2(session, headers, 'a frame')).toMatchObject({ body: 'a frame' });
  });

  it('serves both protocols over TLS, and reloads renewed certificates', async () => {
    const folder = new Scratch().path;
    const nowMs = Date.now();
    const authority = await createCa('test', nowMs);
    const paths = { certificate: join(folder, 'gateway.pem'), key: join(folder, 'gateway.key') };
    const renew = async (name: string): Promise<void> => {
      const issued = await issue(authority, { name, uri: clientUri(name), hosts: ['127.0.0.1'], nowMs });
      writeFileSync(paths.certificate, issued.certificate);
      writeFileSync(paths.key, issued.key);
    };
    await renew('first');
    const clock = new ManualClock();
    const refused: unknown[] = [];
    const certificate = await openCertificate({ ...paths, clock, onRejected: (error) => refused.push(error) });
    const gateway = await gatewayWith({ certificate });
    const ca = authority.certificate;
    const nameAt = async (ALPNProtocols: string[]): Promise<unknown[]> => {
      const socket: TLSSocket = connectSecurely({ host: '127.0.0.1', port: gateway.port, ca, ALPNProtocols });
      cleanUp(() => socket.destroy());
      await once(socket, 'secureConnect');
      return [socket.alpnProtocol, socket.getPeerCertificate().subject.CN];
    };
    const session = speakHttp2(`https://127.0.0.1:${gateway.port}`, { ca });
    expect(await callOverHttp2(session, {})).toMatchObject({ headers: { ':status': 200 } });
    expect(await nameAt(['http/1.1'])).toEqual(['http/1.1', 'first']);
    writeFileSync(paths.key, 'half of a key');
    clock.advance(5_000);
    await expect.poll(() => refused).toHaveLength(1);
    expect(await nameAt(['h2'])).toEqual(['h2', 'first']);
    await renew('second');
    await expect.poll(() => clock.pendingCount).toBe(1);
    clock.advance(5_000);
    await expect.poll(() => nameAt(['h2'])).toEqual(['h2', 'second']);
    const plain = await fetch(`http://127.0.0.1:${gateway.port}/greeter/`);
    expect([plain.status, await plain.text()]).toEqual([400, expect.stringContaining('use https://')]);
  });

  it('closes silent and unresponsive connections', async () => {
    const clock = new ManualClock();
    const gateway = await gatewayWith({ clock });
    const silent = socketTo(gateway);
    await once(silent, 'connect');
    await expect.poll(() => clock.pendingCount).toBe(1);
    clock.advance(gatewayLimits.headersMsMax);
    await once(silent.resume(), 'close');
    const frozen = socketTo(gateway);
    frozen.write(hello);
    await once(frozen, 'data');
    const alive = speakHttp2(`http://127.0.0.1:${gateway.port}`);
    await callOverHttp2(alive, {});
    clock.advance(http2Limits.pingEveryMs);
    await once(alive, 'ping');
    await callOverHttp2(alive, {});
    clock.advance(http2Limits.pingMsMax);
    await once(frozen.resume(), 'close');
    expect((await callOverHttp2(alive, {})).headers[':status']).toBe(200);
  });

  it('limits the number of connections', async () => {
    const gateway = await gatewayWith();
    expect(gateway.server.maxConnections).toBe(gatewayLimits.connectionsMax);
    gateway.server.maxConnections = 1;
    const first = socketTo(gateway);
    await once(first, 'connect');
    await once(socketTo(gateway).resume(), 'close');
    first.write('GET /greeter/ HTTP/1.1\r\nHost: a\r\n\r\n');
    expect(String((await once(first, 'data'))[0])).toMatch(/^HTTP\/1.1 200 /);
  });
});

describe('the request to an instance ends when its HTTP/2 caller leaves', () => {
  const { NGHTTP2_CANCEL, NGHTTP2_NO_ERROR } = constants;

  /** The instance never ends a response, and the gateway's clock stands still, so no timeout ends a request. */
  async function quietInstance() {
    const requests = { begun: 0, open: 0 };
    const port = await serveHttp((request, response) => {
      if (request.url === '/done') return void response.end();
      requests.begun++;
      requests.open++;
      response.once('close', () => requests.open--);
      if (request.url === '/events') response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':\n\n');
    });
    const gateway = await TestGateway.start({ ports: [port], callClock: new ManualClock() });
    const session = speakHttp2(`http://127.0.0.1:${gateway.port}`);
    cleanUp(() => session.destroy());
    return { gateway, requests, session };
  }

  describe.each([
    ['GET', '/events'],
    ['GET', '/poll'],
    ['HEAD', '/poll'],
    ['POST', '/poll'],
  ])('%s %s', (method, path) => {
    it.each([NGHTTP2_CANCEL, NGHTTP2_NO_ERROR, 'disconnect'] as const)('by %s', async (how) => {
      const { requests, session } = await quietInstance();
      const call = session.request({ ':method': method, ':path': `/greeter${path}` }).on('error', () => undefined);
      if (method === 'POST') call.write('a part');
      await (path === '/events' ? once(call, 'data') : until(() => requests.begun === 1));
      if (how === 'disconnect') session.destroy();
      else call.close(how);
      await expect.poll(() => requests.open).toBe(0);
    });
  });

  it('by a reset that arrives together with the request', async () => {
    const { gateway, requests, session } = await quietInstance();
    await callOverHttp2(session, { ':path': '/greeter/done' });
    const fields = { ':method': 'GET', ':scheme': 'http', ':authority': 'a', ':path': '/greeter/events' };
    const wholeRequest = rawFrame(1, 0x5, 1, headerList(Object.entries(fields)));
    const reset = rawFrame(3, 0, 1, Uint8Array.of(0, 0, 0, NGHTTP2_CANCEL));
    socketTo(gateway).write(Buffer.concat([hello, wholeRequest, reset]));
    await until(() => gateway.reports.length === 2);
    await expect.poll(() => requests.open).toBe(0);
  });
});

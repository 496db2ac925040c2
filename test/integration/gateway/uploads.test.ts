// Instances are bare sockets where an HTTP server would hide what they send, and when.
import { once } from 'node:events';
import { createServer as createHttpServer, request as send, type ClientRequest, type IncomingMessage } from 'node:http';
import { connect as speakHttp2 } from 'node:http2';
import { createServer, connect, type Server, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { TestGateway, type TestGatewayOptions } from '../../kit/support/gateway/gateway-harness.ts';

async function gatewayTo(server: Server, options: Omit<TestGatewayOptions, 'ports'> = {}): Promise<TestGateway> {
  server.on('connection', (socket: Socket) => socket.on('error', () => undefined));
  return TestGateway.start({ ports: [await listen(server)], ...options });
}

/** An instance that sends these bytes when it has seen the end of a head, and leaves the rest unread. */
function answersAtOnce(response: string, closes: boolean): Server {
  return createServer((socket) => {
    socket.once('data', () => {
      socket.pause();
      socket.write(response, () => closes && socket.destroy());
    });
  });
}

function upload({ port }: TestGateway): ClientRequest {
  const call = send({ port, path: '/greeter/', method: 'POST' }).on('error', () => undefined);
  cleanUp(() => call.destroy());
  return call;
}

async function answerTo(call: ClientRequest): Promise<unknown[]> {
  const [response] = (await once(call, 'response')) as [IncomingMessage];
  return [response.statusCode, await text(response)];
}

describe('an upload through the gateway', () => {
  it('starts the response timeout only after the body is sent', async () => {
    const callClock = new ManualClock();
    let arrived = '';
    const instance = createHttpServer((request, response) => {
      request.on('data', (part: Buffer) => (arrived += part.toString()));
      request.on('end', () => {
        arrived += '.';
        if (arrived === 'first last.') response.end(arrived);
      });
    });
    const gateway = await gatewayTo(instance, { callClock, timeoutMs: 5_000 });
    for (const last of ['last', 'silence']) {
      arrived = '';
      const call = upload(gateway);
      const response = answerTo(call);
      call.write('first ');
      await expect.poll(() => arrived).toBe('first ');
      callClock.advance(60_000);
      call.end(last);
      await expect.poll(() => arrived).toBe(`first ${last}.`);
      if (last === 'last') expect(await response).toEqual([200, 'first last.']);
      else {
        callClock.advance(5_000);
        expect(await response).toEqual([504, expect.stringContaining('has not answered in time')]);
      }
    }
    expect(gateway.greeter.failed).toHaveLength(1);
  });

  it('fails with 504 if the instance stops reading', async () => {
    const gateway = await gatewayTo(answersAtOnce('', false), { timeoutMs: 300 });
    expect(await answerTo(upload(gateway).end(Buffer.alloc(20_000_000)))).toEqual([504, expect.anything()]);
  });

  it('does not count against the instance if the caller disconnects', async () => {
    const instance = createHttpServer();
    const gateway = await gatewayTo(instance);
    const call = upload(gateway);
    call.write('first');
    await once(instance, 'request');
    call.destroy();
    await expect.poll(() => gateway.greeter.calls).toBe(0);
    expect(gateway.greeter.failed).toEqual([]);
    await expect.poll(() => gateway.reports).toMatchObject([{ status: 499 }]);
  });

  it('does not count against the instance if an HTTP/2 caller disconnects', async () => {
    const instance = createHttpServer();
    const gateway = await gatewayTo(instance);
    const session = speakHttp2(`http://127.0.0.1:${gateway.port}`).on('error', () => undefined);
    const call = session.request({ ':path': '/greeter/', ':method': 'POST' }).on('error', () => undefined);
    call.write('first');
    await once(instance, 'request');
    session.destroy();
    await expect.poll(() => gateway.greeter.calls).toBe(0);
    expect(gateway.greeter.failed).toEqual([]);
    await expect.poll(() => gateway.reports).toMatchObject([{ status: 499 }]);
  });

  it('receives a rejection that the instance sends before closing', async () => {
    const rejection = 'HTTP/1.1 413 Too Large\r\nConnection: close\r\nContent-Length: 8\r\n\r\ntoo much';
    const gateway = await gatewayTo(answersAtOnce(rejection, true));
    for (let i = 0; i < 10; i++) {
      expect(await answerTo(upload(gateway).end(Buffer.alloc(5_000_000)))).toEqual([413, 'too much']);
    }
    expect(gateway.greeter.failed).toEqual([]);
  });

  it('receives an early rejection even if only the caller sent Connection: close', async () => {
    const instance = createHttpServer((request, response) => {
      response.writeHead(401).end('who?');
      request.resume();
    });
    const { port } = await gatewayTo(instance);
    const socket = connect(port, '127.0.0.1').pause();
    cleanUp(() => socket.destroy());
    socket.write('POST /greeter/ HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 10000000\r\n\r\n');
    // The caller reads no response before it has sent everything.
    for (let i = 0; i < 10; i++) await new Promise((resolve) => socket.write(Buffer.alloc(1_000_000), resolve));
    expect(await text(socket)).toMatch(/^HTTP\/1.1 401 [^]*who\?/);
  });

  it('receives a gateway rejection before it is complete', async () => {
    const gateway = await gatewayTo(createHttpServer());
    const socket = connect(gateway.port, '127.0.0.1').pause();
    cleanUp(() => socket.destroy());
    socket.write('POST /greeter/ HTTP/1.1\r\nHost: a\r\nRollcall-Token: guessed\r\nContent-Length: 1000000000\r\n\r\n');
    // The caller sends this much before it reads the response.
    for (let i = 0; i < 10; i++) await new Promise((resolve) => socket.write(Buffer.alloc(1_000_000), resolve));
    expect(await text(socket)).toMatch(/^HTTP\/1.1 401 [^]*connection: close[^]*does not know the token/);
  });
});

describe('a response through the gateway', () => {
  it.each([
    ['after an unasked 100 Continue', 'HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok'],
    ['with the same Content-Length twice', 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\ncontent-length: 2\r\n\r\nok'],
    ['with 30 KiB of headers', `HTTP/1.1 200 OK\r\nX-Long: ${'x'.repeat(30_000)}\r\nContent-Length: 2\r\n\r\nok`],
  ])('arrives %s, in one piece or many', async (_what, response) => {
    const instance = createServer((socket) => {
      let calls = 0;
      socket.setNoDelay(true).on('data', () => {
        if (++calls % 2 === 1) return void socket.write(response);
        const middle = response.indexOf('\r\n\r\n') + 2;
        socket.write(response.slice(0, middle), () => setTimeout(() => socket.write(response.slice(middle)), 20));
      });
    });
    const gateway = await gatewayTo(instance);
    for (let i = 0; i < 4; i++) {
      const call = send({ port: gateway.port, path: '/greeter/', maxHeaderSize: 64 * 1024 }).end();
      expect(await answerTo(call)).toEqual([200, 'ok']);
    }
    expect(gateway.greeter.failed).toEqual([]);
  });

  it('preserves a body that looks like a response head', async () => {
    const body = 'HTTP/1.1 100 Continue\r\n\r\nand more';
    let end: () => void = () => undefined;
    const instance = createHttpServer((_, response) => {
      response.writeHead(200).flushHeaders();
      end = () => response.end(body);
    });
    const { port } = await gatewayTo(instance);
    const [reply] = (await once(send({ port, path: '/greeter/' }).end(), 'response')) as [IncomingMessage];
    end();
    expect(await text(reply)).toBe(body);
  });

  it('keeps its trailers', async () => {
    const instance = createHttpServer((_, response) => {
      response.write('body');
      response.addTrailers({ 'x-checksum': '1' });
      response.end();
    });
    const { port } = await gatewayTo(instance);
    const [reply] = (await once(send({ port, path: '/greeter/' }).end(), 'response')) as [IncomingMessage];
    await text(reply);
    expect(reply.trailers).toEqual({ 'x-checksum': '1' });
  });

  it('is rejected if its Content-Length headers conflict', async () => {
    const gateway = await gatewayTo(
      answersAtOnce('HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\nok', false),
    );
    expect((await answerTo(send({ port: gateway.port, path: '/greeter/' }).end()))[0]).toBe(502);
  });
});

describe('a request that offers an HTTP version upgrade', () => {
  it.each(['/greeter/x', '/register'])('is handled normally by %s, with its method and body', async (path) => {
    const instance = createHttpServer((request, response) => {
      response.setHeader('x-method', request.method ?? '');
      request.pipe(response);
    });
    const { port } = await gatewayTo(instance);
    const socket = connect(port, '127.0.0.1');
    cleanUp(() => socket.destroy());
    const offer = 'Connection: Upgrade, HTTP2-Settings, close\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQ';
    socket.write(`POST ${path} HTTP/1.1\r\nHost: a\r\n${offer}\r\nContent-Length: 8\r\n\r\nthe `);
    socket.write('body');
    const reply = await text(socket);
    expect(reply).toMatch(/^HTTP\/1.1 200 OK\r\n/);
    expect(reply).toContain(path === '/register' ? '{"route":"register"}' : 'the body');
    if (path !== '/register') expect(reply).toContain('x-method: POST');
  });
});

describe('a protocol upgrade', () => {
  it('keeps the request method and body', async () => {
    const instance = createHttpServer().on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      socket.write('HTTP/1.1 101 Switching\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n');
      socket.write(`${request.method} `);
      request.pipe(socket, { end: false });
      request.once('end', () => socket.write(head, () => socket.pipe(socket)));
    });
    const { port, server } = await gatewayTo(instance);
    const socket = connect(port, '127.0.0.1');
    cleanUp(() => socket.destroy());
    const head =
      'POST /greeter/exec HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 8\r\n\r\n';
    socket.write(`${head}the `);
    await once(server, 'upgrade');
    socket.end('body, then the rest');
    expect(await text(socket)).toMatch(/^HTTP\/1.1 101 [^]*\r\n\r\nPOST the body, then the rest$/);
  });
});

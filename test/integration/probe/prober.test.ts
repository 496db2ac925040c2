import { createServer as createHttpServer, type RequestListener } from 'node:http';
import {
  constants,
  createServer as createHttp2Server,
  type ServerHttp2Stream,
  type IncomingHttpHeaders,
} from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import { createServer, isIP, type Server as NetServer, Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { afterEach, beforeAll, describe, expect, it } from 'vitest';
import { assertEqual } from '../../../src/base/assert.ts';
import { issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { HealthService } from '../../../src/frontends/grpc/health-service.ts';
import { Prober, type ProberOptions } from '../../../src/registry/probe/prober.ts';
import type { LookUp } from '../../../src/core/transport/shared-lookups.ts';
import { probeTarget } from '../../kit/doubles/probe-target.ts';
import { QuietPort } from '../../kit/doubles/quiet-port.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';

const { CheckFailure } = rollcall.v1;
const passes = { failure: CheckFailure.CHECK_FAILURE_UNSPECIFIED };
const refused = { failure: CheckFailure.CHECK_FAILURE_REFUSED };
const timeout = { failure: CheckFailure.CHECK_FAILURE_TIMEOUT };
const unreachable = { failure: CheckFailure.CHECK_FAILURE_UNREACHABLE };
const nameless = { failure: CheckFailure.CHECK_FAILURE_NAME };
const tlsFails = { failure: CheckFailure.CHECK_FAILURE_TLS };
const nonsense = { failure: CheckFailure.CHECK_FAILURE_PROTOCOL };
const badStatus = { failure: CheckFailure.CHECK_FAILURE_STATUS };
/** The timeout for tests that expect to hit it. */
const shortMs = 100;

/** A lookup with this result. */
const names = (...addresses: readonly string[]): Pick<ProberOptions, 'lookUp'> => ({
  lookUp: (_name, respond) =>
    respond(
      null,
      addresses.map((address) => ({ address, family: isIP(address) })),
    ),
});
const failing = (code: string): Error => Object.assign(new Error(code), { code });

const open = new Set<Socket>();
let certificate = { cert: '', key: '' };

beforeAll(async () => {
  const authority = await createCa('Nobody knows it', Date.now());
  const names = { name: 'web', uri: 'rollcall://client/web', hosts: ['another.example'], nowMs: Date.now() };
  const issued = await issue(authority, names);
  certificate = { cert: issued.certificate, key: issued.key };
});

// Each probe closes its socket, whatever the server does.
afterEach(() => eventually(() => assertEqual(open.size, 0, 'open sockets')));

function serve(server: NetServer): Promise<number> {
  server.on('connection', (socket: Socket) => {
    open.add(socket);
    socket.on('error', () => undefined).on('close', () => open.delete(socket));
  });
  return listen(server);
}

/** Listens on a port and passes each connection to `onSocket`. */
const port = (onSocket: (socket: Socket) => void): Promise<number> =>
  serve(createServer((socket) => onSocket(socket.resume())));
const http = (respond: RequestListener): Promise<number> => serve(createHttpServer(respond));

function prober(options: Partial<ProberOptions> = {}): Prober {
  return new Prober({ listeners: () => [], allowsLoopback: true, networks: [], ...options });
}

type Some = Parameters<typeof probeTarget>[0];

const probe = (some: Some, options?: Partial<ProberOptions>) => prober(options).probe(probeTarget(some));

describe('a probe over TCP', () => {
  it('passes if the port accepts a connection', async () => {
    expect(await probe({ kind: 'tcp', port: await port(() => undefined) })).toEqual(passes);
    expect(await probe({ kind: 'tcp', port: await port((socket) => socket.destroy()) })).toEqual(passes);
  });

  it('reports why the connection failed', async () => {
    expect(await probe({ kind: 'tcp', port: await closedPort() })).toEqual(refused);
    const off = await QuietPort.off();
    const offPort = Number(off.address.split(':')[1]);
    expect(await probe({ kind: 'tcp', port: offPort, timeoutMs: shortMs })).toEqual(timeout);
  });

  it('is inconclusive after a local error', async () => {
    const dial = (code: string) => ({ dial: () => new Socket().destroy(failing(code)) });
    expect(await probe({ kind: 'tcp', port: 1 }, dial('EHOSTUNREACH'))).toEqual(unreachable);
    expect(await probe({ kind: 'tcp', port: 1 }, dial('EMFILE'))).toEqual({ unknown: 'cannot connect: EMFILE' });
  });
});

describe('a host probe', () => {
  it('passes on any response', async () => {
    expect(await probe({ kind: 'host', port: await port(() => undefined) })).toEqual(passes);
    expect(await probe({ kind: 'host', port: await closedPort() })).toEqual(passes);
    const dial: ProberOptions['dial'] = (address) =>
      address === '10.0.0.1' ? new Socket().destroy(failing('ECONNREFUSED')) : new Socket();
    const web = { kind: 'host', port: 1, address: 'web.example' } as const;
    expect(await probe(web, { ...names('10.0.0.1', '10.0.0.2'), dial })).toEqual(passes);
  });

  it('fails on a timeout or an unreachable host', async () => {
    const dial = (code: string) => ({ dial: () => new Socket().destroy(failing(code)) });
    expect(await probe({ kind: 'host', port: 1 }, dial('EHOSTUNREACH'))).toEqual(unreachable);
    expect(await probe({ kind: 'host', port: 1, timeoutMs: shortMs }, { dial: () => new Socket() })).toEqual(timeout);
  });
});

describe('a probe over HTTP', () => {
  it('passes from 200 to 399, and follows no redirect', async () => {
    const paths: string[] = [];
    const at = await http(({ url = '' }, response) => {
      paths.push(url);
      response.writeHead(Number(url.slice(1)), { location: '/500' }).end('well');
    });
    const results = await Promise.all(
      [200, 204, 302, 399, 400, 404, 503].map((status) => probe({ kind: 'http', port: at, path: `/${status}` })),
    );
    const failing = [400, 404, 503].map((httpStatus) => ({ httpStatus, ...badStatus }));
    expect(results).toEqual([passes, passes, passes, passes, ...failing]);
    expect(paths).toHaveLength(7);
  });

  it('sends a well-formed request for any path', async () => {
    const seen: unknown[] = [];
    const at = await http(({ method, url, headers }, response) => {
      seen.push([method, url, headers.host]);
      response.end();
    });
    await probe({ kind: 'http', port: at, path: '/healthz?full=1' });
    await probe({ kind: 'http', port: at, address: 'web.example', path: 'a b\r\nx: ü' }, names('127.0.0.1'));
    await probe({ kind: 'http', port: at, host: 'shop.example' });
    expect(seen).toEqual([
      ['GET', '/healthz?full=1', `127.0.0.1:${at}`],
      ['GET', '/a%20b%0d%0ax:%20%c3%bc', `web.example:${at}`],
      ['GET', '/', `shop.example:${at}`],
    ]);
  });

  it('sends the method, headers and body of the check', async () => {
    const seen: unknown[] = [];
    const at = await http((request, response) => {
      const { headers, method } = request;
      let body = '';
      request.setEncoding('utf8').on('data', (part: string) => {
        body += part;
      });
      request.on('end', () => {
        seen.push({ method, body, ...headers });
        response.end();
      });
    });
    const shop = { kind: 'http', port: at, host: 'shop.example' } as const;
    const headers = [
      ['X-Token', 'a "b": c'] as const,
      ['accept', 'text/plain'] as const,
      ['User-Agent', 'Go'] as const,
    ];
    expect(await probe({ ...shop, method: 'POST', headers, body: 'ä\r\n\r\nGET / HTTP/1.1' })).toEqual(passes);
    expect(await probe({ ...shop, method: 'PUT' })).toEqual(passes);
    expect(await probe({ ...shop, method: 'HEAD' })).toEqual(passes);
    const host = `shop.example:${at}`;
    const own = { host, connection: 'close', accept: '*/*', 'user-agent': 'rollcall-check', body: '' };
    expect(seen).toEqual([
      {
        method: 'POST',
        body: 'ä\r\n\r\nGET / HTTP/1.1',
        host,
        connection: 'close',
        accept: 'text/plain',
        'user-agent': 'Go',
        'x-token': 'a "b": c',
        'content-length': '20',
      },
      { ...own, method: 'PUT', 'content-length': '0' },
      { ...own, method: 'HEAD' },
    ]);
  });

  it('skips interim responses, and waits for a complete status line', async () => {
    const pieces = [
      'HTT',
      'P/1.1 103 Early Hints\r\nlink: </a>\r\n',
      '\r\nHTTP/1.1 100 Continue\r\n\r\nHTTP/1.0 20',
      '0\r\n',
    ];
    const at = await port((socket) => {
      for (const [i, piece] of pieces.entries()) setTimeout(() => socket.write(piece), 5 * i);
    });
    expect(await probe({ kind: 'http', port: at })).toEqual(passes);
  });

  it('reports a protocol failure for a non-HTTP or empty response', async () => {
    const responses = [
      'SSH-2.0-OpenSSH_9.6\r\n',
      '+OK\r\n',
      'HTTP/1.1 OK fine\r\n\r\n',
      'HTTP/2 200\r\n\r\n',
      'HTTP/1.1 2',
      '',
    ];
    for (const response of responses) {
      const at = await port((socket) => socket.end(response));
      expect([response, await probe({ kind: 'http', port: at })]).toEqual([response, nonsense]);
    }
    const greeting = await port((socket) => socket.write('+OK\r\n'));
    expect(await probe({ kind: 'http', port: greeting })).toEqual(nonsense);
    const resetting = await port((socket) => socket.resetAndDestroy());
    expect(await probe({ kind: 'http', port: resetting })).toEqual(nonsense);
  });

  it('enforces the timeout and the size limit', async () => {
    const silent = await port(() => undefined);
    expect(await probe({ kind: 'http', port: silent, timeoutMs: shortMs })).toEqual(timeout);
    const interim = await port((socket) => {
      const more = (): void => {
        if (!socket.destroyed) socket.write('HTTP/1.1 100 Continue\r\n\r\n'.repeat(100), () => setImmediate(more));
      };
      more();
    });
    expect(await probe({ kind: 'http', port: interim })).toEqual(nonsense);
    const endless = await http((_request, response) => {
      const more = (): void => {
        if (!response.destroyed) response.write('x'.repeat(100_000), () => setImmediate(more));
      };
      more();
    });
    expect(await probe({ kind: 'http', port: endless })).toEqual(passes);
  });
});

describe('a probe over TLS', () => {
  it('sends the host name by SNI', async () => {
    const asked: string[] = [];
    const SNICallback = (name: string, done: (error: null) => void): void => {
      asked.push(name);
      done(null);
    };
    const at = await serve(createHttpsServer({ ...certificate, SNICallback }, (_, response) => response.end()));
    const shop = { kind: 'http', port: at, tls: true, host: 'shop.example' } as const;
    expect(await probe(shop)).toEqual(passes);
    expect(await probe({ ...shop, tlsName: 'cart.example' })).toEqual(passes);
    expect(asked).toEqual(['shop.example', 'cart.example']);
  });

  it('passes with any certificate', async () => {
    const at = await serve(createHttpsServer(certificate, (_request, response) => response.end()));
    expect(await probe({ kind: 'http', port: at, tls: true })).toEqual(passes);
  });

  it('reports a TLS failure if the handshake fails or a client certificate is required', async () => {
    const plain = await http((_request, response) => response.end());
    expect(await probe({ kind: 'http', port: plain, tls: true })).toEqual(tlsFails);
    const closing = await port((socket) => socket.once('data', () => socket.destroy()));
    expect(await probe({ kind: 'http', port: closing, tls: true })).toEqual(tlsFails);
    const strict = createTlsServer({ ...certificate, requestCert: true, rejectUnauthorized: true });
    strict.on('tlsClientError', () => undefined);
    expect(await probe({ kind: 'http', port: await serve(strict), tls: true })).toEqual(tlsFails);
  });

  it('times out if the server is silent', async () => {
    const silent = await port(() => undefined);
    expect(await probe({ kind: 'http', port: silent, tls: true, timeoutMs: shortMs })).toEqual(timeout);
    expect(await probe({ kind: 'grpc', port: silent, tls: true, timeoutMs: shortMs })).toEqual(timeout);
  });
});

/** A server that has the standard health service, or no service at all. */
async function grpc(health: HealthService | undefined, tls = false): Promise<number> {
  const server = new Server();
  if (health !== undefined) server.addService(health.definition, health.implementation);
  cleanUp(() => server.forceShutdown());
  const { cert, key } = certificate;
  const pair = { cert_chain: Buffer.from(cert), private_key: Buffer.from(key) };
  const credentials = tls ? ServerCredentials.createSsl(null, [pair]) : ServerCredentials.createInsecure();
  return new Promise((resolve, reject) =>
    server.bindAsync('127.0.0.1:0', credentials, (error, bound) => (error === null ? resolve(bound) : reject(error))),
  );
}

describe('a probe over gRPC', () => {
  it.each([false, true])('passes if the service is SERVING (TLS: %s)', async (tls) => {
    const health = new HealthService(['shop.v1.Cart']);
    const at = await grpc(health, tls);
    const ask = (grpcService: string) => probe({ kind: 'grpc', port: at, grpcService, tls });
    expect(await ask('')).toEqual(badStatus);
    health.setServing(true);
    expect(await ask('')).toEqual(passes);
    expect(await ask('shop.v1.Cart')).toEqual(passes);
    expect(await ask('unknown')).toEqual(badStatus);
  });

  it('speaks HTTP/2 as servers expect it', async () => {
    const seen: unknown[] = [];
    const server = createHttp2Server({ paddingStrategy: constants.PADDING_STRATEGY_MAX });
    server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      seen.push(headers[':method'], headers[':path'], headers[':authority'], headers['content-type'], headers.te);
      // Responds in pieces, and only after the client has acknowledged a ping.
      stream.session?.ping(() => {
        stream.respond({ ':status': 200, 'content-type': 'application/grpc+proto' });
        stream.write(Buffer.of(0, 0, 0));
        setTimeout(() => stream.end(Buffer.of(0, 2, 8, 1)), 5);
      });
    });
    const address = `${'web.'.repeat(50)}example`;
    const at = await serve(server);
    expect(await probe({ kind: 'grpc', port: at, address }, names('127.0.0.1'))).toEqual(passes);
    const path = '/grpc.health.v1.Health/Check';
    expect(seen).toEqual(['POST', path, `${address}:${at}`, 'application/grpc', 'trailers']);
  });

  it('reports a status failure if the server has no health service', async () => {
    expect(await probe({ kind: 'grpc', port: await grpc(undefined) })).toEqual(badStatus);
  });

  it('reports a protocol failure for a non-gRPC response', async () => {
    expect(await probe({ kind: 'grpc', port: await http((_request, response) => response.end()) })).toEqual(nonsense);
    expect(await probe({ kind: 'grpc', port: await port((socket) => socket.end()) })).toEqual(nonsense);
    const responses: ((stream: ServerHttp2Stream) => void)[] = [
      (stream) => {
        stream.respond({ ':status': 200, 'content-type': 'text/html' });
        stream.end('<p>');
      },
      (stream) => {
        stream.respond({ ':status': 200, 'content-type': 'application/grpc' });
        stream.end('no message');
      },
      (stream) => {
        stream.respond({ ':status': 200, 'content-type': 'application/grpc' });
        const more = (): void => {
          if (!stream.destroyed) stream.write('x'.repeat(1_000), () => setImmediate(more));
        };
        more();
      },
      (stream) => stream.close(2),
      (stream) => stream.session?.destroy(),
    ];
    for (const respond of responses) {
      const server = createHttp2Server().on('stream', (stream: ServerHttp2Stream) =>
        respond(stream.on('error', () => undefined)),
      );
      expect([respond, await probe({ kind: 'grpc', port: await serve(server) })]).toEqual([respond, nonsense]);
    }
  });

  it('enforces the timeout and the size limit', async () => {
    const silent = await port(() => undefined);
    expect(await probe({ kind: 'grpc', port: silent, timeoutMs: shortMs })).toEqual(timeout);
    const settings = Buffer.of(0, 0, 0, 4, 0, 0, 0, 0, 0);
    const endless = await port((socket) => {
      const more = (): void => {
        if (!socket.destroyed)
          socket.write(Buffer.concat(Array<Buffer>(1_000).fill(settings)), () => setImmediate(more));
      };
      more();
    });
    expect(await probe({ kind: 'grpc', port: endless })).toEqual(nonsense);
    const mute = await serve(
      createHttp2Server().on('stream', (stream: ServerHttp2Stream) => stream.on('error', () => undefined)),
    );
    expect(await probe({ kind: 'grpc', port: mute, timeoutMs: shortMs })).toEqual(timeout);
  });
});

describe('a probe of a name', () => {
  it('tries the permitted addresses in turn', async () => {
    const at = await http((_request, response) => response.end());
    const web = { kind: 'http', port: at, address: 'web.example' } as const;
    const dialled: string[] = [];
    // Nobody answers at 10.0.0.3.
    const silent = new Socket();
    const dial: ProberOptions['dial'] = (address) => {
      dialled.push(address);
      const code = { '10.0.0.1': 'ECONNREFUSED', '10.0.0.2': 'EHOSTUNREACH' }[address];
      if (code !== undefined) return new Socket().destroy(failing(code));
      return address === '127.0.0.1' ? new Socket().connect(at, address) : silent;
    };
    const found = names('10.0.0.1', '169.254.169.254', '10.0.0.2', '10.0.0.3', '127.0.0.1');
    const result = probe({ ...web, timeoutMs: 3_600_000 }, { ...found, dial });
    await expect.poll(() => silent.timeout).toBeGreaterThan(0);
    // It shares the remaining time with the last address.
    expect(silent.timeout).toBeLessThanOrEqual(1_800_000);
    silent.emit('timeout');
    expect(await result).toEqual(passes);
    expect(dialled).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.3', '127.0.0.1']);
    expect(await probe(web, { ...names('10.0.0.1', '10.0.0.2'), dial })).toEqual(refused);
    expect(await probe(web, { ...names('10.0.0.2', '10.0.0.1'), dial })).toEqual(refused);
    expect(await probe(web, { ...names('169.254.169.254'), dial })).toEqual({ refused: 'link-local address' });
  });

  it('fails if it has no address', async () => {
    const lookUp: LookUp = (_name, respond) => respond(failing('ENOTFOUND'), []);
    expect(await probe({ kind: 'tcp', port: 1, address: 'gone.example' }, { lookUp })).toEqual(nameless);
  });

  it('is inconclusive if DNS does not respond', async () => {
    const target = { kind: 'tcp', port: 1, address: 'web.example', timeoutMs: shortMs } as const;
    const lookUp: LookUp = (_name, respond) => respond(failing('EAI_AGAIN'), []);
    expect(await probe(target, { lookUp })).toEqual({ unknown: expect.any(String) });
    expect(await probe(target, { lookUp: () => undefined })).toEqual({
      unknown: expect.any(String),
    });
  });
});

describe('a prober', () => {
  it('closes the socket of an aborted probe', async () => {
    const aborting = new AbortController();
    const at = await port(() => aborting.abort());
    const aborted = { unknown: 'aborted' };
    expect(await prober().probe(probeTarget({ kind: 'http', port: at }), aborting.signal)).toEqual(aborted);
    expect(await prober().probe(probeTarget({ kind: 'http', port: at }), aborting.signal)).toEqual(aborted);
  });
});

import { request as httpRequest } from 'node:http';
import type { Socket } from 'node:net';
import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, describe, expect, it } from 'vitest';
import { RollcallError } from '../../../src/domain/errors.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import type { HealthReport } from '../../../src/frontends/http/health-report.ts';
import { unknownAgeMs } from '../../../src/core/replica/serving/freshness.ts';
import { applyLagEntriesMax, healthOf, isReady } from '../../../src/frontends/http/health-report.ts';
import type { HttpLimits } from '../../../src/daemon/http/http-server.ts';
import { HttpServer, httpLimits } from '../../../src/daemon/http/http-server.ts';
import { operatingRoutes } from '../../../src/daemon/http/operating-routes.ts';
import { type Route, textType } from '../../../src/daemon/http/routes.ts';
import { readBody } from '../../../src/frontends/http/request-body.ts';
import { sampleStatus } from '../../kit/doubles/grpc-harness.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

const { replica } = sampleStatus;
const errors: unknown[] = [];
let server: HttpServer;
let port: number;
let report: HealthReport = healthOf(replica);
let scrapes = 0;
let text: () => Promise<string> = async () => 'rollcall_up 1\n';

/** Number of body chunks produced. */
let pieces = 0;
const pieceUnits = 100_000;
const streamed: Route = {
  path: '/streamed',
  text: 'many pieces',
  respond: () => ({ status: 200, contentType: textType, body: manyPieces(300) }),
};

async function* manyPieces(count: number): AsyncGenerator<string> {
  for (let i = 0; i < count; i++) {
    pieces += 1;
    yield 'x'.repeat(pieceUnits);
  }
}

let rejection = new RollcallError('NOT_SERVING', 'starting', { retryAfterMs: 1_200 });
const refused: Route = {
  path: '/refused',
  text: 'nothing',
  respond: () => {
    throw rejection;
  },
};

const small: Route = {
  path: '/small',
  text: 'a body of 1 KB',
  methods: ['PUT'],
  respond: async (request) => {
    const status = await readBody(request, 1_000, () => new Error()).then(
      () => 200,
      () => 413,
    );
    return { status, contentType: textType, body: '' };
  },
};

let upload: Promise<unknown> | undefined;
const uploaded: Route = {
  ...small,
  path: '/upload',
  respond: async (request) => {
    await (upload = readBody(request, 1_000, () => new Error()));
    return { status: 200, contentType: textType, body: '' };
  },
};

async function start(limits: Partial<HttpLimits> = {}): Promise<void> {
  errors.length = 0;
  scrapes = 0;
  const metrics = {
    contentType: 'text/plain; version=0.0.4',
    text: () => {
      scrapes += 1;
      return text();
    },
  };
  server = new HttpServer({
    routes: [...operatingRoutes({ metrics, health: () => report }), streamed, refused, small, uploaded],
    clock: new SystemClock(),
    limits: { ...httpLimits, ...limits },
    onError: (error) => errors.push(error),
    quotas: new Quotas(),
  });
  port = await server.start('127.0.0.1', 0);
}

afterEach(() => server.stop(100));

interface Answer {
  readonly status: number;
  readonly headers: NodeJS.Dict<string | string[]>;
  readonly body: string;
}

function ask(path: string, method = 'GET', headers: Record<string, string> = {}): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const sent = httpRequest({ host: '127.0.0.1', port, path, method, headers, agent: false }, (response) => {
      let body = '';
      response.setEncoding('utf8').on('data', (chunk: string) => (body += chunk));
      response.on('end', () => resolve({ status: response.statusCode ?? 0, headers: response.headers, body }));
    });
    sent.on('error', reject).end();
  });
}

async function rawSocket(): Promise<{ readonly socket: Socket; closed: boolean; received: string }> {
  const peer = { socket: connect(port, '127.0.0.1'), closed: false, received: '' };
  peer.socket.on('error', () => undefined).on('close', () => (peer.closed = true));
  peer.socket.setEncoding('latin1').on('data', (chunk: string) => (peer.received += chunk));
  await new Promise((resolve) => peer.socket.once('connect', resolve));
  return peer;
}

describe('the HTTP port', () => {
  it('reports no internal error if a client leaves during its upload', async () => {
    await start();
    const { socket } = await rawSocket();
    socket.write('PUT /upload HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\nhalf');
    await expect.poll(() => upload !== undefined).toBe(true);
    socket.destroy();
    await expect(upload).rejects.toThrow('aborted');
    await ask('/metrics');
    expect(errors).toEqual([]);
  });

  it('serves metrics, health and liveness', async () => {
    await start();
    const metrics = await ask('/metrics');
    expect(metrics).toMatchObject({ status: 200, body: 'rollcall_up 1\n' });
    expect(metrics.headers['content-type']).toBe('text/plain; version=0.0.4');
    expect(await ask('/livez?x=1')).toMatchObject({ status: 200, body: '{"status":"live"}\n' });
    const health = await ask('/healthz');
    expect(health.status).toBe(200);
    expect(JSON.parse(health.body)).toEqual({
      status: 'serving',
      message: 'serving',
      member: 'a',
      role: 'leader',
      leader: 'a',
      term: 4,
      revision: 7,
      commit: 10,
      applied: 9,
    });
  });

  it('returns 503 with a reason while the member is not serving', async () => {
    await start();
    report = healthOf({ ...replica, phase: 'forming', waitingFor: 'b, c' });
    const health = await ask('/healthz');
    expect(health.status).toBe(503);
    expect(JSON.parse(health.body)).toMatchObject({
      status: 'not-serving',
      reason: 'forming',
      message: 'waits for b, c',
    });
    expect((await ask('/livez')).status).toBe(200);
    report = healthOf(replica);
  });

  it.each([
    ['/small', 5_000_000, '413', 'keep-alive'],
    ['/metrics', 5_000_000, '405', 'close'],
    ['/small', 70_000_000, '413', 'close'],
  ])('responds at %s to a client that reads only after sending %i bytes', async (path, bytes, status, connection) => {
    await start();
    const peer = await rawSocket();
    peer.socket.pause().write(`PUT ${path} HTTP/1.1\r\nHost: a\r\nContent-Length: ${bytes}\r\n\r\n`);
    expect(await new Promise((resolve) => peer.socket.write(Buffer.alloc(bytes), resolve))).toBeFalsy();
    peer.socket.resume();
    await expect.poll(() => peer.received).toContain(`HTTP/1.1 ${status}`);
    // A busy machine may exceed the time for discarding.
    if (connection === 'keep-alive' && !/connection: close/i.test(peer.received)) {
      peer.socket.write('GET /livez HTTP/1.1\r\nHost: a\r\n\r\n');
      await expect.poll(() => peer.received).toContain('"live"');
    } else await expect.poll(() => peer.closed).toBe(true);
    peer.socket.destroy();
  });

  it('serves HEAD without a body, and rejects methods other than GET and HEAD', async () => {
    await start();
    const head = await ask('/metrics', 'HEAD');
    expect(head).toMatchObject({ status: 200, body: '' });
    expect(head.headers['content-length']).toBe('14');
    for (const method of ['POST', 'PUT', 'DELETE', 'OPTIONS', 'PATCH', 'TRACE']) {
      const response = await ask('/metrics', method);
      expect(response).toMatchObject({ status: 405, body: 'Use GET or HEAD.\n' });
      expect(response.headers['allow']).toBe('GET, HEAD');
    }
    expect(scrapes).toBe(1);
  });

  it.each(['/', '/metrics/', '/healthz/x', '/../metrics', '/%6detrics', '//metrics'])(
    'lists the available paths in the 404 for %s',
    async (path) => {
      await start();
      const response = await ask(path);
      expect(response.status).toBe(404);
      expect(response.body).toMatch(/\/metrics .*\n.*\/healthz .*\n.*\/livez/);
    },
  );

  it('shares one scrape among concurrent requests', async () => {
    await start();
    let release: (body: string) => void = () => undefined;
    text = () => new Promise((resolve) => (release = resolve));
    const responses = Promise.all([ask('/metrics'), ask('/metrics'), ask('/metrics')]);
    await until(() => scrapes === 1, 'the scrape has begun');
    for (let turn = 0; turn < 20; turn++) await nextTurn();
    release('x 1\n');
    text = async () => 'y 1\n';
    const bodies = (await responses).map(({ body }) => body);
    expect(bodies[0]).toBe('x 1\n');
    expect(scrapes).toBeLessThanOrEqual(2);
  });

  it('reports a failed scrape to onError, and keeps serving', async () => {
    await start();
    text = async () => {
      throw new Error('broken');
    };
    expect(await ask('/metrics')).toMatchObject({ status: 500, body: expect.not.stringContaining('broken') });
    expect(errors).toEqual([new Error('broken')]);
    text = async () => 'rollcall_up 1\n';
    expect((await ask('/metrics')).status).toBe(200);
  });

  it('produces a response only as fast and as far as the client reads', async () => {
    await start();
    pieces = 0;
    const slow = await rawSocket();
    slow.socket.pause();
    slow.socket.write('GET /streamed HTTP/1.1\r\nHost: a\r\n\r\n');
    await until(() => pieces > 0, 'the answer has begun');
    let before = 0;
    await until(() => {
      const isStill = pieces === before;
      before = pieces;
      return isStill;
    }, 'nothing more is made');
    expect(pieces).toBeLessThan(200);
    slow.socket.destroy();
    pieces = 0;
    expect((await ask('/streamed')).body).toHaveLength(300 * pieceUnits);
    expect(pieces).toBe(300);
    expect(await ask('/streamed', 'HEAD')).toMatchObject({ status: 200, body: '' });
    expect(pieces).toBe(300);
    expect(errors).toEqual([]);
  });

  it.each([
    ['UNAUTHENTICATED', 401, { 'www-authenticate': 'Bearer' }],
    ['PERMISSION_DENIED', 403, {}],
    ['OVERLOADED', 429, { 'retry-after': '2' }],
    ['NOT_SERVING', 503, { 'retry-after': '2' }],
  ] as const)('rejects %s with status %i and the reason', async (reason, status, headers) => {
    await start();
    rejection = new RollcallError(reason, 'because', 'retry-after' in headers ? { retryAfterMs: 1_200 } : {});
    expect(await ask('/refused')).toMatchObject({ status, headers, body: 'because\n' });
    expect(errors).toEqual([]);
  });

  it('closes a connection whose headers are slow', async () => {
    await start({ headersTimeoutMs: 100, requestTimeoutMs: 100 });
    const slow = await rawSocket();
    slow.socket.write('GET /livez HTTP/1.1\r\nHost: a\r\nX-A: ');
    await until(() => slow.closed, 'the slow one is cut');
    expect(slow.received).toMatch(/^HTTP\/1\.1 408 |^$/);
    expect(errors).toEqual([]);
  });

  it('rejects long headers and too many connections', async () => {
    await start({ connectionsMax: 3 });
    const long = await rawSocket();
    long.socket.write(`GET /livez HTTP/1.1\r\nHost: a\r\nX-A: ${'x'.repeat(10_000)}\r\n\r\n`);
    await until(() => long.closed, 'the long one is refused');
    expect(long.received).toMatch(/^HTTP\/1\.1 431 /);
    const garbage = await rawSocket();
    garbage.socket.write('\u0000\u0001\u0002 garbage\r\n\r\n');
    await until(() => garbage.closed, 'the garbage is refused');
    const held = await Promise.all([rawSocket(), rawSocket(), rawSocket()]);
    const fourth = await rawSocket();
    await until(() => fourth.closed, 'the fourth is refused');
    for (const { socket } of held) socket.end();
    await until(() => held.every(({ closed }) => closed), 'all are gone');
    expect((await ask('/livez')).status).toBe(200);
    expect(errors).toEqual([]);
  });

  it('closes an idle connection', async () => {
    await start({ socketTimeoutMs: 100 });
    const silent = await rawSocket();
    await until(() => silent.closed, 'it is cut');
    expect(silent.received).toBe('');
  });

  it('completes a call that takes longer than the idle timeout', async () => {
    await start({ socketTimeoutMs: 100 });
    let release: (body: string) => void = () => undefined;
    text = () => new Promise((resolve) => (release = resolve));
    // Until its request is read, a connection is idle and may rightly be closed.
    const scrape = (retries: number): Promise<Answer> =>
      ask('/metrics').catch((error: unknown) => {
        if (scrapes > 0 || retries === 0) throw error;
        return scrape(retries - 1);
      });
    const response = scrape(5);
    await until(() => scrapes === 1, 'the call has begun');
    const silent = await rawSocket();
    await until(() => silent.closed, 'a silent connection is cut');
    release('x 1\n');
    expect(await response).toMatchObject({ status: 200, body: 'x 1\n' });
    text = async () => 'rollcall_up 1\n';
  });

  it('closes a stuck request after the grace period', async () => {
    await start({ socketTimeoutMs: 3_600_000, requestTimeoutMs: 3_600_000 });
    text = () => new Promise(() => undefined);
    const stuck = ask('/metrics').catch((error: unknown) => error);
    await until(() => scrapes === 1, 'the scrape has begun');
    await server.stop(100);
    expect(await stuck).toBeInstanceOf(Error);
    text = async () => 'rollcall_up 1\n';
    await start();
  });
});

it.each([
  ['serves', {}, 0, true],
  ['has lost its leader', { leader: '' }, 60_000, true],
  ['has heard no leader since its start', { leader: '' }, unknownAgeMs, false],
  ['is fenced', { fenced: true }, 0, false],
] as const)('reports readiness for a member that %s', (_name, change, ageMs, expected) => {
  expect(isReady(healthOf({ ...replica, ...change }), ageMs)).toBe(expected);
});

describe('healthOf', () => {
  it.each([
    ['serving', {}, undefined],
    ['forming', { phase: 'forming' }, 'forming'],
    ['starting', { phase: 'starting' }, 'starting'],
    ['stopping', { phase: 'stopping' }, 'stopping'],
    ['failed', { phase: 'failed' }, 'failed'],
    ['fenced', { fenced: true }, 'fenced'],
    ['in repair', { waitingFor: 'its state' }, 'repairing'],
    ['without a leader', { leader: '' }, 'no-leader'],
    ['behind by the bound', { commit: applyLagEntriesMax + 9 }, undefined],
    ['behind by more', { commit: applyLagEntriesMax + 10 }, 'apply-lag'],
  ] as const)('describes a member that is %s', (_name, change, reason) => {
    const health = healthOf({ ...replica, ...change });
    expect(health.serving).toBe(reason === undefined);
    expect(health.reason).toBe(reason);
    expect(health.message).not.toBe('');
  });
});

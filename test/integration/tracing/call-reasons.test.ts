// The library and the gateway against the reasons that all libraries share.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import {
  connect,
  constants,
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import type { Server, Socket } from 'node:net';
import * as grpc from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../../src/base/clock.ts';
import { register } from '../../../src/client/grpc.ts';
import type { Outcome } from '../../../src/client/index.ts';
import { errorReasons, reasonCounts, rejectionReasons } from '../../../src/domain/call-reasons.ts';
import { bucketOf } from '../../../src/domain/latency.ts';
import { VirtualClock } from '../../kit/cluster/virtual-clock.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { listen, serveHttp } from '../../kit/fixtures/servers.ts';
import { until, waitTimeoutMs } from '../../kit/fixtures/waiting.ts';
import { certificateOf, IdentityDirectory, newRoot } from '../../kit/support/client/identities.ts';
import { newClient } from '../../kit/support/client/new-client.ts';
import { RuleMember, TestRelay } from '../../kit/support/client/ruled-service.ts';
import { startGateway } from '../../kit/support/gateway/whole-gateway.ts';
import { paceTime } from '../../kit/support/paced-time.ts';

const vectors = JSON.parse(readFileSync(new URL('../../golden/call-reasons.json', import.meta.url), 'utf8')) as {
  readonly http: { status: number; reason: string }[];
  readonly grpc: { status: number; reason: string }[];
  readonly situations: { situation: string; reason: string; counts?: string }[];
};
const [root, foreign] = [await newRoot('root'), await newRoot('foreign')];
const own = await certificateOf(root, 'shop');
const certificates: Record<string, (() => ReturnType<typeof certificateOf>) | undefined> = {
  'untrusted-certificate': () => certificateOf(foreign, 'web'),
  'expired-certificate': () => certificateOf(root, 'web', 'expired'),
  'wrong-identity': () => certificateOf(root, 'pay'),
};

const endlessBodies = ['body-not-in-time', 'event-stream-not-in-time', 'event-stream-cancelled'];

type Protocol = 'http' | 'grpc';

/** Responds with the status in the path, or as the situation there says. Emits `hang` if it does not respond. */
function backend(protocol: Protocol): Server {
  const sockets: Socket[] = [];
  const server = protocol === 'http' ? createServer() : createHttp2Server();
  const drop = (): void => sockets.forEach((socket) => socket.end());
  const fail = (path: string, beginBody: (sent: () => void) => void): void => {
    if (path === 'closed-before-response') drop();
    else if (path === 'reset') sockets.forEach((socket) => socket.resetAndDestroy());
    else if (path === 'broken-body') beginBody(() => void setImmediate(drop));
    else if (endlessBodies.includes(path)) beginBody(() => undefined);
    else server.emit('hang');
  };
  server.on('connection', (socket: Socket) => sockets.push(socket));
  if (protocol === 'http') {
    return (server as ReturnType<typeof createServer>).on('request', ({ url = '' }, response) => {
      if (url.startsWith('/event-stream')) response.setHeader('content-type', 'Text/Event-Stream; charset=utf-8');
      if (Number(url.slice(1))) response.writeHead(Number(url.slice(1))).end();
      else if (url.endsWith('complete')) response.write('part', () => setTimeout(() => response.end(), 500));
      else fail(url.slice(1), (sent) => response.write('part', sent));
    });
  }
  return (server as ReturnType<typeof createHttp2Server>).on(
    'stream',
    (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      const path = String(headers[':path']).replace('/test/', '');
      const head = { 'content-type': 'application/grpc' };
      stream.on('error', () => undefined).resume();
      if (/^\d+$/.test(path)) return stream.respond({ ...head, 'grpc-status': path }, { endStream: true });
      fail(path, (sent) => {
        stream.respond(head);
        stream.write(Buffer.alloc(5), sent);
      });
    },
  );
}

/** Sums of the reported counts, without zeros. */
async function reported({ digests }: RuleMember, calls: number): Promise<Record<string, number>> {
  const sums = (): Record<string, number> => {
    const all: Record<string, number> = {};
    for (const { calls: count, clientErrors, errors, latency, reasons } of digests) {
      const timed = latency?.counts?.reduce((sum: number, each) => sum + Number(each), 0);
      const named = reasonCounts.map((name) => [name, reasons?.[name]] as const);
      for (const [name, value] of [...Object.entries({ calls: count, clientErrors, errors, timed }), ...named]) {
        if (Number(value) > 0) all[name] = (all[name] ?? 0) + Number(value);
      }
    }
    return all;
  };
  await until(() => (sums()['calls'] ?? 0) >= calls);
  return sums();
}

/** The counts of one attempt for each of these reasons of the vectors. */
function countsOf(...reasons: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const each of reasons) {
    const reason = each.replace(/_(.)/, (_, letter: string) => letter.toUpperCase());
    const isError = errorReasons.some((name) => name === reason);
    const isRejection = rejectionReasons.some((name) => name === reason);
    for (const name of ['calls', reason, isError ? 'errors' : 'timed', isRejection ? 'clientErrors' : '']) {
      if (name !== '') counts[name] = (counts[name] ?? 0) + 1;
    }
  }
  return counts;
}

interface Limits {
  readonly timeoutMs?: number;
  readonly cancel?: Promise<unknown>;
}

const same = (bytes: Buffer): Buffer => bytes;
const retryPolicy = {
  maxAttempts: 2,
  initialBackoff: '0.01s',
  maxBackoff: '0.01s',
  backoffMultiplier: 1,
  retryableStatusCodes: ['UNAVAILABLE'],
};

/** `call` ignores its result. `close` sends the last report. */
async function callerOf(via: string, protocol: Protocol, member: RuleMember, timeoutMs = 60_000, clock?: Clock) {
  const { paths } = new IdentityDirectory().write(own, root);
  const settings = { anonymous: true, services: { web: { timeoutMs } }, identity: paths };
  const gateway = via === 'gateway' ? await startGateway(member.address, settings, clock) : undefined;
  const identity = { identity: paths.certificate, identityRoots: paths.roots };
  const client = gateway ? undefined : newClient({ servers: member.address, ...identity });
  if (client) register(grpc, client, via === 'library with a policy' ? { policy: 'random' } : {});
  const target = gateway ? `127.0.0.1:${gateway.port}` : 'rollcall:///web';
  const channel = new grpc.Client(target, grpc.credentials.createInsecure(), {
    'grpc.default_authority': 'web',
    'grpc.service_config': JSON.stringify({ methodConfig: [{ name: [{ service: 'retried' }], retryPolicy }] }),
  });
  cleanUp(() => channel.close());
  await until(() => member.follows >= (gateway ? 2 : 0));
  await member.set({});
  const call = async (path: string, { cancel, timeoutMs }: Limits = {}, service = 'test'): Promise<unknown> => {
    if (protocol === 'grpc') {
      // A call whose deadline expires before it has a connection is not reported.
      if (timeoutMs) await new Promise((resolve) => channel.waitForReady(Infinity, resolve));
      const options = timeoutMs ? { deadline: Date.now() + timeoutMs } : {};
      return new Promise((resolve) => {
        const sent = channel.makeUnaryRequest(`/${service}/${path}`, same, same, Buffer.alloc(0), options, resolve);
        void cancel?.then(() => sent.cancel());
      });
    }
    const caller = new AbortController();
    const { signal } = caller;
    void cancel?.then(() => caller.abort(timeoutMs ? new DOMException('', 'TimeoutError') : undefined));
    const sent = client
      ? client.fetch('web', `/${path}`, { signal })
      : fetch(`${gateway?.url}/web/${path}`, { signal });
    const read = (response: Response): Promise<string> => {
      const reason = path.endsWith('cancelled') ? undefined : new DOMException('', 'TimeoutError');
      if (endlessBodies.includes(path)) setImmediate(() => caller.abort(reason));
      return response.text();
    };
    return sent.then(read).catch(() => undefined);
  };
  const close = async (): Promise<void> => {
    await new Promise(setImmediate);
    channel.close();
    client?.close();
    await gateway?.gateway.stop(waitTimeoutMs);
  };
  return { call, close, port: gateway?.port };
}

describe.each<[string, Protocol]>([
  ['library', 'http'],
  ['library', 'grpc'],
  ['library with a policy', 'grpc'],
  ['gateway', 'http'],
  ['gateway', 'grpc'],
])('the %s over %s', (via, protocol) => {
  it('reports the reason of each status', async () => {
    const member = await RuleMember.start({ protocol, ports: [await listen(backend(protocol))] });
    const { call, close } = await callerOf(via, protocol, member);
    // Each status has another number of calls, so that no two mistakes cancel out.
    const calls = vectors[protocol].flatMap((row, i) => Array.from({ length: i + 1 }, () => row));
    for (const { status } of calls) await call(`${status}`);
    await close();
    expect(await reported(member, calls.length)).toEqual(countsOf(...calls.map(({ reason }) => reason)));
  });

  it.each<(typeof vectors.situations)[number]>([
    ...vectors.situations.filter(({ situation }) => protocol === 'http' || !situation.startsWith('event-stream')),
    { situation: 'wrong-identity', reason: 'tls' },
    { situation: 'reset', reason: 'no_connection' },
  ])('reports $situation as $reason', async ({ counts, reason, situation }) => {
    // After a pause of the process, the cancellation would be a timeout.
    if (situation === 'cancelled-early') paceTime();
    const server = backend(protocol);
    let port = situation === 'port-closed' ? await closedPort() : await listen(server);
    const certificate = await certificates[situation]?.();
    if (certificate) ({ port } = await TestRelay.start(port, certificate, root));
    const ports = situation === 'no-instance' ? [] : [port];
    const member = await RuleMember.start({ protocol, ports, mode: reason === 'tls' ? 'enforce' : undefined });
    // An expired deadline of gRPC is a timeout, also after the headers.
    const isLate = situation === 'no-response-in-time' || (situation === 'body-not-in-time' && protocol === 'grpc');
    const isOfGateway = isLate && via === 'gateway' && protocol === 'http';
    const { call, close } = await callerOf(via, protocol, member, isOfGateway ? 500 : undefined);
    // These end by a timer, and the others by the test once the request has arrived.
    const hasTimer = isOfGateway || (isLate && protocol === 'grpc');
    await call(situation, { timeoutMs: isLate ? 500 : 0, ...(!hasTimer && { cancel: once(server, 'hang') }) });
    await close();
    // A picker of grpc-js does not see whether the response has begun.
    const isHidden = situation === 'broken-body' && protocol === 'grpc' && via !== 'gateway';
    // To the gateway, a caller's timeout looks like a cancellation.
    const given = via === 'gateway' && situation.startsWith('event-stream') ? '' : reason;
    expect(await reported(member, 1)).toEqual(countsOf(isHidden ? 'no_connection' : isLate ? 'timeout' : given));
    await until(() => counts !== 'pauses' || member.digests.some(({ pauses }) => pauses?.counts?.join() === '1'));
  });

  it('reports the errors that were retried', async () => {
    const isChannel = protocol === 'grpc' && via !== 'gateway';
    const ports = [await closedPort(), await closedPort()];
    const member = await RuleMember.start({ protocol, ports: ports.slice(0, isChannel ? 1 : 2) });
    const { call, close } = await callerOf(via, protocol, member);
    await call('200', {}, isChannel ? 'retried' : 'test');
    await close();
    expect(await reported(member, 2)).toEqual({ calls: 2, errors: 2, noConnection: 2, retried: 1 });
  });
});

function grpcRequest(port: number | undefined, path: string, headers = {}) {
  const session = connect(`http://127.0.0.1:${port}`);
  cleanUp(() => session.destroy());
  const head = { ':method': 'POST', ':authority': 'web', ':path': `/test/${path}`, 'content-type': 'application/grpc' };
  return session.on('error', () => undefined).request({ ...head, ...headers });
}

it('the gateway reports the pause of a cancelled gRPC stream', async () => {
  const member = await RuleMember.start({ protocol: 'grpc', ports: [await listen(backend('grpc'))] });
  const clock = new VirtualClock();
  cleanUp(() => clock.stop());
  const { close, port } = await callerOf('gateway', 'grpc', member, undefined, clock);
  const stream = grpcRequest(port, 'event-stream-cancelled');
  await once(stream.resume(), 'data');
  await clock.advance(100);
  stream.close(constants.NGHTTP2_CANCEL);
  await close();
  expect(await reported(member, 1)).toEqual(countsOf(''));
  expect(member.digests.filter(({ pauses }) => pauses?.counts?.join() === '1')).toHaveLength(1);
});

it.each([
  ['1n', 'timeout'],
  ['1H', 'abandoned'],
])('the gateway reports the reset of a call with the grpc-timeout %s as %s', async (timeout, reason) => {
  paceTime();
  const server = backend('grpc');
  const member = await RuleMember.start({ protocol: 'grpc', ports: [await listen(server)] });
  const { close, port } = await callerOf('gateway', 'grpc', member);
  const stream = grpcRequest(port, 'hang', { 'grpc-timeout': timeout });
  await once(server, 'hang');
  stream.close(constants.NGHTTP2_CANCEL);
  await close();
  expect(await reported(member, 1)).toEqual(countsOf(reason));
});

it.each(['library', 'gateway'])('the %s reports a body that is still open, and counts its call once', async (via) => {
  const responses: ServerResponse[] = [];
  const port = await serveHttp((request, response) => {
    if (request.url === '/complete') return void response.end('all');
    responses.push(response);
    response.flushHeaders();
  });
  const member = await RuleMember.start({ ports: [port] });
  const clock = new VirtualClock();
  cleanUp(() => clock.stop());
  const client = newClient({ servers: member.address, clock });
  const gateway = via === 'gateway' ? await callerOf('gateway', 'http', member, undefined, clock) : undefined;
  const get = (path: string) =>
    gateway ? fetch(`http://127.0.0.1:${gateway.port}/web${path}`) : client.fetch('web', path);
  const unread = await get('/complete');
  const stalled = (await get('/stalled')).text();
  const open = () => member.digests.flatMap(({ openBodies }) => openBodies?.counts ?? []);
  await clock.advanceUntil(async () => expect(open()).not.toEqual([]), 1_000);
  expect(new Set(open())).toEqual(new Set([1]));
  expect(await reported(member, 2)).toEqual({ calls: 2, timed: 2 });
  responses[0]?.end('late');
  expect([await stalled, await unread.text()]).toEqual(['late', 'all']);
  const reports = member.digests.length;
  await clock.advanceUntil(async () => expect(member.digests.length).toBeGreaterThan(reports + 1), 1_000);
  expect(await reported(member, 2)).toEqual({ calls: 2, timed: 2 });
});

it('reports only the longest pause in a body', async () => {
  const responses: ServerResponse[] = [];
  const port = await serveHttp((_, response) => {
    responses.push(response);
    response.flushHeaders();
  });
  const member = await RuleMember.start({ ports: [port] });
  const clock = new ManualClock();
  const client = newClient({ servers: member.address, clock });
  const reader = (await client.fetch('web', '/')).body?.getReader();
  for (const ms of [100, 300, 200]) {
    clock.advance(ms);
    responses[0]?.write('part');
    await reader?.read();
  }
  await reader?.cancel();
  await new Promise(setImmediate);
  client.close();
  await reported(member, 1);
  expect(member.digests.flatMap(({ pauses }) => pauses ?? [])).toMatchObject([
    { first: bucketOf(300_000), counts: [1] },
  ]);
});

it.each<[string, Outcome[], string[]]>([
  ['counts again', [], ['', 'abandoned']],
  ['replaces a later success', [{}], ['', 'abandoned']],
  ['replaces no rejection', [{ rejected: true }], ['', 'rejected', 'abandoned']],
])('a body that is abandoned after its report %s', async (_, later, reasons) => {
  const member = await RuleMember.start({ ports: [1] });
  const client = newClient({ servers: member.address });
  const resolver = client.resolver('web');
  await resolver.ready();
  const first = resolver.pick();
  first.done();
  await reported(member, 1);
  for (const outcome of later) resolver.pick().done(outcome);
  first.bodyAbandoned?.();
  client.close();
  expect(await reported(member, reasons.length)).toEqual(countsOf(...reasons));
});

it.each<[Outcome, string, number?]>([
  [{}, ''],
  [{ failed: true }, 'noConnection'],
  [{ failed: true, erred: true }, 'serverError'],
  [{ failed: true, abandoned: true }, 'timeout'],
  [{ rejected: true }, 'rejected'],
  [{ abandoned: true }, 'abandoned', 800],
  [{ abandoned: true }, 'timeout', 1_000],
  [{ reason: 'abandoned' }, 'abandoned', 1_000],
  [{ reason: 'throttled' }, 'throttled'],
  [{ failed: true, reason: 'tls' }, 'tls'],
  [{ erred: true, reason: 'misspelled' as 'tls' }, 'serverError'],
])('done(%j) is reported as "%s"', async (outcome, reason, waitedMs = 0) => {
  const member = await RuleMember.start({ ports: [1] });
  const clock = new ManualClock();
  const client = newClient({ servers: member.address, clock });
  const resolver = client.resolver('web');
  await resolver.ready();
  const { done } = resolver.pick();
  clock.advance(waitedMs);
  done(outcome);
  client.close();
  expect(await reported(member, 1)).toEqual(countsOf(reason));
  expect(member.digests.at(-1)?.totalUs).toBe(waitedMs * 1_000);
});

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:http2';
import { afterEach, describe, expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { must } from '../../../src/base/assert.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { grpcLimits } from '../../../src/frontends/grpc/limits.ts';
import type { EdgeSession } from '../../kit/doubles/edge-registry.ts';
import { detailsOf, drainedStream, Harness, type RawClient } from '../../kit/doubles/grpc-harness.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { framed, openRaw } from '../../kit/support/grpc/raw-http2.ts';
import { holdTimers } from '../../kit/support/held-timers.ts';
import { paceTime } from '../../kit/support/paced-time.ts';

const { SessionRequest, SessionResponse } = rollcall.v1;
const endpoints = [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port: 1 }];
const header = { revision: 3, member: 'a', clusterId: 'c1', consistency: 'linearizable', ageMs: 0 } as const;
let harness: Harness;

afterEach(() => harness.stop());

type Stream = ReturnType<RawClient['bidi']>;

function ask(stream: Stream, request: rollcall.v1.ISessionRequest): void {
  stream.write(Buffer.from(SessionRequest.encode(request).finish()));
}

function ping(pingId: number): Uint8Array {
  return SessionRequest.encode({ ping: { pingId } }).finish();
}

function firstSession(): Promise<EdgeSession> {
  return until(() => harness.registry.sessions[0], 'a session is opened');
}

/** Reason and field of the error that ends a stream. */
async function rejectionOf(stream: Stream): Promise<readonly string[]> {
  const { errorInfo, badRequest } = detailsOf(must((await drainedStream(stream)).error, 'error'));
  return [errorInfo?.reason ?? '', badRequest?.fieldViolations[0]?.field ?? ''];
}

/** Longer than a half-close waits for a reset. */
function closeDelayPassed(): Promise<void> {
  return sleep(3 * grpcLimits.sessionCloseDelayMs);
}

describe('a Session stream', () => {
  it('opens on the first message, forwards the rest, and sends the responses', async () => {
    harness = await Harness.start();
    const stream = harness.client().bidi('Session');
    const drained = drainedStream(stream);
    ask(stream, { open: { ttlMs: 10_000, requestId: 'r1' } });
    const instance = { service: 'shop', id: 'i1', endpoints };
    ask(stream, { write: { sequence: 1, operations: [{ register: { instance } }] } });
    ask(stream, { ping: { pingId: 7 } });
    const session = await firstSession();
    expect(session.request).toEqual({ sessionId: 0, ttlMs: 10_000, requestId: 'r1', attachment: 0, clusterId: '' });
    await until(() => session.received.length === 2, 'both messages');
    expect(session.received).toMatchObject([
      { kind: 'write', sequence: 1, operations: [{ kind: 'register', restore: false, spec: { name: { id: 'i1' } } }] },
      { kind: 'ping', pingId: 7 },
    ]);
    session.sink.send({
      kind: 'opened',
      header,
      sessionId: 9,
      ttlMs: 10_000,
      lastSequence: 0,
      instances: 0,
      moreLost: false,
    });
    session.sink.send({ kind: 'pong', pingId: 7, renewed: true });
    const name = { namespace: 'default', service: 'shop', id: 'i1' };
    session.sink.send({ kind: 'lost', lost: { name, cause: 'superseded', incarnation: 5 } });
    stream.end();
    const { messages, error } = await drained;
    expect(error).toBeUndefined();
    expect(session.halfClosed).toBe(true);
    expect(messages.map((bytes) => SessionResponse.decode(bytes).response)).toEqual(['opened', 'pong', 'lost']);
    expect(harness.observer.calls).toMatchObject([{ method: 'Session', outcome: 'OK' }]);
  });

  it('requires exactly one open message, at the start', async () => {
    harness = await Harness.start();
    const first = harness.client().bidi('Session');
    first.write(Buffer.from(ping(1)));
    expect(await rejectionOf(first)).toEqual(['INVALID_FIELD', 'request']);
    const twice = harness.client().bidi('Session');
    ask(twice, { open: { ttlMs: 10_000 } });
    ask(twice, { open: { ttlMs: 10_000 } });
    expect(await rejectionOf(twice)).toEqual(['INVALID_FIELD', 'open']);
    await until(() => must(harness.registry.sessions[0], 'session').closed, 'the session is left to its time');
    expect(harness.registry.sessions[0]?.halfClosed).toBe(false);
    const empty = harness.client().bidi('Session');
    empty.end();
    expect(await rejectionOf(empty)).toEqual(['INVALID_FIELD', 'request']);
  });

  it('ends with the error of its session', async () => {
    harness = await Harness.start();
    const stream = harness.client().bidi('Session');
    ask(stream, { open: { sessionId: 4, attachment: 2 } });
    const session = await firstSession();
    session.sink.end(new RollcallError('UNKNOWN_SESSION', 'session 4 has ended'));
    expect(await rejectionOf(stream)).toEqual(['UNKNOWN_SESSION', '']);
  });

  it('keeps the session if the client cancels, although its library half-closes first', async () => {
    paceTime();
    harness = await Harness.start();
    const stream = harness.client().bidi('Session');
    ask(stream, { open: { ttlMs: 10_000 } });
    const session = await firstSession();
    const drained = drainedStream(stream);
    stream.cancel();
    await drained;
    await until(() => session.closed, 'the session is left to its time');
    await closeDelayPassed();
    expect(session.halfClosed).toBe(false);
  });

  it('keeps the session if a reset follows shortly after the half-close', async () => {
    const delay = holdTimers(300);
    harness = await Harness.start({ sessionCloseDelayMs: 300 });
    const { session: connection, stream } = openRaw(harness.port, 'Session');
    stream.resume();
    stream.end(framed(SessionRequest.encode({ open: { ttlMs: 10_000 } }).finish()));
    const session = await firstSession();
    await until(() => delay.pendingCount === 1, 'the half-close');
    expect([session.halfClosed, session.closed]).toEqual([false, false]);
    stream.close(constants.NGHTTP2_CANCEL);
    await until(() => session.closed, 'the session is left to its time');
    delay.advance(600);
    expect(session.halfClosed).toBe(false);
    connection.destroy();
  });

  it('keeps the session if the client sends leave and never resets the stream', async () => {
    harness = await Harness.start();
    const stream = harness.client().bidi('Session');
    const drained = drainedStream(stream);
    ask(stream, { open: { ttlMs: 10_000 } });
    const session = await firstSession();
    ask(stream, { leave: {} });
    stream.end();
    expect((await drained).error).toBeUndefined();
    await closeDelayPassed();
    expect([session.closed, session.halfClosed]).toEqual([true, false]);
  });

  it('keeps the session if the connection breaks', async () => {
    paceTime();
    harness = await Harness.start();
    const { session: connection, stream } = openRaw(harness.port, 'Session');
    stream.write(framed(SessionRequest.encode({ open: { ttlMs: 10_000 } }).finish()));
    const session = await firstSession();
    connection.destroy();
    await until(() => session.closed, 'the session is left to its time');
    await closeDelayPassed();
    expect(session.halfClosed).toBe(false);
  });

  it('keeps the session if the client process is killed', async () => {
    harness = await Harness.start();
    const open = framed(SessionRequest.encode({ open: { ttlMs: 10_000 } }).finish()).toString('hex');
    const program = `
      const { connect } = require('node:http2');
      const session = connect('http://127.0.0.1:${harness.port}');
      const stream = session.request({
        ':method': 'POST', ':path': '/rollcall.v1.Registry/Session', 'content-type': 'application/grpc', te: 'trailers',
      });
      stream.write(Buffer.from('${open}', 'hex'));
    `;
    const child = spawn(process.execPath, ['-e', program], { stdio: 'ignore' });
    cleanUp(() => child.kill('SIGKILL'));
    const session = await firstSession();
    const gone = once(child, 'exit');
    child.kill('SIGKILL');
    await gone;
    await until(() => session.closed, 'the session is left to its time');
    await closeDelayPassed();
    expect(session.halfClosed).toBe(false);
  });

  it('pauses reading while its session is full, then resumes', async () => {
    harness = await Harness.start();
    const { session: connection, stream } = openRaw(harness.port, 'Session');
    stream.write(framed(SessionRequest.encode({ open: { ttlMs: 10_000 } }).finish()));
    const session = await firstSession();
    session.full = true;
    stream.write(framed(ping(1)));
    await until(() => session.received.length === 1, 'the message that was on its way');
    stream.write(framed(ping(2)));
    await closeDelayPassed();
    expect(session.received).toHaveLength(1);
    session.full = false;
    session.room();
    await until(() => session.received.length === 2, 'the message that waited');
    connection.destroy();
  });

  it('pauses reading while the client does not read its responses', async () => {
    harness = await Harness.start({ sessionUnsentMax: 4 });
    const { session: connection, stream } = openRaw(harness.port, 'Session');
    stream.pause();
    stream.write(framed(SessionRequest.encode({ open: { ttlMs: 10_000 } }).finish()));
    const session = await firstSession();
    const results = Array.from({ length: apiLimits.sessionOperationsMax }, () => ({
      status: 'refused' as const,
      incarnation: 1,
      reason: 'SUPERSEDED' as const,
      message: 'x'.repeat(100),
    }));
    // Far more than the windows of the stream and the connection take.
    for (let sequence = 1; sequence <= 8; sequence++) session.sink.send({ kind: 'written', header, sequence, results });
    stream.write(framed(ping(1)));
    await closeDelayPassed();
    expect(session.received).toHaveLength(0);
    stream.resume();
    await until(() => session.received.length === 1, 'the message that waited');
    connection.destroy();
  });

  it('ends if the client does not read notifications, and leaves the session to its TTL', async () => {
    harness = await Harness.start();
    const { session: connection, stream } = openRaw(harness.port, 'Session');
    stream.pause();
    stream.write(framed(SessionRequest.encode({ open: { ttlMs: 10_000 } }).finish()));
    const session = await firstSession();
    const max = grpcLimits.sessionUnsentEndMax;
    const lost = (i: number): void => {
      const name = { namespace: 'default', service: 'shop', id: `i${i}` };
      session.sink.send({ kind: 'lost', lost: { name, cause: 'superseded', incarnation: 5 } });
    };
    for (let i = 0; i < max; i++) lost(i);
    expect(session.closed).toBe(false);
    expect(harness.observer.calls).toEqual([]);
    lost(max);
    expect([session.closed, session.halfClosed]).toEqual([true, false]);
    expect(harness.observer.calls).toMatchObject([{ method: 'Session', outcome: 'RESOURCE_EXHAUSTED' }]);
    connection.destroy();
  });
});

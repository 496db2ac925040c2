import { connectivityState, status } from '@grpc/grpc-js';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { wireNames } from '../../../src/frontends/grpc/client-wire.ts';
import { detailsOf, drainedStream, failureOf, Harness, registerBytes } from '../../kit/doubles/grpc-harness.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { framed, openRaw } from '../../kit/support/grpc/raw-http2.ts';
import { paceTime } from '../../kit/support/paced-time.ts';

const v1 = rollcall.v1;
let harness: Harness;
const clients: (() => void)[] = [];
afterEach(() => {
  for (const close of clients) close();
  clients.length = 0;
});

/** Stops the server's clock. The returned function advances it, and waits until the server has read it. */
function freezeTime(): (ms: number) => Promise<void> {
  let nowMs = Math.ceil(new SystemClock().monotonicMs());
  const now = vi.spyOn(SystemClock.prototype, 'monotonicMs').mockImplementation(() => nowMs);
  onTestFinished(() => now.mockRestore());
  return async (ms) => {
    nowMs += ms;
    now.mockClear();
    await until(() => now.mock.calls.length > 0, 'the server reads its clock');
  };
}

/** Sends the response that confirms an opened session. */
function opened(n: number): void {
  const header = harness.registry.header();
  const facts = { sessionId: n + 1, ttlMs: 3_000, lastSequence: 0, instances: 0, moreLost: false };
  harness.registry.sessions[n]?.sink.send({ kind: 'opened', header, ...facts });
}

const watchBytes = v1.WatchRequest.encode({ create: { watchId: 1, service: 'a' } }).finish();

describe.each(wireNames)('drain, with the wire %s', (wire) => {
  it('finishes unary calls, ends streams with NOT_SERVING and a retry hint, and accepts no new clients', async () => {
    harness = await Harness.start({}, 0, wire);
    const client = harness.client();
    const releases: (() => void)[] = [];
    harness.registry.before = () => new Promise((resolve) => releases.push(resolve));
    const call = client.registry('Register', registerBytes('last'));
    await until(() => harness.registry.callers.length === 1, 'the call is there');

    const watch = client.bidi('Watch');
    const watched = drainedStream(watch);
    watch.write(Buffer.from(watchBytes));
    const keepAlive = client.bidi('KeepAlive');
    const kept = drainedStream(keepAlive);
    keepAlive.write(Buffer.from(v1.KeepAliveRequest.encode({ leaseIds: [1] }).finish()));
    await until(() => harness.registry.renewBatches.length === 1, 'the renewal is there');

    const drained = harness.server.drain(3_600_000);
    const watchEnd = await watched;
    expect(watchEnd.error?.code).toBe(status.UNAVAILABLE);
    if (watchEnd.error !== undefined) {
      expect(detailsOf(watchEnd.error).errorInfo?.reason).toBe('NOT_SERVING');
      expect(detailsOf(watchEnd.error).retryInfo?.retryDelay?.nanos).toBe(100_000_000);
    }
    expect(harness.registry.watches[0]?.closed).toBe(true);

    for (const release of releases) release();
    const keptEnd = await kept;
    expect(keptEnd.messages).toHaveLength(1);
    expect(keptEnd.error?.code).toBe(status.UNAVAILABLE);
    expect(v1.RegisterResponse.decode(await call).leaseId).toBe(7_000);
    await drained;
    expect(harness.server.connections).toBe(0);
    expect((await failureOf(client.registry('Register', registerBytes('x')))).code).toBe(status.UNAVAILABLE);
  });

  it('lets a call finish despite short keepalive intervals', async () => {
    paceTime();
    harness = await Harness.start({ keepaliveTimeMs: 50, keepaliveTimeoutMs: 50 }, 0, wire);
    let release: () => void = () => undefined;
    harness.registry.before = () => new Promise((resolve) => (release = resolve));
    const call = harness.client().registry('Register', registerBytes('slow'));
    await until(() => harness.registry.callers.length === 1, 'the call is there');
    const drained = harness.server.drain(3_600_000);
    await sleep(500);
    release();
    expect(v1.RegisterResponse.decode(await call).leaseId).toBe(7_000);
    await drained;
  });

  it('asks sessions to move, and serves them until they do or the timeout passes', async () => {
    harness = await Harness.start({ sessionLeaveMsMax: 400 }, 0, wire);
    const client = harness.client();
    const open = v1.SessionRequest.encode({ open: { ttlMs: 3_000 } }).finish();
    const streams = [client.bidi('Session'), client.bidi('Session')] as const;
    const ends = streams.map((stream) => drainedStream(stream));
    for (const stream of streams) stream.write(Buffer.from(open));
    await until(() => harness.registry.sessions.length === 2, 'both sessions are there');
    // One is open by now, the other while the member stops.
    opened(0);
    const advance = freezeTime();
    const drained = harness.server.drain(3_600_000);
    opened(1);
    streams[0].write(Buffer.from(v1.SessionRequest.encode({ ping: { pingId: 5 } }).finish()));
    await until(() => harness.registry.sessions[0]?.received.length === 1, 'it is still served');
    streams[0].write(Buffer.from(v1.SessionRequest.encode({ leave: {} }).finish()));
    await ends[0];
    await advance(399);
    expect(harness.registry.sessions[1]?.closed).toBe(false);
    await advance(1);
    const [left, stayed] = await Promise.all(ends);
    for (const end of [left, stayed]) {
      const kinds = end?.messages.map((bytes) => Object.keys(v1.SessionResponse.decode(bytes))[0]);
      expect(kinds).toEqual(['opened', 'going']);
    }
    expect([left?.error, stayed?.error?.code]).toEqual([undefined, status.UNAVAILABLE]);
    await drained;
  });

  it('closes the remaining connections after the grace period', async () => {
    harness = await Harness.start({}, 0, wire);
    harness.registry.before = () => new Promise(() => undefined);
    const client = harness.client();
    const stuck = failureOf(client.registry('Register', registerBytes('stuck')));
    // A watcher that reads nothing: the status that ends its stream cannot reach it.
    const raw = openRaw(harness.port, 'Watch');
    clients.push(() => raw.session.destroy());
    raw.stream.write(framed(watchBytes));
    await until(() => harness.registry.watches[0]?.open.size === 1, 'the watch is open');
    harness.registry.watches[0]?.send({ watchId: 1, errorMessage: 'x'.repeat(500_000) });
    await until(() => harness.registry.callers.length === 1, 'the call is there');
    const advance = freezeTime();
    const drained = harness.server.drain(3_600_000);
    // A close that overtakes the client's reply to GOAWAY resets the connection, which grpc-js reports as INTERNAL.
    const channel = client.grpc.getChannel();
    await until(() => channel.getConnectivityState(false) !== connectivityState.READY, 'the client has the GOAWAY');
    await advance(1);
    await advance(3_599_998);
    expect(harness.server.connections).toBe(2);
    await advance(1);
    await drained;
    expect([status.UNAVAILABLE, status.CANCELLED]).toContain((await stuck).code);
    await until(() => harness.server.connections === 0, 'no connection is left');
  });

  it('finishes immediately without connections', async () => {
    harness = await Harness.start({}, 0, wire);
    await harness.server.drain(3_600_000);
    expect((await failureOf(harness.client().registry('Register', registerBytes('x')))).code).toBe(status.UNAVAILABLE);
  });
});

describe('listen', () => {
  it('rejects a port that is in use', async () => {
    harness = await Harness.start();
    await expect(Harness.start({}, harness.port)).rejects.toThrow(/EADDRINUSE/);
    await harness.stop();
  });
});

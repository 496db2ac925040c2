import type { Socket } from 'node:net';
import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Metadata, status } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { wireNames } from '../../../src/frontends/grpc/client-wire.ts';
import { serverOptions } from '../../../src/frontends/grpc/grpc-js-wire.ts';
import { grpcLimits } from '../../../src/frontends/grpc/limits.ts';
import { detailsOf, failureOf, Harness, registerBytes } from '../../kit/doubles/grpc-harness.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { clientHello, frame, framesIn, headerBlock } from '../../kit/support/grpc/raw-http2.ts';
import { holdTimers } from '../../kit/support/held-timers.ts';
import { paceTime } from '../../kit/support/paced-time.ts';

let harness: Harness;
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets) socket.destroy();
  sockets.length = 0;
  await harness.stop();
});

/** A TCP connection; `received` grows with what the server sends. */
async function rawSocket(): Promise<{ readonly socket: Socket; received: Buffer; closed: boolean }> {
  const socket = connect(harness.port, '127.0.0.1');
  sockets.push(socket);
  const peer = { socket, received: Buffer.alloc(0) as Buffer, closed: false };
  socket.on('data', (chunk: Buffer) => (peer.received = Buffer.concat([peer.received, chunk])));
  socket.on('error', () => undefined);
  socket.on('close', () => (peer.closed = true));
  await new Promise((resolve) => socket.once('connect', resolve));
  return peer;
}

const stillServes = async (): Promise<void> => {
  const bytes = await harness.client().registry('Register', registerBytes('still-there'));
  expect(rollcall.v1.RegisterResponse.decode(bytes).leaseId).toBe(7_000);
};

describe.each(wireNames)('sizes, with the wire %s', (wire) => {
  it('rejects a request over 1 MiB by field name, and a much larger one before reading it', async () => {
    harness = await Harness.start({}, 0, wire);
    const client = harness.client();
    const over = Buffer.concat([registerBytes('big'), Buffer.alloc(apiLimits.requestBytesMax)]);
    const byName = await failureOf(client.registry('Register', over));
    expect([status.INVALID_ARGUMENT, status.RESOURCE_EXHAUSTED]).toContain(byName.code);
    expect(detailsOf(byName).status.message).toBe(byName.details);
    const farOver = await failureOf(client.registry('Register', Buffer.alloc(2 * apiLimits.requestBytesMax)));
    expect(farOver.code).toBe(status.RESOURCE_EXHAUSTED);
    expect(harness.registry.revision).toBe(0);
    await stillServes();
  });

  it('sends a full 4 MiB page with its header', async () => {
    harness = await Harness.start({}, 0, wire);
    const view = new Uint8Array(apiLimits.pageBytesMax - 1_000);
    harness.registry.discover = async () => ({
      header: harness.registry.header(),
      known: true,
      views: [view],
      nextPageToken: 't'.repeat(900),
      firstRevision: 1,
    });
    const bytes = await harness.client().registry('Discover', Buffer.from([0x12, 1, 0x61]));
    expect(bytes.length).toBeGreaterThan(apiLimits.pageBytesMax - 1_000);
  });

  it('accepts metadata up to the limit, and fails only the call that exceeds it', async () => {
    const headerListBytesMax = 16 * 1024;
    harness = await Harness.start({ headerListBytesMax }, 0, wire);
    const client = harness.client();
    const request = Buffer.from([0x12, 1, 0x61]);
    const path = '/rollcall.v1.Registry/Discover';
    await client.unary(path, request);
    const within = new Metadata();
    within.set('filler', 'x'.repeat(headerListBytesMax - 1_024));
    await client.unary(path, request, { metadata: within });
    const over = new Metadata();
    over.set('filler', 'x'.repeat(headerListBytesMax));
    const error = await failureOf(client.unary(path, request, { metadata: over }));
    expect(error.code).not.toBe(status.OK);
    expect(harness.registry.discoverCalls).toBe(2);
    await client.unary(path, request);
  });

  it('rejects compressed requests, which could be decompression bombs', async () => {
    harness = await Harness.start({}, 0, wire);
    const { gzipSync } = await import('node:zlib');
    const bomb = gzipSync(Buffer.alloc(64 * 1024 * 1024));
    expect(bomb.length).toBeLessThan(apiLimits.requestBytesMax);
    const { openRaw } = await import('../../kit/support/grpc/raw-http2.ts');
    const { session, stream } = openRaw(harness.port, 'Register', { 'grpc-encoding': 'gzip' });
    const head = Buffer.from([1, 0, 0, 0, 0]);
    head.writeUInt32BE(bomb.length, 1);
    stream.end(Buffer.concat([head, bomb]));
    const headers = await new Promise<Record<string, unknown>>((resolve) => stream.on('response', resolve));
    expect(Number(headers['grpc-status'])).toBe(status.UNIMPLEMENTED);
    session.destroy();
    await stillServes();
  });
});

describe.each(wireNames)('streams, with the wire %s', (wire) => {
  const streamsMax = 128;
  const endHeaders = 4;
  const fields = {
    ':method': 'POST',
    ':scheme': 'http',
    ':path': '/rollcall.v1.Registry/Watch',
    ':authority': 'a',
    'content-type': 'application/grpc',
    te: 'trailers',
  };

  /** Opens one stream more than allowed. */
  async function openTooMany(acknowledge: boolean): ReturnType<typeof rawSocket> {
    harness = await Harness.start({ streamsPerConnectionMax: streamsMax }, 0, wire);
    const peer = await rawSocket();
    peer.socket.write(clientHello);
    await until(() => framesIn(peer.received).some(({ type }) => type === 4), "the server's settings");
    if (acknowledge) peer.socket.write(frame('settings', 1, 0, new Uint8Array()));
    const ids = Array.from({ length: streamsMax + 1 }, (_, i) => 2 * i + 1);
    peer.socket.write(Buffer.concat(ids.map((id) => frame('headers', endHeaders, id, headerBlock(fields)))));
    return peer;
  }

  it('rejects only the excess stream if the client has not acknowledged the limit', async () => {
    const peer = await openTooMany(false);
    await until(() => harness.observer.streams.Watch === streamsMax, 'the others are open');
    const resets = (): number[][] =>
      framesIn(peer.received)
        .filter(({ type }) => type === 3)
        .map(({ streamId, payload }) => [streamId, payload.readUInt32BE(0)]);
    await until(() => resets().length > 0, 'a stream is refused');
    const refusedStream = 7;
    expect(resets()).toEqual([[2 * streamsMax + 1, refusedStream]]);
    peer.socket.destroy();
    await until(() => harness.observer.streams.Watch === 0, 'all are forgotten');
  });

  it('disconnects a client that exceeds the limit it acknowledged', async () => {
    const peer = await openTooMany(true);
    await until(() => peer.closed, 'the connection is cut');
    expect(harness.observer.streams.Watch).toBe(0);
    await stillServes();
  });

  it('serves an excess call that the client queues', async () => {
    harness = await Harness.start({ streamsPerConnectionMax: 2 }, 0, wire);
    const client = harness.client();
    const streams = [client.bidi('Watch'), client.bidi('Watch')];
    for (const stream of streams) stream.on('error', () => undefined);
    await until(() => harness.observer.streams.Watch === 2, 'two are open');
    const third = client.registry('Register', registerBytes('third'));
    // Node's own HTTP/2 still counts a cancelled stream while it reads the next frames.
    if (wire === 'grpc-js') streams[0]?.end();
    else streams[0]?.cancel();
    expect((await third).length).toBeGreaterThan(0);
  });
});

describe.each(wireNames)('connections, with the wire %s', (wire) => {
  it('closes connections that stay silent or stall within the preface', async () => {
    const timeout = holdTimers(150);
    harness = await Harness.start({ firstFrameTimeoutMs: 150, connectionsPerAddressMax: 2_100 }, 0, wire);
    const silent = await Promise.all(Array.from({ length: 300 }, () => rawSocket()));
    const partial = await rawSocket();
    partial.socket.write(clientHello.subarray(0, 28));
    await until(() => timeout.pendingCount === 301, 'all are accepted');
    timeout.advance(150);
    await until(() => silent.every(({ closed }) => closed) && partial.closed, 'all are dropped');
    await until(() => harness.server.connections === 0, 'none is counted any more');
    expect(harness.observer.refusals).toEqual(Array.from({ length: 301 }, () => 'silent'));
    await stillServes();
  });

  it('keeps a connection that sends its preface in time', async () => {
    const timeout = holdTimers(123);
    harness = await Harness.start({ firstFrameTimeoutMs: 123 }, 0, wire);
    const peer = await rawSocket();
    for (const byte of clientHello) {
      peer.socket.write(Buffer.from([byte]));
      await nextTurn();
    }
    await until(() => framesIn(peer.received).some(({ type }) => type === 4), "the server's settings");
    timeout.advance(123);
    expect(peer.closed).toBe(false);
    peer.socket.write(frame('ping', 0, 0, Buffer.from('12345678')));
    const isPong = (one: { type: number; payload: Buffer }): boolean =>
      one.type === 6 && one.payload.toString() === '12345678';
    await until(() => framesIn(peer.received).some(isPong), 'the answer to a ping');
  });

  it('enforces the per-address limit, and accepts again after a connection closes', async () => {
    harness = await Harness.start({ connectionsPerAddressMax: 3 }, 0, wire);
    const first = await Promise.all([rawSocket(), rawSocket(), rawSocket()]);
    await until(() => harness.server.connections === 3, 'three are connected');
    const refused = await rawSocket();
    await until(() => refused.closed, 'the fourth is closed');
    expect(harness.observer.refusals).toEqual(['address']);
    first[0]?.socket.destroy();
    await until(() => harness.server.connections === 2, 'one has gone');
    await stillServes();
  });

  it('enforces the total connection limit', async () => {
    harness = await Harness.start({ connectionsMax: 2 }, 0, wire);
    await Promise.all([rawSocket(), rawSocket()]);
    await until(() => harness.server.connections === 2, 'two are connected');
    const refused = await rawSocket();
    await until(() => refused.closed, 'the third is closed');
    expect(harness.observer.refusals).toEqual(['connections']);
    expect(harness.observer.connections).toBe(2);
  });

  it('explains the port to a browser, and closes on TLS or garbage', async () => {
    harness = await Harness.start({}, 0, wire);
    const browser = await rawSocket();
    browser.socket.write('GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n');
    await until(() => browser.closed, 'the browser is answered');
    expect(browser.received.toString()).toMatch(/^HTTP\/1\.1 400 .*\r\n[^]*gRPC/);
    const tls = await rawSocket();
    tls.socket.write(Buffer.from([0x16, 3, 1, 2, 0, 1]));
    await until(() => tls.closed, 'the TLS client is closed');
    const garbage = await rawSocket();
    garbage.socket.write(Buffer.alloc(100, 0xab));
    await until(() => garbage.closed, 'the garbage is closed');
    const notSettings = await rawSocket();
    notSettings.socket.write(Buffer.concat([clientHello.subarray(0, 24), frame('ping', 0, 0, Buffer.alloc(8))]));
    await until(() => notSettings.closed, 'the wrong first frame is closed');
    expect(harness.observer.refusals).toEqual(['http1', 'tls', 'garbage', 'garbage']);
    await stillServes();
  });

  it('survives random bytes after the preface', async () => {
    paceTime();
    // An unfinished frame looks like a slow client, so only the ping detects it.
    harness = await Harness.start({ keepaliveTimeMs: 100, keepaliveTimeoutMs: 100 }, 0, wire);
    const peers = await Promise.all(Array.from({ length: 20 }, () => rawSocket()));
    for (const [seed, { socket }] of peers.entries()) {
      const noise = Buffer.from(Array.from({ length: 2_000 }, (_, i) => (i * 7_919 + seed * 104_729) % 251));
      socket.write(Buffer.concat([clientHello, noise]));
    }
    await until(() => peers.every(({ closed }) => closed), 'all are closed');
    expect(harness.fatal).toEqual([]);
    await stillServes();
  });

  it('closes a connection that does not acknowledge a ping', async () => {
    paceTime();
    harness = await Harness.start({ keepaliveTimeMs: 50, keepaliveTimeoutMs: 50 }, 0, wire);
    const peer = await rawSocket();
    peer.socket.write(clientHello);
    await until(() => peer.closed, 'the connection is cut');
    expect(framesIn(peer.received).some(({ type }) => type === 6)).toBe(true);
  });
});

// For our own wire, wire.test.ts shows that a connection with an open stream stays.
it('the grpc-js server has no maximum connection age', async () => {
  harness = await Harness.start({}, 0, 'grpc-js');
  expect(Object.keys(serverOptions(grpcLimits)).filter((name) => name.includes('connection_age'))).toEqual([]);
});

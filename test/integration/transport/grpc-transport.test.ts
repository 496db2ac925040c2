// Behaviour specific to the gRPC transport: sockets, hostile input, half-open connections, open handles.
import { createHash } from 'node:crypto';
import { connect as connectHttp2 } from 'node:http2';
import { connect, createServer, type Socket } from 'node:net';
import { Client, type ClientDuplexStream, credentials, type Metadata, type StatusObject, status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, it } from 'vitest';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { GrpcTransport } from '../../../src/core/transport/grpc-transport.ts';
import { encodeBatchHead, encodeItems, type PeerIdentity } from '../../../src/core/transport/peer-codec.ts';
import { asBuffer, identityHeader, peerService } from '../../../src/core/transport/peer-service.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { holdTimers } from '../../kit/support/held-timers.ts';
import { paceTime } from '../../kit/support/paced-time.ts';
import { identityOf, Member, type MemberOptions, peerOf } from '../../kit/support/transport/member.ts';
import { heartbeat } from '../../kit/support/transport/messages.ts';
import { Relay } from './relay.ts';
import { grpcRig, type TransportRig } from '../../kit/support/transport/rigs.ts';

/** Random-looking bytes, the same in every run. */
const noise = createHash('shake128', { outputLength: 50_000 }).digest();

let rig: TransportRig = grpcRig();

beforeEach(() => {
  rig = grpcRig();
});

async function member(name: string, options: MemberOptions = {}): Promise<Member> {
  const made = new Member(rig, name, options);
  cleanUp(() => made.transport.stop(0));
  return made.start();
}

/** A bootstrapped member b whose peer a is played by the test. */
async function formed(options: MemberOptions = {}): Promise<Member> {
  const b = await member('b', { boot: 5, ...options });
  b.transport.setIdentity(identityOf(b), [{ memberId: 'a', address: '127.0.0.1:1', directoryId: 'da' }]);
  return b;
}

const asA: PeerIdentity = {
  clusterId: 'cluster',
  memberId: 'a',
  directoryId: 'da',
  boot: 3,
  startId: 30,
  toBoot: 0,
  toStartId: 0,
  clientAddress: '',
  peerAddress: '',
  startIndex: 0,
  levels: supportedLevels,
  toMemberId: 'b',
};

/** A raw batch stream that can carry arbitrary bytes. */
class RawStream {
  readonly call: ClientDuplexStream<Uint8Array, Uint8Array>;
  status: StatusObject | undefined;
  accepted = false;

  constructor(port: number) {
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_send_message_length': -1,
    });
    this.call = client.makeBidiStreamRequest(peerService.messages.path, asBuffer, asBuffer);
    this.call.on('metadata', (metadata: Metadata) => (this.accepted ||= metadata.get(identityHeader).length > 0));
    this.call.on('error', () => {});
    this.call.on('status', (ended: StatusObject) => (this.status = ended));
    this.call.resume();
    cleanUp(() => {
      this.call.cancel();
      client.close();
    });
  }

  batch(identity: PeerIdentity, ...rounds: number[]): void {
    const messages = rounds.map((round) => heartbeat('a', 'b', identity.boot, round));
    const parts = encodeItems(messages, []).flatMap((item) => item.parts);
    this.call.write(Buffer.concat([encodeBatchHead(identity), ...parts]));
  }
}

describe('a stream of batches', () => {
  it('is rejected with INVALID_ARGUMENT and counted if malformed', async () => {
    const b = await formed();
    const first = new RawStream(b.port);
    first.call.write(Buffer.from('ffffffff', 'hex'));
    await rig.until('the end', () => first.status !== undefined);
    expect(first.status).toMatchObject({
      code: status.INVALID_ARGUMENT,
      details: expect.stringMatching(/^malformed: /),
    });
    const later = new RawStream(b.port);
    later.batch(asA, 1);
    later.call.write(Buffer.concat([encodeBatchHead(asA), Buffer.from('1205', 'hex')]));
    await rig.until('the end', () => later.status !== undefined);
    expect(later.status?.code).toBe(status.INVALID_ARGUMENT);
    expect(b.transport.rejections().get('malformed')).toBe(2);
    expect(b.batches.flatMap((batch) => batch.messages)).toHaveLength(1);
  });

  it('is closed on an oversized message without affecting other streams', async () => {
    const b = await formed();
    const other = new RawStream(b.port);
    other.batch(asA, 1);
    await rig.until('accepted', () => other.accepted);
    const large = new RawStream(b.port);
    large.call.write(Buffer.alloc(8 * 1024 * 1024 + 1));
    await rig.until('the end', () => large.status !== undefined);
    expect(large.status?.code).toBe(status.RESOURCE_EXHAUSTED);
    other.batch(asA, 2);
    await rig.until('a batch', () => b.batches.length === 2);
  });

  it('replaces an older one of the same peer', async () => {
    const b = await formed();
    const [older, newer] = [new RawStream(b.port), new RawStream(b.port)];
    older.batch(asA, 1);
    await rig.until('accepted', () => older.accepted);
    newer.batch(asA, 2);
    await rig.until('the end', () => older.status !== undefined);
    expect(older.status).toMatchObject({ code: status.ABORTED, details: expect.stringMatching(/^replaced: /) });
    newer.batch(asA, 3);
    await rig.until('both batches', () => b.batches.length === 3);
    expect(newer.status).toBeUndefined();
  });

  it('is rejected if the boot or directory of its sender changes', async () => {
    const b = await formed();
    const stream = new RawStream(b.port);
    stream.batch(asA, 1);
    stream.batch({ ...asA, boot: 4 }, 2);
    await rig.until('the end', () => stream.status !== undefined);
    expect(stream.status?.details).toMatch(/^changed-identity: /);
    expect(b.batches).toHaveLength(1);
    expect(b.transport.bootOf('a')).toBe(3);
  });

  it('from an unlisted caller removes that caller when it ends, even if this member ends it', async () => {
    const b = await formed();
    const asX = { ...asA, memberId: 'x', peerAddress: '127.0.0.1:1' };
    const known = (): string[] => b.transport.status().map(({ memberId }) => memberId);
    const stream = new RawStream(b.port);
    stream.batch(asX, 1);
    await rig.until('a batch', () => b.batches.length === 1);
    expect(known()).toEqual(['a', 'x']);
    stream.batch({ ...asX, boot: 4 }, 2);
    await rig.until('the end', () => stream.status !== undefined && known().length === 1);
    expect([stream.status?.details, known()]).toEqual([expect.stringMatching(/^changed-identity: /), ['a']]);
  });

  it('stays open while batches from or for an earlier boot are dropped and counted', async () => {
    const b = await formed();
    const stream = new RawStream(b.port);
    stream.batch({ ...asA, toBoot: 4, toStartId: 70 }, 1);
    stream.batch({ ...asA, boot: 2 }, 2);
    stream.batch({ ...asA, startId: 31 }, 2);
    stream.batch({ ...asA, toBoot: 5, toStartId: 8 }, 2);
    stream.batch({ ...asA, toBoot: 5, toStartId: 7 }, 3);
    await rig.until('what is for this life', () => b.batches.length === 1);
    expect(b.batches[0]?.messages[0]).toMatchObject({ round: 3 });
    expect(b.transport.rejections()).toEqual(
      new Map([
        ['earlier-life', 1],
        ['late-boot', 1],
        ['other-start', 2],
      ]),
    );
    expect([stream.accepted, stream.status]).toEqual([true, undefined]);
  });

  it.each([
    ['a later boot', 6, 7],
    ['another start with its boot', 5, 8],
  ])('reports this member as a stale copy if the peer has seen %s', async (_name, toBoot, toStartId) => {
    const b = await formed();
    const stream = new RawStream(b.port);
    stream.batch({ ...asA, toBoot, toStartId }, 1);
    await rig.until('the end', () => stream.status !== undefined);
    expect(stream.status).toMatchObject({ code: status.FAILED_PRECONDITION });
    expect(b.unreachable.map((told) => told.reason)).toContainEqual(expect.stringMatching(/^receiver-old-copy: /));
  });

  it('times out without a first batch', async () => {
    const b = await formed({ limits: { firstBatchMsMax: 60 } });
    const stream = new RawStream(b.port);
    await rig.until('the end', () => stream.status !== undefined);
    expect(stream.status).toMatchObject({ code: status.DEADLINE_EXCEEDED });
    expect(b.transport.rejections().get('no-first-batch')).toBe(1);
  });
});

describe('the peer port', () => {
  const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
  const settings = Buffer.from('000000040000000000', 'hex');
  const ping = Buffer.from('0000080600000000000102030405060708', 'hex');
  const hostile: readonly (readonly [string, () => Buffer])[] = [
    ['nothing', () => Buffer.alloc(0)],
    ['HTTP/1', () => Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n')],
    ['random bytes', () => noise],
    ['half a preface', () => preface.subarray(0, 10)],
    ['a preface alone', () => preface],
    ['a preface and random bytes', () => Buffer.concat([preface, settings, noise])],
    ['a frame of 16 MiB announced', () => Buffer.concat([preface, settings, Buffer.from('ffffff000100000001', 'hex')])],
    ['headers without end', () => Buffer.concat([preface, settings, Buffer.from('000005010000000001', 'hex')])],
    ['data for no stream', () => Buffer.concat([preface, settings, Buffer.from('000001000000000003ff', 'hex')])],
    ['pings without end', () => Buffer.concat([preface, settings, ...Array<Buffer>(5_000).fill(ping)])],
    ['settings without end', () => Buffer.concat([preface, ...Array<Buffer>(5_000).fill(settings)])],
  ];
  it.each(hostile)('survives %s and closes the connection', async (_name, bytes) => {
    // The limit also applies to the connection from a, so it must not pass before a has spoken.
    const silence = holdTimers(234);
    const [a, b] = [await member('a'), await member('b', { limits: { silentMsMax: 234 } })];
    a.join([b]);
    b.join([a]);
    await rig.until('connected', () => a.isConnected(b) && b.isConnected(a));
    const socket = connect(b.port, '127.0.0.1');
    cleanUp(() => socket.destroy());
    let closed = false;
    socket.on('close', () => (closed = true));
    socket.on('error', () => {});
    socket.resume();
    socket.write(bytes());
    await rig.until('closed', () => {
      // Small steps give b time to read the bytes.
      silence.advance(4);
      return closed;
    });
    a.beat(b, 1);
    await rig.until('a batch', () => b.rounds(a).length === 1);
    expect(a.unreachable).toEqual([]);
  });

  it('rejects unknown methods and non-gRPC requests', async () => {
    const b = await formed();
    const client = new Client(`127.0.0.1:${b.port}`, credentials.createInsecure());
    cleanUp(() => client.close());
    const error = await new Promise<{ code?: number } | null>((resolve) => {
      client.makeUnaryRequest('/rollcall.raft.v1.Peer/Nothing', asBuffer, asBuffer, new Uint8Array(1), resolve);
    });
    expect(error?.code).toBe(status.UNIMPLEMENTED);
    const session = connectHttp2(`http://127.0.0.1:${b.port}`);
    cleanUp(() => session.destroy());
    session.on('error', () => {});
    const request = session.request({
      ':path': peerService.messages.path,
      ':method': 'POST',
      'content-type': 'text/plain',
    });
    const answered = new Promise<unknown>((resolve) =>
      request.on('response', (headers) => resolve(headers[':status'])),
    );
    request.end('x');
    expect(await answered).toBe(415);
  });

  it('accepts 128 connections and no more', async () => {
    const b = await formed();
    let open = 0;
    const dial = (): Socket => {
      const socket = connect(b.port, '127.0.0.1');
      cleanUp(() => socket.destroy());
      socket.on('connect', () => (open += 1));
      socket.on('close', () => (open -= 1));
      socket.on('error', () => {});
      socket.resume();
      return socket;
    };
    const sockets = Array.from({ length: 128 }, dial);
    await rig.until('all open', () => open === 128);
    await rig.pass(50);
    expect(open).toBe(128);
    let refused = false;
    dial().on('close', () => (refused = true));
    await rig.until('one more refused', () => refused && open === 128);
    sockets[0]?.destroy();
    await rig.until('one closed', () => open === 127);
    await rig.pass(20);
    dial();
    await rig.until('its place taken', () => open === 128);
    await rig.pass(20);
    expect(open).toBe(128);
  });

  it('fails to listen if the port is in use, and is released at shutdown', async () => {
    const b = await formed();
    const clock = new SystemClock();
    const make = (): GrpcTransport =>
      new GrpcTransport({ host: '127.0.0.1', port: b.port, clock, random: new SeededRandom(1) });
    const second = make();
    await expect(second.start(b)).rejects.toThrow('EADDRINUSE');
    await second.stop(0);
    await b.transport.stop(0);
    const third = make();
    expect(await third.start(b)).toBe(b.port);
    await third.stop(0);
  });
});

function relayTo(port: number): Promise<Relay> {
  const relay = new Relay(port);
  cleanUp(() => relay.stop());
  return relay.start();
}

describe('a connection', () => {
  it('that is half-open is detected by keepalive at both ends and redialed', async () => {
    paceTime();
    const limits = { keepaliveMs: 150, keepaliveAnswerMsMax: 150 };
    const [a, b] = [await member('a', { limits }), await member('b', { limits })];
    const relay = await relayTo(b.port);
    a.transport.setIdentity(identityOf(a), [{ ...peerOf(b), address: `127.0.0.1:${relay.port}` }]);
    b.join([a]);
    await rig.until('connected', () => a.isConnected(b) && b.isConnected(a));
    relay.cut();
    a.beat(b, 1);
    await rig.until('a told', () => a.unreachable.length > 0);
    expect(a.isConnected(b)).toBe(false);
    relay.mend();
    await rig.until('connected again', () => a.isConnected(b));
    a.beat(b, 2);
    await rig.until('a batch', () => b.rounds(a).length > 0);
    expect(b.rounds(a)).toEqual([2]);
  });

  it('to an earlier boot of a peer is dropped as soon as the new boot connects', async () => {
    const [a, b] = [await member('a'), await member('b', { boot: 3 })];
    const relay = await relayTo(b.port);
    a.transport.setIdentity(identityOf(a), [{ ...peerOf(b), address: `127.0.0.1:${relay.port}` }]);
    b.join([a]);
    await rig.until('connected', () => a.isConnected(b) && b.isConnected(a));
    // Simulate a power loss at b: nothing tells a that the stream is dead.
    relay.cut();
    await b.transport.stop(0);
    await rig.pass(50);
    relay.mend();
    expect(a.isConnected(b)).toBe(true);
    const next = await member('b', { boot: 4, port: b.port });
    next.join([a]);
    // Long before keepalive would have found out.
    await rig.until('told', () => a.reasons(b).length > 0);
    expect(a.reasons(b)).toEqual(['restarted: the stream was to an earlier start of the peer']);
    await rig.until('connected again', () => a.isConnected(next));
    a.beat(next, 1);
    await rig.until('a batch', () => next.rounds(a).length === 1);
    // The stream from it had broken by itself.
    expect(a.ended).toEqual([{ peer: 'b', boot: 3 }]);
  });

  it('to a port that accepts but never responds times out and closes its socket', async () => {
    paceTime();
    let taken = 0;
    let open = 0;
    const silent = createServer((socket) => {
      taken += 1;
      open += 1;
      socket.on('error', () => {});
      socket.on('close', () => (open -= 1));
      socket.resume();
    });
    const port = await listen(silent);
    const a = await member('a', { limits: { connectMsMax: 80 } });
    a.transport.setIdentity(identityOf(a), [{ memberId: 'b', address: `127.0.0.1:${port}`, directoryId: '' }]);
    await rig.until('a few attempts', () => taken >= 3);
    expect(a.unreachable).toEqual([{ peer: 'b', reason: 'not accepted within 80 ms' }]);
    expect(open).toBe(1);
    await a.transport.stop(50);
    await rig.until('all closed', () => open === 0);
  });

  it('leaves nothing open after a stop', async () => {
    const handles = (): string[] => process.getActiveResourcesInfo().filter((name) => /TCP|Timeout|GetAddr/.test(name));
    await rig.pass(20);
    const before = handles().length;
    const [a, b] = [await member('a'), await member('b')];
    a.transport.setIdentity(identityOf(a), [peerOf(b), { memberId: 'c', address: 'localhost:1', directoryId: '' }]);
    b.join([a]);
    await rig.until('connected', () => a.isConnected(b) && b.isConnected(a));
    const silent = connect(b.port, '127.0.0.1');
    await new Promise<void>((resolve) => silent.on('connect', resolve));
    silent.on('error', () => {});
    silent.resume();
    expect(handles().length).toBeGreaterThan(before);
    await Promise.all([a.transport.stop(200), b.transport.stop(200)]);
    await rig.until('nothing open', () => handles().length <= before);
  });
});

// The rules and limits of src/frontends/grpc/wire, frame by frame.
import { Metadata } from '@grpc/grpc-js';
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { grpcLimits } from '../../../src/frontends/grpc/limits.ts';
import { errorCodes, frameFlags, frameTypes, settingIds } from '../../../src/frontends/grpc/wire/frames.ts';
import { encodeHeaders, HeaderDecoder } from '../../../src/frontends/grpc/wire/hpack.ts';
import { blockOf, frameOf, messageOf, openOf, settingOf, WirePeer, wordOf } from '../../kit/doubles/wire-peer.ts';

const { continuation, data, headers, ping, priority, reset, settings, windowUpdate } = frameTypes;
const { endHeaders, endStream } = frameFlags;
const hello = messageOf(Buffer.from('hello'));
const echo = (id: number, ...more: (readonly [string, string])[]): Buffer =>
  Buffer.concat([openOf(id, 'Echo', more), frameOf(data, endStream, id, hello)]);
const wide = Buffer.concat([
  settingOf(settingIds.initialWindowSize, 2 ** 30),
  frameOf(windowUpdate, 0, 0, wordOf(2 ** 30)),
]);
const times = (count: number, make: (id: number) => Buffer): Buffer[] =>
  Array.from({ length: count }, (_, i) => make(2 * i + 1));
const heldIn = (peer: WirePeer) => must(peer.held[0], 'a held call');

/** Splits stream data into frames of the maximum size. */
function dataOf(id: number, bytes: Buffer): Buffer[] {
  return Array.from({ length: Math.ceil(bytes.length / 16_384) }, (_, i) =>
    frameOf(data, 0, id, bytes.subarray(i * 16_384, (i + 1) * 16_384)),
  );
}

const creditOf = (peer: WirePeer, id: number): number =>
  peer.of(windowUpdate, id).reduce((sum, { payload }) => sum + payload.readUInt32BE(0), 0);

describe('calls', () => {
  it('from one read get their responses in one write', async () => {
    const peer = new WirePeer();
    await peer.send(...times(100, echo));
    expect([peer.writes, peer.dataOf(199), peer.endOf(199), peer.openCalls]).toEqual([1, hello, 'status 0', 0]);
  });

  it('that respond over many turns reuse the write buffer', async () => {
    const peer = new WirePeer();
    await peer.send(wide, openOf(1, 'Hold'));
    const write = vi.spyOn(peer, 'write');
    const responses = Array.from({ length: 10 }, (_, i) => Buffer.alloc(10_000, i));
    for (const response of responses) {
      heldIn(peer).write(response);
      await peer.pass(0);
    }
    expect(peer.dataOf(1).equals(Buffer.concat(responses.map((response) => messageOf(response))))).toBe(true);
    // The first write also has the headers.
    expect(new Set(write.mock.calls.slice(1).map(([{ buffer }]) => buffer)).size).toBe(1);
  });

  it('reach their handler if the client closes the connection in the same turn', async () => {
    const peer = new WirePeer();
    peer.emit('data', echo(1));
    peer.emit('end');
    await peer.pass(0);
    expect([peer.calls, peer.openCalls, peer.endOf(1)]).toEqual([1, 0, 'status 0']);
  });

  it('that are reset in the read that opened them reach no handler', async () => {
    const peer = new WirePeer();
    await peer.send(echo(1), frameOf(reset, 0, 1, wordOf(errorCodes.cancel)), openOf(3, 'Hold'));
    await peer.send(frameOf(reset, 0, 3, wordOf(errorCodes.cancel)));
    expect([peer.calls, peer.openCalls, heldIn(peer).cancelled]).toEqual([1, 0, true]);
  });

  it('each expire at their own deadline', async () => {
    const peer = new WirePeer();
    await peer.send(openOf(1, 'Hold', [['grpc-timeout', '2S']]), openOf(3, 'Hold', [['grpc-timeout', '1000m']]));
    await peer.send(openOf(5, 'Hold', [['grpc-timeout', '99999999H']]), openOf(7, 'Hold', [['grpc-timeout', '1 S']]));
    const ends = async (ms: number) => peer.pass(ms).then(() => [1, 3, 5, 7].map((id) => peer.endOf(id)));
    expect(await ends(999)).toEqual([undefined, undefined, undefined, 'status 13']);
    expect(await ends(1)).toEqual([undefined, 'status 4', undefined, 'status 13']);
    expect(await ends(1_000)).toEqual(['status 4', 'status 4', undefined, 'status 13']);
  });

  it.each(['', 'S', '1', '1s', '-1S', '1:S', '1/S', '123456789n'])(
    'with the timeout "%s" are rejected',
    async (text) => {
      const peer = new WirePeer();
      await peer.send(echo(1, ['grpc-timeout', text]));
      expect(peer.endOf(1)).toBe('status 13');
    },
  );

  it('whose client does not read are reset at their deadlines', async () => {
    const peer = new WirePeer();
    await peer.send(settingOf(settingIds.initialWindowSize, 0), echo(1, ['grpc-timeout', '1S']));
    await peer.pass(1_000);
    expect([peer.endOf(1), peer.openCalls]).toEqual([`reset ${errorCodes.cancel}`, 0]);
  });

  it.each([
    ['no request', [frameOf(data, endStream, 1)], 'status 12'],
    ['half of a request', [frameOf(data, endStream, 1, hello.subarray(0, 7))], 'status 12'],
    ['two requests', [frameOf(data, 0, 1, Buffer.concat([hello, hello]))], 'status 12'],
    [
      'a request of the largest size',
      [frameOf(data, 0, 1, Buffer.of(0, ...wordOf(grpcLimits.receiveBytesMax)))],
      undefined,
    ],
    ['a larger one', [frameOf(data, 0, 1, Buffer.of(0, ...wordOf(grpcLimits.receiveBytesMax + 1)))], 'status 8'],
  ])('with %s end with the status that gRPC specifies', async (_, frames, end) => {
    const peer = new WirePeer();
    await peer.send(openOf(1, 'Echo'), ...frames);
    expect([peer.endOf(1), peer.calls]).toEqual([end, 0]);
  });

  it.each([
    [5, 'status 0'],
    [4, 'status 8'],
  ])('with a response of 5 bytes and a limit of %i end with %s', async (sendBytesMax, end) => {
    const peer = new WirePeer({ sendBytesMax });
    await peer.send(echo(1));
    expect(peer.endOf(1)).toBe(end);
  });

  it('carry metadata both ways, even across frames, and any text in a status', async () => {
    const peer = new WirePeer();
    await peer.send(openOf(1, 'Hold', [['key-bin', 'AQI=,Aw']]));
    expect(heldIn(peer).metadata.get('key-bin')).toEqual([Buffer.of(1, 2), Buffer.of(3)]);
    const metadata = new Metadata();
    metadata.set('long', 'x'.repeat(40_000));
    heldIn(peer).emit('error', { code: 3, details: 'ä 100%\ud800', metadata });
    await peer.pass(0);
    const trailers = { 'grpc-status': '3', 'grpc-message': '%C3%A4 100%25%EF%BF%BD', long: 'x'.repeat(40_000) };
    expect(peer.of(continuation, 1).at(-1)?.headers).toMatchObject(trailers);
  });

  it('ended by the server drop frames in flight, and keep the connection open', async () => {
    const peer = new WirePeer();
    await peer.send(openOf(1, 'Unknown'));
    const trailers = frameOf(headers, endHeaders | endStream, 1, encodeHeaders([['late', 'yes']]));
    await peer.send(frameOf(data, 0, 1, hello), frameOf(data, 0, 1, hello), trailers, echo(3));
    expect([peer.goAway, peer.of(reset, 1).length, peer.endOf(3)]).toEqual([undefined, 1, 'status 0']);
  });

  it('include the date in their first headers, and list accepted encodings in a rejection', async () => {
    const peer = new WirePeer();
    await peer.send(echo(1), openOf(3, 'Echo', [['grpc-encoding', 'gzip']]));
    const before = new Date(peer.clock.wallMs()).toUTCString();
    await peer.pass(1_000);
    await peer.send(echo(5));
    const [first, refused, later] = [1, 3, 5].map((id) => peer.of(headers, id)[0]?.headers);
    expect(first).toEqual({ ':status': '200', 'content-type': 'application/grpc+proto', date: before });
    expect(refused).toMatchObject({ 'grpc-status': '12', 'grpc-accept-encoding': 'identity', date: before });
    expect(later).toMatchObject({ date: new Date(peer.clock.wallMs()).toUTCString() });
  });

  it('that are not gRPC get a text response after the request ends', async () => {
    const peer = new WirePeer();
    const block = encodeHeaders(Object.entries({ ':method': 'GET', ':scheme': 'http', ':path': '/' }));
    await peer.send(frameOf(headers, endHeaders | endStream, 1, block));
    expect([peer.of(headers, 1)[0]?.headers?.[':status'], peer.dataOf(1).toString()]).toEqual([
      '415',
      expect.stringContaining('gRPC'),
    ]);
  });
});

describe('flow control windows', () => {
  it('hold back a response and its status until the client opens them', async () => {
    const peer = new WirePeer();
    await peer.send(settingOf(settingIds.initialWindowSize, 3), echo(1));
    expect([peer.dataOf(1).length, peer.endOf(1)]).toEqual([3, undefined]);
    await peer.send(settingOf(settingIds.initialWindowSize, 0), frameOf(windowUpdate, 0, 1, wordOf(4)));
    expect(peer.dataOf(1)).toHaveLength(4);
    await peer.send(frameOf(windowUpdate, 0, 1, wordOf(6)));
    expect([peer.dataOf(1), peer.endOf(1)]).toEqual([hello, 'status 0']);
  });

  it('let a small response overtake a large one that waits for the connection window', async () => {
    const peer = new WirePeer();
    await peer.send(settingOf(settingIds.initialWindowSize, 2 ** 30), openOf(1, 'Hold'));
    heldIn(peer).write(Buffer.alloc(1_000_000));
    await peer.send(echo(3));
    await peer.send(frameOf(windowUpdate, 0, 0, wordOf(20_000)));
    expect([peer.dataOf(1).length + hello.length, peer.endOf(3)]).toEqual([65_535 + 20_000, 'status 0']);
  });

  it('stay closed while a handler does not read, and exceeding them resets the stream', async () => {
    const peer = new WirePeer();
    await peer.send(openOf(1, 'Hold'), ...dataOf(1, Buffer.alloc(65_535)));
    expect([creditOf(peer, 1), peer.endOf(1)]).toEqual([0, undefined]);
    await peer.send(frameOf(data, 0, 1, Buffer.alloc(1)));
    expect([peer.endOf(1), peer.goAway]).toEqual([`reset ${errorCodes.flowControl}`, undefined]);
  });

  it('open for a limited number of large requests, and for the next when one ends', async () => {
    const peer = new WirePeer();
    const mib = 2 ** 20;
    const count = grpcLimits.largeRequestsBytesMax / mib + 1;
    await peer.send(
      ...times(count, (id) =>
        Buffer.concat([openOf(id, 'Echo'), frameOf(data, 0, id, Buffer.of(0, ...wordOf(mib - 5)))]),
      ),
    );
    const last = 2 * count - 1;
    expect([creditOf(peer, last - 2), creditOf(peer, last) < 10]).toEqual([mib - 65_535, true]);
    await peer.send(frameOf(reset, 0, 1, wordOf(errorCodes.cancel)));
    expect(creditOf(peer, last)).toBe(mib - 65_535);
  });
});

describe('a client that reads nothing', () => {
  it('is paused, and its handlers get no write callbacks, until it reads again', async () => {
    const peer = new WirePeer();
    await peer.send(wide, openOf(1, 'Hold'));
    peer.reads = false;
    let sent = 0;
    expect(heldIn(peer).write(Buffer.alloc(2_000_000), () => (sent += 1))).toBe(false);
    await peer.pass(0);
    await peer.send(frameOf(ping, 0, 0, Buffer.alloc(8)));
    expect([peer.isPaused, sent, peer.writableLength < grpcLimits.socketBytesMax + 20_000]).toEqual([true, 0, true]);
    peer.reads = true;
    await peer.pass(0);
    expect([peer.isPaused, sent, peer.dataOf(1).length]).toEqual([false, 1, 2_000_005]);
  });

  it('later gets its own response intact, despite writes to other clients', async () => {
    const [slow, quick] = [new WirePeer(), new WirePeer()];
    for (const peer of [slow, quick]) await peer.send(wide, openOf(1, 'Hold'));
    slow.reads = false;
    const response = Buffer.alloc(10_000, 1);
    heldIn(slow).write(response);
    await slow.pass(0);
    heldIn(quick).write(Buffer.alloc(9_000, 2));
    await quick.pass(0);
    slow.reads = true;
    expect(slow.dataOf(1).equals(messageOf(response))).toBe(true);
  });

  it('does not hold a large buffer for a small response', async () => {
    const [slow, quick] = [new WirePeer(), new WirePeer()];
    for (const peer of [slow, quick]) await peer.send(wide, openOf(1, 'Hold'));
    heldIn(quick).write(Buffer.alloc(60_000));
    await quick.pass(0);
    const write = vi.spyOn(slow, 'write');
    heldIn(slow).write(Buffer.alloc(9_000));
    await slow.pass(0);
    expect(write.mock.calls[0]?.[0].buffer.byteLength).toBeLessThan(20_000);
  });

  it('cannot open streams at the limit of unsent bytes', async () => {
    const peer = new WirePeer({ sessionMemoryMb: 1 });
    await peer.send(settingOf(settingIds.initialWindowSize, 0), openOf(1, 'Hold'));
    heldIn(peer).write(Buffer.alloc(1e6 - 6));
    await peer.send(echo(3));
    await peer.send(echo(5), frameOf(reset, 0, 1, wordOf(errorCodes.cancel)), echo(7));
    expect([3, 5, 7].map((id) => peer.endOf(id))).toEqual([
      undefined,
      `reset ${errorCodes.enhanceYourCalm}`,
      undefined,
    ]);
  });
});

describe('floods', () => {
  const { idleFramesMax, idleFramesPerSecond } = grpcLimits;
  const pinged = frameOf(ping, 0, 0, Buffer.alloc(8));

  it.each([
    ['pings', () => pinged],
    ['settings', () => frameOf(settings, 0, 0)],
    ['priorities', () => frameOf(priority, 0, 1, Buffer.alloc(5))],
    ['updates of a window', () => frameOf(windowUpdate, 0, 0, wordOf(1))],
    ['empty data', () => frameOf(data, 0, 1)],
    ['unknown frames', () => frameOf(99, 0, 0)],
    ['resets', (id: number) => Buffer.concat([echo(id + 2), frameOf(reset, 0, id + 2, wordOf(8))])],
    ['streams that the server must reset', (id: number) => openOf(id + 2, 'Echo', [['Capital', '']])],
  ])('of %s end the connection one frame beyond the limit', async (_, make) => {
    const peer = new WirePeer();
    await peer.send(openOf(1, 'Hold'), ...times(idleFramesMax, make));
    expect(peer.goAway).toBeUndefined();
    await peer.send(make(2 * idleFramesMax + 1));
    expect([peer.goAway, peer.isEnded, peer.openCalls]).toEqual([errorCodes.enhanceYourCalm, true, 0]);
  });

  it.each([
    [grpcLimits.earlyResetMs, undefined],
    [grpcLimits.earlyResetMs - 1, errorCodes.enhanceYourCalm],
  ])('of resets count only streams that are reset early: after %i ms', async (ms, code) => {
    const peer = new WirePeer();
    for (let first = 0; first < 4_000 && !peer.isEnded; first += 200) {
      await peer.send(...times(100, (id) => openOf(first + id, 'Hold')));
      await peer.pass(ms);
      await peer.send(...times(100, (id) => frameOf(reset, 0, first + id, wordOf(errorCodes.cancel))));
    }
    expect([peer.goAway, peer.openCalls]).toEqual([code, 0]);
  });

  it('are not triggered by slow frames, or frames that accompany responses', async () => {
    const peer = new WirePeer();
    await peer.send(...times(idleFramesMax, () => pinged));
    await peer.pass(1_000);
    await peer.send(...times(idleFramesPerSecond, () => pinged));
    await peer.send(echo(1));
    for (let id = 3; id < 3_000; id += 2) await peer.send(echo(id), pinged, frameOf(windowUpdate, 0, 0, wordOf(10)));
    expect(peer.goAway).toBeUndefined();
  });
});

describe('pings', () => {
  const { pingHoldBytesMax, pingHoldMs } = grpcLimits;
  const pingOf = (number: number): Buffer => frameOf(ping, 0, 0, Buffer.alloc(8, number));
  const answered = (peer: WirePeer): (number | undefined)[] => peer.of(ping, 0).map(({ payload }) => payload[0]);

  it('after a small response are delayed if they closely follow the last ping', async () => {
    const peer = new WirePeer();
    await peer.send(echo(1));
    await peer.send(pingOf(1), echo(3));
    await peer.send(pingOf(2), echo(5));
    await peer.pass(pingHoldMs - 1);
    expect([answered(peer), peer.endOf(5)]).toEqual([[1], 'status 0']);
    await peer.pass(1);
    expect(answered(peer)).toEqual([1, 2]);
  });

  it('are acknowledged immediately without data in between, or after a pause', async () => {
    const peer = new WirePeer();
    await peer.send(pingOf(1), pingOf(2), echo(1));
    await peer.pass(pingHoldMs);
    await peer.send(pingOf(3));
    expect(answered(peer)).toEqual([1, 2, 3]);
  });

  it("are released once enough data was sent, so that the client's window can grow", async () => {
    const peer = new WirePeer();
    await peer.send(pingOf(1), openOf(1, 'Hold'));
    heldIn(peer).write(Buffer.alloc(pingHoldBytesMax - 11));
    await peer.send(pingOf(2));
    heldIn(peer).write(Buffer.alloc(0));
    await peer.pass(0);
    expect(answered(peer)).toEqual([1]);
    heldIn(peer).write(Buffer.alloc(0));
    await peer.pass(0);
    expect(answered(peer)).toEqual([1, 2]);
  });

  it('are acknowledged in order if another arrives while one is held', async () => {
    const peer = new WirePeer();
    await peer.send(pingOf(1), echo(1));
    await peer.send(pingOf(2), pingOf(3));
    expect(answered(peer)).toEqual([1, 2, 3]);
  });
});

describe('header blocks', () => {
  it.each([
    [0, 'status 0'],
    [1, 'status 8'],
  ])('that are %i bytes above the limit end with %s, and the connection stays open', async (more, end) => {
    const sizeOf = (block: Buffer): number =>
      must(new HeaderDecoder().decode(block, Infinity), 'fields').reduce(
        (sum, each) => sum + each.name.length + each.value.length + 32,
        0,
      );
    const filler = 'x'.repeat(grpcLimits.headerListBytesMax - sizeOf(blockOf('Echo', [['a', '']])) + more);
    const peer = new WirePeer();
    await peer.send(echo(1, ['a', filler]), echo(3));
    expect([peer.endOf(1), peer.endOf(3)]).toEqual([end, 'status 0']);
  });

  it.each([
    [0, undefined],
    [1, errorCodes.enhanceYourCalm],
  ])('with %i frames above the limit cause GOAWAY %s', async (more, code) => {
    const peer = new WirePeer();
    const between = times(grpcLimits.headerFramesMax - 2 + more, () => frameOf(continuation, 0, 1));
    await peer.send(frameOf(headers, 0, 1, blockOf('Hold')), ...between, frameOf(continuation, endHeaders, 1));
    expect([peer.goAway, peer.calls]).toEqual([code, 1 - more]);
  });

  it('decode the examples of RFC 7541 C.4, with Huffman coding and the dynamic table', () => {
    const decoder = new HeaderDecoder();
    const blocks = [
      '828684418cf1e3c2e5f23a6ba0ab90f4ff',
      '828684be5886a8eb10649cbf',
      '828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf',
    ];
    const lists = blocks.map((hex) =>
      decoder
        .decode(Buffer.from(hex, 'hex'), Infinity)
        ?.map(({ value }) => value)
        .join(),
    );
    expect(lists).toEqual([
      'GET,http,/,www.example.com',
      'GET,http,/,www.example.com,no-cache',
      'GET,https,/index.html,www.example.com,custom-value',
    ]);
  });

  it('respect the table size, and are rejected if they expand beyond the limit', () => {
    const kept = (valueBytes: number): Buffer =>
      Buffer.of(0x40, ...encodeHeaders([['a', 'x'.repeat(valueBytes)]]).subarray(1));
    const decoder = new HeaderDecoder();
    expect(decoder.decode(Buffer.concat([kept(4_096 - 33), Buffer.alloc(10_000, 0xbe)]), 16_384)).toBeUndefined();
    expect(decoder.decode(Buffer.of(0xbe), 16_384)).toHaveLength(1);
    expect(() => decoder.decode(Buffer.concat([kept(4_096 - 32), Buffer.of(0xbe)]), 16_384)).toThrow('table index');
  });

  it('start with a table size update after the client changes the size', async () => {
    const peer = new WirePeer();
    await peer.send(settingOf(settingIds.headerTableSize, 0), echo(1));
    expect(peer.of(headers, 1).map(({ payload }) => payload[0] === 0x20)).toEqual([true, false]);
  });
});

it.each([
  ['a frame of 16,384 bytes', frameOf(99, 0, 0, Buffer.alloc(16_384)), undefined],
  ['the head of a longer one', frameOf(99, 0, 0, Buffer.alloc(16_385)).subarray(0, 9), errorCodes.frameSize],
  ['data of a stream that nobody has opened', frameOf(data, 0, 5), errorCodes.protocol],
  ['a stream with an even id', openOf(2, 'Echo'), errorCodes.protocol],
  ['a stream with a lower id', Buffer.concat([echo(5), echo(3)]), errorCodes.protocol],
  [
    'more padding than data',
    Buffer.concat([openOf(1, 'Hold'), frameOf(data, 8, 1, Buffer.of(1))]),
    errorCodes.protocol,
  ],
  ['a frame within a header block', Buffer.concat([frameOf(headers, 0, 1), frameOf(data, 0, 1)]), errorCodes.protocol],
  ['the largest window', frameOf(windowUpdate, 0, 0, wordOf(2 ** 31 - 65_536)), undefined],
  ['a larger one', frameOf(windowUpdate, 0, 0, wordOf(2 ** 31 - 65_535)), errorCodes.flowControl],
  ['a table of 4,097 bytes', frameOf(headers, endHeaders, 1, Buffer.from('3fe21f', 'hex')), errorCodes.compression],
  [
    'a text with wrong last bits',
    frameOf(headers, endHeaders, 1, Buffer.from('018100', 'hex')),
    errorCodes.compression,
  ],
])('%s causes the GOAWAY that HTTP/2 requires', async (_, bytes, code) => {
  const peer = new WirePeer();
  await peer.send(bytes);
  expect([peer.goAway, peer.isEnded]).toEqual([code, code !== undefined]);
});

describe('a connection', () => {
  const { closeMsMax, connectionIdleMs, keepaliveTimeMs, keepaliveTimeoutMs } = grpcLimits;
  const pong = frameOf(ping, frameFlags.ack, 0, Buffer.alloc(8));

  it('is closed exactly at the ping timeout', async () => {
    const peer = new WirePeer();
    await peer.pass(keepaliveTimeMs + keepaliveTimeoutMs - 1);
    await peer.send(pong, openOf(1, 'Hold'));
    await peer.pass(keepaliveTimeMs + keepaliveTimeoutMs - 1);
    expect([peer.isDestroyed, peer.of(ping, 0).length]).toEqual([false, 2]);
    await peer.pass(1);
    expect([peer.isDestroyed, peer.openCalls, peer.clock.pendingCount]).toEqual([true, 0, 0]);
  });

  it.each([
    ['without a call is closed', [], errorCodes.none],
    ['with an open stream stays', [openOf(1, 'Hold')], undefined],
  ])('%s after the idle time', async (_, frames, code) => {
    const peer = new WirePeer();
    await peer.send(...frames);
    for (let ms = 0; ms < connectionIdleMs; ms += keepaliveTimeMs) {
      expect(peer.goAway).toBeUndefined();
      await peer.pass(keepaliveTimeMs);
      await peer.send(pong);
    }
    expect(peer.goAway).toBe(code);
  });

  it('that drains serves open calls, rejects new ones, and is destroyed if the client leaves it open', async () => {
    const peer = new WirePeer();
    await peer.send(openOf(1, 'Echo'));
    peer.server.drain();
    await peer.send(echo(3));
    expect([peer.goAway, peer.endOf(3), peer.isEnded]).toEqual([0, `reset ${errorCodes.refusedStream}`, false]);
    await peer.send(frameOf(data, endStream, 1, hello));
    await peer.pass(closeMsMax - 1);
    expect([peer.endOf(1), peer.isEnded, peer.isDestroyed]).toEqual(['status 0', true, false]);
    await peer.pass(1);
    expect(peer.isDestroyed).toBe(true);
  });
});

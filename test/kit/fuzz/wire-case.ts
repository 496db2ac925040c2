// One connection to an in-process src/frontends/grpc/wire server. The client uses every legal protocol variation,
// optionally with corrupt bytes.
import { assert } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import {
  errorCodes,
  frameFlags,
  frameTypes,
  settingIds,
  initialWindowBytes,
} from '../../../src/frontends/grpc/wire/frames.ts';
import { blockOf, frameOf, messageOf, settingOf, WirePeer, wordOf } from '../doubles/wire-peer.ts';

interface ClientStream {
  readonly id: number;
  /** All its messages, which must come back. */
  readonly bytes: Buffer;
  sent: number;
  sendWindow: number;
  receiveWindow: number;
  isSending: boolean;
  isCancelled: boolean;
}

/** A Huffman-coded header that enters the HPACK dynamic table, and an indexed reference to it. */
const keptField = Buffer.from('408825a849e95ba97d7f8925a849e95bb8e8b4bf', 'hex');
const keptIndex = Buffer.of(0xbe);
const lengths = [0, 1, 5, 100, 3_000, 16_379, 16_380, 65_530, 65_531, 150_000];
const pattern = Buffer.from(Array.from({ length: 151_000 }, (_, i) => (i * 31) % 251));

class WireCase {
  readonly #random: SeededRandom;
  readonly #isDamaged: boolean;
  readonly #peer = new WirePeer({ largeRequestsBytesMax: 200_000, socketBytesMax: 20_000, idleFramesMax: 10_000 });
  readonly #streams: ClientStream[] = [];
  /** Frames of the server that were looked at. */
  #seen = 0;
  #sendWindow = initialWindowBytes;
  #receiveWindow = initialWindowBytes;
  #firstWindow = initialWindowBytes;
  #hasKept = false;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#isDamaged = seed % 4 !== 0;
  }

  async run(): Promise<void> {
    const peer = this.#peer;
    this.#firstWindow = this.#pick([0, 1, 1_000, initialWindowBytes, 2 ** 30]);
    await this.#send([settingOf(settingIds.initialWindowSize, this.#firstWindow)]);
    for (let steps = 5 + this.#below(40); steps > 0 && !peer.isEnded; steps--) {
      peer.reads = peer.isPaused || this.#below(4) > 0;
      await this.#send(Array.from({ length: 1 + this.#below(4) }, () => this.#step()).flat());
    }
    peer.reads = true;
    if (this.#isDamaged) await peer.pass(this.#below(40_000));
    else await this.#finish();
    peer.destroy();
    await peer.pass(0);
    assert(peer.openCalls === 0, `${peer.openCalls} calls have not heard of their end`);
    assert(peer.clock.pendingCount === 0, 'a timer has outlived its connection');
  }

  async #finish(): Promise<void> {
    const peer = this.#peer;
    const open = this.#streams.filter(({ isCancelled }) => !isCancelled);
    for (let rounds = 0; open.some(({ id }) => peer.endOf(id) === undefined); rounds++) {
      assert(rounds < 200 && peer.goAway === undefined, () => `the calls do not end; GOAWAY ${peer.goAway}`);
      const rest = open.flatMap((stream) => [
        this.#widen(stream, 100_000),
        ...[1, 2, 3, 4].flatMap(() => this.#data(stream, 16_384)),
      ]);
      await this.#send([this.#widen(undefined, 1_000_000), ...rest]);
    }
    for (const { bytes, id } of open) {
      assert(peer.endOf(id) === 'status 0', () => `stream ${id} has ended with ${peer.endOf(id)}`);
      assert(peer.dataOf(id).equals(bytes), `stream ${id} got other bytes back`);
    }
  }

  #step(): Buffer[] {
    const stream = this.#streams.length === 0 ? undefined : this.#pick(this.#streams);
    const kind = this.#below(this.#isDamaged ? 13 : 12);
    if (stream === undefined || kind < 2) return this.#open();
    if (kind < 8) return this.#data(stream, this.#pick([1, 4, 200, 16_000]));
    if (kind < 10) return [this.#widen(kind === 8 ? stream : undefined, 1 + this.#below(70_000))];
    if (kind === 10) return [frameOf(this.#pick([frameTypes.ping, 77]), 0, 0, this.#bytes(8))];
    if (kind === 12) {
      const id = this.#pick([0, stream.id, stream.id + 2, 2]);
      return [
        frameOf(
          this.#below(11),
          this.#pick([0, 1, 4, 5, this.#below(256)]),
          id,
          this.#bytes(this.#pick([0, 4, 5, 6, 8, 40])),
        ),
      ];
    }
    stream.isSending = false;
    stream.isCancelled = true;
    return [frameOf(frameTypes.reset, 0, stream.id, wordOf(errorCodes.cancel))];
  }

  #open(): Buffer[] {
    const id = 2 * this.#streams.length + 1;
    const isUnary = this.#below(2) === 0;
    const messages = Array.from({ length: isUnary ? 1 : this.#below(5) }, () => {
      const at = this.#below(1_000);
      return messageOf(pattern.subarray(at, at + this.#pick(this.#below(4) === 0 ? lengths : lengths.slice(0, 5))));
    });
    const windows = { sendWindow: initialWindowBytes, receiveWindow: this.#firstWindow };
    this.#streams.push({
      id,
      bytes: Buffer.concat(messages),
      sent: 0,
      ...windows,
      isSending: true,
      isCancelled: false,
    });
    const fields = blockOf(isUnary ? 'Echo' : 'EchoAll', [['grpc-timeout', this.#pick(['10S', '1H', '9000000u'])]]);
    const block = Buffer.concat([fields, this.#hasKept && this.#below(2) === 0 ? keptIndex : keptField]);
    this.#hasKept = true;
    if (this.#below(3) > 0) return [this.#padded(frameTypes.headers, frameFlags.endHeaders, id, block)];
    const cut = this.#below(block.length + 1);
    return [
      frameOf(frameTypes.headers, frameFlags.priority, id, Buffer.concat([Buffer.alloc(5), block.subarray(0, cut)])),
      frameOf(frameTypes.continuation, frameFlags.endHeaders, id, block.subarray(cut)),
    ];
  }

  #data(stream: ClientStream, bytesMax: number): Buffer[] {
    const room = Math.min(stream.sendWindow, this.#sendWindow);
    const size = Math.min(bytesMax, room, stream.bytes.length - stream.sent);
    const isLast = stream.sent + size === stream.bytes.length;
    if (!stream.isSending || (size === 0 && !isLast)) return [];
    const part = stream.bytes.subarray(stream.sent, (stream.sent += size));
    const make = size + 256 <= Math.min(room, 16_384) ? this.#padded.bind(this) : frameOf;
    const frame = make(frameTypes.data, isLast ? frameFlags.endStream : 0, stream.id, part);
    stream.sendWindow -= frame.length - 9;
    this.#sendWindow -= frame.length - 9;
    stream.isSending = !isLast;
    return [frame];
  }

  #widen(stream: ClientStream | undefined, bytes: number): Buffer {
    if (stream === undefined) this.#receiveWindow += bytes;
    else stream.receiveWindow += bytes;
    return frameOf(frameTypes.windowUpdate, 0, stream?.id ?? 0, wordOf(bytes));
  }

  #padded(type: number, flags: number, id: number, payload: Buffer): Buffer {
    if (this.#below(4) > 0) return frameOf(type, flags, id, payload);
    const padding = this.#below(256);
    return frameOf(
      type,
      flags | frameFlags.padded,
      id,
      Buffer.concat([Buffer.of(padding), payload, Buffer.alloc(padding)]),
    );
  }

  /** Sends the frames in chunks of random size, then checks that the server respects flow control. */
  async #send(frames: readonly Buffer[]): Promise<void> {
    for (const frame of this.#isDamaged ? frames : []) {
      // Mostly in the head of a frame and in header blocks: other bytes mean nothing to the parsers.
      if (this.#below(12) === 0)
        frame[this.#below(Math.min(frame.length, 120))] = this.#pick([0, 0x7f, 0xff, this.#below(256)]);
    }
    const bytes = Buffer.concat(frames);
    for (let at = 0; at < bytes.length;)
      await this.#peer.send(bytes.subarray(at, (at += this.#pick([1, 7, 300, 65_536]))));
    for (const { id, payload, type } of this.#peer.frames.slice(this.#seen)) {
      const stream = this.#streams[(id - 1) / 2];
      if (type === frameTypes.windowUpdate && id === 0) this.#sendWindow += payload.readUInt32BE(0);
      if (stream === undefined) continue;
      if (type === frameTypes.windowUpdate) stream.sendWindow += payload.readUInt32BE(0);
      if (type !== frameTypes.data || this.#isDamaged) continue;
      const left = Math.min((stream.receiveWindow -= payload.length), (this.#receiveWindow -= payload.length));
      assert(left >= 0, `the server has sent beyond a window of stream ${id}`);
    }
    this.#seen = this.#peer.frames.length;
  }

  #below(limit: number): number {
    return this.#random.below('wire', limit);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#below(items.length)] as T;
  }

  #bytes(length: number): Buffer {
    return Buffer.from(this.#random.bytes('wire', length));
  }
}

/** Rejects with the seed if the server throws, violates the protocol, loses a message or leaks resources. */
export function runWireCase(seed: number): Promise<void> {
  return new WireCase(seed).run().catch((cause: unknown) => {
    throw new Error(`seed ${seed}: ${String(cause)}`, { cause });
  });
}

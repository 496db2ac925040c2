import type { Clock, Timer } from '../../../base/clock.ts';
import type { GrpcLimits } from '../limits.ts';
import { FloodGuard } from './flood-guard.ts';
import {
  ConnectionError,
  errorCodes,
  FrameReader,
  frameFlags,
  frameTypes,
  payloadBytesMax,
  settingIds,
  unpadded,
  initialWindowBytes,
  windowBytesMax,
} from './frames.ts';
import { HeaderDecoder } from './hpack.ts';
import { FrameWriter, type WireSocket } from './frame-writer.ts';
import { PingAcks } from './ping-acks.ts';
import { RequestHead } from './request-head.ts';
import type { Stream } from './stream.ts';
import { Streams } from './streams.ts';
import type { Turn } from './turn.ts';

export interface WireConnectionOptions {
  /** Its first bytes are the preface of HTTP/2, which the caller has checked. */
  readonly socket: WireSocket;
  readonly clock: Clock;
  readonly turn: Turn;
  readonly limits: GrpcLimits;
  /** Gives the stream a listener, or ends it. Undefined head: the headers were too large. */
  readonly onStream: (stream: Stream, head: RequestHead | undefined) => void;
  readonly onClosed: () => void;
}

/** A header block that awaits a CONTINUATION frame. */
interface OpenBlock {
  readonly streamId: number;
  readonly flags: number;
  readonly isMalformed: boolean;
  readonly parts: Buffer[];
}

const prefaceBytes = 24;
/** The connection-level window. The stream windows limit how much is buffered. */
const receiveWindowBytes = 4 * 1024 * 1024;
const settingBytes = 6;
const pingBytes = 8;
const priorityBytes = 5;

/** The server side of an HTTP/2 connection. */
export class WireConnection {
  readonly #options: WireConnectionOptions;
  readonly #output: FrameWriter;
  readonly #streams: Streams;
  readonly #guard: FloodGuard;
  readonly #pings: PingAcks;
  readonly #reader = new FrameReader((type, flags, id, payload) => this.#frame(type, flags, id, payload));
  readonly #decoder = new HeaderDecoder();
  #prefaceLeft = prefaceBytes;
  #block: OpenBlock | undefined;
  /** The highest stream id that the client has opened. */
  #lastStreamId = 0;
  /** The last stream that GOAWAY has promised to serve; undefined: none was sent. */
  #servesTo: number | undefined;
  /** Data since the last update of the connection's window. */
  #receivedBytes = 0;
  #knowsSettings = false;
  #isPaused = false;
  #isEnded = false;
  /** Timer for the next ping, the ping timeout, or the close timeout. */
  #timer: Timer | undefined;
  #awaitsPong = false;
  /** When a ping last found a stream open, or a new one. */
  #busy: { readonly atMs: number; readonly streamId: number };

  constructor(options: WireConnectionOptions) {
    const { clock, limits, socket, turn } = (this.#options = options);
    this.#guard = new FloodGuard(clock, limits);
    this.#busy = { atMs: clock.monotonicMs(), streamId: 0 };
    const output = new FrameWriter({ socket, turn, bytesMax: limits.socketBytesMax, onCapacity: () => this.#resume() });
    this.#output = output;
    this.#pings = new PingAcks(output, clock, limits);
    const onEmpty = (): void => {
      if (this.#servesTo !== undefined) this.#end();
    };
    this.#streams = new Streams({ output, clock, limits, onResponded: () => this.#guard.earn(), onEmpty });
    const settings = Buffer.alloc(2 * settingBytes);
    settings.writeUInt16BE(settingIds.maxConcurrentStreams, 0);
    settings.writeUInt32BE(limits.streamsPerConnectionMax, 2);
    settings.writeUInt16BE(settingIds.maxHeaderListSize, 6);
    settings.writeUInt32BE(limits.headerListBytesMax, 8);
    output.frame(frameTypes.settings, 0, 0, settings);
    output.word(frameTypes.windowUpdate, 0, receiveWindowBytes - initialWindowBytes);
    socket.on('data', (chunk) => this.#read(chunk));
    socket.on('end', () => {
      // A client may send a request and exit at once.
      this.#streams.deliver();
      this.#end();
    });
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#closed());
    socket.resume();
    this.#after(limits.keepaliveTimeMs, () => this.#ping());
  }

  /** Accepts no more streams, and closes when the last one has ended. */
  drain(): void {
    if (this.#servesTo !== undefined || this.#isEnded) return;
    this.#goAway(errorCodes.none, '');
    if (this.#streams.size === 0) this.#end();
  }

  #read(chunk: Buffer): void {
    if (this.#isEnded) return;
    const skipped = Math.min(this.#prefaceLeft, chunk.length);
    this.#prefaceLeft -= skipped;
    try {
      this.#reader.read(skipped === 0 ? chunk : chunk.subarray(skipped));
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.#goAway(error.code, error.message);
      return this.#end();
    }
    this.#streams.pump();
    this.#options.turn.deliver(this.#streams);
    if (!this.#output.isFull || this.#isEnded) return;
    // Stop reading: each frame may require a response, and the client is not reading them.
    this.#isPaused = true;
    this.#options.socket.pause();
  }

  #resume(): void {
    this.#pings.sent();
    if (this.#isPaused) this.#options.socket.resume();
    this.#isPaused = false;
    this.#streams.pump();
  }

  #frame(type: number, flags: number, id: number, payload: Buffer): void {
    if (this.#isEnded) return;
    if (this.#block !== undefined || type === frameTypes.continuation)
      return this.#continuation(type, flags, id, payload);
    if (type === frameTypes.headers) return this.#headers(flags, id, payload);
    if (type === frameTypes.data) return this.#data(flags, id, payload);
    if (type === frameTypes.reset) return this.#reset(id, payload);
    this.#guard.spend();
    switch (type) {
      case frameTypes.windowUpdate:
        return this.#windowUpdate(id, sized(payload, 4).readUInt32BE(0) & windowBytesMax);
      case frameTypes.ping:
        return this.#pinged(flags, ofConnection(id, sized(payload, pingBytes)));
      case frameTypes.settings:
        return this.#settings(flags, ofConnection(id, payload));
      case frameTypes.priority:
        if (id === 0 || dependsOn(sized(payload, priorityBytes), id)) throw protocolError('invalid stream in PRIORITY');
        return;
      case frameTypes.goAway:
        // The client closes the connection when its calls have ended.
        if (ofConnection(id, payload).length < 8)
          throw new ConnectionError(errorCodes.frameSize, 'GOAWAY is too short');
        return;
      case frameTypes.pushPromise:
        throw protocolError('clients cannot push');
      default:
      // Unknown frame types are extensions and are ignored.
    }
  }

  /** Returns undefined if the stream is closed. */
  #named(id: number): Stream | undefined {
    if (id % 2 === 0 || id > this.#lastStreamId)
      throw protocolError(`received a frame for stream ${id}, which was never opened`);
    return this.#streams.get(id);
  }

  #reset(id: number, payload: Buffer): void {
    sized(payload, 4);
    const stream = this.#named(id);
    const openMs = stream === undefined ? 0 : this.#options.clock.monotonicMs() - stream.openedMs;
    // Without a leader, a client may cancel all its calls. The stream limit keeps that rate low.
    if (openMs < this.#options.limits.earlyResetMs) this.#guard.spend();
    stream?.close();
  }

  #reject(id: number, code: number): void {
    this.#guard.spend();
    const stream = this.#streams.get(id);
    if (stream !== undefined) return stream.reset(code);
    this.#output.word(frameTypes.reset, id, code);
    this.#streams.cutOff(id);
  }

  #data(flags: number, id: number, payload: Buffer): void {
    const stream = this.#named(id);
    const bytes = unpadded(flags, payload);
    const isLast = (flags & frameFlags.endStream) !== 0;
    if ((this.#receivedBytes += payload.length) >= receiveWindowBytes / 4) {
      this.#output.word(frameTypes.windowUpdate, 0, this.#receivedBytes);
      this.#receivedBytes = 0;
    }
    if (stream === undefined) {
      // Any number of frames may have been in flight when this side ended the stream.
      if (bytes.length === 0) this.#guard.spend();
      if (!this.#streams.wasCutOff(id)) this.#output.word(frameTypes.reset, id, errorCodes.streamClosed);
      return;
    }
    if (stream.hasEnded) return this.#reject(id, errorCodes.streamClosed);
    if (bytes.length === 0 && !isLast) this.#guard.spend();
    if (!stream.receive(bytes, payload.length)) return this.#reject(id, errorCodes.flowControl);
    if (stream.bytesOwed !== undefined) stream.bytesOwed -= bytes.length;
    this.#received(stream, isLast);
  }

  #received(stream: Stream, isLast: boolean): void {
    const { bytesOwed = 0 } = stream;
    if (bytesOwed < 0 || (isLast && bytesOwed > 0)) return this.#reject(stream.id, errorCodes.protocol);
    stream.hasEnded = isLast;
    this.#streams.received(stream);
  }

  #headers(flags: number, streamId: number, payload: Buffer): void {
    if (streamId % 2 === 0) throw protocolError(`a client cannot open the stream ${streamId}`);
    let block = unpadded(flags, payload);
    let isMalformed = false;
    if ((flags & frameFlags.priority) !== 0) {
      isMalformed = dependsOn(sized(block.subarray(0, priorityBytes), priorityBytes), streamId);
      block = block.subarray(priorityBytes);
    }
    if ((flags & frameFlags.endHeaders) !== 0) this.#request(streamId, flags, block, isMalformed);
    else this.#block = { streamId, flags, isMalformed, parts: [Buffer.from(block)] };
  }

  #continuation(type: number, flags: number, id: number, payload: Buffer): void {
    const block = this.#block;
    if (type !== frameTypes.continuation || block?.streamId !== id)
      throw protocolError('a header block is interrupted');
    if (block.parts.push(Buffer.from(payload)) > this.#options.limits.headerFramesMax) {
      throw new ConnectionError(errorCodes.enhanceYourCalm, 'a header block has too many frames');
    }
    if ((flags & frameFlags.endHeaders) === 0) return;
    this.#block = undefined;
    this.#request(id, block.flags, Buffer.concat(block.parts), block.isMalformed);
  }

  #request(id: number, flags: number, block: Buffer, isMalformed: boolean): void {
    const { limits, onStream } = this.#options;
    // Always decode first: later blocks depend on this one's table updates.
    const fields = this.#decoder.decode(block, limits.headerListBytesMax);
    const isLast = (flags & frameFlags.endStream) !== 0;
    if (id <= this.#lastStreamId) {
      const areTrailers = isLast && !isMalformed && fields?.every(({ isValid, name }) => isValid && name[0] !== ':');
      return this.#trailers(id, areTrailers === true);
    }
    this.#lastStreamId = id;
    const rejection = this.#rejection();
    if (rejection !== undefined) return this.#reject(id, rejection);
    const head = fields && RequestHead.of(fields);
    if (isMalformed || (fields !== undefined && head === undefined)) return this.#reject(id, errorCodes.protocol);
    const stream = this.#streams.open(id);
    stream.bytesOwed = head?.contentLength;
    this.#received(stream, isLast);
    if (!stream.isClosed) onStream(stream, head);
  }

  /** The error code with which to reject a new stream, if any. */
  #rejection(): number | undefined {
    const { sessionMemoryMb, streamsPerConnectionMax } = this.#options.limits;
    if (this.#servesTo !== undefined) return errorCodes.refusedStream;
    if (this.#streams.unsentBytes >= sessionMemoryMb * 1e6) return errorCodes.enhanceYourCalm;
    if (this.#streams.size < streamsPerConnectionMax) return undefined;
    if (this.#knowsSettings) throw protocolError(`a connection may have ${streamsPerConnectionMax} streams`);
    return errorCodes.refusedStream;
  }

  #trailers(id: number, areValid: boolean): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      if (this.#streams.wasCutOff(id)) return this.#guard.spend();
      const code = id === this.#lastStreamId ? errorCodes.streamClosed : errorCodes.protocol;
      throw new ConnectionError(code, `the stream ${id} cannot be opened again`);
    }
    if (stream.hasEnded) this.#reject(id, errorCodes.streamClosed);
    else if (areValid) this.#received(stream, true);
    else this.#reject(id, errorCodes.protocol);
  }

  #windowUpdate(id: number, bytes: number): void {
    const target = id === 0 ? this.#streams : this.#named(id);
    if (target === undefined) return;
    target.sendWindow += bytes;
    if (bytes > 0 && target.sendWindow <= windowBytesMax) return;
    const code = bytes === 0 ? errorCodes.protocol : errorCodes.flowControl;
    if (id === 0) throw new ConnectionError(code, `the window cannot grow by ${bytes} bytes`);
    this.#reject(id, code);
  }

  #settings(flags: number, payload: Buffer): void {
    if ((flags & frameFlags.ack) !== 0) {
      sized(payload, 0);
      this.#knowsSettings = true;
      return;
    }
    if (payload.length % settingBytes !== 0) throw new ConnectionError(errorCodes.frameSize, 'truncated SETTINGS');
    // Each setting may change the window of every stream.
    this.#guard.spend(payload.length / settingBytes);
    for (let at = 0; at < payload.length; at += settingBytes) {
      const [id, value] = [payload.readUInt16BE(at), payload.readUInt32BE(at + 2)];
      const isFrameSize = value >= payloadBytesMax && value < 2 ** 24;
      if ((id === settingIds.enablePush && value > 1) || (id === settingIds.maxFrameSize && !isFrameSize)) {
        throw protocolError(`the setting ${id} cannot be ${value}`);
      }
      if (id === settingIds.headerTableSize) this.#output.owesTableSize = true;
      if (id === settingIds.initialWindowSize) this.#streams.setFirstWindow(value);
    }
    this.#output.frame(frameTypes.settings, frameFlags.ack, 0);
  }

  #pinged(flags: number, payload: Buffer): void {
    if ((flags & frameFlags.ack) === 0) return this.#pings.pinged(payload);
    if (!this.#awaitsPong) return;
    this.#awaitsPong = false;
    this.#after(this.#options.limits.keepaliveTimeMs, () => this.#ping());
  }

  /** Sends a keepalive ping, or closes the connection after the idle timeout. */
  #ping(): void {
    const { clock, limits, socket } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#streams.size > 0 || this.#lastStreamId !== this.#busy.streamId) {
      this.#busy = { atMs: nowMs, streamId: this.#lastStreamId };
    } else if (nowMs - this.#busy.atMs >= limits.connectionIdleMs) {
      return this.drain();
    }
    this.#output.frame(frameTypes.ping, 0, 0, Buffer.alloc(pingBytes));
    this.#awaitsPong = true;
    this.#after(limits.keepaliveTimeoutMs, () => {
      // After a stall, timers run before the sockets are read, and the ACK may be there.
      this.#timer = clock.nextTurn(() => socket.destroy());
    });
  }

  #goAway(code: number, reason: string): void {
    const detail = Buffer.from(reason);
    this.#servesTo ??= this.#lastStreamId;
    this.#output.begin(frameTypes.goAway, 0, 0, 8 + detail.length);
    this.#output.putWord(this.#servesTo);
    this.#output.putWord(code);
    this.#output.put(detail);
    // Stop pinging: a late ACK must not abort the open calls. The drain has its own time limit.
    this.#awaitsPong = false;
    this.#timer?.cancel();
  }

  /** Half-closes and waits for the client to close. Closing immediately could discard data it has not read. */
  #end(): void {
    if (this.#isEnded) return;
    const { limits, socket } = this.#options;
    this.#isEnded = true;
    this.#pings.close();
    this.#output.close();
    this.#streams.closeAll();
    socket.end();
    socket.resume();
    this.#after(limits.closeMsMax, () => socket.destroy());
  }

  #closed(): void {
    this.#isEnded = true;
    this.#timer?.cancel();
    this.#pings.close();
    this.#output.close();
    this.#streams.closeAll();
    this.#options.onClosed();
  }

  #after(ms: number, callback: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(ms, callback, { unref: true });
  }
}

function protocolError(message: string): ConnectionError {
  return new ConnectionError(errorCodes.protocol, message);
}

function sized(payload: Buffer, bytes: number): Buffer {
  if (payload.length === bytes) return payload;
  throw new ConnectionError(errorCodes.frameSize, `a frame has ${payload.length} bytes instead of ${bytes}`);
}

function ofConnection(streamId: number, payload: Buffer): Buffer {
  if (streamId !== 0) throw protocolError('a connection-level frame has a stream id');
  return payload;
}

function dependsOn(priority: Buffer, streamId: number): boolean {
  return (priority.readUInt32BE(0) & windowBytesMax) === streamId;
}

import type { Clock, Timer } from '../../../base/clock.ts';
import { timerMsMax } from '../../../base/clock.ts';
import type { GrpcLimits } from '../limits.ts';
import { ConnectionError, errorCodes, initialWindowBytes, windowBytesMax } from './frames.ts';
import type { FrameWriter } from './frame-writer.ts';
import { Stream, type StreamHost } from './stream.ts';

export interface StreamsOptions {
  readonly output: FrameWriter;
  readonly clock: Clock;
  readonly limits: GrpcLimits;
  readonly onResponded: () => void;
  /** The last stream has closed. */
  readonly onEmpty: () => void;
}

/** The open streams of one connection: which of them may send and receive, and whose deadline has passed. */
export class Streams implements StreamHost {
  readonly output: FrameWriter;
  readonly responded: () => void;
  readonly blocked = new Set<Stream>();
  sendWindow = initialWindowBytes;
  unsentBytes = 0;
  readonly #options: StreamsOptions;
  readonly #open = new Map<number, Stream>();
  /** Streams that are waiting for memory for a large request. */
  readonly #cramped = new Set<Stream>();
  /** Ids of the streams that this side reset recently, oldest first. */
  readonly #cutOff: number[] = [];
  #reservedBytes = 0;
  #readable: Stream[] = [];
  /** The client's SETTINGS_INITIAL_WINDOW_SIZE. */
  #firstWindow = initialWindowBytes;
  /** One timer for all: most calls end long before their deadlines. */
  #expiry: { readonly atMs: number; readonly timer: Timer } | undefined;

  constructor(options: StreamsOptions) {
    this.#options = options;
    this.output = options.output;
    this.responded = options.onResponded;
  }

  get size(): number {
    return this.#open.size;
  }

  get(id: number): Stream | undefined {
    return this.#open.get(id);
  }

  open(id: number): Stream {
    const stream = new Stream(id, this, this.#firstWindow, this.#options.clock.monotonicMs());
    this.#open.set(id, stream);
    return stream;
  }

  cutOff(id: number): void {
    if (this.#cutOff.push(id) > this.#options.limits.streamsPerConnectionMax) this.#cutOff.shift();
  }

  /** Frames still in flight for a reset stream must be dropped: RFC 9113 section 5.1. */
  wasCutOff(id: number): boolean {
    return this.#cutOff.includes(id);
  }

  forget(stream: Stream): void {
    this.#open.delete(stream.id);
    if (this.blocked.size > 0) this.blocked.delete(stream);
    if (this.#cramped.size > 0) this.#cramped.delete(stream);
    if (this.#open.size === 0) this.#options.onEmpty();
  }

  closeAll(): void {
    for (const stream of this.#open.values()) stream.close();
    this.#expiry?.timer.cancel();
  }

  /** Queues the stream's listener for the next `deliver`. */
  received(stream: Stream): void {
    if (this.#readable.at(-1) !== stream) this.#readable.push(stream);
  }

  wake(stream: Stream): void {
    this.received(stream);
    queueMicrotask(() => this.deliver());
  }

  /** Call it after a whole read: a stream that the client has reset in the same read costs no work. */
  deliver(): void {
    const readable = this.#readable;
    this.#readable = [];
    for (const stream of readable) if (!stream.isClosed) stream.listener?.readable();
  }

  /** Sends queued data round-robin, one frame per stream, so that large responses do not delay small ones. */
  pump(): void {
    if (this.blocked.size === 0) return;
    // The loop comes back to each stream that is put at the end.
    for (const stream of this.blocked) {
      if (this.output.isFull || this.sendWindow <= 0) return;
      if (stream.sendFrame() && this.blocked.delete(stream)) this.blocked.add(stream);
    }
  }

  /** @throws ConnectionError */
  setFirstWindow(bytes: number): void {
    const more = bytes - this.#firstWindow;
    this.#firstWindow = bytes;
    let largest = bytes;
    for (const stream of this.#open.values()) largest = Math.max(largest, (stream.sendWindow += more));
    if (largest > windowBytesMax)
      throw new ConnectionError(errorCodes.flowControl, 'a setting makes a window too large');
  }

  reserve(stream: Stream, bytes: number): boolean {
    const fits = this.#reservedBytes === 0 || this.#reservedBytes + bytes <= this.#options.limits.largeRequestsBytesMax;
    if (fits) this.#reservedBytes += bytes;
    else this.#cramped.add(stream);
    return fits;
  }

  release(bytes: number): void {
    this.#reservedBytes -= bytes;
    for (const stream of this.#cramped) this.wake(stream);
    this.#cramped.clear();
  }

  expireAt(atMs: number): void {
    if (atMs >= (this.#expiry?.atMs ?? Infinity)) return;
    const { clock } = this.#options;
    this.#expiry?.timer.cancel();
    const ms = Math.min(Math.max(0, atMs - clock.monotonicMs()), timerMsMax);
    this.#expiry = { atMs, timer: clock.setTimer(ms, () => this.#expire(), { unref: true }) };
  }

  #expire(): void {
    const nowMs = this.#options.clock.monotonicMs();
    let nextMs = Infinity;
    this.#expiry = undefined;
    for (const stream of this.#open.values()) {
      if (stream.deadlineMs <= nowMs) stream.listener?.expired();
      else nextMs = Math.min(nextMs, stream.deadlineMs);
    }
    this.expireAt(nextMs);
  }
}

import { errorCodes, frameFlags, frameTypes, payloadBytesMax, initialWindowBytes } from './frames.ts';
import type { FrameWriter } from './frame-writer.ts';

/** The call that a stream carries. */
export interface StreamListener {
  /** More bytes have arrived, or the last ones. */
  readable(): void;
  /** The stream is over, for whatever reason. Called once. */
  closed(): void;
  expired(): void;
}

/** State shared by the streams of a connection. */
export interface StreamHost {
  readonly output: FrameWriter;
  /** The connection-level flow control window. */
  sendWindow: number;
  /** Bytes that wait in all streams. */
  unsentBytes: number;
  /** Streams with unsent bytes. */
  readonly blocked: Set<Stream>;
  /** A frame with data or headers was added. */
  responded(): void;
  /** Reserves memory for a request larger than the window. After false, the listener is woken to retry. */
  reserve(stream: Stream, bytes: number): boolean;
  release(bytes: number): void;
  expireAt(monotonicMs: number): void;
  /** Calls `readable` of the stream's listener soon. */
  wake(stream: Stream): void;
  /** This side has reset a stream on which the client may still be sending. */
  cutOff(id: number): void;
  forget(stream: Stream): void;
}

interface Unsent {
  bytes: Uint8Array;
  readonly onSent: (() => void) | undefined;
}

/** A gRPC message starts with a compression flag and its length. */
const messageHeadBytes = 5;
const empty = Buffer.alloc(0);

/** An HTTP/2 stream that carries gRPC messages, with its send and receive windows. */
export class Stream {
  readonly id: number;
  /** By the monotonic clock. */
  readonly openedMs: number;
  readonly #host: StreamHost;
  listener: StreamListener | undefined;
  sendWindow: number;
  /** The client has sent everything. */
  hasEnded = false;
  isClosed = false;
  /** Bytes of the Content-Length still to come; undefined without that header. */
  bytesOwed: number | undefined;
  #receiveWindow = initialWindowBytes;
  /** Unread bytes are those from `#start` to `#end`. Bytes before them are never written again. */
  #input = empty;
  #start = 0;
  #end = 0;
  /** Bytes reserved for the first unread message. */
  #reserved = 0;
  #unsent: Unsent[] | undefined;
  /** Follows the unsent bytes. Empty: the stream ends without trailers. */
  #trailers: Buffer | undefined;
  #deadlineMs = Infinity;

  constructor(id: number, host: StreamHost, sendWindow: number, openedMs: number) {
    this.id = id;
    this.openedMs = openedMs;
    this.#host = host;
    this.sendWindow = sendWindow;
  }

  /** By the monotonic clock. */
  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  set deadlineMs(ms: number) {
    this.#deadlineMs = ms;
    this.#host.expireAt(ms);
  }

  get isBlocked(): boolean {
    return this.#unsent !== undefined;
  }

  /** Length of the first unread message; undefined until its prefix has arrived. */
  get nextLength(): number | undefined {
    return this.#end - this.#start < messageHeadBytes ? undefined : this.#input.readUInt32BE(this.#start + 1);
  }

  /** @param frameBytes Includes padding. @returns False if the client violated flow control. */
  receive(bytes: Buffer, frameBytes: number): boolean {
    if ((this.#receiveWindow -= frameBytes) < 0) return false;
    const unread = this.#end - this.#start;
    if (this.#end + bytes.length > this.#input.length) {
      // Copy, since a slice would retain the whole read buffer. Grow by the bytes received, not those announced.
      const larger = Buffer.allocUnsafe(unread + Math.max(unread, bytes.length));
      if (unread > 0) this.#input.copy(larger, 0, this.#start, this.#end);
      this.#input = larger;
      this.#start = 0;
      this.#end = unread;
    }
    this.#input.set(bytes, this.#end);
    this.#end += bytes.length;
    return true;
  }

  /** Returns the next message, or opens the window for the rest of it. Check `nextLength` first. */
  take(): Buffer | undefined {
    const size = messageHeadBytes + (this.nextLength ?? 0);
    const end = this.#start + size;
    if (end > this.#end) {
      this.#invite(size);
      return undefined;
    }
    const message = this.#input.subarray(this.#start + messageHeadBytes, end);
    this.#start = end;
    if (end === this.#end) this.#dropInput();
    this.#release();
    return message;
  }

  /** Discards the received data and reopens the window. */
  skip(): void {
    this.#dropInput();
    this.#invite(0);
  }

  /** Calls `readable` soon. */
  wake(): void {
    this.#host.wake(this);
  }

  sendHeaders(block: Buffer): void {
    this.#host.output.headers(this.id, block, false);
  }

  /** @param onSent Called in a later turn, when the message is on its way. Not called if the stream ends before. */
  sendMessage(message: Uint8Array, onSent: (() => void) | undefined): void {
    const host = this.#host;
    const { output } = host;
    const size = messageHeadBytes + message.length;
    if (this.#unsent !== undefined || size > this.#capacity()) {
      const head = Buffer.alloc(messageHeadBytes);
      head.writeUInt32BE(message.length, 1);
      // Copy, since the caller may reuse its buffer.
      return this.sendBytes(Buffer.concat([head, message]), onSent);
    }
    this.#beginData(size);
    output.putByte(0);
    output.putWord(message.length);
    output.put(message);
    if (onSent !== undefined) output.afterWrite(onSent);
  }

  sendBytes(bytes: Uint8Array, onSent: (() => void) | undefined): void {
    (this.#unsent ??= []).push({ bytes, onSent });
    this.#host.unsentBytes += bytes.length;
    this.#host.blocked.add(this);
    while (this.sendFrame());
  }

  /** Sends one frame of queued data. Returns false if there is none, or the stream is blocked. */
  sendFrame(): boolean {
    const host = this.#host;
    const first = this.#unsent?.[0];
    const size = Math.min(first?.bytes.length ?? 0, this.#capacity());
    if (first === undefined || size <= 0) return false;
    this.#beginData(size);
    host.output.put(first.bytes.subarray(0, size));
    host.unsentBytes -= size;
    first.bytes = first.bytes.subarray(size);
    if (first.bytes.length > 0) return true;
    this.#unsent?.shift();
    if (first.onSent !== undefined) host.output.afterWrite(first.onSent);
    if (this.#unsent?.length !== 0) return true;
    this.#unsent = undefined;
    host.blocked.delete(this);
    if (this.#trailers !== undefined) this.finish(this.#trailers);
    return true;
  }

  /** Ends the stream after its unsent bytes. */
  finish(trailers: Buffer = empty): void {
    if (this.isClosed) return;
    this.#trailers = trailers;
    if (this.#unsent !== undefined) return;
    const { output } = this.#host;
    if (trailers.length === 0) output.frame(frameTypes.data, frameFlags.endStream, this.id);
    else output.headers(this.id, trailers, true);
    this.#host.responded();
    // Otherwise the stream would count against the client's limit until the client ends its half.
    if (this.hasEnded) this.close();
    else this.reset(errorCodes.none);
  }

  reset(code: number): void {
    if (this.isClosed) return;
    this.#host.output.word(frameTypes.reset, this.id, code);
    if (!this.hasEnded) this.#host.cutOff(this.id);
    this.close();
  }

  /** Closes the stream without sending a frame. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const { bytes } of this.#unsent ?? []) this.#host.unsentBytes -= bytes.length;
    this.#unsent = undefined;
    this.#dropInput();
    this.#host.forget(this);
    this.#release();
    this.listener?.closed();
  }

  #capacity(): number {
    const host = this.#host;
    return host.output.isFull ? 0 : Math.min(this.sendWindow, host.sendWindow, payloadBytesMax);
  }

  #beginData(size: number): void {
    const host = this.#host;
    this.sendWindow -= size;
    host.sendWindow -= size;
    host.output.begin(frameTypes.data, 0, this.id, size);
    host.responded();
  }

  /** Opens the receive window for a message of this size, and at least to its initial size. */
  #invite(size: number): void {
    if (this.hasEnded || this.isClosed) return;
    if (size > initialWindowBytes && this.#reserved === 0 && this.#host.reserve(this, size)) this.#reserved = size;
    const allowed = this.#end - this.#start + this.#receiveWindow;
    const credit = Math.max(initialWindowBytes, this.#reserved) - allowed;
    if (credit <= 0 || (credit < initialWindowBytes / 2 && allowed >= size)) return;
    this.#receiveWindow += credit;
    this.#host.output.word(frameTypes.windowUpdate, this.id, credit);
  }

  #release(): void {
    if (this.#reserved > 0) this.#host.release(this.#reserved);
    this.#reserved = 0;
  }

  #dropInput(): void {
    this.#input = empty;
    this.#start = this.#end = 0;
  }
}

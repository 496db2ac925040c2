import { frameFlags, frameHeadBytes, frameTypes, payloadBytesMax } from './frames.ts';
import { noTable } from './hpack.ts';
import { returnWhenWritten, takeBuffer } from './spare-buffers.ts';
import type { Turn } from './turn.ts';

/** The subset of a socket that a connection uses. */
export interface WireSocket {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
  readonly writableLength: number;
  write(bytes: Uint8Array, onWritten?: (error?: Error | null) => void): unknown;
  end(): unknown;
  destroy(): unknown;
  pause(): unknown;
  resume(): unknown;
  on(event: 'data', listener: (chunk: Buffer) => void): unknown;
  on(event: 'drain' | 'end' | 'error' | 'close', listener: () => void): unknown;
}

export interface FrameWriterOptions {
  readonly socket: WireSocket;
  readonly turn: Turn;
  /** Above the high-water mark of the socket, so that it reports when it is empty again. */
  readonly bytesMax: number;
  /** Called after a flush if there is capacity for more. */
  readonly onCapacity: () => void;
}

const empty = Buffer.alloc(0);
const bufferBytesMin = 256;
/** Limit for speculative allocation. */
const guessedBytesMax = 64 * 1024;

/** Batches a connection's frames into one write per event loop turn. */
export class FrameWriter {
  readonly #options: FrameWriterOptions;
  #buffer = empty;
  #length = 0;
  /** Size of the last write, used to predict the next. */
  #lastLength = 0;
  /** The socket's last reported backlog, which can only shrink between writes. */
  #socketBytes = 0;
  #onWritten: (() => void)[] = [];
  #isDue = false;
  #isClosed = false;
  /** The client changed its HPACK table size and expects a dynamic table size update. */
  owesTableSize = false;
  /** The payload of all DATA frames so far. */
  dataBytes = 0;

  constructor(options: FrameWriterOptions) {
    this.#options = options;
    options.socket.on('drain', () => this.flush());
  }

  /** True while the client is not reading fast enough. Only non-DATA frames may then be added. */
  get isFull(): boolean {
    return this.#length + this.#socketBytes >= this.#options.bytesMax;
  }

  /** Writes a frame header. The caller appends the payload. */
  begin(type: number, flags: number, streamId: number, length: number): void {
    const at = this.#length;
    const end = at + frameHeadBytes + length;
    if (end > this.#buffer.length) {
      const larger = takeBuffer(Math.max(end, 2 * at, Math.min(this.#lastLength, guessedBytesMax), bufferBytesMin));
      if (at > 0) this.#buffer.copy(larger, 0, 0, at);
      this.#buffer = larger;
    }
    this.#buffer.writeUInt32BE(length * 256 + type, at);
    this.#buffer[at + 4] = flags;
    this.#buffer.writeUInt32BE(streamId, at + 5);
    this.#length = at + frameHeadBytes;
    if (type === frameTypes.data) this.dataBytes += length;
    this.#schedule();
  }

  put(bytes: Uint8Array): void {
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  putByte(byte: number): void {
    this.#buffer[this.#length++] = byte;
  }

  putWord(word: number): void {
    this.#length = this.#buffer.writeUInt32BE(word, this.#length);
  }

  frame(type: number, flags: number, streamId: number, payload: Uint8Array = empty): void {
    this.begin(type, flags, streamId, payload.length);
    this.put(payload);
  }

  /** RST_STREAM or WINDOW_UPDATE. */
  word(type: number, streamId: number, word: number): void {
    this.begin(type, 0, streamId, 4);
    this.putWord(word);
  }

  headers(streamId: number, given: Buffer, endsStream: boolean): void {
    const block = this.owesTableSize ? Buffer.concat([noTable, given]) : given;
    this.owesTableSize = false;
    const flags = endsStream ? frameFlags.endStream : 0;
    if (block.length <= payloadBytesMax)
      return this.frame(frameTypes.headers, flags | frameFlags.endHeaders, streamId, block);
    this.frame(frameTypes.headers, flags, streamId, block.subarray(0, payloadBytesMax));
    for (let at = payloadBytesMax; at < block.length; at += payloadBytesMax) {
      const end = at + payloadBytesMax;
      this.frame(
        frameTypes.continuation,
        end >= block.length ? frameFlags.endHeaders : 0,
        streamId,
        block.subarray(at, end),
      );
    }
  }

  /** Calls the listener when the socket has taken all frames so far, and has room for more. */
  afterWrite(listener: () => void): void {
    this.#onWritten.push(listener);
    this.#schedule();
  }

  flush(): void {
    const { onCapacity, socket } = this.#options;
    this.#isDue = false;
    if (this.#length > 0) {
      const bytes = this.#buffer.subarray(0, this.#length);
      const onWritten = returnWhenWritten(this.#buffer);
      // An idle connection keeps no buffer.
      this.#buffer = empty;
      this.#lastLength = this.#length;
      this.#length = 0;
      if (!this.#isClosed) socket.write(bytes, onWritten);
    }
    if (this.#isClosed) return;
    const { writableLength } = socket;
    // Below the threshold, the socket might never emit `drain`.
    this.#socketBytes = writableLength >= this.#options.bytesMax ? writableLength : 0;
    if (this.isFull) return;
    onCapacity();
    if (this.#onWritten.length === 0) return;
    const listeners = this.#onWritten;
    this.#onWritten = [];
    for (const listener of listeners) listener();
  }

  /** Writes the buffered frames. Later frames are dropped. */
  close(): void {
    if (!this.#isClosed && this.#length > 0) this.#options.socket.write(this.#buffer.subarray(0, this.#length));
    this.#isClosed = true;
    this.#onWritten = [];
  }

  #schedule(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#options.turn.flush(this);
  }
}

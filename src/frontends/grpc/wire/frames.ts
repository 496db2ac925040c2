// The frames of HTTP/2, RFC 9113 sections 4 and 6.

export const frameTypes = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const frameFlags = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

export const errorCodes = {
  none: 0,
  protocol: 1,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  cancel: 8,
  compression: 9,
  enhanceYourCalm: 11,
} as const;

export const settingIds = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const frameHeadBytes = 9;
/** The default maximum frame size, which every peer accepts and this server never raises. */
export const payloadBytesMax = 16_384;
/** Initial size of each flow control window. */
export const initialWindowBytes = 65_535;
export const windowBytesMax = 2 ** 31 - 1;

/** The client violated the protocol or a limit. The connection is closed, with the message in GOAWAY. */
export class ConnectionError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** The payload is valid only during the call. */
export type OnFrame = (type: number, flags: number, streamId: number, payload: Buffer) => void;

/** Cuts bytes into frames. It keeps at most one incomplete frame. */
export class FrameReader {
  readonly #onFrame: OnFrame;
  /** Sized for the frame header at first, then for the whole frame. */
  #partial: Buffer | undefined;
  #filled = 0;

  constructor(onFrame: OnFrame) {
    this.#onFrame = onFrame;
  }

  /** @throws ConnectionError, and what `onFrame` throws. */
  read(chunk: Buffer): void {
    let at = this.#partial === undefined ? 0 : this.#complete(chunk);
    while (at < chunk.length) {
      const size = chunk.length - at < frameHeadBytes ? frameHeadBytes : sizeAt(chunk, at);
      if (at + size > chunk.length) {
        this.#partial = Buffer.allocUnsafe(size);
        this.#filled = chunk.copy(this.#partial, 0, at);
        return;
      }
      this.#emit(chunk, at, size);
      at += size;
    }
  }

  /** Returns how many bytes the incomplete frame has taken. */
  #complete(chunk: Buffer): number {
    let at = 0;
    for (let partial = this.#partial; partial !== undefined; partial = this.#partial) {
      const copied = chunk.copy(partial, this.#filled, at);
      at += copied;
      this.#filled += copied;
      if (this.#filled < partial.length) break;
      const size = sizeAt(partial, 0);
      this.#partial = size === partial.length ? undefined : Buffer.concat([partial], size);
      if (this.#partial === undefined) this.#emit(partial, 0, size);
    }
    return at;
  }

  #emit(bytes: Buffer, at: number, size: number): void {
    const streamId = bytes.readUInt32BE(at + 5) & windowBytesMax;
    this.#onFrame(
      bytes[at + 3] as number,
      bytes[at + 4] as number,
      streamId,
      bytes.subarray(at + frameHeadBytes, at + size),
    );
  }
}

function sizeAt(bytes: Buffer, at: number): number {
  const length = bytes.readUIntBE(at, 3);
  if (length <= payloadBytesMax) return frameHeadBytes + length;
  throw new ConnectionError(
    errorCodes.frameSize,
    `a frame has ${length} bytes, at most ${payloadBytesMax} are allowed`,
  );
}

/** The payload of DATA or HEADERS without its padding. @throws ConnectionError */
export function unpadded(flags: number, payload: Buffer): Buffer {
  if ((flags & frameFlags.padded) === 0) return payload;
  const [padding = 0] = payload;
  if (padding >= payload.length) throw new ConnectionError(errorCodes.protocol, 'a frame is shorter than its padding');
  return payload.subarray(1, payload.length - padding);
}

import { assert } from '../../../base/assert.ts';

/** The position of bytes in the buffer of a batch. */
export interface ByteRange {
  readonly at: number;
  readonly length: number;
}

/**
 * Collects byte strings in one buffer, so that a batch of messages needs one copy to reach another thread. If they were
 * cloned separately, each would bring the whole buffer that it is a slice of.
 */
export class ByteBatch {
  #parts: Uint8Array[] = [];
  #length = 0;

  get isEmpty(): boolean {
    return this.#parts.length === 0;
  }

  /** Do not change the bytes before `finish` has copied them. */
  add(bytes: Uint8Array): ByteRange {
    const range: ByteRange = { at: this.#length, length: bytes.length };
    this.#parts.push(bytes);
    this.#length += bytes.length;
    return range;
  }

  /** Returns all bytes in a new buffer, and starts a new batch. */
  finish(): ArrayBuffer {
    const buffer = new ArrayBuffer(this.#length);
    const all = new Uint8Array(buffer);
    let at = 0;
    for (const part of this.#parts) {
      all.set(part, at);
      at += part.length;
    }
    this.#parts = [];
    this.#length = 0;
    return buffer;
  }
}

/** Returns a view, not a copy. */
export function bytesOf(buffer: ArrayBuffer, { at, length }: ByteRange): Uint8Array {
  assert(at + length <= buffer.byteLength, () => `bytes ${at}+${length} of a batch of ${buffer.byteLength}`);
  return new Uint8Array(buffer, at, length);
}

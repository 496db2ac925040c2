import type { Uint64, WireType } from './wire-writer.ts';

const fieldNumberMax = 536_870_911;
// Both options matter: without `fatal` bad bytes become U+FFFD, without `ignoreBOM` a leading U+FEFF vanishes.
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Most names, tags and zones are shorter. */
export const cachedTextBytesMax = 24;
/** String cache, indexed by hash. On a collision, the later string wins. */
const asciiCache = Array.from({ length: 4_096 }, () => '');

/**
 * Malformed bytes. The caller handles it according to their source: a client (respond with MALFORMED_MESSAGE), a peer
 * (drop the connection) or our own log (halt).
 */
export class WireError extends Error {
  override readonly name = 'WireError';
  /** Offset of the offending byte from the start of the outermost buffer. */
  readonly offset: number;

  constructor(message: string, offset: number) {
    super(`${message} at byte ${offset}`);
    this.offset = offset;
  }
}

/**
 * Reads protobuf wire format strictly: varints are safe integers in their shortest form, lengths end inside the buffer,
 * text is valid UTF-8, groups and unknown wire types are rejected. Every failure is a WireError.
 *
 * Use: `while (reader.next()) switch (reader.field) { case 1: x = reader.uint(); break; default: reader.skip(); }`.
 * Exactly one value must be read after each `next`. Slices share the memory of the input: copy what you keep.
 */
export class WireReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at: number;
  #field = 0;
  #wireType: WireType = 0;

  /** @param end Exclusive. */
  constructor(bytes: Uint8Array, start: number = 0, end: number = bytes.length) {
    if (!(start >= 0 && start <= end && end <= bytes.length)) throw new WireError('window outside the buffer', start);
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  get offset(): number {
    return this.#at;
  }

  /** Bytes not yet read. */
  get left(): number {
    return this.#end - this.#at;
  }

  /** Field number of the tag read last. */
  get field(): number {
    return this.#field;
  }

  get wireType(): WireType {
    return this.#wireType;
  }

  /** Reads the next tag; false at the end of the message. */
  next(): boolean {
    if (this.#at === this.#end) return false;
    const start = this.#at;
    const key = this.varint();
    const wireType = key & 7;
    const field = key < 0x80 ? key >>> 3 : (key - wireType) / 8;
    if (field < 1 || field > fieldNumberMax) throw new WireError(`field number ${field}`, start);
    if (wireType !== 0 && wireType !== 1 && wireType !== 2 && wireType !== 5) {
      throw new WireError(`wire type ${wireType}`, start);
    }
    this.#field = field;
    this.#wireType = wireType;
    return true;
  }

  /** The field's value, 0 to 2^53-1. */
  uint(): number {
    this.#expect(0);
    return this.varint();
  }

  /** The field's value, 0 to 2^64-1. */
  uint64(): Uint64 {
    this.#expect(0);
    const start = this.#at;
    this.#skipVarint();
    const end = this.#at;
    if (end - start < 8) {
      this.#at = start;
      return this.varint();
    }
    let value = 0n;
    for (let at = end - 1; at >= start; at -= 1) value = value * 128n + BigInt((this.#bytes[at] as number) & 0x7f);
    return value > BigInt(Number.MAX_SAFE_INTEGER) ? value : Number(value);
  }

  /** The field's value; only 0 and 1 are accepted. */
  bool(): boolean {
    const start = this.#at;
    const value = this.uint();
    if (value > 1) throw new WireError(`boolean of ${value}`, start);
    return value === 1;
  }

  bytes(): Uint8Array {
    this.#expect(2);
    return this.sized();
  }

  string(): string {
    this.#expect(2);
    return this.sizedString();
  }

  /** A reader over the field's sub-message; offsets in its errors are those of the whole buffer. */
  message(): WireReader {
    this.#expect(2);
    const end = this.#sizedEnd();
    const inner = new WireReader(this.#bytes, this.#at, end);
    this.#at = end;
    return inner;
  }

  /** Skips the field's value, whatever its type. */
  skip(): void {
    switch (this.#wireType) {
      case 0:
        this.#skipVarint();
        return;
      case 1:
        this.#advance(8);
        return;
      case 2:
        this.#at = this.#sizedEnd();
        return;
      case 5:
        this.#advance(4);
        return;
    }
  }

  /** A bare varint, without a tag. */
  varint(): number {
    const first = this.#at < this.#end ? (this.#bytes[this.#at] as number) : 0x80;
    if (first >= 0x80) return this.#longVarint();
    this.#at += 1;
    return first;
  }

  #longVarint(): number {
    const start = this.#at;
    let value = 0;
    let scale = 1;
    for (let count = 1; ; count += 1) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (byte === 0 && count > 1) throw new WireError('over-long varint', start);
        // Eight bytes reach 2^56: the sum may be rounded, but never down to a safe integer.
        if (value > Number.MAX_SAFE_INTEGER) throw new WireError('number above 2^53-1', start);
        return value;
      }
      if (count === 8) throw new WireError('number above 2^53-1', start);
      scale *= 128;
    }
  }

  /** One raw byte, without a tag. */
  byte(): number {
    if (this.#at >= this.#end) throw new WireError('message ends too early', this.#at);
    return this.#bytes[this.#at++] as number;
  }

  /** Length and bytes, without a tag. Shares the memory of the input. */
  sized(): Uint8Array {
    const end = this.#sizedEnd();
    const slice = new Uint8Array(this.#bytes.buffer, this.#bytes.byteOffset + this.#at, end - this.#at);
    this.#at = end;
    return slice;
  }

  /** Skips length and bytes, without a tag. Returns where the bytes begin. */
  skipSized(): number {
    const end = this.#sizedEnd();
    const start = this.#at;
    this.#at = end;
    return start;
  }

  /** Length and UTF-8, without a tag. */
  sizedString(): string {
    const end = this.#sizedEnd();
    const start = this.#at;
    this.#at = end;
    if (start === end) return '';
    const ascii = asciiText(this.#bytes, start, end);
    if (ascii !== undefined) return ascii;
    try {
      return utf8.decode(this.#bytes.subarray(start, end));
    } catch {
      throw new WireError('text is not UTF-8', start);
    }
  }

  #sizedEnd(): number {
    const start = this.#at;
    const length = this.varint();
    if (length > this.#end - this.#at) throw new WireError(`length ${length} beyond the message`, start);
    return this.#at + length;
  }

  #advance(count: number): void {
    if (count > this.#end - this.#at) throw new WireError('message ends too early', this.#end);
    this.#at += count;
  }

  /** An unknown field may hold any 64-bit value, such as a negative int64 of ten bytes. */
  #skipVarint(): void {
    const start = this.#at;
    for (let count = 1; ; count += 1) {
      const byte = this.byte();
      if (count === 10 && byte > 1) throw new WireError('varint above 64 bits', start);
      if (byte >= 0x80) continue;
      if (byte === 0 && count > 1) throw new WireError('over-long varint', start);
      return;
    }
  }

  #expect(wireType: WireType): void {
    if (this.#wireType === wireType) return;
    throw new WireError(`field ${this.#field} has wire type ${this.#wireType}, expected ${wireType}`, this.#at);
  }
}

/**
 * Decodes ASCII; undefined for other bytes. Most short strings recur, and comparing with a cached one is cheaper than
 * the call into Node.js that creates a string.
 */
export function asciiText(bytes: Uint8Array, start: number, end: number): string | undefined {
  let hash = 0;
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at] as number;
    if (byte >= 0x80) return undefined;
    hash = (hash * 31 + byte) & 0xffffff;
  }
  if (end - start > cachedTextBytesMax) return newText(bytes, start, end);
  const place = hash % asciiCache.length;
  const known = asciiCache[place] as string;
  if (known.length === end - start && standsAt(known, bytes, start)) return known;
  return (asciiCache[place] = newText(bytes, start, end));
}

function standsAt(text: string, bytes: Uint8Array, start: number): boolean {
  for (let i = 0; i < text.length; i += 1) if (text.charCodeAt(i) !== bytes[start + i]) return false;
  return true;
}

function newText(bytes: Uint8Array, start: number, end: number): string {
  const buffer = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return buffer.toString('latin1', start, end);
}

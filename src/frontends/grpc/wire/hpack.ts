// HPACK header compression, RFC 7541.
import { ConnectionError, errorCodes } from './frames.ts';
import { decodeHuffman } from './huffman.ts';

export interface HeaderField {
  readonly name: string;
  readonly value: string;
  /** Whether it contains only characters that HTTP/2 allows. */
  readonly isValid: boolean;
}

/** Per-field overhead in HPACK's size accounting. */
const fieldOverheadBytes = 32;
/** This server announces no other size. */
const tableBytesMax = 4_096;

const validName = /^:?[a-z0-9!#$%&'*+.^_`|~-]+$/;

function fieldOf(name: string, value: string): HeaderField {
  return { name, value, isValid: validName.test(name) && isValidValue(value) };
}

function isValidValue(value: string): boolean {
  for (let at = 0; at < value.length; at++) {
    const code = value.charCodeAt(at);
    // NUL, LF and CR.
    if (code === 0 || code === 0x0a || code === 0x0d) return false;
  }
  return true;
}

/** Appendix A, from index 1 on. */
const staticTable = (
  ':authority|:method=GET|:method=POST|:path=/|:path=/index.html|:scheme=http|:scheme=https|:status=200|:status=204|' +
  ':status=206|:status=304|:status=400|:status=404|:status=500|accept-charset|accept-encoding=gzip, deflate|' +
  'accept-language|accept-ranges|accept|access-control-allow-origin|age|allow|authorization|cache-control|' +
  'content-disposition|content-encoding|content-language|content-length|content-location|content-range|content-type|' +
  'cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range|if-unmodified-since|' +
  'last-modified|link|location|max-forwards|proxy-authenticate|proxy-authorization|range|referer|refresh|' +
  'retry-after|server|set-cookie|strict-transport-security|transfer-encoding|user-agent|vary|via|www-authenticate'
)
  .split('|')
  .map((entry) => {
    const [name = '', value = ''] = entry.split('=');
    return fieldOf(name, value);
  });

function sizeOf({ name, value }: HeaderField): number {
  return name.length + value.length + fieldOverheadBytes;
}

/** Reads the header blocks of one connection, in their order. */
export class HeaderDecoder {
  /** The newest last. */
  readonly #table: HeaderField[] = [];
  #tableBytes = 0;
  #tableBytesMax = tableBytesMax;
  #at = 0;

  /**
   * @returns Undefined if the list is larger than `listBytesMax`. The dynamic table is still updated.
   * @throws ConnectionError
   */
  decode(block: Buffer, listBytesMax: number): readonly HeaderField[] | undefined {
    const fields: HeaderField[] = [];
    let bytes = 0;
    for (this.#at = 0; this.#at < block.length;) {
      const first = block[this.#at] as number;
      if ((first & 0xe0) === 0x20) {
        this.#resize(this.#integer(block, 5), bytes === 0);
        continue;
      }
      const isKept = (first & 0xc0) === 0x40;
      const field = first >= 0x80 ? this.#entry(this.#integer(block, 7)) : this.#literal(block, isKept ? 6 : 4);
      if (isKept) this.#keep(field);
      bytes += sizeOf(field);
      if (bytes <= listBytesMax) fields.push(field);
    }
    return bytes <= listBytesMax ? fields : undefined;
  }

  #literal(block: Buffer, prefixBits: number): HeaderField {
    const index = this.#integer(block, prefixBits);
    if (index === 0) return fieldOf(this.#text(block), this.#text(block));
    const named = this.#entry(index);
    // The name is not revalidated: a few bytes could reference a long name thousands of times.
    const value = this.#text(block);
    return { name: named.name, value, isValid: named.isValid && isValidValue(value) };
  }

  #entry(index: number): HeaderField {
    const table = this.#table;
    const field =
      index <= staticTable.length ? staticTable[index - 1] : table[table.length - index + staticTable.length];
    if (field === undefined) throw wrong(`has the invalid table index ${index}`);
    return field;
  }

  #keep(field: HeaderField): void {
    this.#table.push(field);
    this.#tableBytes += sizeOf(field);
    this.#evict();
  }

  #resize(bytes: number, isFirst: boolean): void {
    if (!isFirst || bytes > tableBytesMax) throw wrong('has an invalid or misplaced table size update');
    this.#tableBytesMax = bytes;
    this.#evict();
  }

  #evict(): void {
    while (this.#tableBytes > this.#tableBytesMax) this.#tableBytes -= sizeOf(this.#table.shift() as HeaderField);
  }

  #text(block: Buffer): string {
    const isHuffman = (block[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(block, 7);
    const start = this.#at;
    this.#at += length;
    if (this.#at > block.length) throw wrong('ends within a string');
    return isHuffman ? decodeHuffman(block, start, this.#at) : block.toString('latin1', start, this.#at);
  }

  #integer(block: Buffer, prefixBits: number): number {
    const mask = (1 << prefixBits) - 1;
    let value = this.#byte(block) & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#byte(block);
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw wrong('has a number that is too large');
  }

  #byte(block: Buffer): number {
    const byte = block[this.#at++];
    if (byte === undefined) throw wrong('ends within a number');
    return byte;
  }
}

function wrong(what: string): ConnectionError {
  return new ConnectionError(errorCodes.compression, `a header block ${what}`);
}

/** A header block that uses no dynamic table, so that the same bytes fit every connection. */
export function encodeHeaders(fields: readonly (readonly [name: string, value: string])[]): Buffer {
  const parts = fields.map(([name, value]) => {
    const whole = staticTable.findIndex((each) => each.name === name && each.value === value) + 1;
    if (whole > 0) return String.fromCharCode(0x80 | whole);
    const index = staticTable.findIndex((each) => each.name === name) + 1;
    return `${integerText(index, 4)}${index > 0 ? '' : sizedText(name)}${sizedText(value)}`;
  });
  return Buffer.from(parts.join(''), 'latin1');
}

/** A dynamic table size update to 0. */
export const noTable: Buffer = Buffer.of(0x20);

function sizedText(text: string): string {
  return `${integerText(text.length, 7)}${text}`;
}

function integerText(value: number, prefixBits: number): string {
  const mask = (1 << prefixBits) - 1;
  if (value < mask) return String.fromCharCode(value);
  const bytes = [mask];
  let rest = value - mask;
  for (; rest >= 0x80; rest >>>= 7) bytes.push(0x80 | (rest & 0x7f));
  return String.fromCharCode(...bytes, rest);
}

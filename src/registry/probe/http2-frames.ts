// The subset of HTTP/2 (RFC 9113) that a single client call needs.
import { WireWriter } from '../../base/encoding/wire-writer.ts';

export const frameTypes = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6 } as const;
export const frameFlags = { ack: 1, endStream: 1, endHeaders: 4, padded: 8 } as const;

/** Section 4.1: 3 bytes for the length, one each for type and flags, and 4 for the stream. */
const headBytes = 9;
const typeAt = 3;

/** The client connection preface, with empty settings. */
export const preface: Buffer = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  encodeFrame(frameTypes.settings, 0, 0, Buffer.alloc(0)),
]);

export interface Frame {
  readonly type: number;
  readonly flags: number;
  /** Without padding. */
  readonly payload: Buffer;
  /** The size of the whole frame. */
  readonly bytes: number;
}

/** Decodes the first frame; undefined if it is incomplete. */
export function decodeFrame(bytes: Buffer): Frame | undefined {
  if (bytes.length < headBytes) return undefined;
  const end = headBytes + bytes.readUIntBE(0, typeAt);
  if (bytes.length < end) return undefined;
  const [type = 0, flags = 0] = bytes.subarray(typeAt);
  const isPadded = type === frameTypes.data && (flags & frameFlags.padded) !== 0;
  const payload = isPadded
    ? bytes.subarray(headBytes + 1, Math.max(headBytes + 1, end - (bytes[headBytes] ?? 0)))
    : bytes.subarray(headBytes, end);
  return { type, flags, payload, bytes: end };
}

/** Whether the bytes can start an HTTP/2 server preface, which is a SETTINGS frame. */
export function isServerPreface(bytes: Buffer): boolean {
  return bytes.length <= typeAt || bytes[typeAt] === frameTypes.settings;
}

export function encodeFrame(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const head = Buffer.alloc(headBytes);
  head.writeUIntBE(payload.length, 0, typeAt);
  head.writeUInt8(type, typeAt);
  head.writeUInt8(flags, typeAt + 1);
  head.writeUInt32BE(stream, typeAt + 2);
  return Buffer.concat([head, payload]);
}

/** Encodes headers as HPACK literals without indexing (RFC 7541 section 6.2.2). */
export function encodeHeaders(headers: Readonly<Record<string, string>>): Buffer {
  return Buffer.concat(
    Object.entries(headers).flatMap(([name, value]) => [Buffer.of(0), ...encodeText(name), ...encodeText(value)]),
  );
}

/** Its length comes first, in 7 bits; from 127 on, a varint has the rest (section 5.1). */
function encodeText(text: string): Uint8Array[] {
  const bytes = Buffer.from(text, 'latin1');
  const rest = bytes.length - 0x7f;
  return rest < 0 ? [Buffer.of(bytes.length), bytes] : [Buffer.of(0x7f), new WireWriter().varint(rest).finish(), bytes];
}

import type { Readable } from 'node:stream';
import { Problem } from '../problem.ts';

/** The size limit for a response message. Requests have the usual body limit. */
export const messageBytesMax: number = 4 * 1024 * 1024;

/** Compression flag and length. */
const headBytes = 5;

/** Adds the gRPC frame header to a message. */
export function framed(message: Uint8Array): Buffer {
  const frame = Buffer.alloc(headBytes + message.length);
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, headBytes);
  return frame;
}

/** Yields a response's messages as they arrive. Throws Problem if one exceeds `bytesMax`. */
export async function* messagesIn(
  answer: Readable,
  bytesMax: number = messageBytesMax,
): AsyncGenerator<Buffer, void, undefined> {
  let parts: Buffer[] = [];
  let bytes = 0;
  let wanted = headBytes;
  for await (const part of answer as AsyncIterable<Buffer>) {
    parts.push(part);
    bytes += part.length;
    while (bytes >= wanted) {
      const [first = part] = parts;
      const all = parts.length === 1 ? first : Buffer.concat(parts);
      const length = all.readUInt32BE(1);
      if (all[0] !== 0) throw new Problem(502, 'the instance sent an unexpected compressed message');
      if (length > bytesMax) {
        throw new Problem(502, `the response has ${length} bytes, more than ${bytesMax}; call over gRPC`);
      }
      parts = [all];
      wanted = headBytes + length;
      if (bytes < wanted) break;
      yield all.subarray(headBytes, wanted);
      parts = [all.subarray(wanted)];
      bytes -= wanted;
      wanted = headBytes;
    }
  }
}

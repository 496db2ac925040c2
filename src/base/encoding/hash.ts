import { createHash, hash } from 'node:crypto';

const headBytes = 24;
/** An entry that fits is copied here: one call of `hash` costs less than a Hash object. */
const scratch = Buffer.alloc(16 * 1024);

/** Prefix hash of an empty log. */
export const emptyPrefixHash = '0000000000000000';

/**
 * Hash of a log's prefix extended by one entry: the first 64 bits, as 16 hex digits, of
 * SHA-256(previous hash || index || term || data), numbers as 8-byte big endian.
 */
export function extendPrefixHash(previous: string, index: number, term: number, data: Uint8Array): string {
  scratch.write(previous, 0, 8, 'hex');
  scratch.writeBigUInt64BE(BigInt(index), 8);
  scratch.writeBigUInt64BE(BigInt(term), 16);
  if (headBytes + data.length > scratch.length) {
    return createHash('sha256').update(scratch.subarray(0, headBytes)).update(data).digest('hex').slice(0, 16);
  }
  scratch.set(data, headBytes);
  return hash('sha256', scratch.subarray(0, headBytes + data.length), 'hex').slice(0, 16);
}

/**
 * A form for long-lived bytes that takes the same memory after a write, a read or a load. Short values are Latin-1
 * strings, because a short typed array takes several times its content and grows when it is first read.
 */
export type CompactBytes = string | Uint8Array;

const stringBytesMax = 128;

/** @param bytes May be kept, so it must not be a part of a larger buffer, such as Node's pool. */
export function compact(bytes: Uint8Array): CompactBytes {
  return bytes.length > stringBytesMax ? bytes : Buffer.from(bytes).toString('latin1');
}

/** The caller must not change the result. */
export function expand(value: CompactBytes): Uint8Array {
  return typeof value === 'string' ? Buffer.from(value, 'latin1') : value;
}

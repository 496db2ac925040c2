import { WireReader } from '../../../../src/base/encoding/wire-reader.ts';

const levelTag = 241;

export function isLevelEntry(data: Uint8Array): boolean {
  return data[0] === levelTag;
}

/** Decodes a feature level entry, independently of src/. Throws on trailing bytes. */
export function readLevelEntry(data: Uint8Array): number {
  const reader = new WireReader(data.subarray(1));
  const level = reader.varint();
  if (reader.left > 0) throw new Error(`a feature level has ${reader.left} bytes more`);
  return level;
}

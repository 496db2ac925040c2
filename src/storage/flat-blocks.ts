/*
 * The blocks of a flat file. Numbers are little endian, keys are ASCII.
 *
 *   block  = length(4) checksum(4) record...
 *   record = keyLength(2) valueLength(4) key value
 *
 * The length counts the records. The checksum is the CRC-32 of all records up to the end of the block, those of earlier
 * blocks included. A block at the wrong place therefore does not match, and the last checksum covers the whole state.
 */
import { crc32 } from 'node:zlib';
import type { RecordPacker } from '../state-machine/interfaces.ts';
import { stateKeyBytesMax, stateValueBytesMax } from './state-envelope.ts';
import type { TakePacked } from './state-store.ts';

export const blockHeadBytes = 8;
const recordHeadBytes = 6;

/** A block ends with the record that reaches this size. To load one takes some milliseconds. */
export const blockBytesMin: number = 1_024 * 1_024;
/** Of the records in one block. */
export const blockBytesMax: number = blockBytesMin + recordHeadBytes + stateKeyBytesMax + stateValueBytesMax;

/** Packs records into blocks. */
export class BlockPacker implements RecordPacker {
  #bytes = Buffer.allocUnsafeSlow(blockBytesMin * 2);
  #end = blockHeadBytes;
  #checksum = 0;

  /** Of all blocks that were taken. */
  get checksum(): number {
    return this.#checksum;
  }

  get isEmpty(): boolean {
    return this.#end === blockHeadBytes;
  }

  /** True: the block is full, and must be taken before the next record. */
  add(key: string, value: Uint8Array): boolean {
    const keyAt = this.#begin(key.length, value.length);
    this.#bytes.write(key, keyAt, 'latin1');
    this.#bytes.set(value, keyAt + key.length);
    return this.#end - blockHeadBytes >= blockBytesMin;
  }

  addParts(keyStart: Uint8Array, rest: Uint8Array, valueBytes: number): boolean {
    const keyAt = this.#begin(keyStart.length + rest.length - valueBytes, valueBytes);
    this.#bytes.set(keyStart, keyAt);
    this.#bytes.set(rest, keyAt + keyStart.length);
    return this.#end - blockHeadBytes >= blockBytesMin;
  }

  /** Ends the block. Its bytes are valid until the next record is added. */
  take(): Buffer {
    const block = this.#bytes.subarray(0, this.#end);
    this.#checksum = crc32(block.subarray(blockHeadBytes), this.#checksum);
    block.writeUInt32LE(block.length - blockHeadBytes, 0);
    block.writeUInt32LE(this.#checksum, 4);
    this.#end = blockHeadBytes;
    return block;
  }

  /** Writes the head of a record and makes room for the rest. Returns where its key belongs. */
  #begin(keyBytes: number, valueBytes: number): number {
    const keyAt = this.#end + recordHeadBytes;
    const end = keyAt + keyBytes + valueBytes;
    if (end > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], end);
    this.#bytes.writeUInt16LE(keyBytes, this.#end);
    this.#bytes.writeUInt32LE(valueBytes, this.#end + 2);
    this.#end = end;
    return keyAt;
  }
}

/** Hands out the records of a block, given without its head. */
export function unpackRecords(records: Buffer, add: TakePacked): void {
  const { length } = records;
  for (let at = 0; at < length; ) {
    const keyAt = at + recordHeadBytes;
    const valueAt = keyAt + records.readUInt16LE(at);
    at = valueAt + records.readUInt32LE(at + 2);
    if (at > length) throw new RangeError('a record ends after its block');
    add(records, keyAt, valueAt, at);
  }
}

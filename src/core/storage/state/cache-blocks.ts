/*
 * Blocks of the startup cache. Keys are ASCII. Numbers are little endian, except the length of a key: the state hash
 * reads it in place.
 *
 *   block  = length(4) checksum(4) record...
 *   record = valueLength(4) keyLength(4) key value
 *
 * A record with an empty key holds many: see src/core/state-machine/persistence/record-run.ts.
 *
 * The length counts the records. The checksum is the CRC-32 of all records up to the end of the block, those of earlier
 * blocks included. A block at the wrong place therefore does not match, and the last checksum covers the whole state.
 */
import { crc32 } from 'node:zlib';
import type { RecordPacker } from '../../state-machine/interfaces.ts';
import { envelopeHeadBytes, envelopeMatches, stateKeyBytesMax, stateValueBytesMax } from './state-envelope.ts';
import type { PackedRecordSink } from './state-store.ts';

export const blockHeadBytes = 8;
const recordHeadBytes = 8;
const mismatch = 'a value does not match its envelope';

/** A block ends with the record that reaches this size. To load one takes some milliseconds. */
export const blockBytesMin: number = 1_024 * 1_024;
/** Maximum total size of the records in one block. */
export const blockBytesMax: number = blockBytesMin + recordHeadBytes + stateKeyBytesMax + stateValueBytesMax;

/** Packs records into blocks. */
export class BlockPacker implements RecordPacker {
  #bytes = Buffer.allocUnsafeSlow(blockBytesMin * 2);
  /** Caches `#bytes.buffer`, since that getter calls into V8 each time. */
  #memory = this.#bytes.buffer;
  #view = new DataView(this.#memory);
  #end = blockHeadBytes;
  #checksum = 0;

  /** Running checksum of all blocks taken so far. */
  get checksum(): number {
    return this.#checksum;
  }

  get isEmpty(): boolean {
    return this.#end === blockHeadBytes;
  }

  /** True: the block is full, and must be taken before the next record. */
  add(key: string, value: Uint8Array): boolean {
    const keyAt = this.#reserve(key.length, value.length);
    this.#writeKey(keyAt, key);
    this.#bytes.set(value, keyAt + key.length);
    return this.#end - blockHeadBytes >= blockBytesMin;
  }

  /** Like `add`, for a value in its envelope. Throws if the envelope's checksum does not match. */
  addEnvelope(key: string, sealed: Buffer): boolean {
    if (sealed.length < envelopeHeadBytes) throw new Error(mismatch);
    const keyAt = this.#reserve(key.length, sealed.length - envelopeHeadBytes);
    // The key and header then overwrite the envelope. Slicing it off first would allocate.
    this.#bytes.set(sealed, keyAt + key.length - envelopeHeadBytes);
    this.#writeKey(keyAt, key);
    const joined = new Uint8Array(this.#memory, keyAt, this.#end - keyAt);
    if (!envelopeMatches(sealed, joined)) throw new Error(mismatch);
    return this.#end - blockHeadBytes >= blockBytesMin;
  }

  /** Ends the block without a head or a checksum. Its bytes are valid until the next record is added. */
  takeRecords(): Buffer {
    const records = this.#bytes.subarray(blockHeadBytes, this.#end);
    this.#end = blockHeadBytes;
    return records;
  }

  /** As `takeRecords`, but with the head that a file needs. */
  take(): Buffer {
    const block = this.#bytes.subarray(0, this.#end);
    this.#checksum = crc32(this.takeRecords(), this.#checksum);
    block.writeUInt32LE(block.length - blockHeadBytes, 0);
    block.writeUInt32LE(this.#checksum, 4);
    return block;
  }

  /** Reserves space for a record. Returns the offset of its key. */
  #reserve(keyBytes: number, valueBytes: number): number {
    const keyAt = this.#end + recordHeadBytes;
    this.#end = keyAt + keyBytes + valueBytes;
    if (this.#end > this.#bytes.length) {
      const grown = Buffer.allocUnsafeSlow(this.#end);
      grown.set(this.#bytes);
      this.#bytes = grown;
      this.#memory = grown.buffer;
      this.#view = new DataView(this.#memory);
    }
    return keyAt;
  }

  /** Writes the head and the key of the last record. */
  #writeKey(keyAt: number, key: string): void {
    const bytes = this.#bytes;
    this.#view.setUint32(keyAt - recordHeadBytes, this.#end - keyAt - key.length, true);
    this.#view.setUint32(keyAt - 4, key.length);
    for (let at = 0; at < key.length; at += 1) bytes[keyAt + at] = key.charCodeAt(at);
  }
}

/** Calls `add` for each record of a block, given without its header. */
export function unpackRecords(records: Buffer, add: PackedRecordSink): void {
  const { length } = records;
  const view = new DataView(records.buffer, records.byteOffset, length);
  for (let at = 0; at < length;) {
    const keyAt = at + recordHeadBytes;
    const valueAt = keyAt + view.getUint32(at + 4);
    at = valueAt + view.getUint32(at, true);
    if (at > length) throw new RangeError('a record ends after its block');
    add(records, keyAt, valueAt, at);
  }
}

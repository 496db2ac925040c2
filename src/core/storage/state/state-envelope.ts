import { crc32 } from 'node:zlib';
import { assert } from '../../../base/assert.ts';
import { Scratch } from '../../../base/encoding/scratch.ts';
import { StorageError } from '../../../domain/errors.ts';
import { recordBytesMax } from '../../state-machine/keys.ts';

/**
 * The stored form of a value: a format number (1 byte), a CRC-32 (4 bytes, big endian) over the format
 * number, the key's bytes and the payload, then the payload. The key is in the checksum so that a value which the disk
 * returns under another key is noticed. LevelDB's own checksums are not verified when it reads.
 */
const envelopeFormat = 1;
export const envelopeHeadBytes = 5;

/** Bytes of a key as UTF-8. */
export const stateKeyBytesMax = 4_096;

/** Bytes of a bare value. */
export const stateValueBytesMax = recordBytesMax;

/** Keys that begin with this character belong to the store itself. */
const reservedPrefix = '\u0000';

/** The key under which a store keeps its checkpoint; no caller's key can be equal to it. */
export const checkpointKey: Buffer = Buffer.from(`${reservedPrefix}mark`);

/** The lowest key that a caller can use. */
export const firstStateKey: Buffer = Buffer.from([1]);

/**
 * The bytes of a caller's key. Asserts that the key is not empty, not reserved, within its size limit, and that it can
 * be read back (no lone surrogate).
 */
export function encodeStateKey(key: string): Buffer {
  assert(key !== '' && !key.startsWith(reservedPrefix), () => `state key ${shown(key)} is empty or reserved`);
  const bytes = Buffer.from(key);
  assert(
    bytes.length <= stateKeyBytesMax,
    () => `state key of ${bytes.length} bytes, expected at most ${stateKeyBytesMax}: ${shown(key)}`,
  );
  // Equal lengths mean ASCII. Anything else must round-trip.
  assert(
    bytes.length === key.length || bytes.toString() === key,
    () => `state key ${shown(key)} cannot be written as UTF-8`,
  );
  return bytes;
}

/** A new buffer with the payload in its envelope; the payload may be changed by the caller afterwards. */
export function encodeEnvelope(key: Uint8Array, payload: Uint8Array): Buffer {
  assert(
    payload.length <= stateValueBytesMax,
    () => `state value of ${payload.length} bytes, expected at most ${stateValueBytesMax}: ${shown(asText(key))}`,
  );
  const envelope = Buffer.allocUnsafe(envelopeHeadBytes + payload.length);
  envelope[0] = envelopeFormat;
  envelope.writeUInt32BE(checksum(envelopeFormat, key, payload), 1);
  envelope.set(payload, envelopeHeadBytes);
  return envelope;
}

/** Up to this size, copying key and payload together takes less time than a second call of zlib. */
const joinedBytesMax = 1_000;
/** A loop copies a short key without the cost of a call into Node.js. */
const loopedKeyLengthMax = 128;
const [keys, joined, envelopes] = [new Scratch(), new Scratch(), new Scratch()];

/** Like `encodeStateKey`, but the result is valid only until the next call. */
export function lentStateKey(key: string): Buffer {
  if (key === '' || key.length > loopedKeyLengthMax) return encodeStateKey(key);
  const bytes = keys.take(key.length);
  for (let at = 0; at < key.length; at += 1) {
    const code = key.charCodeAt(at);
    if (code === 0 || code >= 0x80) return encodeStateKey(key);
    bytes[at] = code;
  }
  return bytes;
}

/** Like `encodeEnvelope`, but the result is valid only until the next call. */
export function lentEnvelope(key: Uint8Array, payload: Uint8Array): Buffer {
  if (key.length + payload.length > joinedBytesMax) return encodeEnvelope(key, payload);
  const both = joined.take(key.length + payload.length);
  both.set(key);
  both.set(payload, key.length);
  const envelope = envelopes.take(envelopeHeadBytes + payload.length);
  envelope[0] = envelopeFormat;
  envelope.writeUInt32BE(crc32(both, envelopeFormat), 1);
  envelope.set(payload, envelopeHeadBytes);
  return envelope;
}

/**
 * The payload of an envelope, as a view of `envelope`.
 *
 * @param key The key as bytes or text. Invalid UTF-8 changes when decoded to text, and then fails the checksum.
 * @param file Path of the directory that it was read from, for the error.
 * @throws StorageError 'damaged' naming the key.
 */
export function decodeEnvelope(key: Uint8Array | string, envelope: Buffer, file: string): Buffer {
  if (envelope.length < envelopeHeadBytes) {
    throw corruptValue(key, file, `has ${envelope.length} bytes, its envelope alone takes ${envelopeHeadBytes}`);
  }
  const format = envelope.readUInt8(0);
  if (format !== envelopeFormat) {
    throw corruptValue(key, file, `has format ${format}, this version knows only ${envelopeFormat}`);
  }
  const payload = envelope.subarray(envelopeHeadBytes);
  const stored = envelope.readUInt32BE(1);
  const computed = checksum(format, key, payload);
  if (stored !== computed) {
    throw corruptValue(key, file, `has checksum ${hex(computed)}, its envelope says ${hex(stored)}`);
  }
  return payload;
}

/** Whether `decodeEnvelope` would open it. `joined` holds the key and then the payload, so one call of zlib is enough. */
export function envelopeMatches(envelope: Buffer, joined: Uint8Array): boolean {
  return (
    envelope.length >= envelopeHeadBytes &&
    envelope[0] === envelopeFormat &&
    envelope.readUInt32BE(1) === crc32(joined, envelopeFormat)
  );
}

function checksum(format: number, key: Uint8Array | string, payload: Uint8Array): number {
  // For an empty array without memory, zlib returns 0.
  return payload.length === 0 ? crc32(key, format) : crc32(payload, crc32(key, format));
}

function corruptValue(key: Uint8Array | string, file: string, problem: string): StorageError {
  return new StorageError('damaged', file, `the value of key ${shown(asText(key))} ${problem}`);
}

function asText(key: Uint8Array | string): string {
  if (typeof key === 'string') return key;
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString();
}

function hex(checksumValue: number): string {
  return checksumValue.toString(16).padStart(8, '0');
}

/** Quotes a key for an error message, truncating a long one. */
function shown(key: string): string {
  return key.length <= 200 ? JSON.stringify(key) : `${JSON.stringify(key.slice(0, 200))}...`;
}

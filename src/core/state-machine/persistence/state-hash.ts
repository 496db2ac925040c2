import { Scratch } from '../../../base/encoding/scratch.ts';
import { sha256Head, sha256HeadOf, sha256HeadWords } from '../../../base/encoding/sha256.ts';

export const keyLengthBytes = 4;
const copiedBytesMax = 32 * 1024;
/** A loop copies a short key without the cost of a call into Node.js. */
const loopedKeyLengthMax = 128;
const records = new Scratch();

/**
 * The sum mod 2^128 of the first 128 bits of SHA-256(key length || key || value) over a set of records, the key length
 * as four big-endian bytes. Adding and removing in any order give the same sum, so it follows each change at a constant
 * cost. The summands are those of a cryptographic hash: with a linear one two wrong records could cancel out.
 */
export class StateHash {
  /** The sum, highest word first. */
  readonly #sum = new Uint32Array(sha256HeadWords);
  readonly #summand = new Uint32Array(sha256HeadWords);

  /** @param key ASCII. */
  add(key: string, value: Uint8Array): void {
    this.#digest(key, value);
    addTo(this.#sum, this.#summand);
  }

  /** Like `add`, for a contiguous record of key length, key and value. */
  addPacked(record: Uint8Array): void {
    sha256Head(record, this.#summand);
    addTo(this.#sum, this.#summand);
  }

  /** Undoes an `add` of the same key and value. */
  remove(key: string, value: Uint8Array): void {
    this.#digest(key, value);
    // The negative in two's complement: all bits inverted, plus one.
    for (let word = 0; word < sha256HeadWords; word += 1) this.#summand[word] = ~(this.#summand[word] as number);
    addTo(this.#sum, this.#summand);
    addTo(this.#sum, one);
  }

  /** 32 hex digits of the sum. */
  hex(): string {
    return hexOf(this.#sum);
  }

  /** 32 hex digits of the sum with one more record, which is not kept. */
  hexWith(key: string, value: Uint8Array): string {
    this.#digest(key, value);
    addTo(this.#summand, this.#sum);
    return hexOf(this.#summand);
  }

  /** The reverse of `hexWith`: takes the sum from `hex`, less one record. */
  setWithout(hex: string, key: string, value: Uint8Array): void {
    for (let word = 0; word < sha256HeadWords; word += 1) {
      this.#sum[word] = Number.parseInt(hex.slice(word * 8, word * 8 + 8), 16);
    }
    this.remove(key, value);
  }

  #digest(key: string, value: Uint8Array): void {
    const valueAt = keyLengthBytes + key.length;
    const isLong = value.length > copiedBytesMax;
    const length = isLong ? valueAt : valueAt + value.length;
    const scratch = records.take(length);
    for (let at = 0; at < keyLengthBytes; at += 1) scratch[at] = key.length >>> (24 - 8 * at);
    if (key.length > loopedKeyLengthMax) scratch.write(key, keyLengthBytes, 'latin1');
    else for (let at = 0; at < key.length; at += 1) scratch[keyLengthBytes + at] = key.charCodeAt(at);
    if (isLong) {
      sha256HeadOf(scratch, value, this.#summand);
      return;
    }
    scratch.set(value, valueAt);
    sha256Head(scratch, this.#summand);
  }
}

const one = Uint32Array.of(0, 0, 0, 1);
const sumBytes = Buffer.alloc(4 * sha256HeadWords);

function hexOf(sum: Uint32Array): string {
  for (let word = 0; word < sha256HeadWords; word += 1) sumBytes.writeUInt32BE(sum[word] as number, 4 * word);
  return sumBytes.toString('hex');
}

/** Adds mod 2^128, from the lowest word up. */
function addTo(sum: Uint32Array, summand: Uint32Array): void {
  let carry = 0;
  for (let word = sha256HeadWords - 1; word >= 0; word -= 1) {
    const total = (sum[word] as number) + (summand[word] as number) + carry;
    carry = total > 0xffffffff ? 1 : 0;
    sum[word] = total >>> 0;
  }
}

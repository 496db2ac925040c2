import { ConnectionError, errorCodes } from './frames.ts';

/**
 * Code length for each byte, from RFC 7541 appendix B. The code is canonical (code words increase by length, then by
 * byte), so the lengths determine it.
 */
const lengths = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28,
  28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10,
  13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6,
  5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23,
  22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20, 22, 22,
  23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26,
  20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27,
  27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27,
  27, 27, 27, 26,
];
const lengthMin = 5;
const lengthMax = 30;

/** Bytes in code word order. */
const symbols = Uint8Array.from([...lengths.keys()].sort((a, b) => (lengths[a] ?? 0) - (lengths[b] ?? 0) || a - b));
/** For each length: one past the last code word, and the offset from a code word to its index in `symbols`. */
const ends = new Int32Array(lengthMax + 1);
const offsets = new Int32Array(lengthMax + 1);
for (let [length, word, place] = [1, 0, 0]; length <= lengthMax; length++) {
  const count = lengths.filter((each) => each === length).length;
  offsets[length] = place - word;
  ends[length] = word + count;
  word = (word + count) * 2;
  place += count;
}

let scratch = Buffer.alloc(256);

/** One character for each byte. @throws ConnectionError */
export function decodeHuffman(bytes: Uint8Array, start: number, end: number): string {
  const countMax = Math.ceil(((end - start) * 8) / lengthMin);
  if (scratch.length < countMax) scratch = Buffer.alloc(countMax);
  let count = 0;
  let word = 0;
  let length = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] as number;
    for (let bit = 7; bit >= 0; bit--) {
      word = (word << 1) | ((byte >> bit) & 1);
      if (word < (ends[++length] as number)) {
        scratch[count++] = symbols[word + (offsets[length] as number)] as number;
        word = length = 0;
      } else if (length === lengthMax) {
        throw new ConnectionError(errorCodes.compression, 'a Huffman string contains the EOS symbol');
      }
    }
  }
  // The remaining bits must be padding: all ones, and less than a byte.
  if (length > 7 || word !== (1 << length) - 1) {
    throw new ConnectionError(errorCodes.compression, 'a Huffman string has invalid padding');
  }
  return scratch.toString('latin1', 0, count);
}

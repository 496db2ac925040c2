import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { extendPrefixHash } from '../../../src/base/encoding/hash.ts';

const copiedBytesMax = 16 * 1024 - 24;

it.each([0, 1, copiedBytesMax, copiedBytesMax + 1])('the prefix hash covers an entry of %i bytes', (length) => {
  const data = Uint8Array.from({ length }, (_, i) => i);
  const head = Buffer.from(['0123456789abcdef', '0000010000000002', '0000000000000003'].join(''), 'hex');
  const expected = createHash('sha256').update(head).update(data).digest('hex').slice(0, 16);
  expect(extendPrefixHash('0123456789abcdef', 2 ** 40 + 2, 3, data)).toBe(expected);
});

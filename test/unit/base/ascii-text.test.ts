import { expect, it } from 'vitest';
import { asciiText, cachedTextBytesMax } from '../../../src/base/encoding/wire-reader.ts';

function read(text: string): string | undefined {
  const bytes = Uint8Array.from([0xff, 0xff, ...Buffer.from(text), 0xff]).subarray(1);
  return asciiText(bytes, 1, bytes.length - 1);
}

it('tells texts with the same hash apart', () => {
  const texts = ['Aa', 'BB', 'BB', 'Aa', '\0', '\0\0', '\0', ''];
  expect(texts.map(read)).toEqual(texts);
});

it('decodes more strings than its cache holds, twice', () => {
  const texts = Array.from({ length: 20_000 }, (_, n) => `web-${n % 10_000}`);
  expect(texts.map(read)).toEqual(texts);
});

it.each([cachedTextBytesMax, cachedTextBytesMax + 1])('reads %i bytes only if all are ASCII', (length) => {
  const text = '\u007f'.repeat(length);
  expect([read(text), read(text), read(`${text.slice(2)}é`)]).toEqual([text, text, undefined]);
});

import { describe, expect, it } from 'vitest';
import { textOf } from '../../../src/base/text/file-text.ts';

const text = 'o: José\n# 東京 €\n';
const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le');

describe('the text of a file', () => {
  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a byte-order mark', Buffer.from(`\ufeff${text}`)],
    ['UTF-16LE with a byte-order mark', utf16],
    ['UTF-16BE with a byte-order mark', Buffer.from(utf16).swap16()],
    ['lines that end as on Windows', Buffer.from(text.replaceAll('\n', '\r\n'))],
    ['lines that end as on old Macs', Buffer.from(text.replaceAll('\n', '\r'))],
  ])('is read from %s', (_, bytes) => {
    expect(textOf(bytes, 'f')).toBe(text);
  });

  it.each([
    [
      'Windows-1252',
      Buffer.from('# é\na: 1\no: José }\n', 'latin1'),
      'f:1: is not in UTF-8, but probably in Windows-1252 or ISO 8859-1 (byte 0xE9); save the file as UTF-8',
    ],
    ['Windows-1252 behind UTF-8', Buffer.concat([Buffer.from(text), Buffer.from('x: ü', 'latin1')]), /^f:3: .*0xFC/],
    ['a character that is cut off', Buffer.from('a\n€').subarray(0, 4), /^f:2: is not in UTF-8.*0xE2/],
    ['UTF-16 without a mark', utf16.subarray(2), /^f:1: is not text, or is UTF-16 without a byte-order mark; save/],
    ['half a character of UTF-16', utf16.subarray(0, 5), /^f:1: starts like UTF-16LE but is not valid UTF-16LE; save/],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), /^f:1: is in UTF-32; save/],
    ['a program', Buffer.from('\n\x7fELF\0\0'), /^f:2: is not text, or/],
  ])('is rejected in %s, with the line', (_, bytes, problem) => {
    expect(() => textOf(bytes, 'f')).toThrow(problem);
  });
});

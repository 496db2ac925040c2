import { describe, expect, it } from 'vitest';
import { printable, printableJson } from '../../../src/base/text/printable.ts';

/** Escape, delete, C1, direction, zero width, separators of lines, and a tag above U+FFFF. */
const steering = '\u001b\u007f\u0085\u009b\u061c\u200b\u200f\u202e\u2028\u2029\u2066\ufeff\u{e0041}';
const harmless = 'Zoë 東京 😀 می\u200cخواهم 👩\u200d💻 \\u009b "quoted"';

describe('untrusted text', () => {
  it('has its control characters replaced by visible ones', () => {
    expect(printable(`a${steering}\nb`)).toBe(`a${'\ufffd'.repeat(Array.from(steering).length + 1)}b`);
    expect(printable(harmless)).toBe(harmless);
  });

  it('is escaped in JSON without changing its value', () => {
    const value = { [steering]: [steering, harmless] };
    const json = printableJson(JSON.stringify(value));
    expect(JSON.parse(json)).toEqual(value);
    expect(json).toBe(printable(json));
    expect(json).toContain('\\u009b');
    expect(printableJson(JSON.stringify(harmless))).toBe(JSON.stringify(harmless));
  });
});

import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { WireError, WireReader } from '../../../src/base/encoding/wire-reader.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { historyKey, parseHistoryKeyAt, KeyParser, parseKey } from '../../../src/core/state-machine/keys.ts';
import { LoadedNames, skipInstanceId, skipText } from '../../../src/core/state-machine/persistence/loaded-names.ts';
import { isInstanceId, isInstanceIdCode } from '../../../src/core/state-machine/names.ts';

function sized(...texts: readonly string[]): Uint8Array {
  return texts.reduce((writer, text) => writer.sizedString(text), new WireWriter()).finish();
}

describe('names in loaded records', () => {
  it('allow the same characters in an id as requests do', () => {
    for (let code = 0; code < 256; code += 1) {
      expect(isInstanceIdCode(code), `code ${code}`).toBe(isInstanceId(String.fromCharCode(code)));
    }
  });

  it('allow ids of 1 to 256 characters', () => {
    for (const id of ['x', 'x'.repeat(256)]) skipInstanceId(new WireReader(sized(id)), sized(id));
    for (const id of ['', 'x'.repeat(257), 'a/b']) {
      expect(() => skipInstanceId(new WireReader(sized(id)), sized(id))).toThrow(InvariantError);
    }
  });

  it('allow only UTF-8 as text', () => {
    const [text, broken] = [sized('müde'), Uint8Array.of(2, 0x61, 0x80)];
    const reader = new WireReader(text);
    skipText(reader, text);
    expect(reader.left).toBe(0);
    expect(() => skipText(new WireReader(broken), broken)).toThrow(WireError);
  });

  it('give each service its own name, and reject a malformed one', () => {
    const names = new LoadedNames();
    const read = (record: Uint8Array): unknown => names.read(new WireReader(record), record);
    // The first two have the same hash.
    for (const service of ['ao', 'c1', 'ao', 'web'])
      expect(read(sized('a', service))).toEqual({ namespace: 'a', service });
    expect(() => read(sized('a', 'Web'))).toThrow(InvariantError);
    expect(() => read(sized('', 'web'))).toThrow(InvariantError);
  });
});

describe('a key of the history as bytes', () => {
  it.each([0, 9, 0xa, 0x3e7, 0xffff])('parses like its text form for index %i', (index) => {
    const revision = Number.MAX_SAFE_INTEGER;
    const key = Buffer.from(historyKey(revision, index));
    expect(parseHistoryKeyAt(key, 0, key.length)).toEqual({ revision, index });
  });
});

describe('a parser of ordered keys', () => {
  it('agrees with parseKey', () => {
    const parser = new KeyParser();
    for (const key of ['a', 'c/n/web/1', 'c/n/web/2', 'c/n/web0/1', 'd/n/web', 'f/0000000000009a/00f0']) {
      expect(parser.parse(key)).toEqual(parseKey(key));
    }
  });

  it.each(['c/n/web/', 'c/n/web/a/b', 'c/n/web/a b', 'b/0000000000000g', 'b/0000000000000A', 'b/20000000000000'])(
    'rejects %s after a key of an instance',
    (key) => {
      const parser = new KeyParser();
      parser.parse('c/n/web/1');
      expect(() => parser.parse(key)).toThrow(InvariantError);
    },
  );
});

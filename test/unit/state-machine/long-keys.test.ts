import { createHash } from 'node:crypto';
import { expect, it, vi } from 'vitest';
import { parseKey, tableRecordKey } from '../../../src/core/state-machine/keys.ts';
import { StateHash } from '../../../src/core/state-machine/persistence/state-hash.ts';
import { lentStateKey } from '../../../src/core/storage/state/state-envelope.ts';

const value = Buffer.from('value');

/** How many characters loops and regular expressions get while a record is hashed and stored. */
function scanned(id: string): number {
  const [codes, tests] = [vi.spyOn(String.prototype, 'charCodeAt'), vi.spyOn(RegExp.prototype, 'test')];
  const key = tableRecordKey('config', '=default', id);
  new StateHash().add(key, value);
  lentStateKey(key);
  // The check of the id itself ends at its first character.
  const texts = tests.mock.calls.flat().filter((text) => text !== id);
  const count = codes.mock.calls.length + texts.join('').length;
  vi.restoreAllMocks();
  return count;
}

it('does not scan the key of a record with a long id', () => {
  expect(scanned('名'.repeat(650))).toBeLessThanOrEqual(scanned('名'));
});

it.each([1, 127, 128, 129, 3_000])('hashes and stores a key of %i characters byte for byte', (length) => {
  const key = 'abc'.repeat(length).slice(0, length);
  const hash = new StateHash();
  hash.add(key, value);
  const head = Buffer.of(0, 0, length >> 8, length & 0xff);
  expect(hash.hex()).toBe(createHash('sha256').update(head).update(key).update(value).digest('hex').slice(0, 32));
  expect(lentStateKey(key).toString()).toBe(key);
});

it('writes only keys that it can read', () => {
  const id = '名'.repeat(768);
  expect(parseKey(tableRecordKey('config', 'a', id))).toMatchObject({ scope: 'a', id });
  for (const wrong of ['', `${id}x`]) expect(() => tableRecordKey('config', 'a', wrong)).toThrow('invalid state key');
  for (const wrong of ['a/b', 'a b']) expect(() => tableRecordKey('config', wrong, id)).toThrow('invalid state key');
});

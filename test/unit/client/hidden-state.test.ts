import { expect, it } from 'vitest';
import { mayHideState } from '../../../src/client/config/hidden-state.ts';

class Pool {
  size = 1;
}

class Limits extends Map<string, number> {
  readonly #max = 1;
  get max() {
    return this.#max;
  }
}

it('trusts a comparison of data and of public fields', () => {
  const parts: unknown[] = [{}, Object.create(null), new Pool(), new URL('http://127.0.0.1'), new Date(0), /a/];
  parts.push(parts, Buffer.from('a'), new Map([['a', new Set([null])]]), new Proxy({ a: 1 }, {}));
  expect(mayHideState(parts)).toBe(false);
});

it.each<[string, unknown]>([
  ['an inherited private field', new (class extends Limits {})()],
  ['a property that is not enumerable', Object.defineProperty({ user: 'a' }, 'password', { value: 'b' })],
  ['a proxy without fields', new Proxy({}, {})],
  ['a promise', Promise.resolve(1)],
])('finds %s', (_, part) => {
  expect(mayHideState({ parts: new Map([['a', part]]) })).toBe(true);
});

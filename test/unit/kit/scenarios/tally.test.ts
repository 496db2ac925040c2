import { expect, it } from 'vitest';
import { type Expectation, plausibleRange, Tally } from '../../../kit/scenarios/tally.ts';

function tallyOf(counts: Readonly<Record<string, number>>): Tally {
  const tally = new Tally();
  for (const [backend, count] of Object.entries(counts)) {
    for (let i = 0; i < count; i++) tally.add({ arrivals: [{ backend, isServed: true }], error: undefined });
  }
  return tally;
}

const canary: Expectation = {
  to: [
    { backends: ['a', 'b'], percent: 90 },
    { backends: ['c'], percent: 10 },
  ],
  failed: 0,
};

it('leaves out only the tails below one in 100 million', () => {
  // Of 30 fair coins, none shows heads once in 2^30 throws, and at most one 31 times.
  expect(plausibleRange(30, 50)).toEqual([1, 29]);
  expect(plausibleRange(40, 100)).toEqual([40, 40]);
  // 5.6 standard deviations of 50.
  expect(plausibleRange(10_000, 50)).toEqual([4_719, 5_281]);
});

it('accepts chance, and rejects a wrong share or backend', () => {
  expect(() => tallyOf({ a: 300, b: 45, c: 55 }).check(canary)).not.toThrow();
  expect(() => tallyOf({ a: 300, c: 100 }).check(canary)).toThrow('a+b must get 90 %');
  expect(() => tallyOf({ a: 360, c: 40, d: 1 }).check(canary)).toThrow('d must get no call');
});

it('samples until chance cannot explain a share without calls', () => {
  expect([{ a: 40 }, { a: 40, c: 1 }, { a: 200 }].map((counts) => tallyOf(counts).needsMoreCalls(canary))).toEqual([
    true,
    false,
    false,
  ]);
  expect(() => tallyOf({ a: 40 }).check(canary)).toThrow('c must get calls');
});

it('does not believe a success that reached no backend', () => {
  const tally = new Tally();
  tally.add({ arrivals: [], error: undefined });
  expect(() => tally.check(canary)).toThrow('no backend served the call');
});

it('sees the attempts that a retry hides from the program', () => {
  const tally = new Tally();
  tally.add({
    arrivals: [
      { backend: 'a', isServed: false },
      { backend: 'b', isServed: true },
    ],
    error: undefined,
  });
  expect(tally.violation({ ...canary, attempts: 1 })).toBe('a call arrived 2 times');
  expect(tally.violation({ ...canary, failed: 'all' })).toBe('all calls must fail');
  expect(tally.violation({ to: [{ backends: ['b'], percent: 100 }], failed: 0 })).toBe('a must get no call');
});

it('counts calls to a wrong or overloaded backend as lost', () => {
  const tally = tallyOf({ a: 30, c: 5 });
  expect(tally.violation({ ...canary, capacity: 20 })).toBe('a can serve only 20 calls');
  tally.add({ arrivals: [{ backend: 'd', isServed: true }], error: undefined });
  tally.add({ arrivals: [], error: 'refused' });
  expect([tally.lost(canary), tally.lost({ ...canary, capacity: 20 })]).toEqual([2, 12]);
});

import { expect, it } from 'vitest';
import { callableSet } from '../../../src/domain/routing/callable-set.ts';
import { Recovery, recoveryMs, withFallback } from '../../../src/domain/routing/fallback.ts';

function setOf(count: number) {
  return callableSet(
    Array.from({ length: count }, (_, i) => ({
      id: `i${i}`,
      weight: 1,
      zone: '',
      status: 0,
      failure: 0,
      drained: false,
    })),
  );
}

/** A negative count stands for a cluster that does not answer. */
it.each([
  [5, [3, 3], { here: 100, eu: 0, us: 0 }],
  [4, [3, 3], { here: 80, eu: 20, us: 0 }],
  [1, [3, 3], { here: 20, eu: 60, us: 20 }],
  [0, [1, 1], { eu: 50, us: 50 }],
  [1, [-3, 3], { here: 25, us: 75 }],
  [1, [-3, 0], { here: 100 }],
  [0, [0, -3], { us: 100 }],
])('%i of 5 instances here and %j elsewhere share the calls as %j', (own, others, expected) => {
  const places = others.map((count, i) => {
    const callable = Math.abs(count);
    return { cluster: i === 0 ? 'eu' : 'us', set: setOf(callable), callable, isStale: count < 0 };
  });
  const { parts } = withFallback(setOf(own), places, { atLeast: 5, counted: own });
  expect(Object.fromEntries(parts.map(({ cluster = 'here', share }) => [cluster, Math.round(100 * share)]))).toEqual(
    expected,
  );
});

it('the effective instance count drops at once and recovers gradually', () => {
  const recovery = new Recovery();
  expect([recovery.count(12, 10, 0), recovery.count(0, 10, 1)]).toEqual([10, 0]);
  const steps = [0, 0.5, 1].map((part) => recovery.count(12, 10, 100_000 + part * recoveryMs));
  expect([steps, recovery.isRising]).toEqual([[0.5, 5.5, 10], false]);
});

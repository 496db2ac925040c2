import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { formerRoute, percentOf, stepRoute } from '../../../src/domain/routing/guarded-route.ts';
import { cases } from '../../kit/project/effort.ts';

const route = (text: string) =>
  text
    .split(' ')
    .flatMap((word) => (word ? { version: word.split('=')[0] ?? '', percent: +(word.split('=')[1] ?? 0) } : []));

it.each([
  ['', 5, 'new=5'],
  ['bad=0', 25, 'new=25 bad=0'],
  ['old=100 bad=0', 5, 'new=5 old=95 bad=0'],
  ['a=70 b=30', 50, 'new=50 a=35 b=15'],
  ['a=1', 90, 'new=90 a=1'],
  ['new=20 a=40', 10, 'new=10 a=45'],
  ['a=70 bad=0', 100, 'new=100 bad=0'],
  ['a=70 bad=0', 0, 'new=0 a=70 bad=0'],
])('"%s" at %i %% becomes "%s"', (present, percent, expected) => {
  expect(stepRoute(formerRoute({ shares: route(present) }, 'new'), 'new', percent)).toEqual(route(expected));
});

it('keeps the zeros and a rest of 0, and a rollback restores the former route exactly', async () => {
  const percents = fc.array(fc.integer({ min: 0, max: 60 }), { maxLength: 7 });
  await fc.assert(
    fc.property(percents, fc.integer({ min: 1, max: 90 }), (wanted, percent) => {
      let left = 100;
      const shares = wanted.map((each, i) => ({ version: `v${i}`, percent: left - (left -= Math.min(left, each)) }));
      const former = formerRoute({ shares }, 'new');
      const step = stepRoute(former, 'new', percent);
      for (const each of shares) expect(percentOf(step, each.version) === 0).toBe(each.percent === 0);
      const sum = step.reduce((all, each) => all + each.percent, 0);
      expect(sum <= 100 && (sum === 100) === (left === 0)).toBe(true);
      expect(stepRoute(former, 'new', 0).slice(1)).toEqual(shares);
    }),
    { numRuns: cases(1_000) },
  );
});

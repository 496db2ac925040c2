import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import {
  bucketOf,
  type Latency,
  latencyOf,
  mergeLatency,
  noLatency,
  percentileUs,
  timedCalls,
} from '../../../src/domain/latency.ts';
import { cases } from '../../kit/project/effort.ts';

/** 0.1 ms to 100 s, evenly over the orders of magnitude. */
const duration = fc.integer({ min: 2_000, max: 8_000 }).map((exponent) => Math.round(10 ** (exponent / 1_000)));
const runs = { numRuns: cases(200) };

function histogram(durationsUs: readonly number[]): Latency {
  return latencyOf((bucket) => durationsUs.filter((us) => bucketOf(us) === bucket).length);
}

it('has the buckets of the protocol', () => {
  expect([0, 118, 119, 200, 1_000, 1e6, 1e8, 1e12].map(bucketOf)).toEqual([0, 0, 1, 4, 13, 53, 79, 79]);
});

it('counts any number in one bucket', async () => {
  await fc.assert(
    fc.property(fc.array(fc.double()), (values) => timedCalls(histogram(values)) === values.length),
    runs,
  );
});

it('gives percentiles within 10 % of the true ones', async () => {
  await fc.assert(
    fc.property(
      fc.array(duration, { minLength: 1, maxLength: 300, size: 'max' }),
      fc.integer({ min: 1, max: 100 }),
      (all, percent) => {
        const exact = must(all.toSorted((a, b) => a - b)[Math.ceil((all.length * percent) / 100) - 1], 'percentile');
        expect(Math.abs(must(percentileUs(histogram(all), percent), 'estimate') / exact - 1)).toBeLessThan(0.1);
      },
    ),
    runs,
  );
});

it('has no percentile without calls', () => {
  for (const latency of [noLatency, { first: 3, counts: [0] }]) expect(percentileUs(latency, 50)).toBeUndefined();
});

it('merges parts in any order into the histogram of all calls', async () => {
  await fc.assert(
    fc.property(fc.array(fc.array(duration)), (parts) => {
      const whole = histogram(parts.flat());
      expect(parts.map(histogram).reduce(mergeLatency, noLatency)).toEqual(whole);
      expect(parts.map(histogram).reduceRight(mergeLatency, noLatency)).toEqual(whole);
    }),
    runs,
  );
});

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { callableSet, type Choosable } from '../../../src/domain/routing/callable-set.ts';
import { routingAnswer, type RoutingOptions } from '../../../src/domain/routing/routing.ts';
import { type ZoneMode, zoneModes } from '../../../src/domain/routing/zone-loads.ts';
import { cases } from '../../kit/project/effort.ts';

function service(fields: readonly Partial<Choosable>[]): Choosable[] {
  const usual = { address: '10.0.0.1', status: 0, failure: 0, drained: false, weight: 100, zone: '' };
  return fields.map((own, i) => ({ id: `i${i}`, port: i + 1, ...usual, ...own }));
}

const times = (count: number, fields: Partial<Choosable>) => Array.from({ length: count }, () => fields);

function shares(all: Choosable[], zones: ZoneMode, options: RoutingOptions<Choosable> = {}) {
  const called = routingAnswer(callableSet(all, undefined, zones), options).filter(({ priority }) => priority === 0);
  return all.map((each) => called.find(({ instance }) => instance === each)?.share ?? 0);
}

/** Each instance's part of the calls of one caller in each zone. */
function loads(all: Choosable[], zones: ZoneMode) {
  const answers = [...new Set(all.map(({ zone }) => zone))].map((zone) => shares(all, zones, { zone }));
  return all.map((_, i) => answers.reduce((sum, answer) => sum + (answer[i] ?? 0), 0) / answers.length);
}

const rounded = (values: number[], factor = 100) => values.map((each) => Number((factor * each).toFixed(1)));
const fleets = fc
  .array(
    fc.record({
      zone: fc.constantFrom('a', 'b', 'c', 'd'),
      weight: fc.constantFrom(10, 100, 100, 300),
      warmUpPercent: fc.constantFrom(undefined, 10, 10, 40, 80),
    }),
    { minLength: 1, maxLength: 14 },
  )
  .map(service);
const warm = (all: Choosable[]) => all.map((each) => ({ ...each, warmUpPercent: undefined }));

describe('zones of 1, 5 and 5', () => {
  const all = service([{ zone: 'a' }, ...times(5, { zone: 'b' }), ...times(5, { zone: 'c' })]);

  it.each([
    ['prefer', 3.7],
    ['balanced', 1.2],
    ['off', 1],
  ] as const)('under %s give the lone instance %d times the mean', (zones, factor) => {
    expect(rounded(loads(all, zones), 11)[0]).toBe(factor);
  });

  it('keep the calls of the large zones there under balanced', () => {
    expect(rounded(shares(all, 'balanced', { zone: 'b' }))).toEqual([0, 20, 20, 20, 20, 20, 0, 0, 0, 0, 0]);
  });

  it('keep those loads if each caller has a subset', () => {
    const answers = Array.from({ length: 2_000 }, (_, i) =>
      shares(all, 'balanced', { zone: 'a', limit: 2, seed: `${i}` }),
    );
    const lone = answers.reduce((sum, [share = 0]) => sum + share, 0) / answers.length;
    expect(Math.abs(lone - (shares(all, 'balanced', { zone: 'a' })[0] ?? 0))).toBeLessThan(0.06);
  });
});

it('balanced gives no instance over 1.2 times the mean for its weight', async () => {
  await fc.assert(
    fc.property(fleets.map(warm), (all) => {
      const whole = all.reduce((sum, { weight }) => sum + weight, 0);
      for (const [i, load] of loads(all, 'balanced').entries())
        expect((load * whole) / (all[i]?.weight ?? 0)).toBeLessThan(1.2001);
    }),
    { numRuns: cases(1_000) },
  );
});

describe('a warm-up', () => {
  it('never raises an instance above twice its normal share, and loses no calls', async () => {
    await fc.assert(
      fc.property(fleets, fc.constantFrom(...zoneModes), (all, zones) => {
        const [normal, actual] = [loads(warm(all), zones), loads(all, zones)];
        expect(actual.reduce((sum, each) => sum + each)).toBeCloseTo(1);
        for (const [i, load] of actual.entries()) expect(load / (normal[i] ?? 0)).toBeLessThan(2.0001);
      }),
      { numRuns: cases(2_000) },
    );
  });

  it('gives a new instance a tenth of the others, unless there are too few of them', () => {
    expect(rounded(shares(service([{ warmUpPercent: 10 }, {}, {}]), 'prefer'))).toEqual([4.8, 47.6, 47.6]);
    expect(rounded(shares(service([{}, ...times(9, { warmUpPercent: 10 })]), 'prefer'))[0]).toBe(20);
  });

  it('also protects the only instance of a zone', () => {
    const all = service([{ zone: 'a', warmUpPercent: 10 }, { zone: 'b' }, { zone: 'c' }]);
    expect(rounded(shares(all, 'prefer', { zone: 'a' }))).toEqual([14.3, 42.9, 42.9]);
  });

  it('leaves the shares of a route as they are', () => {
    const canary = { version: 'v2', route: { percent: 10, named: true }, warmUpPercent: 10 };
    expect(rounded(shares(service([canary, { route: { percent: 90, named: false } }]), 'prefer'))).toEqual([10, 90]);
  });

  it('is off while the service fails open', () => {
    expect(rounded(shares(service([{ failure: 1, warmUpPercent: 10 }, { failure: 1 }]), 'prefer'))).toEqual([50, 50]);
  });
});

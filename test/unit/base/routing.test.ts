import { describe, expect, it } from 'vitest';
import { callableSet, type Choosable, filteredSet } from '../../../src/base/instances/callable-set.ts';
import { sourceFields } from '../../../src/base/instances/registration-source.ts';
import { routingAnswer } from '../../../src/base/instances/routing.ts';

/** Instances i1, i2, ..., registered in this order. */
function service(...fields: Partial<Choosable>[]): Choosable[] {
  const usual = { address: '10.0.0.1', status: 0, failure: 0, drained: false, weight: 100, zone: '' };
  return fields.map((own, i) => ({ id: `i${i + 1}`, port: i + 1, incarnation: i + 1, ...usual, ...own }));
}

/** The ids in the answer for a filter that matches `ids`. Default: no filter. */
function targets(all: Choosable[], ...ids: string[]): string[] {
  const matching = all.filter(({ id }) => ids.length === 0 || ids.includes(id));
  return routingAnswer(filteredSet(callableSet(all), matching)).map(({ instance }) => instance.id);
}

it('decides fail-open before the filter', () => {
  expect(targets(service({ failure: 1 }, {}), 'i1')).toEqual([]);
  expect(targets(service({ failure: 1 }, { failure: 1 }), 'i1')).toEqual(['i1']);
});

describe('registrations with the same address and port', () => {
  it('are hidden by the newest, before filter and health', () => {
    expect(targets(service({}, { port: 1 }), 'i1')).toEqual([]);
    expect(targets(service({}, { port: 1, drained: true }))).toEqual([]);
    expect(targets(service({ address: '0:0::1' }, { address: '::1', port: 1 }))).toEqual(['i2']);
    expect(targets(service({ source: 'consul', owner: 'a' }, { source: 'consul', owner: 'b', port: 1 }), 'i1')).toEqual(
      [],
    );
  });

  it('are hidden by a native one of any age', () => {
    expect(targets(service({}, { port: 1, source: 'consul' }, { port: 1, source: 'copy' }))).toEqual(['i1']);
  });

  it.each([{ source: 'consul', owner: 'node' }, { owner: 7 }, { incarnation: 1 }] as const)(
    'are merged after filter and health if they share %o',
    (shared) => {
      expect(targets(service(shared, { ...shared, port: 1 }))).toEqual(['i2']);
      expect(targets(service(shared, { ...shared, port: 1 }), 'i1')).toEqual(['i1']);
      expect(targets(service(shared, { ...shared, port: 1, failure: 1 }))).toEqual(['i1']);
    },
  );
});

it('keeps the shares of a route in a subset', () => {
  const stable = Array.from({ length: 50 }, () => ({ route: { percent: 99, named: false } }));
  const set = callableSet(service({ version: 'v2', route: { percent: 1, named: true } }, ...stable));
  expect(routingAnswer(set, { limit: 4 }).map(({ share }) => Math.round(100 * share))).toEqual([1, 33, 33, 33]);
});

it.each([
  ['{"warningWeight":2,"checks":[{"status":"warning"}]}', 200],
  ['{"warningWeight":2,"checks":[{"status":"passing"}]}', 1_000],
  ['{"warningWeight":1e999,"warning":true,"node":null,"checks":[null]}', 1_000],
  ['null', 1_000],
  ['{', 1_000],
])('the Consul fields %s give the weight %i', (consul, weight) => {
  expect(sourceFields({ consul, isCopy: false, leaseId: 0, weight: 1_000 }).weight).toBe(weight);
});

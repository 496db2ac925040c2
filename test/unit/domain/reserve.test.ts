import { describe, expect, it } from 'vitest';
import { fitsReserve, fitsShare, type RecordOwner } from '../../../src/domain/limits/reserve.ts';

it('one user may fill a limit, and small users get a further tenth', () => {
  const fits = (used: number, own: number): boolean => fitsReserve(1_000, used, () => own);
  expect([fits(999, 999), fits(1_000, 10), fits(1_000, 9), fits(1_099, 0), fits(1_100, 0)]).toEqual([
    true,
    false,
    true,
    true,
    false,
  ]);
});

describe('a share of a small limit', () => {
  /** Adds records until one is rejected, and returns their number. */
  function fill(records: RecordOwner[], identity: string, namespaceOf: (i: number) => string): number {
    for (let added = 0; ; added++) {
      const record = { identity, namespace: namespaceOf(added) };
      if (!fitsShare(100, records, record)) return added;
      records.push(record);
    }
  }

  it.each([
    ['another identity in the same namespace', 'token:a', 'token:b', 'stg'],
    ['the same identity in another namespace', 'token:a', 'token:a', 'default'],
    ['an anonymous caller in another namespace', 'anonymous', 'anonymous', 'default'],
  ])('is left for %s', (_, first, second, namespace) => {
    const records: RecordOwner[] = [];
    expect([fill(records, first, () => 'stg'), fill(records, second, () => namespace)]).toEqual([100, 10]);
  });

  it('is not used up by invented namespaces, or by requests that passed the check together', () => {
    const records: RecordOwner[] = Array.from({ length: 150 }, () => ({ identity: 'token:a', namespace: 'stg' }));
    expect([fill(records, 'token:a', (i) => `stg-${i}`), fill(records, 'token:b', () => 'stg')]).toEqual([10, 10]);
  });

  it('ends before twice the limit', () => {
    const records: RecordOwner[] = [];
    for (let i = 0; i < 50; i++) fill(records, `token:${i}`, () => 'stg');
    expect(records).toHaveLength(190);
  });
});

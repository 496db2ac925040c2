import { expect, it, vi } from 'vitest';
import { quotaKeyOf, SharedQuota } from '../../../src/domain/limits/shared-quota.ts';

it('lets one user fill the quota, and gives a second one an equal share', () => {
  const quota = new SharedQuota(4);
  const evicted: string[] = [];
  const acquire = (user: string) => [1, 2, 3, 4, 5].filter((i) => quota.acquire(user, () => evicted.push(user + i)));
  expect([acquire('a'), acquire('b'), acquire('a')]).toEqual([[1, 2, 3, 4], [1, 2], []]);
  expect([evicted, quota.used]).toEqual([['a1', 'a2'], 4]);
});

it('counts a holding once, and does not let an evicted one grow', () => {
  const quota = new SharedQuota(10);
  const onEvicted = vi.fn<() => void>();
  const large = quota.acquire('a', onEvicted, 5);
  expect([large?.grow(4), large?.grow(2), quota.used]).toEqual([true, false, 9]);
  quota.acquire('b', () => undefined, 3);
  large?.release();
  expect([large?.grow(1), quota.used, onEvicted.mock.calls.length]).toEqual([false, 3, 1]);
});

it('identifies a user by identity, or else by address', () => {
  expect(quotaKeyOf({ actor: 'token:web', origin: '10.0.0.1:5' })).toBe('token:web');
  expect(quotaKeyOf({ actor: 'anonymous', origin: '::1:5' })).toBe('::1');
});

it('without free memory, allows a few MiB, and evicts the largest user for a small one', () => {
  const mib = 1024 * 1024;
  const quota = new SharedQuota(256 * mib, { isShort: true, claim: () => false });
  const evicted: string[] = [];
  const acquire = (user: string, bytes: number) => quota.acquire(user, () => evicted.push(user), bytes) !== undefined;
  expect([acquire('export', 3 * mib), acquire('export', 3 * mib), acquire('export', mib)]).toEqual([true, true, false]);
  expect([acquire('web', mib), evicted, quota.used]).toEqual([true, ['export'], 4 * mib]);
});

import { expect, it } from 'vitest';
import { isReached, valuesFor } from '../../../src/client/config/config-release.ts';
import type { ConfigEntry } from '../../../src/client/config/config-types.ts';

const instances = Array.from({ length: 1_000 }, (_, i) => `host-${i}-8080`);

function entry(key: string, text: string, flags = 0): ConfigEntry {
  return { key, text, flags } as ConfigEntry;
}

it('includes roughly the given percentage, and drops no instance as it grows', () => {
  let before: readonly string[] = [];
  for (let percent = 0; percent <= 100; percent++) {
    const reached = new Set(instances.filter((instance) => isReached(instance, percent)));
    expect(before.every((instance) => reached.has(instance))).toBe(true);
    // Five standard deviations.
    expect(Math.abs(reached.size - percent * 10)).toBeLessThanOrEqual(80);
    before = [...reached];
  }
  expect(before).toEqual(instances);
  expect(instances.some((instance) => isReached(instance, 0))).toBe(false);
});

it('is deterministic: the first 32 bits of SHA-256 as a fraction of 2^32', () => {
  // printf web-1 | sha256sum: c4718... is 76.7 % of ffff...
  expect([isReached('web-1', 76), isReached('web-1', 77)]).toEqual([false, true]);
});

it('overrides current values with next values, regardless of entry order', () => {
  const entries = [
    entry('web/timeout/.next', '60s', 100),
    entry('web/timeout', '30s'),
    entry('web/new/.next', 'x', 100),
    entry('web/retries', '3'),
    entry('web/retries/.next', '4', 0),
  ];
  const texts = (instance?: string) =>
    Object.fromEntries([...valuesFor(entries, instance)].map(([key, { text }]) => [key, text]));
  expect(texts('web-1')).toEqual({ 'web/timeout': '60s', 'web/new': 'x', 'web/retries': '3' });
  expect(texts()).toEqual({ 'web/timeout': '30s', 'web/retries': '3' });
});

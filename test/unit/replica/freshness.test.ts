import { expect, it } from 'vitest';
import { Freshness, unknownAgeMs } from '../../../src/core/replica/serving/freshness.ts';

it('starts a barrier at every heartbeat while the age is being read, and at every other one when idle', async () => {
  let nowMs = 0;
  let barriers = 0;
  const barrier = async (): Promise<void> => {
    barriers++;
    freshness.confirmed(nowMs);
  };
  const freshness: Freshness = new Freshness({ nowMs: () => nowMs, barrier });
  const heartbeats = async (count: number): Promise<number> => {
    const before = barriers;
    for (let i = 0; i < count; i++) {
      nowMs += 100;
      freshness.request();
      await Promise.resolve();
    }
    return barriers - before;
  };
  expect(await heartbeats(50)).toBe(25);
  nowMs += 30;
  expect(freshness.ageMs()).toBeLessThanOrEqual(230);
  expect(freshness.ageMs()).not.toBe(unknownAgeMs);
  expect(await heartbeats(50)).toBe(50);
  nowMs += 30;
  expect(freshness.ageMs()).toBe(30);
  nowMs += 10_000;
  expect(await heartbeats(50)).toBe(25);
});

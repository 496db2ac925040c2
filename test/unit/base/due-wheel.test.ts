import { expect, it } from 'vitest';
import { type DueEntry, DueWheel } from '../../../src/base/due-wheel.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

class Entry implements DueEntry {
  slot: number | undefined;
  dueMs: number;
  constructor(dueMs: number) {
    this.dueMs = dueMs;
  }
}

it('entries fire on time, never early, and repeat if their callback keeps them', () => {
  const clock = new ManualClock();
  const seen: { entry: Entry; atMs: number; dueMs: number }[] = [];
  const wheel = new DueWheel<Entry>(clock, (entry) => {
    seen.push({ entry, atMs: clock.monotonicMs(), dueMs: entry.dueMs });
    entry.dueMs += 1_000;
    return entry !== once;
  });
  const once = new Entry(130);
  const again = new Entry(3_010);
  wheel.add(again);
  wheel.add(once);
  clock.advance(5_500);
  expect(seen.map(({ entry }) => entry)).toEqual([once, again, again, again]);
  expect(seen.every(({ atMs, dueMs }) => atMs >= dueMs && atMs <= dueMs + 100)).toBe(true);
  expect(wheel.size).toBe(1);
});

it('entries can be brought forward, postponed and removed', () => {
  const clock = new ManualClock();
  const due: [Entry, number][] = [];
  const wheel = new DueWheel<Entry>(clock, (entry) => {
    due.push([entry, Math.round(clock.monotonicMs() / 100)]);
    return false;
  });
  const [forward, later, removed] = [new Entry(5_000), new Entry(500), new Entry(500)];
  for (const entry of [forward, later, removed]) wheel.add(entry);
  wheel.remove(forward);
  forward.dueMs = 200;
  wheel.add(forward);
  later.dueMs = 2_000;
  wheel.remove(removed);
  clock.advance(10_000);
  expect(due).toEqual([
    [forward, 2],
    [later, 20],
  ]);
  expect(clock.pendingCount).toBe(0);
});

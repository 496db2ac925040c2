import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { LeaseDeadlines } from '../../../src/core/replica/leases/lease-deadlines.ts';

const tickMs = 50;
type AnyMap = Map<unknown, unknown>;

function deadlinesWith(leases: readonly { leaseId: number; ttlMs: number }[], nowTick = 0): LeaseDeadlines {
  const deadlines = new LeaseDeadlines(tickMs, nowTick);
  for (const lease of leases) deadlines.begin({ ...lease, epoch: 1 }, nowTick);
  return deadlines;
}

describe('LeaseDeadlines', () => {
  it('expires a lease one tick after its TTL, never before', () => {
    const deadlines = deadlinesWith([{ leaseId: 7, ttlMs: 1_000 }]);
    for (let tick = 1; tick <= 20; tick++) expect(deadlines.due(tick, 10)).toEqual([]);
    expect(deadlines.due(21, 10)).toEqual([{ leaseId: 7, epoch: 1 }]);
  });

  it('rounds a TTL up to whole ticks', () => {
    const deadlines = deadlinesWith([{ leaseId: 7, ttlMs: 1_001 }]);
    expect(deadlines.due(21, 10)).toEqual([]);
    expect(deadlines.due(22, 10)).toHaveLength(1);
  });

  it('counts a renewal from its arrival', () => {
    const deadlines = deadlinesWith([{ leaseId: 7, ttlMs: 1_000 }]);
    expect(deadlines.due(20, 10)).toEqual([]);
    expect(deadlines.touch(7, 20)).toBe('live');
    expect(deadlines.due(40, 10)).toEqual([]);
    expect(deadlines.due(41, 10)).toHaveLength(1);
  });

  it('keeps an expiring lease expiring until the outcome is known', () => {
    const deadlines = deadlinesWith([{ leaseId: 7, ttlMs: 1_000 }]);
    deadlines.due(21, 10);
    expect(deadlines.isExpiring(7)).toBe(true);
    expect(deadlines.touch(7, 22)).toBe('expiring');
    deadlines.restore(7, 22);
    expect(deadlines.touch(7, 22)).toBe('live');
    expect(deadlines.due(42, 10)).toEqual([]);
    expect(deadlines.due(43, 10)).toHaveLength(1);
  });

  it('expires a restored lease at the next tick unless it is renewed', () => {
    const deadlines = deadlinesWith([{ leaseId: 7, ttlMs: 1_000 }]);
    deadlines.due(21, 10);
    deadlines.restore(7, 21);
    expect(deadlines.due(22, 10)).toEqual([{ leaseId: 7, epoch: 1 }]);
  });

  it('returns at most the requested number; the rest are due at the next tick', () => {
    const leases = Array.from({ length: 25 }, (_, i) => ({ leaseId: i + 1, ttlMs: 1_000 }));
    const deadlines = deadlinesWith(leases);
    expect(deadlines.due(21, 10)).toHaveLength(10);
    expect(deadlines.due(22, 10)).toHaveLength(10);
    expect(deadlines.due(23, 10)).toHaveLength(5);
    expect(deadlines.due(24, 10)).toEqual([]);
  });

  it('reuses the slot of an ended lease with a new deadline', () => {
    const deadlines = deadlinesWith([{ leaseId: 7, ttlMs: 1_000 }]);
    deadlines.change({ kind: 'ended', leaseId: 7, remaining: 0 }, 10);
    expect(deadlines.touch(7, 10)).toBe('unknown');
    deadlines.begin({ leaseId: 8, epoch: 3, ttlMs: 1_000 }, 10);
    expect(deadlines.due(30, 10)).toEqual([]);
    expect(deadlines.due(31, 10)).toEqual([{ leaseId: 8, epoch: 3 }]);
  });

  it('handles a TTL longer than one rotation of the wheel', () => {
    const ttlMs = 24 * 3_600 * 1_000;
    const deadlines = deadlinesWith([{ leaseId: 1, ttlMs }]);
    const length = ttlMs / tickMs + 1;
    expect(deadlines.due(length - 1, 10)).toEqual([]);
    expect(deadlines.due(length, 10)).toHaveLength(1);
  });

  it('holds more leases than fit in one Map', () => {
    const entriesMax = 5_000;
    const leases = Array.from({ length: 2 * entriesMax }, (_, i) => ({ leaseId: i + 1, ttlMs: 1_000 }));
    const set = Reflect.get(Map.prototype, 'set') as (this: AnyMap, key: unknown, value: unknown) => AnyMap;
    // Simulates V8's Map limit of 2^24 entries, which would take too long to reach.
    const small = vi.spyOn(Map.prototype, 'set').mockImplementation(function (this: AnyMap, key, value) {
      if (this.size === entriesMax) throw new RangeError('Map maximum size exceeded');
      return set.call(this, key, value);
    });
    try {
      expect(deadlinesWith(leases).size).toBe(leases.length);
    } finally {
      small.mockRestore();
    }
  });

  it('matches a reference map under random operations', async () => {
    const step = fc.record({
      what: fc.constantFrom('begin', 'touch', 'end', 'tick', 'tick', 'tick'),
      leaseId: fc.integer({ min: 1, max: 8 }),
      ttlMs: fc.integer({ min: 1_000, max: 400_000 }),
      ticks: fc.integer({ min: 1, max: 5_000 }),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const deadlines = new LeaseDeadlines(tickMs, 0);
        const plain = new Map<number, { deadline: number; ttlMs: number }>();
        let now = 0;
        const lengthOf = (ttlMs: number): number => Math.ceil(ttlMs / tickMs) + 1;
        for (const { what, leaseId, ttlMs, ticks } of steps) {
          const known = plain.get(leaseId);
          if (what === 'begin' && known === undefined) {
            deadlines.begin({ leaseId, epoch: 1, ttlMs }, now);
            plain.set(leaseId, { deadline: now + lengthOf(ttlMs), ttlMs });
          } else if (what === 'touch') {
            expect(deadlines.touch(leaseId, now)).toBe(known === undefined ? 'unknown' : 'live');
            if (known !== undefined) known.deadline = now + lengthOf(known.ttlMs);
          } else if (what === 'end') {
            deadlines.change({ kind: 'ended', leaseId, remaining: 0 }, now);
            plain.delete(leaseId);
          } else {
            now += ticks;
            const due = deadlines.due(now, 1_000).map((lease) => lease.leaseId);
            const expected = [...plain].filter(([, lease]) => lease.deadline <= now).map(([id]) => id);
            expect(new Set(due)).toEqual(new Set(expected));
            expect(due).toHaveLength(expected.length);
            for (const id of due) {
              deadlines.change({ kind: 'ended', leaseId: id, remaining: 0 }, now);
              plain.delete(id);
            }
          }
          expect(deadlines.size).toBe(plain.size);
        }
      }),
      { numRuns: 300 },
    );
  });
});

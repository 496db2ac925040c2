import { describe, expect, it } from 'vitest';
import { consulResponseLimits } from '../../../src/frontends/consul/responses/response-work.ts';
import { configSchema } from '../../../src/server/config-schema.ts';
import { chooseBudget, containerLimit } from '../../../src/server/memory/budget.ts';
import type { Heap } from '../../../src/server/memory/heap-limiter.ts';
import { ProcessMemory } from '../../../src/server/memory/process-memory.ts';
import { memoryShares } from '../../../src/server/memory/shares.ts';
import { ManualClock } from '../../kit/twins/manual-clock.ts';

const mib = 1024 * 1024;

describe('the memory budget', () => {
  it.each([
    ['auto', Infinity, Infinity, 'debug'],
    ['auto', 512, 512, 'info'],
    ['auto', 256, 256, 'warn'],
    ['off', 512, Infinity, 'debug'],
    [400 * mib, 512, 400, 'info'],
    [600 * mib, 512, 512, 'warn'],
  ] as const)('for %s in a container of %d MiB is %d MiB', (setting, container, budget, level) => {
    expect(chooseBudget(setting, container * mib)).toMatchObject({ bytes: budget * mib, line: { level } });
  });

  it('recognizes a container without a limit', () => {
    expect([0, 2 ** 64, mib].map((bytes) => containerLimit(bytes, 2 ** 34))).toEqual([Infinity, Infinity, mib]);
  });

  it.each(['255 MiB', 512, 'none', true])('rejects the setting %s', (memoryBytes) => {
    expect(() => configSchema.shape.limits.parse({ memoryBytes })).toThrow('write auto, off, or at least 256 MiB');
  });

  it('shrinks limits only for small budgets', () => {
    expect(memoryShares().consulResponses).toBe(consulResponseLimits.retainedBytesMax);
    expect({ ...memoryShares(4096 * mib), garbage: Infinity }).toEqual(memoryShares());
    expect(memoryShares(512 * mib)).toMatchObject({ logCache: 4 * mib, views: 32 * mib, unreadResponses: 128 * mib });
  });
});

function measured(budgetMib: number) {
  const clock = new ManualClock();
  const sizes = { live: 20, young: 0, old: 0, resident: 192 };
  const collections: string[] = [];
  const heap: Heap = {
    bytes: () => (sizes.live + sizes.young + sizes.old) * mib,
    collect: (generation) => {
      collections.push(generation);
      sizes.young = 0;
      if (generation === 'all') sizes.old = 0;
    },
  };
  const memory = new ProcessMemory(budgetMib * mib, clock, heap, () => sizes.resident * mib);
  const usedAfter = (change: Partial<typeof sizes>): number => {
    Object.assign(sizes, change);
    for (let second = 0; second < 2; second++) {
      clock.advance(1_000);
      memory.measure();
    }
    return memory.usedBytes / mib;
  };
  return { collections, usedAfter };
}

describe('the memory of the process', () => {
  it('collects the old generation only if the young one was not enough', () => {
    const { collections, usedAfter } = measured(384);
    for (const change of [{ young: 10 }, { young: 30 }, { old: 30 }]) expect(usedAfter(change)).toBe(192);
    expect(collections).toEqual(['young', 'young', 'all']);
  });

  it('falls after removals, although the allocator keeps the memory', () => {
    const { usedAfter } = measured(384);
    expect(usedAfter({ live: 200, resident: 360 })).toBe(360);
    expect(usedAfter({ live: 90, old: 110 })).toBeLessThan(318);
  });

  it.each([4_096, Infinity])('leaves garbage to V8 below half of a budget of %d MiB', (budgetMib) => {
    const { collections, usedAfter } = measured(budgetMib);
    expect([usedAfter({ old: 900, resident: 2_000 }), collections]).toEqual([2_000, []]);
  });
});

import { expect, it } from 'vitest';
import { BacklogBudget } from '../../../src/core/watch/backlog-budget.ts';
import { DeltaBatch } from '../../../src/core/watch/delta-batch.ts';
import { HubWatch, type WatchOwner } from '../../../src/core/watch/hub-watch.ts';
import type { WatchSpec } from '../../../src/core/watch/types.ts';
import type { WatchIndex } from '../../../src/core/watch/watch-index.ts';
import { countKept } from '../../kit/support/collect-garbage.ts';

const header = { member: 'a', clusterId: 'c', linearizable: false, ageMs: 0 };

it('a watch that stays one batch behind keeps only that batch', async () => {
  const index = { join: () => undefined } as unknown as WatchIndex<HubWatch>;
  const watch = new HubWatch({ watchId: 1 } as WatchSpec, {} as WatchOwner, index, new BacklogBudget(1_000_000));
  const batches = Array.from({ length: 20 }, (_, from) => {
    const batch = new DeltaBatch(from + 1, [new Uint8Array(100)], header);
    watch.enqueue(batch, from);
    if (from > 0) watch.dequeue();
    return new WeakRef(batch);
  });
  expect([await countKept(batches), watch.takenTo]).toEqual([1, 19]);
});

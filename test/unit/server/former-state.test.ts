import { expect, it } from 'vitest';
import type { ReplicaStorage } from '../../../src/core/replica/storage.ts';
import { withOwnState } from '../../../src/server/backups/former-state.ts';
import { emptyBase, entriesAfter, membership } from '../../kit/doubles/log-entries.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { MemoryStateStore } from '../../kit/fakes/memory-state-store.ts';

it('reports an entry that a stopped member cannot apply, and loads the state if it is skipped', async () => {
  const entries = entriesAfter(emptyBase, 2, 1, 20);
  const storage = {
    identity: { current: { clusterId: 'c', directoryId: 'd' } },
    openState: () =>
      Promise.resolve({
        store: MemoryStateStore.empty(new ManualClock()),
        installed: undefined,
        close: () => Promise.resolve(),
      }),
    openLog: () =>
      Promise.resolve({
        log: { close: () => Promise.resolve() },
        recovered: { entries, membership },
        corruption: undefined,
      }),
  } as unknown as ReplicaStorage;
  const [first, second] = entries;
  if (first === undefined || second === undefined) throw new Error('two entries are needed');
  const indexOf = (skipped: typeof entries): Promise<number> =>
    withOwnState(storage, skipped, ({ registry }) => Promise.resolve(registry.position.index));

  const setting = `storage.skipEntries: [1:${first.hash}, 2:${second.hash}]`;
  await expect(indexOf([first])).rejects.toMatchObject({
    name: 'StorageError',
    kind: 'refused',
    message: expect.stringContaining(setting) as string,
  });
  expect(await indexOf(entries)).toBe(2);
});

import { expect, it } from 'vitest';
import { StateRestore, type StateRestoreOptions } from '../../../src/core/replica/serving/state-restore.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { StagedState } from '../../../src/core/storage/state/state-store.ts';

it('rejects a snapshot that would leave a gap before the next entry to apply', async () => {
  // Its own state, which differed from the majority's, had ended at 388.
  const found = { membership: { voters: [{ id: 'a' }] }, baseIndex: 13, appliedIndex: 388, commit: 390 };
  const activate = (): Promise<never> => Promise.reject(new Error('taken'));
  const options = {
    memberId: 'a',
    recovered: { consensus: found, directory: { activate }, lost: { from: 'leader' }, state: new RegistryState() },
    flusher: { pause: () => Promise.resolve() },
  };
  const restore = new StateRestore(options as unknown as StateRestoreOptions);
  const take = (index: number) => restore.take({ index, term: 1, hash: '' }, {} as StagedState, () => 390);
  expect(await take(375)).toBe(false);
  await expect(take(388)).rejects.toThrow('taken');
});

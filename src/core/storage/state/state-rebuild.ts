import { RunSplitter } from '../../state-machine/run-splitter.ts';
import { StateHash } from '../../state-machine/persistence/state-hash.ts';
import { readCheckpoint } from '../log/log-checkpoint.ts';
import type { Disk } from '../disk/disk.ts';
import type { StateEngine, UnsealedState } from './state-engine.ts';
import { readPointer, stateName, stateNumber, writePointer } from './state-pointer.ts';
import type { StartupCacheCopy, StateChange, StateCheckpoint } from './state-store.ts';

const folder = 'state';

/** The condition of the store at startup. */
export interface StoredState {
  /** Undefined if it is unreadable. */
  readonly checkpoint: StateCheckpoint | undefined;
  readonly isCorrupt: boolean;
}

/**
 * Rebuilds the state from the startup cache if the active state is corrupt, or older than the cache: LevelDB silently
 * drops corrupt batches from its own log. The pointer moves only after the hash has matched, and the next
 * `openStateDirectory` removes the old state.
 *
 * @returns False if there is no need, or no cache. Rejects if the cache cannot be used; the old state then stays.
 */
export async function rebuildState(disk: Disk, engine: StateEngine, stored: StoredState): Promise<boolean> {
  if (engine.findCopy === undefined) return false;
  const pointer = await readPointer(disk, folder);
  if (pointer?.active === undefined) return false;
  const copy = await engine.findCopy(`${folder}/${stateName(pointer.active)}`);
  if (copy === undefined) return false;
  // Earlier versions wrote no checkpoint with the cache.
  const checkpoint = copy.checkpoint ?? stored.checkpoint;
  if (checkpoint === undefined) throw new Error('its log position is unknown');
  if (!stored.isCorrupt && checkpoint.index <= (stored.checkpoint?.index ?? 0)) return false;
  const baseIndex = (await readCheckpoint(disk))?.base.index ?? 0;
  if (checkpoint.index < baseIndex)
    throw new Error(`it ends at index ${checkpoint.index}, but the log begins after ${baseIndex}`);

  const active = 1 + Math.max(...(await disk.list(folder)).map((name) => stateNumber(name) ?? 0));
  const path = `${folder}/${stateName(active)}`;
  let state: UnsealedState | undefined;
  try {
    state = await engine.create(path);
    const hash = await copyRecords(copy, state);
    if (hash !== checkpoint.stateHash) throw new Error(`its state hash is ${hash}, expected ${checkpoint.stateHash}`);
    await state.seal(checkpoint);
  } catch (error) {
    await state?.close();
    await engine.remove(path);
    throw error;
  }
  await disk.syncDirectory(folder);
  await writePointer(disk, folder, { ...pointer, active }, () => undefined);
  return true;
}

/** Returns the state hash of the records. */
async function copyRecords(copy: StartupCacheCopy, state: UnsealedState): Promise<string> {
  const hash = new StateHash();
  const splitter = new RunSplitter();
  const batch: StateChange[] = [];
  await copy.read(
    (bytes, keyAt, valueAt, end) => {
      for (const record of splitter.split(bytes.toString('latin1', keyAt, valueAt), bytes.subarray(valueAt, end))) {
        hash.add(record.key, record.value);
        batch.push(record);
      }
    },
    () => state.add(batch.splice(0)),
  );
  return hash.hex();
}

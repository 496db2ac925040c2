// The startup cache, which speeds up the start after a clean shutdown: see docs/architecture/storage.md.
import type { Clock } from '../../base/clock.ts';
import { StorageError } from '../../domain/errors.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import { RunJoiner } from '../state-machine/persistence/run-joiner.ts';
import { StateHash } from '../state-machine/persistence/state-hash.ts';
import type { DiskSpace } from '../storage/disk/disk-space.ts';
import { BlockPacker } from '../storage/state/cache-blocks.ts';
import { loadState } from '../storage/state/state-loader.ts';
import type { StateChange, StateSnapshot, StateStore } from '../storage/state/state-store.ts';

/** A smaller state loads from LevelDB in a fraction of a second, so it gets no startup cache. */
export const startupCacheBytesMin: number = 8 * 1_024 * 1_024;

/** The longest pause between two batches of the verification, ms. */
const pauseMsMax = 10;

/** A state that came from the startup cache, and that `verifyStartupCache` has yet to compare with the store. */
export interface UnverifiedCache {
  readonly store: StateStore;
  /** The store as it was at the start. */
  readonly snapshot: StateSnapshot;
  /** The checksum of the records in the startup cache. */
  readonly checksum: number;
  /** Set by `verifyStartupCache`. */
  isVerified: boolean;
}

/**
 * The index of the startup cache, while it may be the only intact copy of `store`. Until then the file must not be
 * overwritten, and the log after this index is needed.
 */
export function unverifiedIndex(unchecked: UnverifiedCache | undefined, store: StateStore): number | undefined {
  return unchecked?.store === store && !unchecked.isVerified ? unchecked.snapshot.checkpoint.index : undefined;
}

/**
 * Writes the startup cache and closes the store, if the store has exactly this state and the disk has space. Never
 * rejects: without the file, the next start is only slower.
 *
 * @returns Why the file was not written. Undefined if it was written or is not needed.
 */
export async function saveStartupCache(
  state: Pick<Registry, 'heldRanges' | 'position' | 'stateHash' | 'storedBytes'>,
  store: StateStore,
  space: Pick<DiskSpace, 'read'>,
  isLate: () => boolean,
): Promise<string | undefined> {
  const { index, stateHash } = store.checkpoint;
  if (store.closeWithStartupCache === undefined || state.storedBytes < startupCacheBytesMin) return undefined;
  if (state.position.index !== index || state.stateHash() !== stateHash) return 'the last changes are only in the log';
  try {
    const { freeBytes, limitBytes } = await space.read();
    // The file must not make the disk nearly full. A small record, such as a lease, grows by about a third there.
    if (freeBytes < (state.storedBytes + limitBytes) * 1.5) return 'the disk has too little free space';
    await store.closeWithStartupCache(state.heldRanges(), isLate);
    return undefined;
  } catch (error) {
    // The caller closes the store, and sees any error from that.
    return error instanceof Error ? error.message : String(error);
  }
}

/** Loads the state from the startup cache. Undefined: there is none, or it cannot be used. */
export async function loadStartupCache(
  store: StateStore,
  createState: () => Registry,
  throwIfAborted?: () => void,
): Promise<{ readonly state: Registry; readonly unchecked: UnverifiedCache } | undefined> {
  const { startupCache, checkpoint } = store;
  if (startupCache === undefined) return undefined;
  const state = createState();
  try {
    state.beginLoad(checkpoint, checkpoint.stateHash);
    await startupCache.read((bytes, keyAt, valueAt, end) => {
      throwIfAborted?.();
      state.addPacked(bytes, keyAt, valueAt, end);
    });
    if (state.finishLoad().stateHash !== checkpoint.stateHash) return undefined;
  } catch {
    // If the fault is in the state and not in the file, the load from the store reports it.
    return undefined;
  }
  return {
    state,
    unchecked: { store, snapshot: await store.openSnapshot(), checksum: startupCache.checksum, isVerified: false },
  };
}

/**
 * Does what a load from the startup cache left out: reads the store, computes its hash, and compares its records with
 * those of the file. If they match, it removes the file. Pauses after each batch for as long as the batch took, so that
 * calls go first.
 *
 * @throws StorageError 'damaged' as `loadState`, and if the records differ; 'refused' if the store was closed, or if
 * the member stops. The next start then checks again.
 */
export async function verifyStartupCache(
  unchecked: UnverifiedCache,
  clock: Clock,
  isStopped: () => boolean,
): Promise<void> {
  const { checksum, snapshot, store } = unchecked;
  const hash = new StateHash();
  const packer = new BlockPacker();
  async function* readAll(batchMax: number): AsyncIterable<readonly StateChange[]> {
    let startMs = clock.monotonicMs();
    for await (const batch of snapshot.read(batchMax)) {
      yield batch;
      const pauseMs = Math.min(clock.monotonicMs() - startMs, pauseMsMax);
      await new Promise<void>((resolve) => void clock.setTimer(pauseMs, resolve));
      if (isStopped()) throw new StorageError('refused', 'state', 'the member is stopping');
      startMs = clock.monotonicMs();
    }
  }
  const joiner = new RunJoiner({
    add: (key, value) => {
      if (packer.add(key, value)) packer.take();
      return false;
    },
  });
  const add = (key: string, value: Uint8Array): void => {
    hash.add(key, value);
    joiner.add(key, value);
  };
  try {
    const sink = { begin: () => undefined, add, finish: () => ({ stateHash: hash.hex() }) };
    await loadState({ checkpoint: snapshot.checkpoint, readAll }, sink);
  } finally {
    await snapshot.close();
  }
  joiner.finish();
  packer.take();
  if (packer.checksum !== checksum) {
    throw new StorageError('damaged', 'state', 'the startup cache differs from the stored state');
  }
  // A stop during the removal must write a new file.
  unchecked.isVerified = true;
  await store.removeStartupCache?.();
}

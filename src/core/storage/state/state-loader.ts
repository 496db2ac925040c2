import { StorageError } from '../../../domain/errors.ts';
import { assertStateCheckpoint } from './state-checkpoint.ts';
import type { StateCheckpoint, StateStore } from './state-store.ts';

/** Pairs handed to the sink between two reads: with the slowest sink some 5 ms of work. */
const loadBatchMax = 500;

/** The destination of a load. Calls come in the order begin, add (in byte order of keys), finish. */
export interface StateSink {
  begin(checkpoint: StateCheckpoint): void;
  /** The sink may retain the key and value. */
  add(key: string, value: Uint8Array): void;
  /** The hash of all that was added, computed anew. */
  finish(): { readonly stateHash: string };
}

/**
 * Loads the whole state into `sink` and verifies the recomputed hash against the checkpoint. This detects records that
 * LevelDB has silently lost, so nothing may be served before it.
 *
 * @returns The number of pairs loaded.
 * @throws StorageError 'damaged' if a value or the hash does not match; the sink's content must then be discarded. A
 * StorageError from the sink is rethrown.
 */
export async function loadState(
  store: Pick<StateStore, 'checkpoint' | 'readAll'>,
  sink: StateSink,
): Promise<{ readonly keys: number }> {
  const { checkpoint } = store;
  assertStateCheckpoint(checkpoint);
  sink.begin(checkpoint);
  let keys = 0;
  for await (const batch of store.readAll(loadBatchMax)) {
    for (const { key, value } of batch) {
      if (value === undefined) throw new StorageError('damaged', 'state', `key ${JSON.stringify(key)} has no value`);
      load(key, () => sink.add(key, value));
    }
    keys += batch.length;
  }
  const { stateHash } = load(undefined, () => sink.finish());
  if (stateHash === checkpoint.stateHash) return { keys };
  throw new StorageError(
    'damaged',
    'state',
    `the content of ${keys} keys at index ${checkpoint.index}, revision ${checkpoint.revision}, has the hash ${stateHash}, ` +
      `but ${checkpoint.stateHash} was stored with it`,
  );
}

/**
 * A missing or misplaced record can violate the sink's invariants before the hash is compared. This reports that as
 * disk corruption instead of a bug.
 *
 * @param key The record's key, or undefined for the final step.
 */
function load<T>(key: string | undefined, step: () => T): T {
  try {
    return step();
  } catch (error) {
    // The state is intact but unsupported by this version, and the error already says what to do.
    if (error instanceof StorageError) throw error;
    const problem = error instanceof Error ? error.message : String(error);
    const what = key === undefined ? 'the end' : `key ${JSON.stringify(key)}`;
    const text = `${what} is inconsistent with the rest (${problem}): records were lost or changed`;
    throw new StorageError('damaged', 'state', text, { cause: error });
  }
}

import { StorageError } from '../../domain/errors.ts';
import type { LogBase, MemberId } from '../raft/types.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import { isDiskFullError } from '../storage/disk/disk-space.ts';
import { loadState } from '../storage/state/state-loader.ts';
import type { StateDirectory, StateCheckpoint, StateStore } from '../storage/state/state-store.ts';
import type { ConsensusPort, RecoveredConsensus } from './consensus/consensus-port.ts';
import { loadStartupCache, type UnverifiedCache } from './cached-startup.ts';
import type { FlushedState, ServingStorage } from './storage.ts';

/** Limits the retries, since more free bytes do not help a disk that has run out of inodes. */
const spaceWaitsMax = 3;

interface LostState {
  readonly from: 'log' | 'leader';
  readonly problem: string;
  /** The state is intact, but differed from that of the majority. */
  readonly wasFenced: boolean;
}

/** The opened and checked disk of a member. The consensus side has the log and the hard state. */
export interface Recovered {
  readonly directory: StateDirectory;
  readonly state: Registry;
  readonly consensus: RecoveredConsensus;
  /** Undefined if the state is intact. Otherwise the state is empty, and this says where it can be recovered from. */
  readonly lost: LostState | undefined;
  /** Set if the state came from the startup cache. */
  readonly unchecked?: UnverifiedCache | undefined;
  /** Set if the stored state was corrupt, and has been rebuilt from the startup cache. Describes the corruption. */
  readonly rebuilt?: string | undefined;
  /** The threads that have loaded the state. Default: one. */
  readonly threads?: number;
}

/**
 * Opens the state, then the log, then the hard state, since each part checks the next. Loads the state and compares its
 * hash. Increases the boot number durably. A corrupt state can be rebuilt from its startup cache, from a complete log,
 * or by other members. Rejects with StorageError if the member must not start; then nothing was removed.
 *
 * @param throwIfAborted Called for each record. It ends the load by throwing a StorageError 'refused'.
 */
export async function recover(
  memberId: MemberId,
  storage: ServingStorage,
  consensus: ConsensusPort,
  createState: () => Registry,
  throwIfAborted: () => void,
): Promise<Recovered> {
  // The other thread reads the log meanwhile. If that thread has ended, `consensus.recover` reports it.
  const reading = consensus.readAhead().catch(() => undefined);
  let opened: Opened & Rebuild;
  try {
    opened = await openWhenItFits(storage, createState, throwIfAborted);
  } finally {
    await reading;
  }
  const found = await consensus.recover(memberId, opened.flushed);
  const { index } = opened.flushed;
  const { baseIndex, lastIndex, membership } = found;
  const isAlone = !membership.voters.some(({ id }) => id !== memberId);
  const wasFenced = !isAlone && (await storage.fence.read()) !== undefined;
  let text: string | undefined;
  if (wasFenced) text = 'differed from that of the majority';
  else if (index < baseIndex) text = `ends at index ${index}, the log begins after ${baseIndex}: a flush was lost`;
  else if (index > lastIndex) text = `ends at index ${index}, what is left of the log at ${lastIndex}`;
  if (opened.problem === undefined && text === undefined) {
    const { directory, rebuilt, state, threads, unchecked } = opened;
    // The store is verified and fits the log. After a load from the startup cache, `verifyStartupCache` does this.
    if (unchecked === undefined) await directory.store.removeStartupCache?.();
    return { directory, state, consensus: found, lost: undefined, rebuilt, threads, unchecked };
  }
  const problem = opened.problem ?? new StorageError('damaged', 'state', text ?? '');
  // After a bug in this build, the log would lead to the same wrong state.
  const from = baseIndex === 0 && !wasFenced ? 'log' : 'leader';
  if (from === 'leader' && isAlone) {
    await Promise.allSettled([consensus.close(), opened.directory?.close()]);
    throw unrepairable(problem, opened.rebuildFailure);
  }
  const directory = opened.directory ?? (await storage.openState('start-over'));
  if (directory.store.checkpoint.index > 0) await directory.startOver();
  return { directory, state: createState(), consensus: found, lost: { from, problem: problem.message, wasFenced } };
}

type Opened =
  | {
      readonly flushed: FlushedState;
      readonly directory: StateDirectory;
      readonly state: Registry;
      readonly threads: number;
      readonly unchecked: UnverifiedCache | undefined;
      problem?: undefined;
    }
  | { readonly flushed: FlushedState; readonly directory: StateDirectory | undefined; readonly problem: StorageError };

interface Rebuild {
  readonly rebuilt?: string;
  readonly rebuildFailure?: string;
}

/** Opening LevelDB may begin a compaction that fills the disk. Only an attempt shows whether one is due. */
async function openWhenItFits(
  storage: ServingStorage,
  createState: () => Registry,
  throwIfAborted: () => void,
): Promise<Opened & Rebuild> {
  for (let failures = 1; ; failures++) {
    try {
      return await openOrRebuild(storage, createState, throwIfAborted);
    } catch (error) {
      if (!isDiskFullError(error) || storage.awaitSpace === undefined || failures > spaceWaitsMax) throw error;
    }
    await storage.awaitSpace(failures);
    throwIfAborted();
  }
}

async function openOrRebuild(
  storage: ServingStorage,
  createState: () => Registry,
  throwIfAborted: () => void,
): Promise<Opened & Rebuild> {
  const opened = await openState(storage, createState, throwIfAborted);
  try {
    if (
      !(await storage.rebuildState({
        checkpoint: opened.directory?.store.checkpoint,
        isCorrupt: opened.problem !== undefined,
      }))
    )
      return opened;
  } catch (error) {
    // The log or another member may still have the state.
    return { ...opened, rebuildFailure: error instanceof Error ? error.message : String(error) };
  }
  await opened.directory?.close();
  const rebuilt = `${opened.problem?.message ?? 'state: a flush was lost'}. It was rebuilt from the startup cache`;
  return { ...(await openState(storage, createState, throwIfAborted)), rebuilt };
}

function unrepairable(problem: StorageError, rebuildFailure: string | undefined): StorageError {
  const sentences = [
    problem.message.replace(`${problem.file}: `, ''),
    ...(rebuildFailure === undefined ? [] : [`Rebuilding it from the startup cache failed: ${rebuildFailure}`]),
    'This is the only voter, and its log is not enough to rebuild the state. Nothing was removed',
    'Move the data directory aside, and run `rollcall snapshot restore BACKUP --config FILE`',
  ];
  return new StorageError('damaged', problem.file, sentences.join('. '), { cause: problem });
}

async function openState(
  storage: ServingStorage,
  createState: () => Registry,
  throwIfAborted: () => void,
): Promise<Opened> {
  let directory: StateDirectory | undefined;
  try {
    directory = await storage.openState();
    const startupCache = await loadStartupCache(directory.store, createState, throwIfAborted);
    const ofThread =
      startupCache === undefined ? await loadInThread(directory.store, createState, throwIfAborted) : undefined;
    const state = startupCache?.state ?? ofThread ?? (await loadRegistry(directory.store, createState, throwIfAborted));
    // A corrupt log may restart after this state, so a power loss must not undo the last flush.
    if (directory.store.checkpoint.index > 0) await directory.store.syncDirectory();
    const threads = ofThread === undefined ? 1 : 2;
    return { flushed: flushedIn(directory, false), directory, state, threads, unchecked: startupCache?.unchecked };
  } catch (error) {
    if (!(error instanceof StorageError) || error.kind !== 'damaged') {
      await directory?.close();
      throw error;
    }
    const unknown = { index: 0, prefixHash: '', isLost: true, installed: undefined };
    return { flushed: directory === undefined ? unknown : flushedIn(directory, true), directory, problem: error };
  }
}

function flushedIn({ store, installed }: StateDirectory, isLost: boolean): FlushedState {
  const { index, prefixHash } = store.checkpoint;
  return { index, prefixHash, isLost, installed };
}

/** Closes everything, even if a part fails to close. Rejects with the first failure. */
export async function closeRecovered({ directory }: Recovered, consensus: ConsensusPort): Promise<void> {
  const closed = await Promise.allSettled([consensus.close(), directory.close()]);
  for (const result of closed) if (result.status === 'rejected') throw result.reason;
}

/** A faster `loadRegistry`. Returns undefined to fall back to `loadRegistry`, which also reports any error. */
async function loadInThread(
  store: StateStore,
  createState: () => Registry,
  throwIfAborted: () => void,
): Promise<Registry | undefined> {
  const { checkpoint } = store;
  if (store.readInThread === undefined || checkpoint.index === 0) return undefined;
  const state = createState();
  state.beginLoad(checkpoint);
  const isRead = await store.readInThread((bytes, keyAt, valueAt, end) => {
    throwIfAborted();
    state.addPacked(bytes, keyAt, valueAt, end);
  });
  if (!isRead) return undefined;
  try {
    return state.finishLoad().stateHash === checkpoint.stateHash ? state : undefined;
  } catch {
    return undefined;
  }
}

/** Loads the state from a store and compares its hash with the stored one. */
export async function loadRegistry(
  store: StateStore,
  createState: () => Registry,
  throwIfAborted?: () => void,
): Promise<Registry> {
  const state = createState();
  // Nothing was flushed yet, so there is no hash to compare with.
  if (store.checkpoint.index === 0) return state;
  await loadState(store, {
    begin: (checkpoint) => state.beginLoad(checkpoint),
    add: (key, value) => {
      throwIfAborted?.();
      state.addLoaded(key, value);
    },
    finish: () => state.finishLoad(),
  });
  return state;
}

/** The last entry that is applied in a state on disk. */
export function baseOf({ index, term, prefixHash }: StateCheckpoint): LogBase {
  return { index, term, hash: prefixHash };
}

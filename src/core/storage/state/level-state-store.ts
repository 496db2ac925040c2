import { assert } from '../../../base/assert.ts';
import { type Clock, nextTurn } from '../../../base/clock.ts';
import { StorageError } from '../../../domain/errors.ts';
import { awaitPool } from '../../../base/system-pool.ts';
import type { HeldRange } from '../../state-machine/interfaces.ts';
import { FailStop } from '../disk/fail-stop.ts';
import { BlockPacker } from './cache-blocks.ts';
import { findStartupCache, type StartupCacheSource, removeStartupCache, writeStartupCache } from './startup-cache.ts';
import { LevelBatch } from './level-batch.ts';
import type { LevelDatabase } from './level-files.ts';
import { bytesOfFiles, closeLevel, levelError, openLevel, readBatchBytes } from './level-files.ts';
import { syncFilesAndDirectory, syncPath } from './level-files.ts';
import {
  checkpointKey,
  decodeEnvelope,
  encodeEnvelope,
  firstStateKey,
  lentEnvelope,
  lentStateKey,
} from './state-envelope.ts';
import {
  assertFollows,
  assertStateCheckpoint,
  decodeStateCheckpoint,
  encodeStateCheckpoint,
  sameCheckpoint,
} from './state-checkpoint.ts';
import type {
  PackedRecordSink,
  StartupCache,
  StateChange,
  StateCheckpoint,
  StateSnapshot,
  StateStore,
} from './state-store.ts';

type LevelSnapshot = ReturnType<LevelDatabase['snapshot']>;
type KeyRange = { readonly gte: string; readonly lt?: string };

const allKeys: KeyRange = { gte: firstStateKey.toString() };
/** Pairs in one read that fills blocks. */
const startupCacheBatchMax = 1_000;
/** For a smaller database, starting a thread takes more time than it saves. */
const threadBytesMin: number = 2 * 1_024 * 1_024;

/** Opens and reads a closed state in another thread. Settles only when that thread has ended. */
export type ThreadReader = (path: string, add: PackedRecordSink) => Promise<void>;

/** One slice of work ends after this many changes or bytes of values, whichever comes first: some 2 ms. */
export const sliceChangesMax = 500;
export const sliceBytesMax = 512 * 1_024;

/** Receives one change in its stored form. An undefined `envelope` is a deletion. Both are valid only during the call. */
type TakeChange = (key: Buffer, envelope: Buffer | undefined) => void;

/**
 * The state in one LevelDB directory. Flushes run one at a time; reads and snapshots may run concurrently. After the
 * first error every call is rejected, because LevelDB itself would keep accepting writes and lose them.
 */
export class LevelStateStore implements StateStore {
  readonly startupCache: StartupCache | undefined;
  readonly #path: string;
  #database: LevelDatabase;
  readonly #clock: Clock;
  readonly #reader: ThreadReader | undefined;
  readonly #stop: FailStop;
  #checkpoint: StateCheckpoint;
  #flushing: Promise<void> | undefined;
  #cacheRemoval: Promise<void> | undefined;
  #closed: Promise<void> | undefined;

  private constructor(
    path: string,
    database: LevelDatabase,
    clock: Clock,
    checkpoint: StateCheckpoint,
    fast: { readonly startupCache: StartupCache | undefined; readonly reader: ThreadReader | undefined },
  ) {
    this.startupCache = fast.startupCache;
    this.#reader = fast.reader;
    this.#path = path;
    this.#database = database;
    this.#clock = clock;
    this.#stop = new FailStop(path);
    this.#checkpoint = checkpoint;
  }

  /**
   * Opens a directory that is known to hold a state (sealed by LevelStagedState).
   *
   * @throws StorageError 'damaged' if its files or checkpoint are missing or corrupt; nothing is changed.
   */
  static async open(path: string, clock: Clock, reader?: ThreadReader): Promise<LevelStateStore> {
    const startupCacheOf = await findStartupCache(path);
    const database = await openLevel(path, 'existing');
    try {
      const checkpoint = await readCheckpoint(database, path, undefined);
      return new LevelStateStore(path, database, clock, checkpoint, {
        startupCache: startupCacheOf(checkpoint),
        reader,
      });
    } catch (error) {
      await database.close();
      throw error;
    }
  }

  get checkpoint(): StateCheckpoint {
    return this.#checkpoint;
  }

  readAll(batchMax: number): AsyncIterable<readonly StateChange[]> {
    return this.#stop.guardEach(readPairs(this.#database, this.#path, batchMax, undefined));
  }

  /** All records, packed for `unpackRecords`. Each block is valid until the next one is asked for. */
  async *readPacked(): AsyncIterable<Buffer> {
    const packer = new BlockPacker();
    const batches = readEnvelopes(this.#database, this.#path, startupCacheBatchMax, undefined, allKeys);
    for await (const pairs of this.#stop.guardEach(batches)) {
      for (const pair of pairs) if (packer.addEnvelope(pair[0], pair[1])) yield packer.takeRecords();
    }
    if (!packer.isEmpty) yield packer.takeRecords();
  }

  readInThread(add: PackedRecordSink): Promise<boolean> {
    return this.#stop.guard(async () => {
      if (this.#reader === undefined || (await bytesOfFiles(this.#path)) < threadBytesMin) return false;
      // One thread at a time has the directory open. The lock of the data directory keeps other processes away.
      await closeLevel(this.#database, this.#path);
      const [read] = await Promise.allSettled([this.#reader(this.#path, add)]);
      this.#database = await openLevel(this.#path, 'existing');
      if (sameCheckpoint(await readCheckpoint(this.#database, this.#path, undefined), this.#checkpoint))
        return read.status === 'fulfilled';
      throw new StorageError('damaged', this.#path, 'its checkpoint changed while it was being read');
    });
  }

  async flush(changes: Iterable<StateChange>, checkpoint: StateCheckpoint): Promise<void> {
    this.#stop.check();
    assert(this.#flushing === undefined, 'flush of a state store while another is under way');
    this.#flushing = this.#stop.guard(async () => {
      assertFollows(checkpoint, this.#checkpoint);
      await writeBatch(this.#database, this.#path, this.#clock, changes, checkpoint);
    });
    try {
      await this.#flushing;
      this.#checkpoint = checkpoint;
    } finally {
      this.#flushing = undefined;
    }
  }

  syncDirectory(): Promise<void> {
    return this.#stop.guard(() => syncPath(this.#path));
  }

  openSnapshot(): Promise<StateSnapshot> {
    return this.#stop.guard(async () => {
      const snapshot = this.#database.snapshot();
      try {
        // A flush may end at any moment: the checkpoint is taken from the snapshot itself.
        const checkpoint = await readCheckpoint(this.#database, this.#path, snapshot);
        return new LevelStateSnapshot(this.#database, this.#path, snapshot, checkpoint, this.#stop);
      } catch (error) {
        await snapshot.close();
        throw error;
      }
    });
  }

  /** Waits for a flush in flight; open iterators and snapshots end. May be called twice, also after a failure. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  removeStartupCache(): Promise<void> {
    this.#cacheRemoval = removeStartupCache(this.#path);
    return this.#cacheRemoval;
  }

  async closeWithStartupCache(held: readonly HeldRange[], isLate: () => boolean): Promise<void> {
    // A removal that is still running would delete the new files.
    await this.#cacheRemoval;
    assert(this.#flushing === undefined, 'startup cache written during a flush');
    const batches = this.#stop.guardEach(this.#readAround(held));
    return writeStartupCache(this.#path, { checkpoint: this.#checkpoint, batches, close: () => this.close(), isLate });
  }

  /** Yields all records: the `held` ranges from memory, the rest from LevelDB. */
  async *#readAround(held: readonly HeldRange[]): StartupCacheSource['batches'] {
    let { gte } = allKeys;
    for (const range of held) {
      const { prefix } = range;
      yield* readPairs(this.#database, this.#path, startupCacheBatchMax, undefined, { gte, lt: prefix });
      yield range;
      // After every ASCII key with this prefix.
      gte = `${prefix}\u007f`;
    }
    yield* readPairs(this.#database, this.#path, startupCacheBatchMax, undefined, { gte });
  }

  async #close(): Promise<void> {
    const flushing = this.#flushing;
    this.#stop.fail(new StorageError('refused', this.#path, 'closed'));
    // The caller of flush gets any error. Here we only wait for it to finish.
    await flushing?.catch(() => undefined);
    await closeLevel(this.#database, this.#path);
  }
}

class LevelStateSnapshot implements StateSnapshot {
  readonly checkpoint: StateCheckpoint;
  readonly #database: LevelDatabase;
  readonly #path: string;
  readonly #snapshot: LevelSnapshot;
  readonly #stop: FailStop;
  #closed = false;

  constructor(
    database: LevelDatabase,
    path: string,
    snapshot: LevelSnapshot,
    checkpoint: StateCheckpoint,
    stop: FailStop,
  ) {
    this.checkpoint = checkpoint;
    this.#database = database;
    this.#path = path;
    this.#snapshot = snapshot;
    this.#stop = stop;
  }

  read(batchMax: number): AsyncIterable<readonly StateChange[]> {
    assert(!this.#closed, 'read of a closed snapshot');
    return this.#stop.guardEach(readPairs(this.#database, this.#path, batchMax, this.#snapshot));
  }

  /** Waits for reads of it to be finished or stopped. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#snapshot.close();
  }
}

/**
 * A LevelDB directory being filled from a received snapshot. Batches are not synced one by one; `seal` closes LevelDB
 * and then syncs every file, since a synced batch is no barrier for the ones before it (an old log file is closed
 * without a sync). A directory without a checkpoint is never opened as a state.
 */
export class LevelStagedState {
  readonly #path: string;
  readonly #database: LevelDatabase;
  readonly #clock: Clock;
  readonly #stop: FailStop;

  private constructor(path: string, database: LevelDatabase, clock: Clock) {
    this.#path = path;
    this.#database = database;
    this.#clock = clock;
    this.#stop = new FailStop(path);
  }

  /** @param path A directory that does not exist or is empty. */
  static async create(path: string, clock: Clock): Promise<LevelStagedState> {
    return new LevelStagedState(path, await openLevel(path, 'new'), clock);
  }

  /** One at a time. */
  add(changes: readonly StateChange[]): Promise<void> {
    return this.#stop.guard(() => writeBatch(this.#database, this.#path, this.#clock, changes, undefined));
  }

  seal(checkpoint: StateCheckpoint): Promise<void> {
    return this.#stop.guard(async () => {
      assertStateCheckpoint(checkpoint);
      await writeBatch(this.#database, this.#path, this.#clock, [], checkpoint);
      await this.close();
      await syncFilesAndDirectory(this.#path);
    });
  }

  async close(): Promise<void> {
    try {
      await this.#database.close();
    } catch (error) {
      throw this.#stop.fail(levelError(this.#path, 'close', error));
    }
  }
}

/** Writes the changes and the checkpoint in one batch, which is synced if there is a checkpoint. */
async function writeBatch(
  database: LevelDatabase,
  path: string,
  clock: Clock,
  changes: Iterable<StateChange>,
  checkpoint: StateCheckpoint | undefined,
): Promise<void> {
  const batch = new LevelBatch(database);
  try {
    await takeInSlices(changes, clock, (key, envelope) => {
      if (envelope === undefined) batch.del(key);
      else batch.put(key, envelope);
    });
    if (checkpoint !== undefined)
      batch.put(checkpointKey, encodeEnvelope(checkpointKey, encodeStateCheckpoint(checkpoint)));
    await write(batch, path, checkpoint !== undefined);
  } catch (error) {
    // Frees what the batch holds; does nothing once it was written.
    await batch.close();
    throw error;
  }
}

async function write(batch: LevelBatch, path: string, sync: boolean): Promise<void> {
  try {
    await awaitPool(batch.write({ sync }));
  } catch (error) {
    throw levelError(path, 'write a batch', error);
  }
}

async function readCheckpoint(
  database: LevelDatabase,
  path: string,
  snapshot: LevelSnapshot | undefined,
): Promise<StateCheckpoint> {
  let envelope: Buffer | undefined;
  try {
    envelope = await database.get(checkpointKey, snapshot === undefined ? {} : { snapshot });
  } catch (error) {
    throw levelError(path, 'read the checkpoint', error);
  }
  // Every state has had a checkpoint since it was sealed: without one, records were lost.
  if (envelope === undefined)
    throw new StorageError('damaged', path, 'has lost its checkpoint, and possibly other records');
  const checkpoint = decodeStateCheckpoint(decodeEnvelope(checkpointKey, envelope, path));
  if (checkpoint === undefined)
    throw new StorageError('damaged', path, 'its checkpoint cannot be read by this version');
  return checkpoint;
}

async function* readPairs(
  database: LevelDatabase,
  path: string,
  batchMax: number,
  snapshot: LevelSnapshot | undefined,
  keys: KeyRange = allKeys,
): AsyncGenerator<readonly StateChange[], void, undefined> {
  for await (const pairs of readEnvelopes(database, path, batchMax, snapshot, keys)) {
    yield pairs.map(([key, envelope]) => ({ key, value: decodeEnvelope(key, envelope, path) }));
  }
}

async function* readEnvelopes(
  database: LevelDatabase,
  path: string,
  batchMax: number,
  snapshot: LevelSnapshot | undefined,
  keys: KeyRange,
): AsyncGenerator<readonly [string, Buffer][], void, undefined> {
  assert(Number.isSafeInteger(batchMax) && batchMax >= 1, () => `batches of at most ${batchMax} pairs`);
  // Measured: string keys are 25% faster per pair, since LevelDB's binding is slow to create Buffers.
  const range = { ...keys, keyEncoding: 'utf8', highWaterMarkBytes: readBatchBytes } as const;
  const iterator = database.iterator<string, Buffer>(snapshot === undefined ? range : { ...range, snapshot });
  try {
    for (let next = nextPairs(iterator, path, batchMax); ;) {
      const pairs = await next;
      if (pairs.length === 0) return;
      // LevelDB reads ahead in its own thread while the caller works. A caller that stops early ignores the result.
      next = nextPairs(iterator, path, batchMax);
      next.catch(() => undefined);
      yield pairs;
    }
  } finally {
    await iterator.close();
  }
}

async function nextPairs(
  iterator: { nextv(size: number): Promise<[string, Buffer][]> },
  path: string,
  batchMax: number,
): Promise<[string, Buffer][]> {
  try {
    return await iterator.nextv(batchMax);
  } catch (error) {
    throw levelError(path, 'read the next records', error);
  }
}

/** Encodes each change and passes it to `take`, yielding to the event loop after each slice. */
export async function takeInSlices(changes: Iterable<StateChange>, clock: Clock, take: TakeChange): Promise<void> {
  let sliceChanges = 0;
  let sliceBytes = 0;
  for (const change of changes) {
    if (sliceChanges >= sliceChangesMax || sliceBytes >= sliceBytesMax) {
      await nextTurn(clock);
      sliceChanges = 0;
      sliceBytes = 0;
    }
    const key = lentStateKey(change.key);
    const envelope = change.value === undefined ? undefined : lentEnvelope(key, change.value);
    take(key, envelope);
    sliceChanges += 1;
    sliceBytes += key.length + (envelope?.length ?? 0);
  }
}

import { assert } from '../../../src/base/assert.ts';
import { type Clock, nextTurn } from '../../../src/base/clock.ts';
import { StorageError } from '../../../src/domain/errors.ts';
import { FailStop } from '../../../src/core/storage/disk/fail-stop.ts';
import type { StoredPair, StoredWrite } from './memory-state-medium.ts';
import { MemoryStateMedium } from './memory-state-medium.ts';
import {
  firstStateKey,
  checkpointKey,
  decodeEnvelope,
  encodeEnvelope,
} from '../../../src/core/storage/state/state-envelope.ts';
import {
  assertFollows,
  assertStateCheckpoint,
  decodeStateCheckpoint,
  emptyStateCheckpoint,
  encodeStateCheckpoint,
} from '../../../src/core/storage/state/state-checkpoint.ts';
import { takeInSlices } from '../../../src/core/storage/state/level-state-store.ts';
import type {
  StateChange,
  StateCheckpoint,
  StateSnapshot,
  StateStore,
} from '../../../src/core/storage/state/state-store.ts';

/**
 * An in-memory fake of LevelStateStore, with the same envelopes and errors. Also the store of a member without a
 * directory. Meant for about 10,000 keys, because a read sorts all keys in one turn.
 */
export class MemoryStateStore implements StateStore {
  readonly #file: string;
  readonly #medium: MemoryStateMedium;
  readonly #clock: Clock;
  readonly #stop: FailStop;
  #mark: StateCheckpoint;
  #flushing: Promise<void> | undefined;

  private constructor(file: string, medium: MemoryStateMedium, clock: Clock, mark: StateCheckpoint) {
    this.#file = file;
    this.#medium = medium;
    this.#clock = clock;
    this.#stop = new FailStop(file);
    this.#mark = mark;
  }

  /** An empty state that nobody else can open. */
  static empty(clock: Clock): MemoryStateStore {
    const medium = new MemoryStateMedium('memory', false);
    medium.write([markWrite(emptyStateCheckpoint)], true);
    return MemoryStateStore.open('memory', medium, clock);
  }

  /** @throws StorageError 'damaged' as LevelStateStore.open. */
  static open(file: string, medium: MemoryStateMedium, clock: Clock): MemoryStateStore {
    medium.reopen();
    const sealed = medium.get(checkpointKey);
    if (sealed === undefined)
      throw new StorageError('damaged', file, 'has lost its checkpoint, and possibly other records');
    const mark = decodeStateCheckpoint(decodeEnvelope(checkpointKey, sealed, file));
    if (mark === undefined) throw new StorageError('damaged', file, 'its checkpoint cannot be read by this version');
    return new MemoryStateStore(file, medium, clock, mark);
  }

  get checkpoint(): StateCheckpoint {
    return this.#mark;
  }

  readAll(batchMax: number): AsyncIterable<readonly StateChange[]> {
    const view = (): StoredPair[] => this.#medium.sorted(firstStateKey);
    return this.#stop.guardEach(readPairs(view, this.#file, this.#clock, batchMax));
  }

  async flush(changes: Iterable<StateChange>, mark: StateCheckpoint): Promise<void> {
    this.#stop.check();
    assert(this.#flushing === undefined, 'flush of a state store while another is under way');
    this.#flushing = this.#stop.guard(async () => {
      assertFollows(mark, this.#mark);
      const writes = await gather(changes, this.#clock);
      // A disk takes its time, and others are served meanwhile.
      await nextTurn(this.#clock);
      this.#medium.write([...writes, markWrite(mark)], true);
    });
    try {
      await this.#flushing;
      this.#mark = mark;
    } finally {
      this.#flushing = undefined;
    }
  }

  syncDirectory(): Promise<void> {
    return this.#stop.guard(async () => this.#medium.syncNames());
  }

  openSnapshot(): Promise<StateSnapshot> {
    return this.#stop.guard(async () => {
      const pairs = this.#medium.sorted(firstStateKey);
      return new MemoryStateSnapshot(this.#mark, (batchMax) =>
        this.#stop.guardEach(readPairs(() => pairs, this.#file, this.#clock, batchMax)),
      );
    });
  }

  async close(): Promise<void> {
    const flushing = this.#flushing;
    this.#stop.fail(new StorageError('refused', this.#file, 'closed'));
    // The caller of flush gets its error. This only waits for it to finish.
    await flushing?.catch(() => undefined);
  }
}

class MemoryStateSnapshot implements StateSnapshot {
  readonly checkpoint: StateCheckpoint;
  readonly #read: (batchMax: number) => AsyncIterable<readonly StateChange[]>;
  #closed = false;

  constructor(mark: StateCheckpoint, read: (batchMax: number) => AsyncIterable<readonly StateChange[]>) {
    this.checkpoint = mark;
    this.#read = read;
  }

  read(batchMax: number): AsyncIterable<readonly StateChange[]> {
    assert(!this.#closed, 'read of a closed snapshot');
    return this.#read(batchMax);
  }

  async close(): Promise<void> {
    this.#closed = true;
  }
}

/** An in-memory fake of LevelStagedState. */
export class MemoryStagedState {
  readonly #medium: MemoryStateMedium;
  readonly #clock: Clock;
  readonly #stop: FailStop;

  constructor(file: string, medium: MemoryStateMedium, clock: Clock) {
    this.#medium = medium;
    this.#clock = clock;
    this.#stop = new FailStop(file);
  }

  add(changes: readonly StateChange[]): Promise<void> {
    return this.#stop.guard(async () => this.#medium.write(await gather(changes, this.#clock), false));
  }

  seal(mark: StateCheckpoint): Promise<void> {
    return this.#stop.guard(async () => {
      assertStateCheckpoint(mark);
      this.#medium.write([markWrite(mark)], true);
      this.#medium.syncAll();
    });
  }

  async close(): Promise<void> {
    // Nothing is held open in memory.
  }
}

async function gather(changes: Iterable<StateChange>, clock: Clock): Promise<StoredWrite[]> {
  const writes: StoredWrite[] = [];
  await takeInSlices(changes, clock, (key, sealed) => {
    writes.push({ key: Buffer.from(key), sealed: sealed && Buffer.from(sealed) });
  });
  return writes;
}

function markWrite(mark: StateCheckpoint): StoredWrite {
  return { key: checkpointKey, sealed: encodeEnvelope(checkpointKey, encodeStateCheckpoint(mark)) };
}

async function* readPairs(
  view: () => readonly StoredPair[],
  file: string,
  clock: Clock,
  batchMax: number,
): AsyncGenerator<readonly StateChange[], void, undefined> {
  assert(Number.isSafeInteger(batchMax) && batchMax >= 1, () => `batches of at most ${batchMax} pairs`);
  const pairs = view();
  for (let start = 0; start < pairs.length; start += batchMax) {
    if (start > 0) await nextTurn(clock);
    yield pairs
      .slice(start, start + batchMax)
      // Copied, since the receiver owns what it gets.
      .map(({ key, sealed }) => ({ key: key.toString(), value: Buffer.from(decodeEnvelope(key, sealed, file)) }));
  }
}

import { assert } from '../../../base/assert.ts';
import { RollcallError, StorageError } from '../../../domain/errors.ts';
import type { Disk } from '../disk/disk.ts';
import type { MembershipRecord } from '../log/entry-log.ts';
import { FailStop } from '../disk/fail-stop.ts';
import type { StateEngine, UnsealedState } from './state-engine.ts';
import { emptyStateCheckpoint, sameCheckpoint } from './state-checkpoint.ts';
import type { InstalledBase, PointerStep, StatePointer } from './state-pointer.ts';
import {
  pointerName,
  pointerTemporaryName,
  readPointer,
  stateName,
  stateNumber,
  writePointer,
} from './state-pointer.ts';
import type { StagedState, StateChange, StateDirectory, StateCheckpoint, StateStore } from './state-store.ts';

/** The durable steps of replacing the active state, in order. */
export type StateStep = 'created' | 'sealed' | 'sealed-durable' | 'opened' | PointerStep | 'old-closed' | 'old-removed';

export interface StateDirectoryOptions {
  readonly disk: Disk;
  readonly engine: StateEngine;
  /** The directory below the root of `disk`. Default 'state'. */
  readonly folder?: string;
  /**
   * How to handle a corrupt pointer or active state. 'reject' (default) throws. 'start-over' replaces it with an empty
   * state at index 0, to be filled from the log or a peer's snapshot.
   */
  readonly ifCorrupt?: 'reject' | 'start-over';
  /** Called after each step. Throwing from it simulates a crash at that point. */
  readonly onStep?: (step: StateStep) => void;
}

/**
 * Opens the state directories of one member, or makes the first, empty one. The directory lock of the member must be
 * held. Leftovers of interrupted installs are removed.
 *
 * @throws StorageError 'damaged' if the pointer or active state is corrupt or missing; nothing is changed.
 */
export async function openStateDirectory(options: StateDirectoryOptions): Promise<StateDirectory> {
  const folder = options.folder ?? 'state';
  await makeFolder(options.disk, folder);
  const found = await find(options, folder);
  const directory = new PointedStateDirectory(options, folder, found);
  try {
    await directory.begin(found);
  } catch (error) {
    // LevelDB's lock would fail another attempt of this process.
    await directory.close().catch(() => undefined);
    throw error;
  }
  return directory;
}

interface Found {
  readonly pointer: StatePointer | undefined;
  /** undefined: an empty state is to be made. */
  readonly active: { readonly number: number; readonly store: StateStore } | undefined;
  /** Every state that has a directory, the active one included. */
  readonly numbers: readonly number[];
}

class PointedStateDirectory implements StateDirectory {
  readonly #options: StateDirectoryOptions;
  readonly #folder: string;
  readonly #step: (step: StateStep) => void;
  readonly #stop: FailStop;
  #active: { readonly number: number; readonly store: StateStore } | undefined;
  #installed: InstalledBase | undefined;
  #staged: StagedDirectory | undefined;
  /** The highest directory number seen since opening, so that no name is reused. */
  #numberMax: number;

  constructor(options: StateDirectoryOptions, folder: string, found: Found) {
    this.#options = options;
    this.#folder = folder;
    this.#step = (step) => options.onStep?.(step);
    this.#stop = new FailStop(folder);
    this.#active = found.active;
    this.#installed = found.pointer?.installed;
    this.#numberMax = Math.max(0, found.pointer?.active ?? 0, ...found.numbers);
  }

  get store(): StateStore {
    assert(this.#active !== undefined, 'a state directory without an active store');
    return this.#active.store;
  }

  get installed(): InstalledBase | undefined {
    return this.#installed;
  }

  /** Call once, first. Cleans up the directory and creates the initial state if there is none. */
  async begin(found: Found): Promise<void> {
    await this.#stop.guard(async () => {
      const { disk } = this.#options;
      // Without a state, writing the pointer first means that states without a pointer always indicate data loss, not
      // an interrupted start. With a state, the pointer may exist only in the page cache, so rewrite it before removing
      // the other states.
      const pointer = found.pointer ?? { active: undefined, installed: undefined };
      await writePointer(disk, this.#folder, pointer, this.#step);
      if (this.#active === undefined) await this.#makeEmpty();
      await this.#removeLeftovers();
    });
  }

  stage(): Promise<StagedState> {
    return this.#stop.guard(async () => {
      assert(this.#staged === undefined, 'a second staged state; discard the first one before');
      return this.#stage();
    });
  }

  activate(staged: StagedState): Promise<StateStore> {
    return this.#stop.guard(async () => {
      const own = this.#staged;
      assert(own !== undefined && staged === own, 'activation of a state that is not the staged one');
      const { sealed } = own;
      assert(sealed !== undefined, 'activation of a state that is not sealed');
      const { checkpoint, membership } = sealed;
      const base = { index: checkpoint.index, term: checkpoint.term, hash: checkpoint.prefixHash };
      return this.#switchTo(own, checkpoint, { base, membership });
    });
  }

  async reopen(): Promise<StateStore> {
    this.#stop.check();
    assert(this.#active !== undefined, 'a state directory without an active store');
    const { number, store: old } = this.#active;
    await old.close();
    const store = await this.#options.engine.open(this.#path(number));
    this.#active = { number, store };
    return store;
  }

  startOver(): Promise<StateStore> {
    return this.#stop.guard(async () => {
      await this.#staged?.discard();
      return this.#makeEmpty();
    });
  }

  async close(): Promise<void> {
    this.#stop.fail(new StorageError('refused', this.#folder, 'closed'));
    await this.#staged?.release();
    await this.#active?.store.close();
  }

  async #stage(): Promise<StagedDirectory> {
    this.#numberMax += 1;
    const number = this.#numberMax;
    const staged = new StagedDirectory({
      number,
      state: await this.#options.engine.create(this.#path(number)),
      stop: this.#stop,
      sealDirectory: async () => {
        this.#step('sealed');
        await this.#options.disk.syncDirectory(this.#folder);
        this.#step('sealed-durable');
      },
      remove: async () => {
        this.#staged = undefined;
        await this.#options.engine.remove(this.#path(number));
      },
    });
    this.#staged = staged;
    this.#step('created');
    return staged;
  }

  async #makeEmpty(): Promise<StateStore> {
    const staged = await this.#stage();
    await staged.sealAs(emptyStateCheckpoint);
    return this.#switchTo(staged, emptyStateCheckpoint, this.#installed);
  }

  /** The pointer is updated last. Its rename atomically activates the new state. */
  async #switchTo(
    staged: StagedDirectory,
    checkpoint: StateCheckpoint,
    installed: InstalledBase | undefined,
  ): Promise<StateStore> {
    const { disk, engine } = this.#options;
    const { number } = staged;
    const store = await engine.open(this.#path(number));
    try {
      if (!sameCheckpoint(store.checkpoint, checkpoint)) {
        throw new StorageError(
          'damaged',
          this.#path(number),
          'reads back with a different checkpoint than was written',
        );
      }
      // Opening LevelDB creates new files.
      await store.syncDirectory();
      this.#step('opened');
      await writePointer(disk, this.#folder, { active: number, installed }, this.#step);
    } catch (error) {
      await store.close();
      throw error;
    }
    const old = this.#active;
    this.#active = { number, store };
    this.#installed = installed;
    this.#staged = undefined;
    if (old !== undefined) {
      await old.store.close();
      this.#step('old-closed');
      await engine.remove(this.#path(old.number));
      this.#step('old-removed');
    }
    return store;
  }

  async #removeLeftovers(): Promise<void> {
    const { disk, engine } = this.#options;
    const names = await disk.list(this.#folder);
    assert(names.includes(pointerName), 'the state pointer is missing after it was written');
    for (const name of names) {
      const number = stateNumber(name);
      if (name === pointerTemporaryName) await disk.remove(`${this.#folder}/${name}`);
      else if (number !== undefined && number !== this.#active?.number) await engine.remove(this.#path(number));
    }
    await disk.syncDirectory(this.#folder);
  }

  #path(number: number): string {
    return `${this.#folder}/${stateName(number)}`;
  }
}

interface StagedDirectoryOptions {
  readonly number: number;
  readonly state: UnsealedState;
  /** Shared with the whole directory, so that a disk failure here stops that too. */
  readonly stop: FailStop;
  readonly sealDirectory: () => Promise<void>;
  readonly remove: () => Promise<void>;
}

class StagedDirectory implements StagedState {
  readonly #options: StagedDirectoryOptions;
  #sealed: { readonly checkpoint: StateCheckpoint; readonly membership: MembershipRecord } | undefined;
  #discarded = false;

  constructor(options: StagedDirectoryOptions) {
    this.#options = options;
  }

  get number(): number {
    return this.#options.number;
  }

  get sealed(): { readonly checkpoint: StateCheckpoint; readonly membership: MembershipRecord } | undefined {
    return this.#sealed;
  }

  add(changes: readonly StateChange[]): Promise<void> {
    return this.#write(() => {
      assert(this.#sealed === undefined && !this.#discarded, 'write to a sealed or discarded staged state');
      return this.#options.state.add(changes);
    });
  }

  seal(checkpoint: StateCheckpoint, membership: MembershipRecord): Promise<void> {
    return this.#write(async () => {
      await this.sealAs(checkpoint);
      this.#sealed = { checkpoint, membership };
    });
  }

  async #write(work: () => Promise<void>): Promise<void> {
    const { stop } = this.#options;
    stop.check();
    try {
      await work();
    } catch (error) {
      // A rejected write spoils only this state, which the caller discards.
      throw error instanceof RollcallError ? error : stop.fail(error);
    }
  }

  /** Like `seal`, for a state that does not come from a snapshot. */
  async sealAs(checkpoint: StateCheckpoint): Promise<void> {
    assert(this.#sealed === undefined && !this.#discarded, 'the staged state is already sealed or discarded');
    await this.#options.state.seal(checkpoint);
    await this.#options.sealDirectory();
  }

  /** Idempotent. */
  async discard(): Promise<void> {
    if (this.#discarded) return;
    await this.#options.stop.guard(async () => {
      this.#discarded = true;
      await this.#options.state.close();
      await this.#options.remove();
    });
  }

  /** Closes its files and leaves them for the next start to remove. */
  async release(): Promise<void> {
    await this.#options.state.close();
  }
}

async function makeFolder(disk: Disk, folder: string): Promise<void> {
  await disk.makeDirectory(folder);
  // Sync even if it existed: the run that created it may have crashed before this line.
  const slash = folder.lastIndexOf('/');
  await disk.syncDirectory(slash === -1 ? '' : folder.slice(0, slash));
}

async function find(options: StateDirectoryOptions, folder: string): Promise<Found> {
  const { disk, engine } = options;
  const names = await disk.list(folder);
  const numbers = names.map((name) => stateNumber(name)).filter((number) => number !== undefined);
  const pointer = await orStartOver(options, async () => {
    const read = await readPointer(disk, folder);
    if (read === undefined && numbers.length > 0) {
      throw new StorageError('damaged', `${folder}/${pointerName}`, 'is missing, although state directories exist');
    }
    return read;
  });
  const number = pointer?.active;
  if (number === undefined) return { pointer, active: undefined, numbers };
  const store = await orStartOver(options, () => engine.open(`${folder}/${stateName(number)}`));
  return { pointer, active: store === undefined ? undefined : { number, store }, numbers };
}

/** Turns a corruption error into undefined if the caller asked to start over. */
async function orStartOver<T>(options: StateDirectoryOptions, work: () => Promise<T>): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    if (options.ifCorrupt === 'start-over' && error instanceof StorageError && error.kind === 'damaged')
      return undefined;
    throw error;
  }
}

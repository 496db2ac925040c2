import { join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import type { Disk } from '../disk/disk.ts';
import { findStartupCacheCopy } from './startup-cache.ts';
import { LevelStagedState, LevelStateStore, type ThreadReader } from './level-state-store.ts';
import type { StateEngine, UnsealedState } from './state-engine.ts';
import type { StartupCacheCopy, StateStore } from './state-store.ts';

export interface LevelStateEngineOptions {
  readonly disk: Disk;
  /** The real directory that is the root of `disk`: LevelDB opens its files itself. */
  readonly root: string;
  readonly clock: Clock;
  readonly reader?: ThreadReader | undefined;
}

/** States as LevelDB directories. */
export class LevelStateEngine implements StateEngine {
  readonly #disk: Disk;
  readonly #root: string;
  readonly #clock: Clock;
  readonly #reader: ThreadReader | undefined;

  constructor(options: LevelStateEngineOptions) {
    this.#disk = options.disk;
    this.#root = options.root;
    this.#clock = options.clock;
    this.#reader = options.reader;
  }

  open(path: string): Promise<StateStore> {
    return LevelStateStore.open(join(this.#root, path), this.#clock, this.#reader);
  }

  findCopy(path: string): Promise<StartupCacheCopy | undefined> {
    return findStartupCacheCopy(join(this.#root, path));
  }

  async create(path: string): Promise<UnsealedState> {
    // Level would use Node's recursive `mkdir`, which reports a full disk as ENOENT.
    await this.#disk.makeDirectory(path);
    return LevelStagedState.create(join(this.#root, path), this.#clock);
  }

  remove(path: string): Promise<void> {
    return this.#disk.removeTree(path);
  }
}

import type { StartupCacheCopy, StateChange, StateCheckpoint, StateStore } from './state-store.ts';

/** Creates, opens and removes the individual states of a state directory: LevelDB, or an in-memory fake. */
export interface StateEngine {
  /**
   * Opens a sealed state.
   *
   * @param path Relative to the root of the disk.
   * @throws StorageError 'damaged' if its files or checkpoint are missing or corrupt, or LevelDB's own checks fail.
   */
  open(path: string): Promise<StateStore>;
  /** The startup cache of a state, even if the state cannot be opened. */
  findCopy?(path: string): Promise<StartupCacheCopy | undefined>;
  /** Makes a new state; `path` must not exist. */
  create(path: string): Promise<UnsealedState>;
  /** Removes a closed state and everything in its directory. Does nothing if it does not exist. */
  remove(path: string): Promise<void>;
}

/**
 * A new state that nothing points to yet. After an error every later call is rejected. A RollcallError means that the
 * disk has not failed, and that another state may be created.
 */
export interface UnsealedState {
  /** One at a time; need not be durable before `seal`. */
  add(changes: readonly StateChange[]): Promise<void>;
  /** When it resolves everything added is durable, also the names of the files, and the state is closed. */
  seal(checkpoint: StateCheckpoint): Promise<void>;
  /** Closes the files without removing them. Does nothing after `seal`. */
  close(): Promise<void>;
}

import type { HeldRange } from '../../state-machine/interfaces.ts';
import type { MembershipRecord } from '../log/entry-log.ts';
import type { LogBase } from '../log/log-types.ts';

/** Keys and values are owned by the receiver; values are bare (the store adds and checks the envelope). */
export interface StateChange {
  readonly key: string;
  /** undefined: delete. */
  readonly value: Uint8Array | undefined;
}

/** Identifies a flushed state: exactly the state after applying this entry. */
export interface StateCheckpoint {
  readonly index: number;
  readonly term: number;
  /** Prefix hash of the log at `index`. */
  readonly prefixHash: string;
  readonly revision: number;
  /** 32 hex digits: the state hash as the state machine computes it. */
  readonly stateHash: string;
}

/**
 * One directory of flushed state (LevelDB, or an in-memory fake). Always rebuildable from log or peers. Every value is
 * stored in an envelope with format number and checksum; a bad one is a StorageError of kind 'damaged' naming the key.
 */
export interface StateStore {
  /** Checkpoint of the last flush; index 0 in a new store. */
  readonly checkpoint: StateCheckpoint;
  /** All key/value pairs in byte order of keys, in batches of at most `batchMax`; checks each envelope. */
  readAll(batchMax: number): AsyncIterable<readonly StateChange[]>;
  /**
   * Writes the changes and the new checkpoint in one atomic, synced batch, built in slices so as not to block the event
   * loop. One at a time. After a failure the store rejects every call.
   */
  flush(changes: Iterable<StateChange>, checkpoint: StateCheckpoint): Promise<void>;
  /** Makes the directory's own entries durable; needed before a log prefix is dropped. */
  syncDirectory(): Promise<void>;
  /** A consistent view of one checkpoint, unaffected by later flushes. Close it when done. */
  openSnapshot(): Promise<StateSnapshot>;
  close(): Promise<void>;
  /** The startup cache from the last shutdown, if it matches the state as opened. Only LevelDB has one. */
  readonly startupCache?: StartupCache | undefined;
  /** Removes the startup cache, valid or not. Call it only after the store has been verified. Never rejects. */
  removeStartupCache?(): Promise<void>;
  /**
   * Passes all records to `add` in byte order of keys, while another thread reads them. Nothing else may use the store
   * meanwhile. Returns false if a thread is not worthwhile, or it failed, or `add` threw.
   */
  readInThread?(add: PackedRecordSink): Promise<boolean>;
  /**
   * Writes the startup cache and closes the store. No flush may be running. A failure leaves no file, and `close`
   * must still be called.
   *
   * @param held Records as of `checkpoint` that need not be read from the store, in order of their prefixes.
   * @param isLate Asked before each step. True: give up.
   */
  closeWithStartupCache?(held: readonly HeldRange[], isLate: () => boolean): Promise<void>;
}

/** Receives a record whose value directly follows its key. The bytes are valid only during the call. */
export type PackedRecordSink = (bytes: Buffer, keyAt: number, valueAt: number, end: number) => void;

/** All records of a state in one file: see startup-cache.ts. */
export interface StartupCache {
  /** Checksum of all records, as `BlockPacker` computes it. */
  readonly checksum: number;
  /** In byte order of keys. Rejects if the file is corrupt. */
  read(add: PackedRecordSink): Promise<void>;
}

/** A startup cache as the source of a repair. Its state hash must still be verified. */
export interface StartupCacheCopy {
  /** Undefined if it is missing or corrupt. */
  readonly checkpoint: StateCheckpoint | undefined;
  /** As `StartupCache.read`, but the bytes of a block stay valid until `afterBlock` resolves. */
  read(add: PackedRecordSink, afterBlock: () => Promise<void>): Promise<void>;
}

export interface StateSnapshot {
  readonly checkpoint: StateCheckpoint;
  /** As StateStore.readAll. */
  read(batchMax: number): AsyncIterable<readonly StateChange[]>;
  close(): Promise<void>;
}

/** Builds a new state directory beside the active one from a received snapshot. */
export interface StagedState {
  add(changes: readonly StateChange[]): Promise<void>;
  /** Writes the checkpoint, closes and syncs every file and the directory: ready to be made active. */
  seal(checkpoint: StateCheckpoint, membership: MembershipRecord): Promise<void>;
  discard(): Promise<void>;
}

/** The state directories of one member and the pointer file that names the active one. */
export interface StateDirectory {
  /** The active store; replaced by `activate`. */
  readonly store: StateStore;
  /** The log base that the last installed snapshot demands; undefined where none was ever installed. */
  readonly installed: { readonly base: LogBase; readonly membership: MembershipRecord } | undefined;
  stage(): Promise<StagedState>;
  /** Renames the pointer to a sealed staged state, syncs the directory, opens it, removes the old one. */
  activate(staged: StagedState): Promise<StateStore>;
  /**
   * Reopens the active state, whose store rejects every call after a flush hit a full disk. May be retried if the disk
   * is still full.
   */
  reopen(): Promise<StateStore>;
  /** Replaces the active state with an empty one at index 0. Used to recover from corruption. */
  startOver(): Promise<StateStore>;
  close(): Promise<void>;
}

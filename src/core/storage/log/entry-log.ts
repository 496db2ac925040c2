import type { Membership } from '../../raft/membership.ts';
import type { Entry, LogBase } from './log-types.ts';
/** The membership as of a log index. */
export type MembershipRecord = Membership;

/** The result of opening the log. */
export interface RecoveredLog {
  readonly base: LogBase;
  readonly membership: MembershipRecord;
  /** Contiguous from base.index + 1; each hash verified against its predecessor. They may be evicted. */
  readonly entries: readonly Entry[];
  /** Greatest commit index that any intact frame carries, base.index <= commit <= last index. */
  readonly commit: number;
  /** A torn last write that was wiped; for the log line. */
  readonly torn: { readonly file: string; readonly offset: number; readonly pages: number } | undefined;
  /** Corruption that was repaired from a second copy; for the log line. */
  readonly repaired: string | undefined;
}

/**
 * The source of truth for every acknowledged write. Calls may overlap. One frame is written at a time, and appends that
 * arrive meanwhile are batched into the next.
 */
export interface EntryLog {
  /**
   * Appends entries (contiguous; the first may supersede from its index on) with the commit index known. Resolves when
   * they are durable. Rejects with StorageError: the log then rejects every later call.
   */
  append(entries: readonly Entry[], commit: number): Promise<void>;
  /**
   * Advances the commit index without appending. The next frame carries it, at the latest the one that seals an idle
   * log. Entries up to it may no longer be superseded.
   */
  noteCommit(commit: number): void;
  /**
   * Reads a prefix of the durable entries `first` to `last`, which must not be superseded meanwhile. It is empty only
   * if `first` has been compacted. Rejects with StorageError; the log stays usable.
   */
  read(first: number, last: number): Promise<readonly Entry[]>;
  /** Last index that is durable. */
  readonly durableIndex: number;
  /** Bytes of kept entries (what compaction would free at most). */
  readonly keptBytes: number;
  /**
   * Durably moves the checkpoint to `base`, which must be durable here and flushed to a synced state. Then removes the
   * segments with no entries after it. Does nothing unless base.index is above the current checkpoint.
   */
  compact(base: LogBase, membership: MembershipRecord): Promise<void>;
  /** After a snapshot was installed: drops all entries; the log restarts, durably, after `base`. */
  restart(base: LogBase, membership: MembershipRecord): Promise<void>;
  /** Writes what is queued, then closes. */
  close(): Promise<void>;
}

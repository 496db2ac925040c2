import type { EntryLog, MembershipRecord, RecoveredLog } from '../storage/log/entry-log.ts';
import type { DiskNote } from '../storage/disk/disk-note.ts';
import type { DiskSpace } from '../storage/disk/disk-space.ts';
import type { HardStateFile } from '../storage/log/hard-state.ts';
import type { IdentityFile } from '../storage/directory/directory-identity.ts';
import type { LogBase } from '../storage/log/log-types.ts';
import type { StoredState } from '../storage/state/state-rebuild.ts';
import type { StateDirectory } from '../storage/state/state-store.ts';

/** The facts about the flushed state that the log needs to check its own end. */
export interface FlushedState {
  /** Entries up to here were acknowledged, so a corrupt one is not just an interrupted write. */
  readonly index: number;
  readonly prefixHash: string;
  /** The state itself is lost. The index and hash give its last position, if that is known. */
  readonly isLost: boolean;
  /** The base of an installed snapshot. A log that ends before it restarts there. */
  readonly installed: { readonly base: LogBase; readonly membership: MembershipRecord } | undefined;
}

export interface LogOpening {
  readonly state: FlushedState;
  /** Whether other members have the entries that a corrupt log has lost. */
  readonly mayRepair: (membership: MembershipRecord) => boolean;
  /** A write has failed: the member must exit. */
  readonly onFailure: (error: unknown) => void;
}

export interface OpenedLog {
  readonly log: EntryLog;
  readonly recovered: RecoveredLog;
  /** Describes the corruption if acknowledged entries at the end may be missing. Undefined: the log is intact. */
  readonly corruption: string | undefined;
  /** Call it once the log has durably recovered all entries. */
  readonly endRepair: () => Promise<void>;
}

/** Dependencies of the consensus side. */
export type ConsensusStorage = Pick<ReplicaStorage, 'create' | 'openHardState' | 'readAhead' | 'openLog'>;

/** Dependencies of the serving side. */
export type ServingStorage = Pick<
  ReplicaStorage,
  'identity' | 'fence' | 'replaces' | 'awaitedMembers' | 'openState' | 'rebuildState' | 'space'
> & {
  /** Resolves when there is space to retry opening the state, or the member stops. If absent, the start fails. */
  readonly awaitSpace?: ((failures: number) => Promise<void>) | undefined;
};

/**
 * The durable parts of one member, opened in the order that recovery needs. The server uses the real disk, tests use
 * memory.
 */
export interface ReplicaStorage {
  readonly identity: IdentityFile;
  /** A marker file, present if this member's state differed from the majority's. */
  readonly fence: DiskNote;
  /** The cluster whose state this directory was restored from. */
  readonly replaces: Pick<DiskNote, 'read'>;
  /** The voters that must still join the cluster that was restored in this directory. */
  readonly awaitedMembers: Pick<DiskNote, 'clear' | 'read'>;
  readonly space: DiskSpace;
  /** Creates an empty log, hard state and state for a new cluster. Does nothing if they exist and are empty. */
  create(membership: MembershipRecord): Promise<void>;
  openHardState(): Promise<HardStateFile>;
  /** @param ifCorrupt Replaces a corrupt state by an empty one. Default: rejects, and changes nothing. */
  openState(ifCorrupt?: 'start-over'): Promise<StateDirectory>;
  /** Replaces a corrupt or outdated state by the content of its startup cache: see state-rebuild.ts. */
  rebuildState(stored: StoredState): Promise<boolean>;
  /** Reads the log for the `openLog` that follows, and changes nothing. Never rejects. */
  readAhead(): Promise<void>;
  /** Rejects with StorageError 'damaged' if no other member can repair the log. Then nothing was removed. */
  openLog(opening: LogOpening): Promise<OpenedLog>;
}

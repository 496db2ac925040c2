import type { TableChange, TableReader } from './tables/table.ts';
import type { ApplyOutcome, ChangeEvent, InstanceName, LostInstance } from './types.ts';

export interface TableSize {
  /** Number of records in watchable scopes. */
  readonly followed: number;
  /** Total size of all records, including their ids. */
  readonly bytes: number;
}

/** An auxiliary table and its recent changes, as applied. */
export interface TableHistory extends TableReader {
  /** Changes after this revision are available. */
  readonly floor: number;
  readonly size: TableSize;
  /** The scopes that have records, in no particular order. */
  scopes(): readonly string[];
  /** Whether an encoded command only frees space or hands over locks. */
  needsNoSpace(command: Uint8Array): boolean;
  /** Decodes a command for display. Throws InvariantError if it is malformed. */
  readCommand(command: Uint8Array): unknown;
  /** Bytes of records that an encoded command may move. */
  movedBytes(command: Uint8Array): number;
  /** The last revision that changed any watchable scope, or 0 if unknown. */
  readonly lastChangedAt: number;
  /** The last revision that has changed a scope; 0 where none is known. */
  changedAt(scope: string): number;
  /** Changes of one scope or of all in (from, to], in order. Requires from >= floor. Valid until the next change. */
  changes(scope: string | undefined, from: number, to: number): Iterable<TableChange>;
}

/** How far the state has applied the log. */
export interface StatePosition {
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** Sum of the elapsed times in all entries. Apply measures every duration on this clock. */
  readonly replicatedTimeMs: number;
}

/** The position at which a cluster was restored from a backup, or from the last member of another cluster. */
export interface Restored {
  readonly revision: number;
  readonly replicatedTimeMs: number;
}

/** A log entry as the state machine sees it. */
export interface AppliedEntry {
  readonly index: number;
  readonly term: number;
  readonly data: Uint8Array;
  /** Raises the feature level to this value. A lower value is ignored. */
  readonly featureLevel?: number;
}

/** The changed keys as of exactly one applied index; taken once per flush. */
export interface FrozenChanges {
  readonly position: StatePosition;
  readonly stateHash: string;
  /** Number of keys and bytes held until `releaseFrozen`. */
  readonly keys: number;
  readonly bytes: number;
  /** Keys with their new value, undefined for removed. */
  changes(): Iterable<{ readonly key: string; readonly value: Uint8Array | undefined }>;
}

export interface RecordPacker {
  /** Copies the value. True: the packer is full, and must be emptied before the next record. */
  add(key: string, value: Uint8Array): boolean;
}

/** All records whose keys begin with `prefix`. Use them before the next change. */
export interface HeldRange {
  readonly prefix: string;
  /** Adds them in byte order of keys, most of them as runs (record-run.ts), and yields whenever the packer is full. */
  pack(packer: RecordPacker): Iterable<void>;
}

export interface LeaseInfo {
  readonly leaseId: number;
  readonly epoch: number;
  readonly ttlMs: number;
  readonly ended: boolean;
  readonly instances: number;
}

export interface SessionInfo {
  readonly sessionId: number;
  readonly attachment: number;
  readonly lastSequence: number;
  readonly ttlMs: number;
  readonly instances: number;
  /** In key byte order, at most `lostPerSessionMax`. */
  readonly lost: readonly LostInstance[];
  /** Whether `lost` has overflowed. */
  readonly moreLost: boolean;
}

export interface ServiceName {
  readonly namespace: string;
  readonly service: string;
}

export interface ServiceSummary extends ServiceName {
  readonly instances: number;
  readonly modifyRevision: number;
}

export interface NamespaceSummary {
  readonly namespace: string;
  readonly services: number;
}

/**
 * The replicated registry. Pure and synchronous: equal entries give equal state, results and hash on every member.
 * Reads between two `apply` calls see exactly one revision.
 */
export interface Registry {
  readonly position: StatePosition;
  /** The cluster's feature level as of `position`: see domain/feature-levels.ts. */
  readonly featureLevel: number;
  /** Set if the cluster was restored from another cluster's state: see restored-state.ts. */
  readonly restored: Restored | undefined;
  /** Lease ids only increase. */
  readonly nextLeaseId: number;
  /** 32 hex digits over the whole state as of `position`. */
  stateHash(): string;
  /**
   * Applies the entry that follows `position.index`. Empty data changes only the position. Throws InvariantError, which
   * halts the member, if the bytes are not what this version writes.
   */
  apply(entry: AppliedEntry): ApplyOutcome;

  /**
   * Loading from a store: begin, add in key byte order, finish. Only on a new object. Adding throws StorageError
   * 'refused' where the state has a feature level that this build does not support, before it reads any further.
   *
   * @param knownHash The hash of the records, which is then not computed: the caller must check it in another way.
   */
  beginLoad(position: Pick<StatePosition, 'index' | 'term' | 'revision'>, knownHash?: string): void;
  /** Copies what it keeps of the value, so the caller may reuse that memory. */
  addLoaded(key: string, value: Uint8Array): void;
  /**
   * A much faster `addLoaded` for a contiguous record: key length (four bytes, big endian), key, value. With a known
   * hash it also accepts a run.
   */
  addPacked(bytes: Buffer, keyAt: number, valueAt: number, end: number): void;
  finishLoad(): { readonly stateHash: string };
  /** The key ranges that memory holds in their stored form, ordered by prefix: instances and their history. */
  heldRanges(): readonly HeldRange[];

  /** The changes since the last freeze. Release them when durable, before the next freeze. A failed flush is fatal. */
  freeze(): FrozenChanges;
  releaseFrozen(): void;
  /** The changes that the store may lack as of `position`. Unlike `freeze`, it changes nothing. */
  unflushed(): ReturnType<FrozenChanges['changes']>;
  /** Bytes of all keys and values that the state has on disk. */
  readonly storedBytes: number;
  /** Bytes of keys and values changed and not yet released. */
  readonly unflushedBytes: number;

  /** Encoded InstanceViews of one service in byte order of ids, from `afterId` (exclusive, '' = start). */
  views(
    namespace: string,
    service: string,
    afterId: string,
    countMax: number,
    bytesMax: number,
  ): { readonly views: readonly Uint8Array[]; readonly lastId: string; readonly more: boolean };
  /** The encoded InstanceView of one instance. */
  view(namespace: string, service: string, id: string): Uint8Array | undefined;
  incarnationOf(namespace: string, service: string, id: string): number | undefined;
  /** Whether the service has instances or still appears in the history. */
  isKnown(namespace: string, service: string): boolean;
  /** The services in the history, including empty ones. The state may change during iteration. */
  remembered(): Iterable<ServiceName>;
  services(
    namespace: string,
    prefix: string,
    afterService: string,
    countMax: number,
  ): { readonly services: readonly ServiceSummary[]; readonly more: boolean };
  /** Namespaces with instances, in byte order, that begin with `prefix` and come after `afterNamespace`. */
  namespaces(
    prefix: string,
    afterNamespace: string,
    countMax: number,
  ): { readonly namespaces: readonly NamespaceSummary[]; readonly more: boolean };
  lease(leaseId: number): LeaseInfo | undefined;
  /** The lease's first instances in byte order of keys. Empty if the lease does not exist. */
  leaseInstances(leaseId: number, countMax: number): readonly InstanceName[];
  /** The identity that opened the lease, or '' if it is unowned or does not exist. */
  leaseOwner(leaseId: number): string;
  /** The number of leases that an identity has opened. Anonymous callers own none. */
  leasesOf(owner: string): number;
  /** Live leases, ascending by id, those above `afterLeaseId`; at most `countMax`. Changes may come between calls. */
  liveLeases(afterLeaseId: number, countMax: number): readonly LeaseInfo[];
  /** Undefined if the session has ended. */
  session(sessionId: number): SessionInfo | undefined;
  /** The number of request ids whose results are stored. */
  readonly rememberedRequests: number;
  /** Ended leases that still hold instances (to be reaped). */
  endedLeases(): Iterable<LeaseInfo>;
  counts(): {
    readonly services: number;
    readonly instances: number;
    readonly leases: number;
    readonly sessions: number;
  };

  /** Returns an auxiliary table. Throws InvariantError if this build does not know it. */
  table(name: string): TableHistory;

  /** The oldest revision from which changes are still known: history holds (floor, position.revision]. */
  readonly historyFloor: number;
  /** Unix ms of the oldest change in the history; 0: not known. */
  readonly historyOldestTimeMs: number;
  /**
   * Changes in (from, to] of one service, or of a whole namespace where service is ''. Requires from >= historyFloor
   * and to <= position.revision. In order, whole revisions.
   */
  changes(namespace: string, service: string, from: number, to: number): Iterable<ChangeEvent>;
  /** A service's changes before a revision, newest first. Consume them before the next change. */
  latestChanges(namespace: string, service: string, before: number): Iterable<ChangeEvent>;
}

import type { Feature } from '../../../domain/feature-levels.ts';
import type { Shape } from '../../../base/encoding/record-shape.ts';
import type { Command, StateMachineLimits } from '../types.ts';

/**
 * Defines a kind of replicated record other than instances, and its commands. A table needs no code elsewhere:
 * TableStore handles the state hash, persistence and snapshots.
 */
export interface Table<Command, Result> {
  /** Its name on disk, a to z: never changed, and never used for another table. */
  readonly name: string;
  /** Encodes, decodes and validates commands. Commands and results are persisted: a new field needs a feature level. */
  readonly commands: Shape<Command>;
  /** Results hold only numbers and reasons. `api` builds the messages. */
  readonly results: Pick<Shape<Result>, 'write'>;
  /** Default: `tableIdLengthMax`. */
  readonly idLengthMax?: number;
  /** Number of changes retained for watchers. Default: `tableChangesMax`. */
  readonly changesMax?: number;
  /** Size limit of the retained changes, including old and new values. Default: no limit. */
  readonly changeBytesMax?: (limits: StateMachineLimits) => number;
  /** Whether a scope is watchable, so that its changes are retained. Default: true. */
  readonly isFollowed?: (scope: string) => boolean;
  /** Whether the ids of a scope are names with numbers: see numbered-ids.ts. Default: none are. */
  readonly isNumbered?: (scope: string) => boolean;
  /** Whether a command only frees space, and so is accepted however large the state is. Default: false. */
  onlyRemoves?(command: Command): boolean;
  /** Whether a command only hands over locks, and so is accepted however large the state is. Default: false. */
  passesLocks?(table: TableReader, command: Command): boolean;
  /** Maximum bytes of records that a command may move besides its own. Default: negligible. */
  movedBytes?(table: TableReader, command: Command): number;
  /** Runs on every member, so it must depend only on its arguments and change records only through `turn`. */
  apply(turn: TableTurn, command: Command): Result;
}

export interface TableRecord {
  readonly scope: string;
  readonly id: string;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modifyRevision: number;
}

/** A record is identified by a scope, which is the unit of watching, and an id within it. */
export interface TableReader {
  get(scope: string, id: string): TableRecord | undefined;
  /** Yields records in byte order of ids, or by name and number. Do not modify the table while iterating. */
  records(scope: string, afterId?: string): Iterable<TableRecord>;
  /** Yields one name's records in a scope with numbered ids. Do not modify the table while iterating. */
  numbers(scope: string, name: string): Iterable<TableRecord>;
  count(scope: string): number;
}

/** Yields records by id prefix, in byte order. Not for numbered ids. Do not modify the table while iterating. */
export function* recordsWith(
  table: TableReader,
  scope: string,
  prefix: string,
  afterId = '',
): Generator<TableRecord, void, undefined> {
  const exact = afterId < prefix ? table.get(scope, prefix) : undefined;
  if (exact !== undefined) yield exact;
  for (const record of table.records(scope, afterId < prefix ? prefix : afterId)) {
    if (!record.id.startsWith(prefix)) return;
    yield record;
  }
}

/** The application of one command to a table. */
export interface TableTurn extends TableReader {
  readonly limits: StateMachineLimits;
  /** Unix ms on the leader's clock, for display only. */
  readonly wallMs: number;
  readonly term: number;
  /** The clock of every duration: see StatePosition. */
  readonly replicatedMs: number;
  /** Sender, origin and reason. Not part of the table's command, since a retry may come from elsewhere. */
  readonly author: Pick<Command, 'actor' | 'origin' | 'reason'>;
  /** Whether the cluster's feature level enables this feature. */
  allows(feature: Feature): boolean;
  /** Whether the lease exists and has not ended, so that records may belong to it. */
  isLeaseLive(leaseId: number): boolean;
  /** Returns the revision, which all changes of one command share. */
  put(scope: string, id: string, value: Uint8Array, cause: string): number;
  /** The record must exist. */
  remove(scope: string, id: string, cause: string): number;
}

/** Only the table and its readers know what `before` and `after` mean. */
export interface TableChange {
  readonly table: string;
  readonly scope: string;
  readonly id: string;
  readonly revision: number;
  readonly before: Uint8Array | undefined;
  readonly after: Uint8Array | undefined;
  readonly cause: string;
}

import type { Feature } from '../../../base/feature-levels.ts';
import type { Shape } from '../../../base/encoding/record-shape.ts';
import type { Command, StateMachineBounds } from '../types.ts';

/**
 * One kind of replicated record beside the instances, and what may be done to it. Its records, their changes and its
 * commands need no code elsewhere: TableStore keeps them, in the state hash, on disk and in snapshots.
 */
export interface Table<Command, Result> {
  /** Its name on disk, a to z: never changed, and never used for another table. */
  readonly name: string;
  /** One description serves write, read and check. Both are in the log: a new field needs a feature level. */
  readonly commands: Shape<Command>;
  /** Numbers and reasons; `api` makes the text. */
  readonly results: Pick<Shape<Result>, 'write'>;
  /** Changes that are remembered, for those who follow the table. Default: as many as the bounds allow. */
  readonly changesMax?: number;
  /** The same in bytes, with the values before and after. Default: no limit. */
  readonly changeBytesMax?: number;
  /** Whether changes of a scope are remembered at all. Default: all are. */
  readonly isFollowed?: (scope: string) => boolean;
  /** Whether the ids of a scope are names with numbers: see numbered-ids.ts. Default: none are. */
  readonly isNumbered?: (scope: string) => boolean;
  /** Whether a command makes room, and is taken however large the state is. Default: none is. */
  onlyRemoves?(command: Command): boolean;
  /** Bytes of records that a command may move beyond its own, at the most. Default: hardly any. */
  movedBytes?(table: TableReader, command: Command): number;
  /** Changes records by `turn` alone, and knows nothing but its arguments: it runs on every member. */
  apply(turn: TableTurn, command: Command): Result;
}

export interface TableRecord {
  readonly scope: string;
  readonly id: string;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modifyRevision: number;
}

/** Records are named by a scope, which readers follow as a whole, and an id within it. */
export interface TableReader {
  get(scope: string, id: string): TableRecord | undefined;
  /** In byte order of ids; of numbered ones, by name and number. Not to be changed meanwhile. */
  records(scope: string, afterId?: string): Iterable<TableRecord>;
  /** All numbers of one name, in a scope with numbered ids. Not to be changed meanwhile. */
  numbers(scope: string, name: string): Iterable<TableRecord>;
  /** Records of a scope. */
  count(scope: string): number;
}

/** Those whose ids begin with a prefix, in byte order. Not of numbered ids, and not to be changed meanwhile. */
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
  readonly bounds: StateMachineBounds;
  /** Unix milliseconds by the leader's clock: shown, decides nothing. */
  readonly wallMs: number;
  readonly term: number;
  /** The clock of every duration: see StatePosition. */
  readonly replicatedMs: number;
  /** Who has sent the command, from where and why. Not part of the command: a repeat may come from elsewhere. */
  readonly author: Pick<Command, 'actor' | 'origin' | 'reason'>;
  /** Whether the feature level of the cluster has come so far. */
  allows(feature: Feature): boolean;
  /** Whether records may still belong to this lease: it is there, and has not ended. */
  isLeaseLive(leaseId: number): boolean;
  /** Returns the revision, which all changes of one command share. */
  put(scope: string, id: string, value: Uint8Array, cause: string): number;
  /** Removes a record that is there. */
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

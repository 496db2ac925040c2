import { assert, must } from '../../../base/assert.ts';
import type { Feature } from '../../../domain/feature-levels.ts';
import { bytes, encoded, fields, flag, type Shape, text, varint } from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import type { TableSize } from '../interfaces.ts';
import { recordBytesMax, tableChangeKey, tableIdLengthMax, tableRecordKey } from '../keys.ts';
import { idOfSortKey, sortKeyOf, sortKeysOf } from './numbered-ids.ts';
import type { PersistedRecords } from '../persistence/persisted-records.ts';
import { RecordQueue } from '../collections/record-queue.ts';
import { SortedStrings } from '../collections/sorted-strings.ts';
import type { Table, TableChange, TableReader, TableRecord, TableTurn } from './table.ts';
import type { StateMachineLimits } from '../types.ts';

/** Maximum number of old changes trimmed per new change. */
const forgottenMax = 2;
const nothing = new Uint8Array(0);

type Stored = Omit<TableRecord, 'scope' | 'id'>;
/** The stored form of every table record: its revisions and the table's own value. */
export const recordShape = fields<Stored>({ createRevision: varint, modifyRevision: varint, value: bytes });

/** `hadValue` and `hasValue` tell an absent value from an empty one. */
interface StoredChange {
  readonly revision: number;
  readonly scope: string;
  readonly id: string;
  readonly cause: string;
  readonly hadValue: boolean;
  readonly before: Uint8Array;
  readonly hasValue: boolean;
  readonly after: Uint8Array;
}
const changeShape = fields<StoredChange>({
  revision: varint,
  scope: text,
  id: text,
  cause: text,
  hadValue: flag,
  before: bytes,
  hasValue: flag,
  after: bytes,
});

/** The context that tables get from the entry being applied. */
export interface TableEntry {
  readonly wallMs: number;
  readonly term: number;
  readonly replicatedMs: number;
  readonly author: TableTurn['author'];
  allows(feature: Feature): boolean;
  isLeaseLive(leaseId: number): boolean;
  /** The last revision so far. */
  readonly revision: number;
  /** Reports how many records the current command changed, in a revision of its own. */
  changeRecords(changes: number): void;
}

/** One command's changes. They are committed only if all of them fit into one revision. */
interface Draft {
  readonly revision: number;
  /** Previous values of the changed records, by scope and id. */
  readonly before: Map<string, Pick<TableRecord, 'scope' | 'id'> & { readonly stored: Uint8Array | undefined }>;
  /** Changes for the table's watchers. */
  readonly followed: { readonly scope: string; readonly change: Uint8Array }[];
  changes: number;
  isTooLarge: boolean;
}

/**
 * A form for long-lived bytes that takes the same memory after a write, a read or a load. Short values are Latin-1
 * strings, because a short typed array takes several times its content and grows when it is first read.
 */
type CompactBytes = string | Uint8Array;

const stringBytesMax = 128;

/** The records of all tables of a state, and their last changes. */
export class TableStore {
  readonly #tables: ReadonlyMap<string, StoredTable>;

  constructor(tables: readonly Table<unknown, unknown>[], limits: StateMachineLimits, records: PersistedRecords) {
    this.#tables = new Map(tables.map((table) => [table.name, new StoredTable(table, limits, records)]));
    assert(this.#tables.size === tables.length, 'two tables of one name');
  }

  /**
   * Applies an encoded command. Throws InvariantError for what the table cannot read.
   *
   * @returns The encoded result; undefined: one revision cannot hold the changes, and nothing has changed.
   */
  apply(name: string, command: Uint8Array, entry: TableEntry): Uint8Array | undefined {
    return this.of(name).apply(command, entry);
  }

  /** Raises the history floor before a load, since revisions that readers saw in another cluster do not apply. */
  forgetBefore(revision: number): void {
    for (const table of this.#tables.values()) table.forgetBefore(revision);
  }

  /** Throws InvariantError for an unknown table. Feature levels keep its commands from reaching this build. */
  of(name: string): StoredTable {
    return must(this.#tables.get(name), `table ${name}`);
  }
}

/** One table with its records in memory. */
export class StoredTable implements TableReader {
  readonly #table: Table<unknown, unknown>;
  readonly #limits: StateMachineLimits;
  readonly #records: PersistedRecords;
  /** By scope: the records by their sort key. */
  readonly #scopes = new Map<string, SortedStrings<CompactBytes>>();
  #changes = new RecordQueue(0);
  #floor = 0;
  #floorMin = 0;
  readonly #changedAt = new Map<string, number>();
  #lastChangedAt = 0;
  #followed = 0;
  #bytes = 0;

  constructor(table: Table<unknown, unknown>, limits: StateMachineLimits, records: PersistedRecords) {
    this.#table = table;
    this.#limits = limits;
    this.#records = records;
  }

  /** Changes after this revision are available. */
  get floor(): number {
    return this.#floor > this.#floorMin ? this.#floor : this.#floorMin;
  }

  forgetBefore(revision: number): void {
    this.#floorMin = revision;
  }

  get size(): TableSize {
    return { followed: this.#followed, bytes: this.#bytes };
  }

  get lastChangedAt(): number {
    return this.#lastChangedAt;
  }

  /** The last revision that has changed a scope; 0 where none is known. */
  changedAt(scope: string): number {
    return this.#changedAt.get(scope) ?? 0;
  }

  apply(command: Uint8Array, entry: TableEntry): Uint8Array | undefined {
    const draft = newDraft(entry.revision + 1);
    const result = this.#table.apply(this.#turn(draft, entry), this.#decoded(command));
    if (draft.isTooLarge || draft.followed.length > this.#limits.eventsPerRevisionMax) {
      for (const { id, scope, stored } of draft.before.values()) this.#set(scope, id, stored);
      return undefined;
    }
    if (draft.changes > 0) {
      entry.changeRecords(draft.changes);
      this.#keep(draft);
    }
    return encoded(this.#table.results, result);
  }

  /** Makes a few small changes in the revision that a command on instances has opened. */
  amend(entry: TableEntry, change: (turn: TableTurn) => void): void {
    const draft = newDraft(entry.revision);
    change(this.#turn(draft, entry));
    this.#keep(draft);
  }

  /** Forgets the oldest changes until the others fit their limit in bytes. */
  trimChanges(): void {
    const bytesMax = this.#table.changeBytesMax?.(this.#limits) ?? Infinity;
    while (this.#changes.bytes > bytesMax && this.#changes.count > 1) this.#forget();
  }

  needsNoSpace(encodedCommand: Uint8Array): boolean {
    const command = this.#decoded(encodedCommand);
    return this.#table.onlyRemoves?.(command) === true || this.#table.passesLocks?.(this, command) === true;
  }

  readCommand(command: Uint8Array): unknown {
    return this.#decoded(command);
  }

  movedBytes(command: Uint8Array): number {
    return command.length + (this.#table.movedBytes?.(this, this.#decoded(command)) ?? 0);
  }

  get(scope: string, id: string): TableRecord | undefined {
    const stored = this.#stored(scope, id);
    return stored === undefined ? undefined : recordOf(scope, id, stored);
  }

  *records(scope: string, afterId = ''): Generator<TableRecord, void, undefined> {
    const found = this.#scopes.get(scope);
    if (found === undefined) return;
    const isNumbered = this.#isNumbered(scope);
    for (const [key, stored] of found.entriesFrom(isNumbered ? sortKeyOf(afterId) : afterId, false)) {
      yield recordOf(scope, isNumbered ? idOfSortKey(key) : key, stored);
    }
  }

  *numbers(scope: string, name: string): Generator<TableRecord, void, undefined> {
    assert(this.#isNumbered(scope), () => `numbers in ${scope}`);
    const start = sortKeysOf(name);
    for (const [key, stored] of this.#scopes.get(scope)?.entriesFrom(start, false) ?? []) {
      if (!key.startsWith(start)) return;
      yield recordOf(scope, idOfSortKey(key), stored);
    }
  }

  *changes(scope: string | undefined, from: number, to: number): Generator<TableChange, void, undefined> {
    assert(from >= this.floor, () => `changes after ${from} requested, but the history begins after ${this.floor}`);
    for (let at = this.#firstAfter(from); at < this.#changes.next; at += 1) {
      const { before, after, hadValue, hasValue, ...change } = decoded(changeShape, this.#changes.get(at));
      if (change.revision > to) return;
      if (scope !== undefined && change.scope !== scope) continue;
      const values = { before: hadValue ? before : undefined, after: hasValue ? after : undefined };
      yield { table: this.#table.name, ...change, ...values };
    }
  }

  loadRecord(scope: string, id: string, value: Uint8Array, revisionMax: number): void {
    assert(decoded(recordShape, value).modifyRevision <= revisionMax, 'record from the future');
    this.#set(scope, id, new Uint8Array(value));
  }

  /** Call in sequence order. */
  loadChange(sequence: number, value: Uint8Array, revisionMax: number): void {
    const { revision, scope } = decoded(changeShape, value);
    assert(revision <= revisionMax, 'change from the future');
    if (this.#changes.count === 0) {
      this.#changes = new RecordQueue(sequence);
      // The revision may have lost its first changes.
      this.#floor = sequence === 0 ? 0 : revision;
    }
    assert(sequence === this.#changes.next, () => `change ${sequence} loaded, ${this.#changes.next} expected`);
    this.#changedAt.set(scope, revision);
    this.#lastChangedAt = revision;
    this.#changes.push(value);
  }

  scopes(): readonly string[] {
    return [...this.#scopes.keys()];
  }

  count(scope: string): number {
    return this.#scopes.get(scope)?.size ?? 0;
  }

  #turn(draft: Draft, entry: TableEntry): TableTurn {
    return {
      limits: this.#limits,
      wallMs: entry.wallMs,
      term: entry.term,
      replicatedMs: entry.replicatedMs,
      author: entry.author,
      allows: (feature) => entry.allows(feature),
      isLeaseLive: (leaseId) => entry.isLeaseLive(leaseId),
      get: (scope, id) => this.get(scope, id),
      records: (scope, afterId) => this.records(scope, afterId),
      numbers: (scope, name) => this.numbers(scope, name),
      count: (scope) => this.count(scope),
      put: (scope, id, value, cause) => this.#change(draft, { scope, id, value, cause }),
      remove: (scope, id, cause) => this.#change(draft, { scope, id, value: undefined, cause }),
    };
  }

  #decoded(command: Uint8Array): unknown {
    const { commands, name } = this.#table;
    return decodeStrictly(`command of ${name}`, command, (reader) => commands.read(reader));
  }

  #change(
    draft: Draft,
    { scope, id, value, cause }: { scope: string; id: string; value: Uint8Array | undefined; cause: string },
  ): number {
    const before = this.get(scope, id);
    assert(value !== undefined || before !== undefined, 'removal of an absent record');
    const { revision } = draft;
    const key = `${scope}/${id}`;
    if (!draft.before.has(key)) draft.before.set(key, { scope, id, stored: this.#stored(scope, id) });
    const createRevision = before?.createRevision ?? revision;
    const after = value && encoded(recordShape, { createRevision, modifyRevision: revision, value });
    this.#set(scope, id, after);
    draft.changes += 1;
    const { idLengthMax = tableIdLengthMax } = this.#table;
    if (id.length > idLengthMax || (after?.length ?? 0) > recordBytesMax) draft.isTooLarge = true;
    if (!this.#isFollowed(scope)) return revision;
    const change = encoded(changeShape, {
      revision,
      scope,
      id,
      cause,
      hadValue: before !== undefined,
      before: before?.value ?? nothing,
      hasValue: value !== undefined,
      after: value ?? nothing,
    });
    draft.followed.push({ scope, change });
    if (change.length > recordBytesMax) draft.isTooLarge = true;
    return revision;
  }

  /** Commits a draft to the state. */
  #keep({ before, followed, revision }: Draft): void {
    for (const { id, scope, stored } of before.values()) {
      const after = this.#stored(scope, id);
      if (stored === undefined && after === undefined) continue;
      this.#records.changed(tableRecordKey(this.#table.name, scope, id), stored, after);
    }
    for (const { change, scope } of followed) this.#remember(revision, scope, change);
  }

  #stored(scope: string, id: string): Uint8Array | undefined {
    const stored = this.#scopes.get(scope)?.payloadOf(this.#isNumbered(scope) ? sortKeyOf(id) : id);
    return stored === undefined ? undefined : expand(stored);
  }

  #set(scope: string, id: string, value: Uint8Array | undefined): void {
    const key = this.#isNumbered(scope) ? sortKeyOf(id) : id;
    let found = this.#scopes.get(scope);
    const before = found?.payloadOf(key);
    this.#bytes += sizeOf(id, value) - sizeOf(id, before);
    if (this.#isFollowed(scope)) this.#followed += Number(value !== undefined) - Number(before !== undefined);
    if (value !== undefined) {
      if (found === undefined) {
        found = new SortedStrings();
        this.#scopes.set(scope, found);
      }
      found.add(key, compact(value));
      return;
    }
    if (found === undefined) return;
    found.delete(key);
    if (found.size === 0) this.#scopes.delete(scope);
  }

  #isFollowed(scope: string): boolean {
    return this.#table.isFollowed?.(scope) !== false;
  }

  #isNumbered(scope: string): boolean {
    return this.#table.isNumbered?.(scope) === true;
  }

  #remember(revision: number, scope: string, change: Uint8Array): void {
    const { changesMax = this.#limits.tableChangesMax } = this.#table;
    const key = tableChangeKey(this.#table.name, this.#changes.next);
    this.#records.changed(key, undefined, this.#changes.push(change));
    this.#changedAt.set(scope, revision);
    this.#lastChangedAt = revision;
    for (let left = forgottenMax; left > 0 && this.#changes.count > changesMax; left -= 1) this.#forget();
    this.trimChanges();
  }

  #forget(): void {
    const sequence = this.#changes.first;
    const value = this.#changes.get(sequence);
    const { revision, scope } = decoded(changeShape, value);
    this.#records.forgotten(tableChangeKey(this.#table.name, sequence), value);
    this.#changes.shift();
    this.#floor = revision;
    if (this.#changedAt.get(scope) === revision) this.#changedAt.delete(scope);
  }

  /** Sequence of the first change after a revision. */
  #firstAfter(revision: number): number {
    let low = this.#changes.first;
    let high = this.#changes.next;
    while (low < high) {
      const middle = low + ((high - low) >>> 1);
      if (decoded(changeShape, this.#changes.get(middle)).revision > revision) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

function newDraft(revision: number): Draft {
  return { revision, before: new Map(), followed: [], changes: 0, isTooLarge: false };
}

function recordOf(scope: string, id: string, stored: CompactBytes): TableRecord {
  return { scope, id, ...decoded(recordShape, expand(stored)) };
}

function sizeOf(id: string, value: CompactBytes | undefined): number {
  return value === undefined ? 0 : id.length + value.length;
}

/** Extracts the table's own value from a stored record. */
export function putValueOf(value: Uint8Array): Uint8Array {
  return decoded(recordShape, value).value;
}

function decoded<T>(shape: Shape<T>, value: Uint8Array): T {
  return decodeStrictly('record of a table', value, (reader) => shape.read(reader));
}

/** @param bytes May be kept, so it must not be a part of a larger buffer, such as Node's pool. */
function compact(bytes: Uint8Array): CompactBytes {
  return bytes.length > stringBytesMax ? bytes : Buffer.from(bytes).toString('latin1');
}

/** The caller must not change the result. */
function expand(value: CompactBytes): Uint8Array {
  return typeof value === 'string' ? Buffer.from(value, 'latin1') : value;
}

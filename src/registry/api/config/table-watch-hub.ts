import type { Access } from '../../auth/access.ts';
import type { GuardedMethod } from '../../auth/permissions.ts';
import { type Clock, nextTurn } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { quotaKeyOf, type SharedQuota, type Quotas } from '../../../domain/limits/shared-quota.ts';
import {
  recordsWith,
  type TableChange,
  type TableReader,
  type TableRecord,
} from '../../../core/state-machine/tables/table.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { changeOrTimeout, type FollowedReplica } from '../change-or-timeout.ts';
import { isForeignCluster } from '../clusters.ts';
import { readHeader, untilFresh } from '../fresh-state.ts';
import type { Caller, Header } from '../types.ts';

export interface TableWatchParts {
  readonly replica: FollowedReplica;
  readonly clock: Clock;
  readonly quotas: Quotas;
  readonly access: Access;
}

/** The watched part of a table, and how its records become entries. */
export interface WatchedTable<Entry> {
  readonly table: string;
  /** Must be a scope with non-numeric ids and a change history. */
  readonly scope: string;
  /** The prefix of the watched ids. */
  readonly prefix: string;
  /** The name of the records in error messages. */
  readonly noun: string;
  /** The caller needs permission to call `method` on `target`. */
  readonly method: GuardedMethod;
  readonly target: string;
  /** Both return undefined to send nothing. */
  readonly fromRecord: (record: TableRecord, table: TableReader) => Entry | undefined;
  readonly fromChange: (change: TableChange, table: TableReader) => Entry | undefined;
  /** An entry combines several current records, so a batch is consistent only at the current revision. */
  readonly isDerived?: boolean;
  /** Whether there is nothing yet that may replace what a client has from another cluster. Default: never. */
  readonly isUnwritten?: (table: TableReader) => boolean;
  /** An upper bound on an entry's size in a response. */
  readonly bytesOf: (entry: Entry) => number;
}

/** The resume point of a watch. */
export interface ResumedWatch {
  /** 0: a new watch. */
  readonly resumeRevision: number;
  readonly clusterId: string;
}

export interface TableBatch<Entry> {
  readonly kind: 'snapshot' | 'delta' | 'reset' | 'progress';
  readonly header: Header;
  readonly toRevision: number;
  readonly entries: readonly Entry[];
  readonly more: boolean;
}

/** The interval of progress notifications on an idle watch. */
const progressMs = 5_000;
const { configWatchAgeMsMax, configWatchesMax, configWatchPartBytesMax } = apiLimits;

/** The watches of one table on this member. */
export class TableWatchHub {
  readonly #parts: TableWatchParts;
  readonly #quota: SharedQuota;

  constructor(parts: TableWatchParts) {
    this.#parts = parts;
    this.#quota = parts.quotas.create('config_watches', configWatchesMax);
  }

  /**
   * The records, and then each change, in order. Nothing is read ahead: a slow reader holds one message, and gets a
   * reset if it falls behind the retained history.
   */
  async *open<Entry>(
    watched: WatchedTable<Entry>,
    { clusterId, resumeRevision }: ResumedWatch,
    caller: Caller,
    signal: AbortSignal,
  ): AsyncGenerator<TableBatch<Entry>, void> {
    const { access, replica } = this.#parts;
    const { method, noun, target } = watched;
    const full = (): RollcallError =>
      overloaded(`this member has ${configWatchesMax} watches of ${noun}, the maximum; try another member`);
    // An evicted watch ends at its next change or progress message.
    const evicted = new AbortController();
    const holding = this.#quota.acquire(quotaKeyOf(caller), () => evicted.abort(full()));
    if (holding === undefined) throw full();
    const records = new WatchedRecords(this.#parts, watched);
    try {
      await untilFresh(replica, { consistency: 'linearizable', minRevision: 0 });
      access.check(method, caller, () => [target]);
      const isForeign = isForeignCluster(replica, clusterId);
      const assertCurrent = (isDue: boolean): void => {
        replica.assertServing();
        evicted.signal.throwIfAborted();
        if (isDue && replica.ageMs() > configWatchAgeMsMax) throw cutOff();
      };
      // The client may have the last copy. Progress at its own position lets it keep that, also at another member.
      for (let isDue = true; isForeign && records.isUnwritten(); isDue = await records.changeOrTime(signal)) {
        if (signal.aborted) return;
        assertCurrent(isDue);
        if (!isDue) continue;
        const { header, ...progress } = records.batch('progress', []);
        yield { ...progress, header: { ...header, clusterId, revision: resumeRevision }, toRevision: resumeRevision };
      }
      const isKnown =
        resumeRevision > 0 &&
        !isForeign &&
        resumeRevision <= replica.state.position.revision &&
        // The caller may not have seen everything before.
        resumeRevision >= access.withdrawnAt;
      if (isKnown) records.revision = resumeRevision;
      else yield* records.all(resumeRevision === 0 ? 'snapshot' : 'reset');
      for (let isDue = isKnown; !signal.aborted; isDue = await records.changeOrTime(signal)) {
        assertCurrent(isDue);
        const changes = records.changes();
        const isTorn = watched.isDerived === true && records.revision < replica.state.position.revision;
        if (changes === 'forgotten' || isTorn) yield* records.all('reset');
        else if (changes.length > 0) yield records.batch('delta', changes);
        else if (isDue) yield records.batch('progress', []);
      }
    } finally {
      records.close();
      holding.release();
    }
  }
}

/** The records of one watch, as of `revision`. */
class WatchedRecords<Entry> {
  revision = 0;
  readonly #parts: TableWatchParts;
  readonly #watched: WatchedTable<Entry>;
  #sentMs = 0;
  /** Ends the last wait. While it lasts, the feed knows that the scope is unchanged, however much else changes. */
  #waiting = new AbortController();

  constructor(parts: TableWatchParts, watched: WatchedTable<Entry>) {
    this.#parts = parts;
    this.#watched = watched;
  }

  /** Advances to the current revision without reading the changes. */
  isUnwritten(): boolean {
    const { state } = this.#parts.replica;
    this.#waiting.abort();
    this.revision = state.position.revision;
    return this.#watched.isUnwritten?.(state.table(this.#watched.table)) === true;
  }

  /** Yields all records, one part per turn. Each part starts with any changes to the records already sent. */
  async *all(kind: 'snapshot' | 'reset'): AsyncGenerator<TableBatch<Entry>, void> {
    const { bytesOf, fromRecord, isDerived = false, noun, prefix, scope, table } = this.#watched;
    this.revision = this.#parts.replica.state.position.revision;
    for (let lastId = '', more = true; more;) {
      const entries = this.changes(isDerived ? undefined : lastId);
      if (entries === 'forgotten') {
        throw overloaded(`the ${noun} change faster than you read them; watch fewer, or read faster`);
      }
      const { state } = this.#parts.replica;
      more = this.revision < state.position.revision;
      let bytes = 0;
      for (const record of more ? [] : recordsWith(state.table(table), scope, prefix, lastId)) {
        more = bytes > configWatchPartBytesMax;
        if (more) break;
        const entry = fromRecord(record, state.table(table));
        if (entry === undefined) continue;
        bytes += bytesOf(entry);
        entries.push(entry);
        lastId = record.id;
      }
      yield this.batch(kind, entries, more);
      if (more) await nextTurn(this.#parts.clock);
    }
  }

  /**
   * Returns the changes since `revision` and advances it: as many whole revisions as fit in a message.
   *
   * @param lastId Omits changes to higher ids. Default: omits none.
   */
  changes(lastId?: string): Entry[] | 'forgotten' {
    const { feed, state } = this.#parts.replica;
    const { prefix, scope, table } = this.#watched;
    const known = feed.after(this.revision, table, scope);
    this.#waiting.abort();
    if (known === 'forgotten') return 'forgotten';
    const entries: Entry[] = [];
    let bytes = 0;
    for (const change of known) {
      if (bytes > configWatchPartBytesMax && change.revision > this.revision) return entries;
      this.revision = change.revision;
      if (!change.id.startsWith(prefix)) continue;
      const entry = this.#watched.fromChange(change, state.table(table));
      if (entry === undefined) continue;
      bytes += this.#watched.bytesOf(entry);
      if (lastId === undefined || change.id <= lastId) entries.push(entry);
    }
    this.revision = state.position.revision;
    return entries;
  }

  batch(kind: TableBatch<Entry>['kind'], entries: readonly Entry[], more: boolean = false): TableBatch<Entry> {
    this.#sentMs = this.#parts.clock.monotonicMs();
    return { kind, header: readHeader(this.#parts.replica, 'stale'), toRevision: this.revision, entries, more };
  }

  /** Resolves when records may have changed, when a progress message is due (then true), and when it is aborted. */
  async changeOrTime(signal: AbortSignal): Promise<boolean> {
    this.#waiting = new AbortController();
    const { scope, table } = this.#watched;
    const unchangedTo = await changeOrTimeout(this.#parts.replica, this.#parts.clock, {
      table,
      scope,
      revision: this.revision,
      ms: Math.max(0, this.#sentMs + progressMs - this.#parts.clock.monotonicMs()),
      signal,
      noted: this.#waiting.signal,
    });
    this.revision = unchangedTo ?? this.revision;
    return unchangedTo === undefined;
  }

  close(): void {
    this.#waiting.abort();
  }
}

function cutOff(): RollcallError {
  const message = 'this member has lost contact with the leader, and may have missed changes; try another member';
  return new RollcallError('NO_LEADER', message, { retryAfterMs: 500 });
}

function overloaded(message: string): RollcallError {
  return new RollcallError('OVERLOADED', message, { retryAfterMs: 1_000 });
}

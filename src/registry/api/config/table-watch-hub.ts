import type { Access } from '../../auth/access.ts';
import type { GuardedMethod } from '../../auth/permissions.ts';
import { type Clock, nextTurn } from '../../../base/clock.ts';
import { RollcallError } from '../../../base/errors.ts';
import { quotaKeyOf, Quotas, type SharedQuota } from '../../../base/limits/shared-quota.ts';
import {
  recordsWith,
  type TableChange,
  type TableReader,
  type TableRecord,
} from '../../../core/state-machine/tables/table.ts';
import { apiBounds } from '../../../base/limits/bounds.ts';
import { changeOrTime, type FollowedReplica } from '../change-or-time.ts';
import { isOfAnother } from '../clusters.ts';
import { readHeader, untilFresh } from '../fresh-state.ts';
import type { Caller, Header } from '../types.ts';

export interface TableWatchParts {
  readonly replica: FollowedReplica;
  readonly clock: Clock;
  /** Default: its quotas are in no metrics. */
  readonly quotas?: Quotas | undefined;
  /** Default: everybody may do everything. */
  readonly access?: Access | undefined;
}

/** What is watched of a table, and how it is told. */
export interface WatchedTable<Entry> {
  readonly table: string;
  /** Its ids have no numbers, and its changes are remembered. */
  readonly scope: string;
  /** Of the ids that are covered. */
  readonly prefix: string;
  /** What people call the records. */
  readonly noun: string;
  /** The right to call the method for the target. */
  readonly method: GuardedMethod;
  readonly target: string;
  readonly fromRecord: (record: TableRecord) => Entry;
  readonly fromChange: (change: TableChange, table: TableReader) => Entry;
  /** What an entry takes in an answer, at most. */
  readonly bytesOf: (entry: Entry) => number;
}

/** Where a watch goes on. */
export interface ResumedWatch {
  /** 0: it begins. */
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

/** How often a quiet watch says that it has missed nothing. */
const progressMs = 5_000;
const { configWatchAgeMsMax, configWatchesMax, configWatchPartBytesMax } = apiBounds;

/** The watches of one table on this member. */
export class TableWatchHub {
  readonly #parts: TableWatchParts;
  readonly #quota: SharedQuota;

  constructor(parts: TableWatchParts) {
    this.#parts = parts;
    this.#quota = (parts.quotas ?? new Quotas()).create('config_watches', configWatchesMax);
  }

  /**
   * The records, and then each change, in order. Nothing is read ahead: a slow reader holds one message, and gets a
   * reset if it falls behind what is remembered.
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
      overloaded(`this member has ${configWatchesMax} watches of ${noun}, the maximum; ask another`);
    // An evicted watch ends at its next change or progress message.
    const evicted = new AbortController();
    const holding = this.#quota.acquire(quotaKeyOf(caller), () => evicted.abort(full()));
    if (holding === undefined) throw full();
    const records = new WatchedRecords(this.#parts, watched);
    try {
      await untilFresh(replica, { consistency: 'linearizable', minRevision: 0 });
      access?.check(method, caller, () => [target]);
      const isKnown =
        resumeRevision > 0 &&
        !isOfAnother(replica, clusterId) &&
        resumeRevision <= replica.state.position.revision &&
        // The caller may not have seen everything before.
        resumeRevision >= (access?.withdrawnAt ?? 0);
      if (isKnown) records.revision = resumeRevision;
      else yield* records.all(resumeRevision === 0 ? 'snapshot' : 'reset');
      for (let isDue = isKnown; !signal.aborted; isDue = await records.changeOrTime(signal)) {
        replica.assertServing();
        evicted.signal.throwIfAborted();
        if (isDue && replica.ageMs() > configWatchAgeMsMax) throw cutOff();
        const changes = records.changes();
        if (changes === 'forgotten') yield* records.all('reset');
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
  /** Ends the last wait. The feed knows for those who wait that nothing has changed, however much else has. */
  #waiting = new AbortController();

  constructor(parts: TableWatchParts, watched: WatchedTable<Entry>) {
    this.#parts = parts;
    this.#watched = watched;
  }

  /** Every record, in parts of one turn each. A part begins with what has changed since in the parts before it. */
  async *all(kind: 'snapshot' | 'reset'): AsyncGenerator<TableBatch<Entry>, void> {
    const { bytesOf, fromRecord, noun, prefix, scope, table } = this.#watched;
    this.revision = this.#parts.replica.state.position.revision;
    for (let lastId = '', more = true; more; ) {
      const entries = this.changes(lastId);
      if (entries === 'forgotten') {
        throw overloaded(`the ${noun} change faster than you read them; watch fewer, or read faster`);
      }
      const { state } = this.#parts.replica;
      more = this.revision < state.position.revision;
      let bytes = 0;
      for (const record of more ? [] : recordsWith(state.table(table), scope, prefix, lastId)) {
        more = bytes > configWatchPartBytesMax;
        if (more) break;
        const entry = fromRecord(record);
        bytes += bytesOf(entry);
        entries.push(entry);
        lastId = record.id;
      }
      yield this.batch(kind, entries, more);
      if (more) await nextTurn(this.#parts.clock);
    }
  }

  /**
   * What has changed since `revision`, which rises to the end of it: whole revisions, as many as fit a message.
   *
   * @param lastId Changes behind it are left out. Default: none are.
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
    const unchangedTo = await changeOrTime(this.#parts.replica, this.#parts.clock, {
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
  const message = 'this member has heard no leader for a while, and may have missed changes; ask another';
  return new RollcallError('NO_LEADER', message, { retryAfterMs: 500 });
}

function overloaded(message: string): RollcallError {
  return new RollcallError('OVERLOADED', message, { retryAfterMs: 1_000 });
}

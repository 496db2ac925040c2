import { assert, must } from '../../base/assert.ts';
import type { DueEntry } from '../../base/due-wheel.ts';
import type { Uint64 } from '../../base/encoding/wire-writer.ts';
import type { BacklogBudget } from './backlog-budget.ts';
import type { ChangeLog, LogUser } from './change-log.ts';
import type { CatchUpBatch, BatchHolder } from './catch-up-batch.ts';
import type { DeltaBatch } from './delta-batch.ts';
import type { StreamOpener, WatchSpec, WatchStream } from './types.ts';
import type { WatchGroup, WatchIndex } from './watch-index.ts';

/**
 * 'snapshot': the watch gets all instances. 'catch-up': it gets the changes after `coveredTo`, from the history or
 * coalesced. 'live': it gets the changes of each turn. 'ended': at most its ENDED batch is left to send.
 */
export type WatchPhase = 'snapshot' | 'catch-up' | 'live' | 'ended';

/** The stream of a watch, as the watch and the hub use it. */
export interface WatchOwner extends Pick<WatchStream, 'fail'> {
  readonly opener: StreamOpener;
  /** The watch has something to send. The stream only records it. */
  watchReady(watch: HubWatch): void;
  /** Passes the changes of a turn to a live watch. Watches share the batches. */
  deliver(watch: HubWatch, batches: readonly DeltaBatch[], nowMs: number): void;
  /** A progress mark is due. Returns false if the watch has ended. */
  mark(watch: HubWatch): boolean;
}

/** The queue is compacted only after this many slots at its front have been consumed. */
const emptyPlacesMax = 64;

/** The position of one watch, and the batches that wait for the sink of its stream. */
export class HubWatch implements BatchHolder, DueEntry, LogUser {
  readonly spec: WatchSpec;
  /** A copy of `spec.watchId`. Reading it there is slow, since the specs have different hidden classes in V8. */
  readonly id: Uint64;
  readonly group: WatchGroup<HubWatch>;
  readonly owner: WatchOwner;
  readonly progressIntervalMs: number;
  phase: WatchPhase;
  /** 'reset': the snapshot replaces what the client has. */
  snapshotKind: 'snapshot' | 'reset';
  /** Its first snapshot follows a read barrier. */
  isFresh: boolean;
  /** `to` of the last batch that was sent or queued, so `from` of the next one. */
  sentTo: number;
  /** All changes up to here are sent or queued, or do not concern the watch. Invariant: sentTo <= coveredTo. */
  coveredTo: number;
  /** `to` of the last batch that was sent completely. */
  takenTo: number;
  /** The client has acknowledged all changes up to here; 0: none. */
  ackedTo: number;
  /** A client need not acknowledge at all. */
  hasAcked = false;

  catchUp: CatchUpBatch | undefined = undefined;
  partsTaken = 0;
  catchUpTo = 0;
  takenMs = 0;
  /** Why the batch that was being sent is lost. */
  lost: string | undefined = undefined;

  log: ChangeLog | undefined = undefined;
  neededFrom = 0;
  /** Batches were dropped because the client did not read. Ends when the watch is live again. */
  behind = false;
  /** `noted` of its change log at `coveredTo`. */
  logMark = 0;

  sentMs = 0;
  slot: number | undefined = undefined;

  readonly #backlogBudget: BacklogBudget;
  /** The slots before `#first` are empty, since no budget counts a sent batch. */
  #queue: (DeltaBatch | undefined)[] = [];
  /** The index of the first batch in the queue. */
  #first = 0;
  /** `from` of the first batch. Each later one begins at `to` of the one before. */
  #firstFrom = 0;
  /** Parts of the first batch that are sent. */
  #partsSent = 0;
  #ending: Uint8Array | undefined;

  constructor(spec: WatchSpec, owner: WatchOwner, index: WatchIndex<HubWatch>, backlogBudget: BacklogBudget) {
    this.spec = spec;
    this.id = spec.watchId;
    this.progressIntervalMs = spec.progressIntervalMs;
    this.phase = spec.resumeRevision === 0 ? 'snapshot' : 'catch-up';
    this.snapshotKind = spec.replaces === true ? 'reset' : 'snapshot';
    this.isFresh = spec.linearizable && spec.resumeRevision === 0;
    this.sentTo = spec.resumeRevision;
    this.coveredTo = spec.resumeRevision;
    this.takenTo = spec.resumeRevision;
    this.ackedTo = spec.resumeRevision;
    this.owner = owner;
    this.#backlogBudget = backlogBudget;
    this.group = index.join(this, spec, spec.matcher);
  }

  batchReady(): void {
    this.owner.watchReady(this);
  }

  batchLost(message: string): void {
    this.lost = message;
    this.owner.watchReady(this);
  }

  /** See WatchProgress. @param served Live watches have all changes up to this revision. */
  acknowledged(served: number): number {
    const isCurrent = this.phase === 'live' && !this.queued && this.ackedTo >= this.takenTo;
    return isCurrent ? served : this.ackedTo;
  }

  /** When a progress mark is due if nothing else is sent before. */
  get dueMs(): number {
    return this.sentMs + this.progressIntervalMs;
  }

  get queued(): boolean {
    return this.#first < this.#queue.length || this.#ending !== undefined;
  }

  /** Whether the queue holds a batch that has not started sending. */
  get hasUnbegun(): boolean {
    return this.#queue.length - this.#first > (this.#partsSent > 0 ? 1 : 0);
  }

  /** Queues the rest of a batch that begins at `from`. Returns its bytes. */
  enqueue(batch: DeltaBatch, from: number, partsSent = 0): number {
    const isFirst = this.#first === this.#queue.length;
    assert(
      partsSent < batch.parts && (partsSent === 0 || isFirst),
      'cannot queue a batch with these parts already sent',
    );
    if (isFirst) {
      this.#firstFrom = from;
      this.#partsSent = partsSent;
    }
    this.#queue.push(batch);
    this.#backlogBudget.take(batch);
    return restBytes(batch, partsSent);
  }

  /** Queues the last response. */
  enqueueEnding(ended: Uint8Array): void {
    assert(!this.queued, 'ENDED batch queued while other batches wait');
    this.#ending = ended;
  }

  /** Returns the next queued response, and the bytes that were counted for it. */
  dequeue(): { readonly response: Uint8Array; readonly bytes: number } {
    const ending = this.#ending;
    if (ending !== undefined) {
      this.#ending = undefined;
      return { response: ending, bytes: ending.length };
    }
    const batch = must(this.#queue[this.#first], 'queued batch');
    const response = batch.response(this.#partsSent, this.id, this.#firstFrom);
    const bytes = batch.partBytes(this.#partsSent);
    this.#partsSent++;
    // A partly sent batch must be completed. Only what follows it can be replaced.
    this.neededFrom = Math.max(this.neededFrom, batch.to);
    if (this.#partsSent === batch.parts) {
      this.takenTo = batch.to;
      this.#firstFrom = batch.to;
      this.#partsSent = 0;
      this.#queue[this.#first++] = undefined;
      this.#backlogBudget.giveBack(batch);
      this.#tidy();
    }
    return { response, bytes };
  }

  /** Drops the batches that have not started sending and rewinds the watch to before them. Returns their size. */
  dropUnbegun(): number {
    let at = this.#first;
    let from = this.#firstFrom;
    if (this.#partsSent > 0) from = must(this.#queue[at++], 'begun batch').to;
    const dropped = this.#queue.splice(at) as DeltaBatch[];
    let bytes = 0;
    for (const batch of dropped) {
      this.#backlogBudget.giveBack(batch);
      bytes += batch.bytes;
    }
    if (dropped.length > 0) {
      this.sentTo = from;
      // Nothing relevant changed between these two revisions.
      this.coveredTo = Math.max(from, this.neededFrom);
    }
    return bytes;
  }

  /** Drops everything, including the rest of a partly sent batch: only an ENDED batch may follow. Returns the bytes. */
  dropAll(): number {
    const begun = this.#partsSent > 0 ? this.#queue[this.#first] : undefined;
    let bytes = begun === undefined ? 0 : restBytes(begun, this.#partsSent);
    for (const batch of this.#queue.slice(this.#first) as DeltaBatch[]) {
      this.#backlogBudget.giveBack(batch);
      if (batch !== begun) bytes += batch.bytes;
    }
    bytes += this.#ending?.length ?? 0;
    this.#queue = [];
    this.#first = this.#partsSent = 0;
    this.#ending = undefined;
    return bytes;
  }

  #tidy(): void {
    if (this.#first < emptyPlacesMax && this.#first < this.#queue.length) return;
    if (this.#first * 2 < this.#queue.length) return;
    this.#queue = this.#queue.slice(this.#first);
    this.#first = 0;
  }
}

function restBytes(batch: DeltaBatch, partsSent: number): number {
  let bytes = 0;
  for (let part = partsSent; part < batch.parts; part++) bytes += batch.partBytes(part);
  return bytes;
}

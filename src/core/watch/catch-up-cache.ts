import { assert } from '../../base/assert.ts';
import { type FreeMemory, limitWithin } from '../../domain/limits/memory-limits.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import type { ChangeEvent } from '../state-machine/types.ts';
import { envelopeBytesMax } from './batch-encoder.ts';
import type { WatchHubLimits } from './watch-limits.ts';
import type { ChangeLog } from './change-log.ts';
import type { BatchHolder, InstanceReader, BatchSubject } from './catch-up-batch.ts';
import { CatchUpBatch } from './catch-up-batch.ts';
import { ChangesReader, SnapshotReader } from './instance-readers.ts';
import { classifyEvent } from './classify-event.ts';
import { ScopeMap } from './scope.ts';
import type { TurnBudget } from './turn-budget.ts';

/** The cost of an empty read, in bytes of work. */
const readWorkBytes = 1_024;
const noBatches: readonly CatchUpBatch[] = [];

/** The cache's view of the hub. */
export interface CacheSource {
  /** Another object after the state was replaced. */
  state(): Registry;
  /** The hub has processed all changes up to this revision. */
  served(): number;
  nowMs(): number;
  readonly memory: FreeMemory | undefined;
}

/**
 * Makes and shares the batches with which watches catch up: snapshots, and coalesced changes for slow readers. Watches
 * with the same subject share a batch. A batch is a copy, so slow readers can take one revision part by part while the
 * state changes.
 *
 * The cache shares a snapshot until something in it changes. It shares coalesced changes for `changesReuseMs`, or
 * longer when memory is short: their readers then continue with the newer changes.
 *
 * `snapshotBytesMax` limits the memory of all batches. At the limit, the cache first drops batches without readers,
 * then those whose readers have stalled for `snapshotStallMs`. If that is not enough, the watches that wait for the new
 * batch get `batchLost`.
 */
export class CatchUpCache {
  readonly #source: CacheSource;
  readonly #work: TurnBudget;
  readonly #limits: WatchHubLimits;
  readonly #partBytesMax: number;
  readonly #chunkBytesMax: number;
  /** The newest batch of each key, complete or not. Least recently used first. */
  readonly #newest = new Map<string, CatchUpBatch>();
  /** All batches in memory, including outdated ones that are still being sent. */
  readonly #alive = new Set<CatchUpBatch>();
  readonly #making = new Set<CatchUpBatch>();
  /** Batches that must learn of changes: incomplete ones, and current snapshots. */
  readonly #listening = new ScopeMap<CatchUpBatch>();
  /** Complete batches of changes without readers. */
  readonly #idleChanges = new Set<CatchUpBatch>();
  /** Total size of the batches in `#alive`. */
  #bytes = 0;
  /** Total size of complete batches without readers. */
  #cachedBytes = 0;

  constructor(source: CacheSource, work: TurnBudget, limits: WatchHubLimits) {
    this.#source = source;
    this.#work = work;
    this.#limits = limits;
    this.#partBytesMax = Math.min(limits.catchUpPartBytesMax, limits.partBytesMax) - envelopeBytesMax;
    this.#chunkBytesMax = Math.ceil(limits.turnWorkBytesMax / 8);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Returns a complete snapshot of the state as applied now. The holder must release it. Returns undefined while the
   * snapshot is made; then the cache calls `batchReady` or `batchLost`, perhaps before this method returns.
   */
  snapshot(subject: BatchSubject, holder: BatchHolder): CatchUpBatch | undefined {
    const key = `all ${subject.key}`;
    const newest = this.#newest.get(key);
    if (newest?.complete === true && !this.#isCurrent(newest)) this.#outdate(newest);
    const batch = this.#newest.get(key) ?? this.#add(key, subject, new SnapshotReader(subject));
    return this.#acquire(batch, holder);
  }

  /** Like `snapshot`, for the changes after `holder.coveredTo`. The log must contain all of them. */
  changes(subject: BatchSubject, holder: BatchHolder, log: ChangeLog): CatchUpBatch | undefined {
    const key = `changes ${subject.key}`;
    const { coveredTo } = holder;
    assert(log.since <= coveredTo, () => `changes after ${coveredTo}, but the log begins after ${log.since}`);
    const newest = this.#newest.get(key);
    if (newest !== undefined && !this.#isUseful(newest, coveredTo)) this.#outdate(newest);
    const batch = this.#newest.get(key) ?? this.#add(key, subject, new ChangesReader(subject, log, coveredTo));
    return this.#acquire(batch, holder);
  }

  /** Releases the batch that the holder has or waits for, if any. */
  release(holder: BatchHolder): void {
    const { catchUp: batch } = holder;
    if (batch === undefined) return;
    holder.catchUp = undefined;
    const held = batch.holders.delete(holder);
    batch.waiting.delete(holder);
    if (batch.holders.size > 0 || batch.waiting.size > 0) return;
    if (held) this.#cachedBytes += batch.bytes;
    if (!batch.complete || this.#newest.get(batch.key) !== batch) {
      this.#drop(batch);
      return;
    }
    if (batch.reader.kind === 'changes') this.#idleChanges.add(batch);
    this.#trimCache();
  }

  /** The batches that must learn of a change of this service: pass it to `touched`. */
  listening(namespace: string, service: string): readonly CatchUpBatch[] {
    return this.#listening.size === 0 ? noBatches : this.#listening.of(namespace, service);
  }

  get isListening(): boolean {
    return this.#listening.size > 0;
  }

  touched(batch: CatchUpBatch, event: ChangeEvent): void {
    if (!batch.complete) {
      if (batch.begun) batch.fix(event);
    } else if (this.#newest.get(batch.key) === batch && classifyEvent(event, batch.subject.matcher) !== undefined) {
      this.#outdate(batch);
    }
  }

  /** Called after the changes of a turn. Completes the batches that have read everything. */
  applied(): void {
    for (const batch of this.#making) {
      // The batch was waiting for the hub to process this turn.
      if (!batch.begun) this.#work.wake();
      this.#finish(batch);
    }
    for (const batch of this.#idleChanges) if (!this.#isFresh(batch)) this.#drop(batch);
  }

  /** The state was replaced. Incomplete batches start again; complete ones are still sent to their readers. */
  replaced(): void {
    for (const batch of new Set([...this.#newest.values(), ...this.#making])) {
      const waiting = takeWaiting(batch);
      this.#outdate(batch);
      for (const holder of waiting) holder.batchReady();
    }
  }

  /** Continues with incomplete batches until the work of this turn is spent. */
  work(): void {
    for (const batch of this.#making) {
      if (this.#work.done) return;
      this.#make(batch);
    }
  }

  #add(key: string, subject: BatchSubject, reader: InstanceReader): CatchUpBatch {
    const batch = new CatchUpBatch(key, subject, reader, this.#partBytesMax);
    this.#newest.set(key, batch);
    this.#alive.add(batch);
    this.#making.add(batch);
    this.#listening.add(subject, batch);
    this.#bytes += batch.bytes;
    return batch;
  }

  #acquire(batch: CatchUpBatch, holder: BatchHolder): CatchUpBatch | undefined {
    assert(holder.catchUp === undefined, 'a second catch-up for one reader');
    if (!batch.complete) {
      batch.waiting.add(holder);
      holder.catchUp = batch;
      this.#make(batch);
      // If `#make` has completed the batch, the holder already has it.
      return batch.complete ? batch : undefined;
    }
    // Moves it to the end: most recently used.
    this.#newest.delete(batch.key);
    this.#newest.set(batch.key, batch);
    this.#hold(batch, holder);
    return batch;
  }

  /** Nothing in the snapshot has changed, and the hub has processed everything that is applied. */
  #isCurrent(batch: CatchUpBatch): boolean {
    const { revision } = this.#source.state().position;
    return batch.revision === revision || this.#source.served() === revision;
  }

  /** Whether the batch helps a watch that has the changes up to `coveredTo`, or can be extended to. */
  #isUseful(batch: CatchUpBatch, coveredTo: number): boolean {
    if (batch.complete) {
      // Above half of the memory limit, reuse the existing batch: it still moves its reader forward.
      const isPressed = this.#bytes + batch.bytes > this.#limits.snapshotBytesMax / 2;
      return batch.reader.from <= coveredTo && coveredTo < batch.revision && (isPressed || this.#isFresh(batch));
    }
    if (!batch.begun && batch.reader instanceof ChangesReader) batch.reader.include(coveredTo);
    return batch.reader.from <= coveredTo;
  }

  #isFresh(batch: CatchUpBatch): boolean {
    return this.#source.nowMs() - batch.finishedMs <= this.#limits.changesReuseMs;
  }

  #make(batch: CatchUpBatch): void {
    if (!batch.begun && !this.#begin(batch)) return;
    while (!batch.reader.done && !this.#work.done) {
      const before = batch.bytes;
      this.#work.spend(readWorkBytes + batch.reader.read(this.#source.state(), batch, this.#chunkBytesMax));
      const added = batch.bytes - before;
      const bytesMax = limitWithin(this.#source.memory, this.#limits.snapshotBytesMax, this.#bytes, added);
      this.#bytes += added;
      if (!this.#shrinkTo(bytesMax)) {
        this.#lose(batch, bytesMax);
        return;
      }
    }
    this.#finish(batch);
  }

  /** False: the batch must wait, or cannot be made. */
  #begin(batch: CatchUpBatch): boolean {
    const { revision } = this.#source.state().position;
    // The log lacks changes that the hub has not processed yet.
    if (batch.reader.kind === 'changes' && this.#source.served() !== revision) return false;
    const before = batch.bytes;
    if (!batch.reader.begin()) {
      const waiting = takeWaiting(batch);
      this.#drop(batch);
      for (const holder of waiting) holder.batchReady();
      return false;
    }
    batch.begin(revision);
    this.#bytes += batch.bytes - before;
    return true;
  }

  #finish(batch: CatchUpBatch): void {
    if (batch.complete || !batch.begun || !batch.reader.done) return;
    const { revision } = this.#source.state().position;
    // The hub must first process what was applied since the first read: the batch needs these changes.
    if (revision !== batch.startRevision && this.#source.served() !== revision) return;
    const before = batch.bytes;
    batch.finish(revision, this.#source.nowMs());
    this.#bytes += batch.bytes - before;
    this.#cachedBytes += batch.bytes;
    this.#making.delete(batch);
    if (batch.reader.kind === 'changes' || this.#newest.get(batch.key) !== batch)
      this.#listening.delete(batch.subject, batch);
    // The waiting watches now hold the batch. Even if it is outdated when it is sent, it shows exactly one revision.
    for (const holder of takeWaiting(batch)) {
      this.#hold(batch, holder);
      holder.batchReady();
    }
  }

  #hold(batch: CatchUpBatch, holder: BatchHolder): void {
    if (isCached(batch)) this.#cachedBytes -= batch.bytes;
    this.#idleChanges.delete(batch);
    batch.holders.add(holder);
    holder.catchUp = batch;
    // A current snapshot also shows the present revision.
    holder.catchUpTo = batch.reader.kind === 'all' ? this.#source.state().position.revision : batch.revision;
    holder.takenMs = this.#source.nowMs();
  }

  #shrinkTo(bytesMax: number): boolean {
    if (this.#bytes <= bytesMax) return true;
    for (const batch of this.#newest.values()) if (isCached(batch)) this.#drop(batch);
    if (this.#bytes <= bytesMax) return true;
    const stalledSinceMs = this.#source.nowMs() - this.#limits.snapshotStallMs;
    for (const batch of this.#alive) {
      if (this.#bytes <= bytesMax) return true;
      for (const holder of batch.holders) {
        if (holder.takenMs > stalledSinceMs) continue;
        this.release(holder);
        if (holder.partsTaken === 0) holder.batchReady();
        else
          holder.batchLost(`the batch was not read for ${this.#limits.snapshotStallMs} ms and its memory was needed`);
      }
    }
    return this.#bytes <= bytesMax;
  }

  #lose(batch: CatchUpBatch, bytesMax: number): void {
    const waiting = takeWaiting(batch);
    this.#drop(batch);
    const message = `snapshots and missed changes take more than ${bytesMax} bytes on this member`;
    for (const holder of waiting) holder.batchLost(`${message}; try again later, or watch services one by one`);
  }

  /** Current readers still get it in full; new readers get a new one. */
  #outdate(batch: CatchUpBatch): void {
    if (this.#newest.get(batch.key) === batch) this.#newest.delete(batch.key);
    if (batch.complete) this.#listening.delete(batch.subject, batch);
    if (batch.holders.size === 0 && batch.waiting.size === 0) this.#drop(batch);
  }

  #drop(batch: CatchUpBatch): void {
    assert(batch.holders.size === 0 && batch.waiting.size === 0, () => `batch ${batch.key} dropped while in use`);
    if (this.#newest.get(batch.key) === batch) this.#newest.delete(batch.key);
    if (!this.#alive.delete(batch)) return;
    this.#making.delete(batch);
    this.#listening.delete(batch.subject, batch);
    this.#idleChanges.delete(batch);
    this.#bytes -= batch.bytes;
    if (batch.complete) this.#cachedBytes -= batch.bytes;
  }

  #trimCache(): void {
    for (const batch of this.#newest.values()) {
      if (this.#cachedBytes <= this.#limits.snapshotCacheBytesMax) return;
      if (isCached(batch)) this.#drop(batch);
    }
  }
}

/** Removes and returns the watches that wait for the batch. */
function takeWaiting(batch: CatchUpBatch): BatchHolder[] {
  const waiting = [...batch.waiting];
  batch.waiting.clear();
  for (const holder of waiting) holder.catchUp = undefined;
  return waiting;
}

/** Complete and without readers. */
function isCached(batch: CatchUpBatch): boolean {
  return batch.complete && batch.holders.size === 0;
}

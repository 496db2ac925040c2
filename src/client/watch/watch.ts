import { setMaxListeners } from 'node:events';
import type { Clock, Timer } from '../../base/clock.ts';
import { rollcall } from '../../gen/rollcall.js';
import { applyBatch, BatchQueue } from './batch-queue.ts';
import { callListener } from '../call-listener.ts';
import { ClientError, tellsMore } from '../client-error.ts';
import { defaultNamespace, fromEvent, fromHeader, toConsistency, toFilter } from '../convert.ts';
import { clientLimits } from '../limits.ts';
import type { Instance, WatchBatch, WatchEvent, WatchOptions } from '../types.ts';

const kinds = rollcall.v1.WatchBatchKind;

/**
 * What a watch needs from its stream.
 * @internal
 */
export interface WatchFeed {
  /** Send nothing more. */
  remove(watch: Watch): void;
  /** Start again at the watch's `resumeRevision`. */
  restart(watch: Watch): void;
  /** There may be more to acknowledge: call `takeAck`. */
  applied(watch: Watch): void;
}

/**
 * The outcome of handling a response: accepted, the watch ended, or the watch must be recreated.
 * @internal
 */
export type Accepted = 'taken' | 'ended' | ClientError;

type Waiter = {
  readonly resolve: (result: IteratorResult<WatchBatch, undefined>) => void;
  readonly reject: (error: ClientError) => void;
};

/**
 * One watch, read by one `for await` loop. Every batch is delivered once and in order, even if the stream breaks and
 * another member continues it. A slow reader gets a `reset` instead of the steps that it missed, and so does the reader
 * of a cluster that was replaced by a new one. Ending the loop closes the watch. `next()` rejects once with ClientError
 * if the watch cannot continue.
 */
export class Watch implements AsyncIterableIterator<WatchBatch> {
  /**
   * If set, a watch that is past its `ackLimit` restarts with a reset instead of resuming, because a member counts the
   * resume point as acknowledged.
   * @internal
   */
  keepsAckLimit = false;
  readonly #options: WatchOptions;
  readonly #feed: WatchFeed;
  readonly #queue: BatchQueue;
  /** The instances as of the last delivered batch. */
  readonly #instances = new Map<string, Instance>();
  #deliveredTo: number;
  /** The reader has applied everything up to here: it has requested the next batch. */
  #appliedTo = 0;
  #ackedTo = 0;
  #hasAcked = false;
  #ackLimit = Number.POSITIVE_INFINITY;
  /** The end of the first batch on this stream: a lower revision says nothing about this stream. */
  #streamFrom = Number.POSITIVE_INFINITY;
  /** The end of the last complete batch; lower revisions are never accepted again. */
  #receivedTo: number;
  /** Where the stream continues: `#receivedTo`, or 0 if the watch must start again. */
  #resumeFrom: number;
  /** The clusters of `#receivedTo` and `#deliveredTo`; '' until the first batch. */
  #clusterId: string;
  #deliveredClusterId: string;
  /** The parts of an incomplete batch. */
  #parts: WatchEvent[] = [];
  /** After the first batch, a further snapshot is delivered as a reset. */
  #anyBatch = false;
  #waiter: Waiter | undefined;
  #failure: ClientError | undefined;
  #ended = false;
  #firstBatchTimer: Timer | undefined;
  readonly #close = (): void => this.close();
  #lastTrouble: ClientError | undefined;

  /**
   * For the client only: use RollcallClient.watch.
   * @internal
   */
  constructor(options: WatchOptions, feed: WatchFeed, clock: Clock) {
    this.#options = options;
    this.#feed = feed;
    this.#receivedTo = this.#resumeFrom = this.#deliveredTo = options.since ?? 0;
    this.#clusterId = this.#deliveredClusterId = options.clusterId ?? '';
    this.#queue = new BatchQueue(this.#receivedTo);
    const { firstBatchTimeoutMs, signal } = options;
    if (signal !== undefined) setMaxListeners(0, signal);
    signal?.addEventListener('abort', this.#close);
    // Deferred, because the watch has not been added to the feed yet.
    if (signal?.aborted === true) queueMicrotask(this.#close);
    if (firstBatchTimeoutMs !== undefined) {
      this.#firstBatchTimer = clock.setTimer(firstBatchTimeoutMs, () => this.#firstBatchLate(firstBatchTimeoutMs));
    }
  }

  /**
   * The instances as of `revision`, by `service/id`. With `since`, only those that have changed after it, until the
   * first reset.
   */
  get instances(): ReadonlyMap<string, Instance> {
    return this.#instances;
  }

  /**
   * Everything up to here was delivered: `to` of the last batch, or later if the member has reported since that nothing
   * else has changed. Pass it as `since` to continue in another process.
   */
  get revision(): number {
    return this.#deliveredTo;
  }

  /** The cluster that `revision` belongs to; before the first batch, the one given with `since`. */
  get clusterId(): string {
    return this.#deliveredClusterId;
  }

  /** Ends the watch and its reader. Drops batches that were not read. */
  close(): void {
    this.#end(undefined);
  }

  /** Waits for the next batch. A `for await` loop calls this. */
  next(): Promise<IteratorResult<WatchBatch, undefined>> {
    this.#readerIsDone();
    const batch = this.#deliver();
    if (batch !== undefined) return Promise.resolve({ done: false, value: batch });
    if (this.#failure !== undefined) {
      const failure = this.#failure;
      this.#failure = undefined;
      return Promise.reject(failure);
    }
    if (this.#ended) return Promise.resolve({ done: true, value: undefined });
    if (this.#waiter !== undefined) {
      return Promise.reject(new ClientError('FAILED_PRECONDITION', 'TOO_MANY', 'a watch has one reader at a time'));
    }
    return new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject };
    });
  }

  /** Closes the watch. Leaving a `for await` loop calls this. */
  return(): Promise<IteratorResult<WatchBatch, undefined>> {
    this.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /**
   * For the stream: the revision to acknowledge now, if it is new.
   * @internal
   */
  takeAck(): number | undefined {
    const revision = Math.min(this.#appliedTo, this.#ackLimit);
    const isNew = revision > this.#ackedTo && revision >= this.#streamFrom;
    // A 0 tells the member to expect acknowledgements, so that it notices if none follows.
    if (!isNew && (this.#hasAcked || !this.keepsAckLimit || this.#streamFrom === Infinity)) return undefined;
    this.#hasAcked = true;
    if (isNew) this.#ackedTo = revision;
    return isNew ? revision : 0;
  }

  /**
   * For a reader that applies batches in the background: no later revision is acknowledged.
   * @internal
   */
  get ackLimit(): number {
    return this.#ackLimit;
  }

  /** @internal */
  set ackLimit(revision: number) {
    this.#ackLimit = revision;
    if (!this.#ended) this.#feed.applied(this);
  }

  /**
   * `next` would resolve at once.
   * @internal
   */
  get hasQueued(): boolean {
    return this.#queue.size > 0;
  }

  /** @internal */
  get hasFilter(): boolean {
    return this.#options.filter !== undefined;
  }

  /**
   * For the stream: true until the first batch, so that an error may be this watch's fault.
   * @internal
   */
  get unconfirmed(): boolean {
    return !this.#anyBatch;
  }

  /**
   * For the stream: the watch continues after a revision, and gets nothing until something changes.
   * @internal
   */
  get isResumed(): boolean {
    return this.#resumeFrom > 0;
  }

  /**
   * For the stream: how long the member may be silent.
   * @internal
   */
  get quietMs(): number {
    return this.#options.progressIntervalMs ?? clientLimits.progressIntervalMs;
  }

  /**
   * For the stream: the request for a member. An incomplete batch will be sent again.
   * @internal
   */
  createMessage(watchId: number): rollcall.v1.WatchCreate.$Properties {
    this.#parts = [];
    this.#streamFrom = Number.POSITIVE_INFINITY;
    this.#appliedTo = this.#ackedTo = 0;
    this.#hasAcked = false;
    if (this.keepsAckLimit && this.#ackLimit < this.#resumeFrom) this.#resumeFrom = 0;
    const { namespace, service, servicePrefix, filter, consistency, once, obeysRoutes, cluster, fallback } =
      this.#options;
    return {
      watchId,
      namespace: namespace ?? defaultNamespace,
      service: service ?? '',
      servicePrefix: servicePrefix ?? '',
      filter: toFilter(filter) ?? null,
      resumeRevision: this.#resumeFrom,
      clusterId: this.#clusterId,
      consistency: toConsistency(consistency),
      once: once ?? false,
      ...(obeysRoutes === true && { obeysRoutes }),
      ...(cluster !== undefined && { cluster }),
      ...(fallback === true && { fallback }),
      progressIntervalMs: this.quietMs,
    };
  }

  /**
   * For the stream: one response of `address`.
   * @internal
   */
  accept(response: rollcall.v1.WatchResponse, address: string): Accepted {
    if (this.#ended) return 'ended';
    if (response.kind === kinds.WATCH_BATCH_KIND_ENDED) return this.#acceptEnd(response, address);
    const kind = this.#kindOf(response);
    const broken = kind === undefined ? `a batch of kind ${response.kind}` : this.#violation(kind, response);
    if (kind === undefined || broken !== undefined) return ClientError.badAnswer(address, broken ?? '');
    for (const message of response.events) {
      const event = fromEvent(message);
      if (event === undefined) return ClientError.badAnswer(address, `an event of kind ${message.kind}`);
      // Older members ignore the field, and send their own instances.
      if (event.kind === 'put' && this.#options.cluster && !event.instance.elsewhere) {
        this.fail(ClientError.invalidField('cluster', `is set, and ${address} sends its own instances; name a remote`));
        return 'ended';
      }
      this.#parts.push(event);
    }
    if (response.more) return 'taken';
    const events = this.#parts;
    this.#parts = [];
    const header = fromHeader(response.header);
    if (this.#isOfAnother(header.clusterId)) this.#deliveredTo = this.#appliedTo = this.#ackedTo = 0;
    this.#clusterId = header.clusterId || this.#clusterId;
    this.#receivedTo = this.#resumeFrom = response.toRevision;
    this.#streamFrom = Math.min(this.#streamFrom, response.toRevision);
    this.#take({
      kind,
      from: response.fromRevision,
      to: response.toRevision,
      events,
      header,
      coalesced: response.coalesced,
      ...(response.hasFallbacks && { hasFallbacks: true }),
    });
    return 'taken';
  }

  /**
   * For the stream: it broke or moved, and will create the watch again.
   * @internal
   */
  interrupted(error: ClientError): void {
    this.#parts = [];
    if (tellsMore(error, this.#lastTrouble)) this.#lastTrouble = error;
    callListener(() => this.#options.onInterrupted?.(error));
  }

  /**
   * For the stream: the watch cannot continue. The reader gets the queued batches, then the error.
   * @internal
   */
  fail(error: ClientError): void {
    this.#end(error);
  }

  #acceptEnd(response: rollcall.v1.WatchResponse, address: string): Accepted {
    const { errorReason, errorMessage } = response;
    if (errorReason !== '') return ClientError.ofReason(address, errorReason, errorMessage);
    if (this.#options.once !== true) return ClientError.badAnswer(address, 'the end of a watch that goes on');
    this.#finish();
    return 'ended';
  }

  #kindOf(response: rollcall.v1.WatchResponse): WatchBatch['kind'] | undefined {
    const { kind } = response;
    if (kind === kinds.WATCH_BATCH_KIND_SNAPSHOT || kind === kinds.WATCH_BATCH_KIND_RESET) {
      return this.#anyBatch || (this.#options.since ?? 0) > 0 ? 'reset' : 'snapshot';
    }
    if (kind === kinds.WATCH_BATCH_KIND_DELTA) return 'delta';
    return kind === kinds.WATCH_BATCH_KIND_PROGRESS ? 'progress' : undefined;
  }

  /** Returns the response's protocol violation, if any. Accepting it could lose or duplicate changes. */
  #violation(kind: WatchBatch['kind'], response: rollcall.v1.WatchResponse): string | undefined {
    const { fromRevision, toRevision } = response;
    if (!Number.isSafeInteger(toRevision)) return `revision ${toRevision}`;
    const follows = kind === 'delta' || kind === 'progress';
    const clusterId = response.header?.clusterId ?? '';
    if (this.#isOfAnother(clusterId)) {
      return follows ? `a batch of cluster ${clusterId} behind one of ${this.#clusterId}` : undefined;
    }
    if (toRevision < this.#receivedTo) return `revision ${toRevision} behind ${this.#receivedTo}`;
    if (!follows || fromRevision === this.#resumeFrom) return undefined;
    return `a batch from revision ${fromRevision}, expected ${this.#resumeFrom}`;
  }

  /** False if either is unknown: old members do not report their cluster. */
  #isOfAnother(clusterId: string): boolean {
    return clusterId !== '' && this.#clusterId !== '' && clusterId !== this.#clusterId;
  }

  #take(batch: WatchBatch): void {
    this.#anyBatch = true;
    this.#firstBatchTimer?.cancel();
    if (batch.kind === 'progress' && this.#options.progressIntervalMs === undefined) {
      // Advances the resume point of a quiet watch: members only keep a limited history.
      if (this.#queue.size === 0) this.#setPosition(batch);
      if (this.#waiter !== undefined) this.#readerIsDone();
      return;
    }
    if (!this.#queue.push(batch)) {
      // The queue overflows only in a watch with `since`, which lacks the full set needed to build a reset.
      this.#resumeFrom = 0;
      this.#streamFrom = Number.POSITIVE_INFINITY;
      this.#feed.restart(this);
      return;
    }
    const waiter = this.#waiter;
    if (waiter === undefined) return;
    this.#waiter = undefined;
    const first = this.#deliver();
    if (first !== undefined) waiter.resolve({ done: false, value: first });
  }

  /** The reader requests more, so it has applied the last batch, and if the queue is empty, everything received. */
  #readerIsDone(): void {
    const { acks = true, once = false } = this.#options;
    if (!acks || once || this.#ended) return;
    const appliedTo = this.#queue.size === 0 ? Math.max(this.#deliveredTo, this.#resumeFrom) : this.#deliveredTo;
    if (appliedTo <= this.#appliedTo) return;
    this.#appliedTo = appliedTo;
    this.#feed.applied(this);
  }

  #deliver(): WatchBatch | undefined {
    const batch = this.#queue.shift();
    if (batch === undefined) return undefined;
    applyBatch(this.#instances, batch);
    this.#setPosition(batch);
    return batch;
  }

  /** Updates `revision` and `clusterId` together. */
  #setPosition({ to, header }: WatchBatch): void {
    this.#deliveredTo = to;
    this.#deliveredClusterId = header.clusterId || this.#deliveredClusterId;
  }

  #firstBatchLate(timeoutMs: number): void {
    const trouble = this.#lastTrouble;
    const message = trouble === undefined ? `no answer within ${timeoutMs} ms` : trouble.message;
    const code = trouble === undefined ? 'DEADLINE_EXCEEDED' : trouble.code;
    this.#end(
      new ClientError(code, trouble?.reason ?? 'TIMEOUT', message, {
        address: trouble?.address,
        facts: trouble?.facts,
      }),
    );
  }

  #end(error: ClientError | undefined): void {
    if (this.#ended) return;
    if (error === undefined) while (this.#queue.shift() !== undefined);
    this.#failure = error;
    this.#finish();
  }

  #finish(): void {
    this.#ended = true;
    this.#options.signal?.removeEventListener('abort', this.#close);
    this.#firstBatchTimer?.cancel();
    this.#feed.remove(this);
    const waiter = this.#waiter;
    this.#waiter = undefined;
    if (waiter === undefined) return;
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure === undefined) waiter.resolve({ done: true, value: undefined });
    else waiter.reject(failure);
  }
}

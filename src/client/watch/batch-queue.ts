import { assert } from '../../base/assert.ts';
import { clientLimits } from '../limits.ts';
import type { Instance, WatchBatch, WatchEvent } from '../types.ts';

/** `service/id`: unique within a watch, as neither has a slash. */
export function instanceKey(service: string, id: string): string {
  return `${service}/${id}`;
}

/** An instance's key in a watch. In a fallback watch, which spans clusters, it includes the cluster. */
export function keyOfInstance({ elsewhere, id, service }: Instance): string {
  return instanceKey(
    elsewhere !== undefined && elsewhere.atLeast > 0 ? `${elsewhere.cluster}/${service}` : service,
    id,
  );
}

/** Applies a batch to the set of a watcher. */
export function applyBatch(set: Map<string, Instance>, batch: Pick<WatchBatch, 'kind' | 'events'>): void {
  if (batch.kind === 'snapshot' || batch.kind === 'reset') set.clear();
  for (const event of batch.events) {
    if (event.kind === 'put') set.set(keyOfInstance(event.instance), event.instance);
    else set.delete(instanceKey(event.key.service, event.key.id));
  }
}

/**
 * Batches between the stream and the reader of one watch: at most `watchQueueEventsMax` events more than the set has
 * instances. A slower reader gets one reset with the final set instead of the steps.
 */
export class BatchQueue {
  readonly #eventsMax: number;
  /** The instances as of the last queued batch. */
  readonly #latest = new Map<string, Instance>();
  #batches: WatchBatch[] = [];
  /** Invariant: the sum over #batches. */
  #events = 0;
  /** `to` of the last batch put in. */
  #to: number;
  /** `#latest` is the whole set, not only what has changed since a resume point. */
  #complete = false;

  /** @param since Resume point; 0: the first batch is a snapshot. */
  constructor(since: number, eventsMax: number = clientLimits.watchQueueEventsMax) {
    this.#to = since;
    this.#eventsMax = eventsMax;
  }

  get size(): number {
    return this.#batches.length;
  }

  /**
   * Appends a batch, with the `from` that its reader expects. False on overflow: the queue is dropped, and the
   * watch must start again with a snapshot.
   */
  push(batch: WatchBatch): boolean {
    const replaces = batch.kind === 'snapshot' || batch.kind === 'reset';
    // A snapshot may come from another cluster, whose revisions are lower.
    assert(replaces || batch.to >= this.#to, () => `batch up to ${batch.to} behind one up to ${this.#to}`);
    if (replaces) this.#clear();
    // Merge consecutive progress batches.
    const last = this.#batches.at(-1);
    const merged = batch.kind === 'progress' && last?.kind === 'progress' ? this.#batches.pop() : undefined;
    const from = replaces ? 0 : (merged?.from ?? this.#to);
    this.#batches.push({ ...batch, from });
    this.#events += batch.events.length;
    this.#to = batch.to;
    this.#complete ||= replaces;
    applyBatch(this.#latest, batch);
    if (this.#events <= this.#eventsMax + this.#latest.size) return true;
    this.#clear();
    if (!this.#complete) return false;
    this.#pushReset(batch);
    return true;
  }

  shift(): WatchBatch | undefined {
    const batch = this.#batches.shift();
    this.#events -= batch?.events.length ?? 0;
    return batch;
  }

  #clear(): void {
    this.#batches = [];
    this.#events = 0;
  }

  #pushReset({ to, header }: WatchBatch): void {
    const events: WatchEvent[] = [];
    for (const instance of this.#latest.values()) {
      events.push({ kind: 'put', revision: instance.modifyRevision, instance });
    }
    this.#batches = [{ kind: 'reset', from: 0, to, events, header, coalesced: false }];
    this.#events = events.length;
  }
}

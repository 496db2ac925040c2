import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { instanceKey, keyOfInstance } from './batch-queue.ts';
import { callListener } from '../call-listener.ts';
import { ClientError } from '../client-error.ts';
import type { Instance, InstanceKey, SetChange, WatchBatch, WatchedSetOptions } from '../types.ts';
import type { Watch } from './watch.ts';
import { inBackground } from '../tracing/background.ts';

/** @internal */
type SetListener = {
  readonly onChange: WatchedSetOptions['onChange'] | undefined;
  readonly onFailed: WatchedSetOptions['onFailed'] | undefined;
  readonly onFallbacks?: WatchedSetOptions['onFallbacks'];
};

/**
 * Keeps the registered instances in memory by a watch. The set is always as of one revision, and each change replaces
 * it in one step. While no member can be reached, the set stays the same and `ageMs` grows.
 */
export class WatchedSet {
  /**
   * Called instead of `onChange` if the first batch of a cluster changes nothing.
   * @internal
   */
  onClusterChange: (() => void) | undefined;
  readonly #watch: Watch;
  readonly #listener: SetListener;
  readonly #clock: Clock;
  readonly #set = new Map<string, Instance>();
  readonly #ready: Promise<void>;
  #settle: { readonly resolve: () => void; readonly reject: (error: ClientError) => void } | undefined;
  #revision = 0;
  #clusterId = '';
  /** The last time at which the set was certainly current, by the monotonic clock. */
  #asOfMs: number | undefined;

  /**
   * For the client only: use RollcallClient.watchSet.
   * @internal
   */
  constructor(watch: Watch, listener: SetListener, clock: Clock) {
    this.#watch = watch;
    this.#listener = listener;
    this.#clock = clock;
    this.#ready = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    // Callers that do not use `ready` get failures by `onFailed`.
    this.#ready.catch(() => undefined);
    void inBackground(() => this.#run());
  }

  /** Resolves once the first set has arrived. Rejects with ClientError if none can arrive, CLOSED after `close`. */
  ready(): Promise<void> {
    return this.#ready;
  }

  /** One instance; undefined if it is not registered or the filter does not match it. */
  get({ service, id }: InstanceKey): Instance | undefined {
    return this.#set.get(instanceKey(service, id));
  }

  /** All instances as of `revision`, by `service/id`. The map is live, not a copy. */
  get instances(): ReadonlyMap<string, Instance> {
    return this.#set;
  }

  get revision(): number {
    return this.#revision;
  }

  /** The cluster that `revision` belongs to. */
  get clusterId(): string {
    return this.#clusterId;
  }

  /** The maximum age of the set, ms: the time since the last response, plus its age. Undefined before the first. */
  get ageMs(): number | undefined {
    return this.#asOfMs === undefined ? undefined : this.#clock.monotonicMs() - this.#asOfMs;
  }

  /** Ends the watch. The set no longer changes. */
  close(): void {
    this.#watch.close();
  }

  async #run(): Promise<void> {
    for (let batch = await this.#next(); batch !== undefined; batch = await this.#next()) this.#take(batch);
  }

  async #next(): Promise<WatchBatch | undefined> {
    try {
      const { value: batch } = await this.#watch.next();
      if (batch === undefined) this.#settle?.reject(ClientError.closed('the watched set'));
      return batch;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#settle?.reject(error);
      this.#listener.onFailed?.(error);
      return undefined;
    }
  }

  #take(batch: WatchBatch): void {
    const { clusterId } = batch.header;
    const isNewCluster = this.#asOfMs === undefined || clusterId !== this.#clusterId;
    const changes = applyToSet(this.#set, batch, isNewCluster);
    this.#clusterId = clusterId;
    this.#revision = batch.to;
    this.#asOfMs = this.#clock.monotonicMs() - batch.header.ageMs;
    if (batch.hasFallbacks) this.#listener.onFallbacks?.();
    this.#settle?.resolve();
    this.#settle = undefined;
    if (changes.length > 0) callListener(() => this.#listener.onChange?.(changes));
    else if (isNewCluster) this.onClusterChange?.();
  }
}

/**
 * Applies a batch to a set and returns the differences, each instance once.
 *
 * @param isOfAnother The set belongs to another cluster than the batch, so equal revisions mean nothing.
 * @internal
 */
export function applyToSet(
  set: Map<string, Instance>,
  batch: Pick<WatchBatch, 'kind' | 'events'>,
  isOfAnother: boolean = false,
): SetChange[] {
  /** The previous state of each instance that the batch may have changed. */
  const before = new Map<string, Instance | undefined>();
  if (batch.kind === 'snapshot' || batch.kind === 'reset') {
    for (const [key, instance] of set) before.set(key, instance);
    set.clear();
  }
  for (const event of batch.events) {
    const key = event.kind === 'put' ? keyOfInstance(event.instance) : instanceKey(event.key.service, event.key.id);
    if (!before.has(key)) before.set(key, set.get(key));
    if (event.kind === 'put') set.set(key, event.instance);
    else set.delete(key);
  }
  const changes: SetChange[] = [];
  for (const [key, old] of before) {
    const instance = set.get(key);
    if (instance !== undefined && !isSame(old, instance, isOfAnother))
      changes.push({ kind: 'put', instance, before: old });
    else if (instance === undefined && old !== undefined) changes.push({ kind: 'removed', before: old });
  }
  return changes;
}

/** Within a cluster every change of an instance raises its modify revision, and a new incarnation has another one. */
function isSame(old: Instance | undefined, instance: Instance, isOfAnother: boolean): boolean {
  if (old?.modifyRevision !== instance.modifyRevision || old.incarnation !== instance.incarnation) return false;
  return (!isOfAnother && instance.elsewhere === undefined) || isDeepStrictEqual(old, instance);
}

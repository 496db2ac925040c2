import { assert, assertEqual } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { FreeMemory } from '../../domain/limits/memory-limits.ts';
import { DueWheel } from '../../base/due-wheel.ts';
import { internalError, RollcallError } from '../../domain/errors.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import type { ChangeEvent } from '../state-machine/types.ts';
import { BacklogBudget } from './backlog-budget.ts';
import type { BatchHeader } from './batch-encoder.ts';
import { envelopeBytesMax } from './batch-encoder.ts';
import type { WatchHubLimits } from './watch-limits.ts';
import { watchHubLimits } from './watch-limits.ts';
import { ChangeLogs } from './change-logs.ts';
import type { CatchUpBatch } from './catch-up-batch.ts';
import { CatchUpCache } from './catch-up-cache.ts';
import type { DeltaBatch } from './delta-batch.ts';
import { DeltaBuilder } from './delta-batch.ts';
import type { HubParts, Flushable } from './hub-parts.ts';
import { serviceKey } from './scope.ts';
import { TurnBudget } from './turn-budget.ts';
import type { StreamOpener, WatchCounts, WatchProgress, WatchSink, WatchStream, WatchTurn } from './types.ts';
import type { HubWatch } from './hub-watch.ts';
import type { ClassifiedEvent, WatchGroup } from './watch-index.ts';
import { WatchIndex } from './watch-index.ts';
import { HubStream } from './hub-stream.ts';

export interface WatchHubOptions {
  /** The applied state. Another object after `replaced`. */
  readonly state: () => Registry;
  readonly clock: Clock;
  readonly memberId: string;
  /** Read for each batch, since the hub may exist before its member belongs to a cluster. */
  readonly clusterId: () => string;
  /** The greatest possible age of the applied state. */
  readonly ageMs: () => number;
  /** Whether some service has a fallback. Default: none has. */
  readonly hasFallbacks?: () => boolean;
  /** A response could not be encoded, and its watches end. Default: the error is thrown. */
  readonly onError?: ((error: unknown) => void) | undefined;
  /** Default: no budget. */
  readonly memory?: FreeMemory | undefined;
  readonly limits?: Partial<WatchHubLimits>;
}

/**
 * Sends changes to watchers. A watch gets a snapshot, then batches (from, to] without gaps or repeats. Live watches get
 * the changes from `applied`, others catch up from the history of the state. All watches with the same scope and filter
 * share the filtered, encoded changes of a turn.
 *
 * If a reader falls behind by more than its backlog, the hub keeps only its position. When the client reads again, it
 * gets each changed instance once. Other watches do not notice.
 *
 * In each turn, a changed service costs one lookup, and one for each length of prefix that watches of its namespace
 * use. An event costs one evaluation of each filter that these watches have.
 *
 * Call all methods on the event loop that applies entries, and never from inside WatchSink.send.
 */
export class WatchHub {
  readonly #options: WatchHubOptions;
  readonly #limits: WatchHubLimits;
  readonly #index = new WatchIndex<HubWatch>();
  readonly #streams = new Set<HubStream>();
  /** Streams that continue in a later turn, oldest request first. */
  readonly #later = new Set<Flushable>();
  readonly #cache: CatchUpCache;
  readonly #logs: ChangeLogs;
  readonly #backlogBudget: BacklogBudget;
  readonly #wheel: DueWheel<HubWatch>;
  readonly #work: TurnBudget;
  readonly #counters = { resets: 0, batches: 0, coalesced: 0, behind: 0 };
  readonly #parts: HubParts;
  #served: number;
  #stopReason: string | undefined;
  /** The state has diverged or is corrupt, and is not replaced yet. */
  #isStateInvalid = false;
  #cacheFirst = false;

  constructor(options: WatchHubOptions) {
    const { clock, state } = options;
    this.#options = options;
    this.#limits = { ...watchHubLimits, ...options.limits };
    this.#served = state().position.revision;
    const served = (): number => this.#served;
    const nowMs = (): number => clock.monotonicMs();
    this.#wheel = new DueWheel(clock, (watch) => this.#mark(watch));
    this.#work = new TurnBudget(clock, this.#limits.turnWorkBytesMax, () => this.#resume());
    this.#cache = new CatchUpCache({ state, served, nowMs, memory: options.memory }, this.#work, this.#limits);
    this.#logs = new ChangeLogs(this.#limits.changedKeysBytesMax, this.#served);
    this.#backlogBudget = new BacklogBudget(this.#limits.backlogsBytesMax);

    this.#parts = {
      limits: this.#limits,
      index: this.#index,
      cache: this.#cache,
      logs: this.#logs,
      backlogBudget: this.#backlogBudget,
      wheel: this.#wheel,
      work: this.#work,
      counters: this.#counters,
      state,
      served,
      nowMs,
      header: (linearizable) => this.#header(linearizable),
      later: (stream) => {
        this.#later.add(stream);
        this.#work.wake();
      },
      failed: (error) => this.failed(error),
      stopReason: () => this.#stopReason,
    };
  }

  /** Opens the stream of a client. Close it when the client is gone. */
  open(sink: WatchSink, opener: StreamOpener = { identity: '', origin: '' }): WatchStream {
    const stream: HubStream = new HubStream(this.#parts, sink, opener, () => {
      this.#streams.delete(stream);
      this.#later.delete(stream);
    });
    this.#streams.add(stream);
    return stream;
  }

  /**
   * Processes the changes of a turn: all between the last processed revision and this one. The state may already have
   * later changes, which the next turn brings.
   */
  applied(turn: WatchTurn): void {
    if (this.#stopReason !== undefined || this.#isStateInvalid) return;
    const { events, revision } = turn;
    assert(revision >= this.#served, () => `turn of revision ${revision} after ${this.#served}`);
    const groups = this.#route(events, revision);
    this.#served = revision;
    this.#cache.applied();
    for (const group of groups) {
      try {
        this.#deliver(group, group.takePending());
      } catch (error) {
        const failure = this.failed(error);
        for (const watch of group.live) watch.owner.fail(watch.id, failure);
      }
    }
    // Last, so that a watch that fell behind in this turn finds its missed changes.
    this.#logs.note(events, revision);
  }

  /**
   * The state was replaced at `revision`, and the changes in between are unknown. Each watch gets them from the history
   * of the new state, or a reset if that is too short.
   */
  replaced(revision: number): void {
    if (this.#stopReason !== undefined) return;
    assertEqual(revision, this.#options.state().position.revision, 'revision of the state that was put in place');
    // A diverged state may have been ahead of its replacement. Its watches have already ended.
    const served = this.#isStateInvalid ? Math.min(this.#served, revision) : this.#served;
    this.#isStateInvalid = false;
    assert(revision >= served, () => `state replaced as of revision ${revision} after ${served}`);
    this.#served = revision;
    this.#cache.replaced();
    this.#logs.restart(revision);
    for (const stream of this.#streams) stream.missed(revision, served);
  }

  /** Ends all watches with NOT_SERVING because the state is wrong. New watches work once the state is replaced. */
  interrupt(reason: string): void {
    if (this.#stopReason !== undefined) return;
    this.#isStateInvalid = true;
    this.#endAll(reason);
  }

  /** Ends all watches with NOT_SERVING, and rejects new ones. */
  stop(reason: string): void {
    if (this.#stopReason !== undefined) return;
    this.#stopReason = reason;
    this.#endAll(reason);
    this.#work.stop();
  }

  counts(): WatchCounts {
    let watches = 0;
    let backlogBytes = 0;
    for (const stream of this.#streams) {
      watches += stream.watches;
      backlogBytes += stream.backlogBytes;
    }
    return {
      streams: this.#streams.size,
      watches,
      backlogBytes,
      snapshotBytes: this.#cache.bytes,
      changedKeysBytes: this.#logs.bytes,
      ...this.#counters,
    };
  }

  /** The progress of each watch that covers the service. */
  *progressOf(namespace: string, service: string): Generator<WatchProgress, void, undefined> {
    for (const group of this.#index.of(namespace, service)) {
      for (const watch of group.members) {
        const { isObserver, obeysRoutes = false } = watch.spec;
        if (isObserver) continue;
        yield { ...watch.owner.opener, acknowledgedRevision: watch.acknowledged(this.#served), obeysRoutes };
      }
    }
  }

  /** Lists the watchers of each service. Skips namespace-wide watches, which do not imply calls. */
  *followers(): Generator<StreamOpener & { readonly target: string }, void, undefined> {
    for (const { members, namespace, service } of this.#index.all()) {
      if (service === '') continue;
      const target = `${namespace}/${service}`;
      for (const { owner, spec } of members) if (!spec.once && !spec.isObserver) yield { ...owner.opener, target };
    }
  }

  /** The watchers of one service that have acknowledged a change, but not the last one. */
  *lagging(): Generator<WatchProgress & { readonly target: string }, void, undefined> {
    for (const { members, namespace, service } of this.#index.all()) {
      for (const { ackedTo, hasAcked, owner, spec, takenTo } of service === '' ? [] : members) {
        if (!hasAcked || ackedTo >= takenTo || spec.isObserver) continue;
        yield { ...owner.opener, target: `${namespace}/${service}`, acknowledgedRevision: ackedTo, obeysRoutes: false };
      }
    }
  }

  /** Reports a bug that has failed a watch. Returns the error for its client. */
  failed(error: unknown): RollcallError {
    const { onError } = this.#options;
    if (onError === undefined) throw error;
    onError(error);
    return internalError();
  }

  #endAll(reason: string): void {
    const error = new RollcallError('NOT_SERVING', reason, { retryAfterMs: 1_000 });
    for (const stream of this.#streams) stream.failAll(error);
  }

  /** Passes each event to the groups that it concerns. Returns these groups. */
  #route(events: readonly ChangeEvent[], revision: number): Set<WatchGroup<HubWatch>> {
    const touched = new Set<WatchGroup<HubWatch>>();
    const isUnwatched = this.#index.groups === 0 && !this.#cache.isListening;
    const routes = new Map<
      string,
      { readonly groups: readonly WatchGroup<HubWatch>[]; readonly batches: readonly CatchUpBatch[] }
    >();
    for (const event of events) {
      assert(
        event.revision > this.#served && event.revision <= revision,
        () => `event of revision ${event.revision} in the turn (${this.#served}, ${revision}]`,
      );
      if (isUnwatched) continue;
      const { namespace, service } = event.name;
      const key = serviceKey(namespace, service);
      let route = routes.get(key);
      if (route === undefined) {
        const groups = this.#index.of(namespace, service).filter(({ live }) => live.size > 0);
        routes.set(key, (route = { groups, batches: this.#cache.listening(namespace, service) }));
      }
      for (const batch of route.batches) this.#cache.touched(batch, event);
      for (const group of route.groups) if (group.note(event)) touched.add(group);
    }
    return touched;
  }

  #deliver(group: WatchGroup<HubWatch>, events: readonly ClassifiedEvent[]): void {
    const batches = this.#encode(events, this.#served);
    const firstRevision = events[0]?.event.revision ?? 0;
    const nowMs = this.#options.clock.monotonicMs();
    for (const watch of group.live) {
      if (watch.coveredTo < firstRevision) watch.owner.deliver(watch, batches, nowMs);
      else this.#deliverRest(watch, events, nowMs);
    }
    for (const batch of batches) batch.forgetResponses();
  }

  /** The watch began when the state was ahead of the turns. It gets only the events that it has not seen. */
  #deliverRest(watch: HubWatch, events: readonly ClassifiedEvent[], nowMs: number): void {
    const rest = events.filter(({ event }) => event.revision > watch.coveredTo);
    if (rest.length > 0) watch.owner.deliver(watch, this.#encode(rest, this.#served), nowMs);
  }

  #encode(events: readonly ClassifiedEvent[], to: number): DeltaBatch[] {
    const builder = new DeltaBuilder(this.#limits.partBytesMax - envelopeBytesMax);
    for (const { event, kind } of events) builder.add(event, kind);
    return builder.finish(to, this.#header(false));
  }

  /** Continues with postponed work in a new turn. */
  #resume(): void {
    if (this.#stopReason !== undefined) return;
    // The cache and the streams take turns going first, so that neither starves the other.
    this.#cacheFirst = !this.#cacheFirst;
    if (this.#cacheFirst) this.#encodeSnapshots();
    for (const stream of this.#later) {
      if (this.#work.done) break;
      this.#later.delete(stream);
      stream.flush();
    }
    if (!this.#work.done) this.#encodeSnapshots();
    if (this.#later.size > 0) this.#work.wake();
  }

  #encodeSnapshots(): void {
    try {
      this.#cache.work();
    } catch (error) {
      const failure = this.failed(error);
      for (const { members } of this.#index.all()) {
        for (const watch of members) if (watch.catchUp?.complete === false) watch.owner.fail(watch.id, failure);
      }
      this.#cache.replaced();
    }
  }

  #mark(watch: HubWatch): boolean {
    try {
      return watch.owner.mark(watch);
    } catch (error) {
      watch.owner.fail(watch.id, this.failed(error));
      return false;
    }
  }

  #header(linearizable: boolean): BatchHeader {
    const { ageMs, clusterId, memberId: member } = this.#options;
    const hasFallbacks = this.#options.hasFallbacks?.() ?? false;
    return { member, clusterId: clusterId(), linearizable, ageMs: linearizable ? 0 : ageMs(), hasFallbacks };
  }
}

import type { Access } from '../../auth/access.ts';
import { invalidField, RollcallError } from '../../../domain/errors.ts';
import { quotaKeyOf } from '../../../domain/limits/shared-quota.ts';
import type { Uint64 } from '../../../base/encoding/wire-writer.ts';
import { unknownAgeMs } from '../../../core/replica/serving/freshness.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { WatchSink, WatchStream } from '../../../core/watch/types.ts';
import type { WatchHub } from '../../../core/watch/watch-hub.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { redactedResponse } from '../check-headers.ts';
import type { ClusterView } from '../../routing/cluster-view.ts';
import { isForeignCluster } from '../clusters.ts';
import { type RemoteWatchParts, RemoteWatches } from './remote-watches.ts';
import type { Caller, WatchCreateRequest, WatchSession } from '../types.ts';
import type { WatchHolder, WatchLimiter } from './watch-limiter.ts';

export interface WatchSessionOptions {
  readonly replica: Replica;
  readonly hub: WatchHub;
  readonly sink: WatchSink;
  readonly watchLimiter: WatchLimiter;
  /** All streams of one connection share one limit. */
  readonly caller: Caller;
  readonly access: Access;
  /** Undefined: there are no other clusters. */
  readonly elsewhere?: (Pick<RemoteWatchParts, 'clock'> & { readonly clusters: ClusterView }) | undefined;
}

/** The watches of one client stream. Each waits until the state is fresh enough, then opens in the hub. */
export class HubWatchSession implements WatchSession, WatchHolder, WatchSink {
  readonly #replica: Replica;
  readonly #hub: WatchHub;
  readonly #watchLimiter: WatchLimiter;
  readonly #caller: Caller;
  readonly #access: Access;
  readonly #stream: WatchStream;
  /** Watches that wait for a barrier or a revision. Requests distinguish watches with the same id. */
  readonly #opening = new Map<Uint64, WatchCreateRequest>();
  readonly #elsewhere: WatchSessionOptions['elsewhere'];
  /** Made for the first watch of another cluster. */
  #remote: RemoteWatches | undefined;
  readonly #sink: WatchSink;
  #isWritable = true;
  #closed = false;

  constructor({ replica, hub, sink, watchLimiter, caller, access, elsewhere }: WatchSessionOptions) {
    this.#elsewhere = elsewhere;
    this.#sink = sink;
    this.#replica = replica;
    this.#hub = hub;
    this.#watchLimiter = watchLimiter;
    this.#caller = caller;
    this.#access = access;
    this.#stream = hub.open(this, { identity: caller.actor, groups: caller.groups, origin: caller.origin });
    watchLimiter.enter(caller.origin, this);
  }

  get held(): number {
    return this.#opening.size + (this.#remote?.size ?? 0) + this.#stream.watches + this.#stream.endings;
  }

  get idle(): boolean {
    return this.held === 0;
  }

  onIdle(listener: () => void): void {
    this.#stream.onEmpty(() => {
      if (this.idle) listener();
    });
  }

  create(request: WatchCreateRequest): void {
    if (this.#closed) return;
    const { watchId } = request;
    if (this.#opening.has(watchId) || this.#stream.has(watchId) || this.#remote?.remove(watchId) === true) {
      // The client could not distinguish two watches with the same id: ends both.
      this.#opening.delete(watchId);
      const problem = `is ${watchId}, which is already open on this stream; both watches have ended, choose another id`;
      this.#stream.fail(watchId, invalidField('create.watch_id', problem));
      return;
    }
    const max = this.#watchLimiter.watchesMax;
    // The hub can queue twice as many end messages: for rejected watches, and for those open or being opened.
    if (this.#stream.endings >= max) {
      const message = `this stream has ${max} ended watches that you have not read; read them before you create more`;
      throw new RollcallError('OVERLOADED', message, { retryAfterMs: apiLimits.overloadedRetryAfterMs });
    }
    if (!this.#watchLimiter.hasCapacity(this.#caller.origin)) {
      const message = `this connection already has ${max} watches, the maximum; use another connection`;
      this.#stream.fail(
        watchId,
        new RollcallError('OVERLOADED', message, { retryAfterMs: apiLimits.overloadedRetryAfterMs }),
      );
      return;
    }
    this.#opening.set(watchId, request);
    // Only rejects for a broken invariant, which ends the process.
    void this.#open(request);
  }

  cancel(watchId: Uint64): void {
    if (this.#opening.delete(watchId) || this.#remote?.remove(watchId) === true) this.#stream.fail(watchId);
    else this.#stream.cancel(watchId);
  }

  ack(watchId: Uint64, revision: number): void {
    try {
      const opening = this.#opening.get(watchId);
      if (opening === undefined) this.#stream.ack(watchId, revision);
      else if (revision > opening.resumeRevision) {
        this.#opening.delete(watchId);
        throw invalidField('ack.revision', `is ${revision}, but the watch has not received anything yet`);
      }
    } catch (error) {
      this.#failWith(watchId, error);
    }
  }

  /** The hub and the watches of other clusters share the sink. */
  send(response: Uint8Array): boolean {
    return (this.#isWritable = this.#sink.send(redactedResponse(this.#access, this.#caller, response)));
  }

  drained(): void {
    this.#isWritable = true;
    this.#stream.drained();
    this.#remote?.drained();
  }

  close(): void {
    this.#closed = true;
    this.#opening.clear();
    this.#remote?.close();
    this.#stream.close();
    this.#watchLimiter.leave(this.#caller.origin, this);
  }

  async #open(request: WatchCreateRequest): Promise<void> {
    const { watchId } = request;
    if (this.#isRemote(request)) return this.#openRemote(request);
    // A revision of another cluster means nothing here, whether it is higher or lower.
    const isForeign = isForeignCluster(this.#replica, request.clusterId);
    // A watch that resumes from before a permission was revoked may have missed changes.
    const isDated = request.resumeRevision < this.#access.withdrawnAt;
    const replaces = request.resumeRevision > 0 && (isForeign || isDated);
    const resumeRevision = replaces ? 0 : request.resumeRevision;
    const linearizable = request.consistency === 'linearizable' && resumeRevision === 0;
    // Otherwise, after an outage, a client would think that the first member to return has lost its leader.
    const isUndated = request.consistency === 'linearizable' && this.#replica.ageMs() === unknownAgeMs;
    try {
      await this.#fresh(resumeRevision, linearizable || isUndated);
      this.#access.check('Watch', this.#caller, () => [scopeOf(request)]);
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      if (this.#takeOpening(request)) this.#failWith(watchId, error);
      return;
    }
    if (!this.#takeOpening(request)) return;
    try {
      this.#stream.create({ ...request, resumeRevision, replaces, linearizable });
    } catch (error) {
      this.#failWith(watchId, error);
    }
  }

  #isRemote({ cluster = '', fallback = false }: WatchCreateRequest): boolean {
    return fallback || !(this.#elsewhere?.clusters.isOwn(cluster) ?? cluster === '');
  }

  async #openRemote(request: WatchCreateRequest): Promise<void> {
    const replica = this.#replica;
    try {
      // A member that has just started knows neither remotes nor fallbacks for certain.
      await this.#fresh(0, replica.ageMs() === unknownAgeMs);
      this.#access.check('Watch', this.#caller, () => [scopeOf(request)]);
      if (this.#elsewhere === undefined) throw invalidField('create.cluster', 'is set, and there is no other cluster');
      if (!this.#takeOpening(request)) return;
      this.#remote ??= new RemoteWatches({
        ...this.#elsewhere,
        sink: this,
        isWritable: () => this.#isWritable,
        sender: () => ({ member: replica.memberId, clusterId: replica.clusterId }),
        onEnded: (watchId, error) =>
          error === undefined ? this.#stream.fail(watchId) : this.#failWith(watchId, error),
      });
      this.#remote.create({ ...request, quotaKey: quotaKeyOf(this.#caller) });
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      if (this.#takeOpening(request)) this.#failWith(request.watchId, error);
    }
  }

  /** False if it was cancelled: its end was already sent, and another watch may have its id. */
  #takeOpening(request: WatchCreateRequest): boolean {
    return this.#opening.get(request.watchId) === request && this.#opening.delete(request.watchId);
  }

  #failWith(watchId: Uint64, error: unknown): void {
    this.#stream.fail(watchId, error instanceof RollcallError ? error : this.#hub.failed(error));
  }

  /** A resumed watch needs no barrier: it never shows anything older than its resume point. */
  async #fresh(resumeRevision: number, linearizable: boolean): Promise<void> {
    if (linearizable) {
      await this.#replica.readBarrier();
      return;
    }
    this.#replica.assertServing();
    if (resumeRevision > this.#replica.state.position.revision) await this.#replica.waitForRevision(resumeRevision);
  }
}

/** The target of a watch, as rules name it. */
function scopeOf({ namespace, service, servicePrefix }: WatchCreateRequest): string {
  return service === '' ? `${namespace}/${servicePrefix}*` : `${namespace}/${service}`;
}

import { serviceTarget } from '../auth/permissions.ts';
import type { RemoteReport, RemoteRequest, RemoteService } from '../routing/remote-types.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { Holding, SharedQuota } from '../../domain/limits/shared-quota.ts';
import { TokenBucket } from '../../base/token-bucket.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import { remoteLimits } from './limits.ts';
import { RemoteCopy } from './remote-copy.ts';
import {
  type RemoteConnectionListener,
  type RemoteConnectionOptions,
  ownClusterProblem,
  RemoteConnection,
  textOf,
} from './remote-connection.ts';

export interface ClusterHost {
  /** The local cluster's id. */
  readonly ownId: () => string;
  /** Whether a loopback address of that cluster would reach a wrong program here. */
  readonly skipsLoopback: () => boolean;
  /** Limits the number of watched services. */
  readonly quota: SharedQuota;
  /** The cluster has been unreachable for some seconds, or is back: then the problem is ''. */
  readonly onContact: (problem: string) => void;
}

interface Followed {
  /** Charged to the caller who requested it last, unless it is pinned. */
  holding: Holding | undefined;
  isPinned: boolean;
  readonly copy: RemoteCopy;
  readonly listeners: Set<() => void>;
  /** When it was last requested. */
  requestedMs: number;
  /** The timeout for its first response. */
  pending: Timer | undefined;
  /** 0: it has no watch now. */
  watchId: number;
  /** When its watch began, received a message or failed. */
  eventMs: number;
  /** When its instances were last known to be current, if its watch does not run. */
  currentMs: number;
  /** The error of its watch, if any. */
  problem: string;
  /** The staleness last reported to the listeners. */
  wasStale: boolean;
}

/** Instances are stale after this long without contact. Failover to another remote member is faster. */
const staleMs = remoteLimits.pollEveryMs + remoteLimits.responseMsMax;
const rejections: ReadonlySet<string> = new Set(['PERMISSION_DENIED', 'UNAUTHENTICATED']);

/** The services that this member watches in one remote cluster, over a single stream. */
export class RemoteCluster implements RemoteConnectionListener {
  readonly #clock: Clock;
  readonly #host: ClusterHost;
  readonly #replacements: TokenBucket;
  readonly #followed = new Map<string, Followed>();
  readonly #byWatch = new Map<number, Followed>();
  /** The other member counts a cancelled watch towards its limit until it has sent the end. */
  readonly #cancelled = new Set<number>();
  /** Services that wait for a cancelled watch to end. */
  readonly #queued = new Set<Followed>();
  #failingSinceMs: number | undefined;
  #isLost = false;
  #line: RemoteConnection;
  #lastWatchId = 0;
  #clusterId = '';
  #bytes = 0;

  constructor(options: Omit<RemoteConnectionOptions, 'listener'>, host: ClusterHost) {
    this.#clock = options.clock;
    this.#host = host;
    this.#replacements = new TokenBucket(remoteLimits.replacementsPerSecondMax, options.clock);
    this.#line = new RemoteConnection({ ...options, listener: this });
  }

  /** Reconnects with new options, and keeps the cached instances meanwhile. */
  reconnect(options: Omit<RemoteConnectionOptions, 'listener'>): void {
    const { heardMs } = this.#line;
    this.#line.close();
    this.#line = new RemoteConnection({ ...options, listener: this });
    this.#line.heardMs = heardMs;
  }

  read(name: RemoteRequest): Omit<RemoteService, 'gateway'> {
    const followed = this.#follow(name);
    const { instances } = followed.copy;
    const ageMs = instances === undefined ? 0 : this.#ageOf(followed);
    const problem =
      this.#line.problem ||
      followed.problem ||
      (instances === undefined ? 'it has not responded yet' : followed.copy.problem);
    const [isPending, isUnheard] = [followed.pending !== undefined, instances === undefined && followed.problem === ''];
    return { instances, isPending, isUnheard, isStale: followed.wasStale, ageMs, problem };
  }

  listen(name: RemoteRequest, listener: () => void): () => void {
    const followed = this.#follow(name);
    followed.listeners.add(listener);
    return () => {
      followed.listeners.delete(listener);
      followed.requestedMs = this.#clock.monotonicMs();
    };
  }

  /** Follows the service of a fallback. It has a share of the quota to itself, so no caller can evict it. */
  pin({ namespace, service }: ServiceName): () => void {
    const followed = this.#follow({ namespace, service, quotaKey: `fallback ${namespace}/${service}` });
    followed.isPinned = true;
    return () => {
      followed.isPinned = false;
      followed.requestedMs = this.#clock.monotonicMs();
    };
  }

  report(): Pick<RemoteReport, 'clusterId' | 'identity' | 'problem' | 'services' | 'tokenExpiresMs'> {
    const all = [...this.#followed.values()];
    const troubled = all.find(({ problem }) => problem !== '');
    const ofService = troubled === undefined ? '' : `${serviceTarget(troubled.copy.name)}: ${troubled.problem}`;
    const services = all.map(({ copy }) => copy.name);
    const clusterId = this.#line.clusterId || this.#clusterId;
    return { ...this.#line.known, clusterId, problem: this.#line.problem || ofService, services };
  }

  close(): void {
    this.#line.close();
    for (const followed of this.#followed.values()) {
      followed.holding?.release();
      this.#notify(followed);
    }
  }

  isOwn(clusterId: string): boolean {
    return clusterId !== '' && clusterId === this.#host.ownId();
  }

  isFollowing(): boolean {
    return this.#followed.size > 0;
  }

  opened(): void {
    this.#cancelled.clear();
    for (const followed of this.#followed.values()) this.#watch(followed);
  }

  requested(): void {
    const { againMs, keptMs, progressMs } = remoteLimits;
    const nowMs = this.#clock.monotonicMs();
    this.#reportContact(nowMs);
    for (const followed of this.#followed.values()) {
      if (!this.#line.isOpen) this.#unwatch(followed);
      if (isIdle(followed) && nowMs - followed.requestedMs > keptMs) {
        this.#drop(followed);
      } else if (followed.watchId !== 0 && nowMs - followed.eventMs > 2.5 * progressMs) {
        this.#reject(followed, 'its watch has hung');
        return this.#line.fail('a watch has hung');
      } else if (followed.watchId === 0 && nowMs - followed.eventMs > againMs) this.#watch(followed);
      const isStale = followed.copy.instances !== undefined && this.#ageOf(followed) > staleMs;
      if (isStale !== followed.wasStale) this.#notify(followed);
    }
  }

  received(response: rollcall.v1.WatchResponse): void {
    const { errorMessage, errorReason, header, kind, more, toRevision, watchId } = response;
    const followed = this.#byWatch.get(watchId);
    const hasEnded = kind === rollcall.v1.WatchBatchKind.WATCH_BATCH_KIND_ENDED;
    if (hasEnded && this.#cancelled.delete(watchId)) {
      const [next] = this.#queued;
      if (next !== undefined) this.#watch(next);
    }
    if (followed === undefined) return;
    if (hasEnded) {
      if (rejections.has(errorReason)) this.#counted(followed, (copy) => copy.forget());
      if (errorReason === 'NOT_SERVING') return this.#line.fail(errorMessage);
      return this.#reject(followed, textOf({ message: errorMessage || 'it has ended the watch' }));
    }
    if (this.isOwn(header?.clusterId ?? '')) return this.#reject(followed, ownClusterProblem);
    let hasChanged: boolean;
    try {
      hasChanged = this.#counted(followed, (copy) => copy.take(response));
      if (this.#bytes > remoteLimits.bytesMax && more)
        throw new Error(`more than ${remoteLimits.bytesMax} bytes in all`);
    } catch (error) {
      return this.#reject(followed, `it sends ${textOf(error)}`);
    }
    followed.eventMs = this.#clock.monotonicMs();
    if (more) return;
    if (this.#bytes > remoteLimits.bytesMax) {
      this.#counted(followed, (copy) => copy.forget());
      return this.#reject(followed, `it sends more than ${remoteLimits.bytesMax} bytes in all`);
    }
    this.#clusterId = header?.clusterId ?? '';
    followed.problem = '';
    followed.currentMs = Number.POSITIVE_INFINITY;
    // A drain in the remote cluster waits for this acknowledgement.
    if (hasChanged) this.#line.send({ ack: { watchId, revision: toRevision } });
    if (hasChanged || followed.wasStale) this.#notify(followed);
  }

  #follow(name: RemoteRequest): Followed {
    const key = serviceTarget(name);
    const nowMs = this.#clock.monotonicMs();
    const known = this.#followed.get(key);
    if (known !== undefined) {
      if (name.quotaKey === undefined || known.isPinned) return known;
      known.requestedMs = nowMs;
      this.#charge(known, name.quotaKey);
      return known;
    }
    const times = { requestedMs: nowMs, eventMs: nowMs, currentMs: Number.NEGATIVE_INFINITY };
    const copy = new RemoteCopy(name, this.#host.skipsLoopback);
    const followed: Followed = {
      holding: undefined,
      isPinned: false,
      copy,
      listeners: new Set(),
      ...times,
      pending: undefined,
      watchId: 0,
      problem: '',
      wasStale: false,
    };
    this.#admit(followed, name.quotaKey);
    // Callers do not wait for a cluster that is known to be unreachable.
    if (this.#line.problem === '')
      followed.pending = this.#clock.setTimer(remoteLimits.responseMsMax, () => this.#notify(followed), {
        unref: true,
      });
    this.#followed.set(key, followed);
    this.#watch(followed);
    this.#line.wake();
    return followed;
  }

  /** At the limit, a service without instances is dropped first, then one of the caller who has the most. */
  #admit(followed: Followed, quotaKey: string | undefined): void {
    const { quota } = this.#host;
    if (quota.used >= quota.limit && quotaKey !== undefined) this.#dropEmpty();
    if (quota.used < quota.limit || quotaKey !== undefined) this.#charge(followed, quotaKey ?? '');
    if (followed.holding !== undefined) return;
    const message = `this member follows ${quota.limit} services of that cluster, the maximum; try another member`;
    throw new RollcallError('OVERLOADED', message, { retryAfterMs: 1_000 });
  }

  #charge(followed: Followed, quotaKey: string): void {
    followed.holding?.release();
    followed.holding = this.#host.quota.acquire(quotaKey, () => this.#drop(followed));
  }

  #dropEmpty(): void {
    if (!this.#replacements.take()) return;
    let oldest: Followed | undefined;
    for (const followed of this.#followed.values()) {
      const isEmpty = followed.copy.bytes === 0 && followed.pending === undefined;
      if (isEmpty && isIdle(followed) && followed.requestedMs < (oldest?.requestedMs ?? Infinity)) oldest = followed;
    }
    if (oldest !== undefined) this.#drop(oldest);
  }

  #drop(followed: Followed): void {
    if (this.#byWatch.has(followed.watchId)) this.#cancelled.add(followed.watchId);
    this.#unwatch(followed);
    this.#queued.delete(followed);
    this.#bytes -= followed.copy.bytes;
    this.#followed.delete(serviceTarget(followed.copy.name));
    followed.holding?.release();
    followed.pending?.cancel();
    // Later, because the listeners request it again, and must not get the slot that was just freed.
    if (followed.listeners.size > 0) this.#clock.nextTurn(() => this.#notify(followed));
  }

  #reportContact(nowMs: number): void {
    const { problem } = this.#line;
    this.#failingSinceMs = problem === '' ? undefined : (this.#failingSinceMs ?? nowMs);
    const isLost = nowMs - (this.#failingSinceMs ?? nowMs) > staleMs;
    if (isLost !== this.#isLost) this.#host.onContact(problem);
    this.#isLost = isLost;
  }

  #watch(followed: Followed): void {
    if (!this.#line.isOpen) return;
    this.#byWatch.delete(followed.watchId);
    if (this.#byWatch.size + this.#cancelled.size >= remoteLimits.servicesMax) return void this.#queued.add(followed);
    this.#queued.delete(followed);
    followed.watchId = ++this.#lastWatchId;
    followed.eventMs = this.#clock.monotonicMs();
    this.#byWatch.set(followed.watchId, followed);
    this.#line.send({ create: this.#counted(followed, (copy) => copy.request(followed.watchId)) });
    // A resumed watch sends nothing if nothing has changed.
    if (followed.problem === '' && followed.copy.instances !== undefined) followed.currentMs = Number.POSITIVE_INFINITY;
  }

  #unwatch(followed: Followed): void {
    if (!this.#byWatch.delete(followed.watchId)) return;
    this.#line.send({ cancel: { watchId: followed.watchId } });
    followed.watchId = 0;
    followed.currentMs = Math.min(followed.currentMs, this.#line.heardMs);
    this.#counted(followed, (copy) => copy.dropBatch());
  }

  #reject(followed: Followed, problem: string): void {
    this.#unwatch(followed);
    followed.problem = problem;
    followed.eventMs = this.#clock.monotonicMs();
    this.#notify(followed);
  }

  #counted<T>({ copy }: Followed, change: (copy: RemoteCopy) => T): T {
    this.#bytes -= copy.bytes;
    try {
      return change(copy);
    } finally {
      this.#bytes += copy.bytes;
    }
  }

  #ageOf({ currentMs }: Followed): number {
    return Math.min(Number.MAX_SAFE_INTEGER, this.#clock.monotonicMs() - Math.min(currentMs, this.#line.heardMs));
  }

  #notify(followed: Followed): void {
    followed.pending?.cancel();
    followed.pending = undefined;
    followed.wasStale = followed.copy.instances !== undefined && this.#ageOf(followed) > staleMs;
    for (const listener of Array.from(followed.listeners)) listener();
  }
}

function isIdle({ isPinned, listeners }: Followed): boolean {
  return !isPinned && listeners.size === 0;
}

import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { rollcall } from '../../gen/rollcall.js';
import { backoffMs } from '../connection/backoff.ts';
import { callListener } from '../call-listener.ts';
import { ClientError } from '../client-error.ts';
import { LeaseSchedule } from './lease-schedule.ts';
import { clientLimits } from '../limits.ts';
import type { PooledMember, MemberPool } from '../connection/member-pool.ts';
import type { LaneStream } from '../connection/stream-lanes.ts';
import { type Connection, MemberStream } from '../connection/member-stream.ts';

const statuses = rollcall.v1.KeepAliveStatus;

export interface LeaseListener {
  /** The lease has ended, and its instances are gone. The keeper no longer renews it. */
  readonly onLost?: ((leaseId: number) => void) | undefined;
  /** The time to live starts again, counted from when the renewal was sent. */
  readonly onRenewed?: ((leaseId: number, ttlMs: number) => void) | undefined;
  /**
   * The stream broke or a member had no quorum. The keeper retries by itself, on another member if there is one. An
   * exception in another listener also arrives here, as the `cause` of an UNRECOGNISED error.
   */
  readonly onTrouble?: ((error: ClientError) => void) | undefined;
}

/** @internal */
export interface LeaseKeeperOptions extends LeaseListener {
  readonly pool: MemberPool;
  /** Opens a stream to a member of the pool, on a connection with a free slot. */
  readonly openStream: (member: PooledMember) => LaneStream;
  readonly clock: Clock;
  readonly random: Random;
  readonly warn: (message: string) => void;
  readonly onClosed: (keeper: LeaseKeeper) => void;
  /** The cluster of leases that are added now; '' if unknown. */
  readonly clusterId: () => string;
}

interface Lease {
  readonly clusterId: string;
  /** 0 until the first renewal was acknowledged. */
  ttlMs: number;
  /** When the last acknowledged renewal was sent. */
  countedFromMs: number;
  /** Renewals since then that were not acknowledged. */
  failures: number;
}

interface Request {
  readonly ids: readonly number[];
  readonly sentMs: number;
}

/**
 * Renews leases in batches on one KeepAlive stream, each after a third of its TTL. If the stream breaks or a response
 * times out, all leases move to the next member. Leases may be added and removed at any time.
 */
export class LeaseKeeper {
  readonly #options: LeaseKeeperOptions;
  readonly #leases = new Map<number, Lease>();
  readonly #schedule: LeaseSchedule;
  readonly #stream: MemberStream;
  /** Oldest first. Responses arrive in the same order. */
  readonly #inFlight: Request[] = [];
  #ttlMsMin = Number.POSITIVE_INFINITY;
  #hasWarned = false;
  #closed = false;

  /**
   * For the client only: use RollcallClient.keepAlive.
   * @internal
   */
  constructor(options: LeaseKeeperOptions) {
    this.#options = options;
    this.#schedule = new LeaseSchedule(options.clock, () => this.#send());
    this.#stream = new MemberStream(options, {
      open: options.openStream,
      opened: () => this.#send(),
      received: (connection, bytes) => this.#receive(connection, bytes),
      closed: () => {
        for (const request of this.#inFlight.splice(0)) this.#reschedule(request);
      },
      failed: (error) => {
        this.#stream.retry(error);
        callListener(() => options.onTrouble?.(error));
      },
      remainingMs: () => (this.#inFlight[0]?.sentMs ?? Infinity) + this.#timeoutMs - options.clock.monotonicMs(),
      timedOut: () => `did not answer a renewal within ${Math.round(this.#timeoutMs)} ms`,
      // Only a renewal shows that a member works.
      stableAfterMs: Infinity,
    });
  }

  /** Leases that are being kept. */
  get size(): number {
    return this.#leases.size;
  }

  /** Renews the lease now and then periodically. Throws TOO_MANY above `leasesMax`. */
  add(leaseId: number): void {
    if (this.#closed) throw ClientError.closed('the lease keeper');
    if (!Number.isSafeInteger(leaseId) || leaseId < 1) {
      throw ClientError.invalidField('lease_id', `is ${leaseId}, must be the id of a lease, as a number`);
    }
    const max = clientLimits.leasesMax;
    if (this.#leases.size >= max) {
      const message = `${max} leases are kept, the maximum; use another keeper`;
      throw new ClientError('RESOURCE_EXHAUSTED', 'TOO_MANY', message);
    }
    if (this.#leases.has(leaseId)) return;
    const clusterId = this.#options.clusterId();
    this.#leases.set(leaseId, { clusterId, ttlMs: 0, countedFromMs: Number.NEGATIVE_INFINITY, failures: 0 });
    this.#schedule.put(leaseId, 0, 0);
  }

  /** Stops renewing it: the lease expires after its TTL. */
  remove(leaseId: number): void {
    this.#leases.delete(leaseId);
    this.#schedule.remove(leaseId);
    if (this.#leases.size === 0) this.#stream.disconnect();
  }

  /**
   * How long the lease is certain to live, in ms, counted from when its last acknowledged renewal was sent. 0 or less:
   * it may have ended. Undefined: it is not kept here, or was not renewed yet.
   */
  remainingMs(leaseId: number): number | undefined {
    const lease = this.#leases.get(leaseId);
    if (lease === undefined || lease.ttlMs === 0) return undefined;
    return lease.countedFromMs + lease.ttlMs - this.#options.clock.monotonicMs();
  }

  /** Stops renewing and closes the stream. The leases expire. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#leases.clear();
    this.#schedule.close();
    this.#stream.disconnect();
    this.#options.onClosed(this);
  }

  /** Sends renewals that are due, unless too many are in flight. */
  #send(): void {
    if (this.#leases.size === 0) return;
    if (this.#stream.connection === undefined) return this.#stream.start();
    while (this.#inFlight.length < clientLimits.keepAliveUnansweredMax) {
      const due = this.#schedule.takeDue(clientLimits.leaseIdsPerRequestMax);
      const [first] = due;
      if (first === undefined) break;
      const clusterId = this.#clusterOf(first);
      const leaseIds = due.filter((id) => this.#clusterOf(id) === clusterId);
      // Leases of another cluster need a separate request.
      for (const id of due) if (this.#clusterOf(id) !== clusterId) this.#schedule.put(id, 0, 0);
      this.#inFlight.push({ ids: leaseIds, sentMs: this.#options.clock.monotonicMs() });
      this.#stream.send(rollcall.v1.KeepAliveRequest.encode({ leaseIds, clusterId }));
    }
    this.#stream.restartTimeout();
  }

  #clusterOf(leaseId: number): string {
    return this.#leases.get(leaseId)?.clusterId ?? '';
  }

  get #timeoutMs(): number {
    const { keepAliveAnswerMsMin, keepAliveAnswerMsMax } = clientLimits;
    return Math.min(keepAliveAnswerMsMax, Math.max(keepAliveAnswerMsMin, this.#ttlMsMin / 3));
  }

  #reschedule({ ids }: Request): void {
    for (const id of ids) if (this.#leases.has(id)) this.#schedule.put(id, 0, 0);
  }

  #receive(connection: Connection, bytes: Buffer): void {
    const request = this.#inFlight.shift();
    try {
      const { results } = rollcall.v1.KeepAliveResponse.decode(bytes);
      if (request === undefined || results.length !== request.ids.length) throw new Error('request mismatch');
      this.#take(request, results);
    } catch (cause) {
      if (request !== undefined) this.#reschedule(request);
      this.#stream.fail(connection, ClientError.badAnswer(connection.member.address, 'no answer to a renewal', cause));
      return;
    }
    // A listener may have closed the keeper.
    if (connection === this.#stream.connection) this.#send();
  }

  #take(request: Request, results: readonly rollcall.v1.KeepAliveResult.$Properties[]): void {
    let unavailable = 0;
    for (const { leaseId, status, ttlMs } of results) {
      const id = leaseId ?? 0;
      const lease = this.#leases.get(id);
      if (lease === undefined) continue;
      if (status === statuses.KEEP_ALIVE_STATUS_RENEWED) this.#renewed(id, lease, request.sentMs, ttlMs ?? 0);
      else if (status === statuses.KEEP_ALIVE_STATUS_UNKNOWN) this.#lost(id);
      else {
        unavailable += 1;
        this.#retry(id, lease);
      }
    }
    if (unavailable === 0) return;
    const message = `no leader confirmed ${unavailable} of ${results.length} renewals`;
    const { connection } = this.#stream;
    if (connection === undefined) return;
    const error = new ClientError('UNAVAILABLE', 'NO_LEADER', message, { address: connection.member.address });
    // Perhaps only this member has lost contact with the others.
    if (this.#options.pool.size > 1) this.#stream.fail(connection, error);
    else callListener(() => this.#options.onTrouble?.(error));
  }

  #renewed(leaseId: number, lease: Lease, sentMs: number, ttlMs: number): void {
    lease.ttlMs = ttlMs;
    lease.countedFromMs = sentMs;
    lease.failures = 0;
    this.#stream.resetBackoff();
    this.#ttlMsMin = Math.min(this.#ttlMsMin, ttlMs);
    const waitedMs = this.#options.clock.monotonicMs() - sentMs;
    this.#schedule.put(leaseId, Math.max(0, ttlMs / 3 - waitedMs), ttlMs / 24);
    this.#notify('onRenewed', leaseId, () => this.#options.onRenewed?.(leaseId, ttlMs));
  }

  #retry(leaseId: number, lease: Lease): void {
    lease.failures += 1;
    this.#schedule.put(leaseId, backoffMs(lease.failures, undefined, this.#options.random), 0);
  }

  #lost(leaseId: number): void {
    this.remove(leaseId);
    this.#notify('onLost', leaseId, () => this.#options.onLost?.(leaseId));
  }

  /** Catches a listener's exception, so that the other leases are still renewed. */
  #notify(name: keyof LeaseListener, leaseId: number, listener: () => void): void {
    try {
      listener();
    } catch (cause) {
      const message = `${name} threw for lease ${leaseId}`;
      if (this.#options.onTrouble !== undefined) {
        // A program may give up its leases if the error is not retryable.
        const error = new ClientError('UNAVAILABLE', 'UNRECOGNISED', message, { cause });
        callListener(() => this.#options.onTrouble?.(error));
      } else if (!this.#hasWarned) {
        this.#hasWarned = true;
        callListener(() => this.#options.warn(`${message}; pass onTrouble to keepAlive to see why`));
      }
    }
  }
}

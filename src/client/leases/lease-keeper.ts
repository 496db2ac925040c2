import type { ServiceError } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { rollcall } from '../../gen/rollcall.js';
import { backoffMs, reopenPauseMs } from '../connection/backoff.ts';
import { ClientError } from '../client-error.ts';
import { LeaseSchedule } from './lease-schedule.ts';
import { clientLimits } from '../limits.ts';
import type { PooledMember, MemberPool } from '../connection/member-pool.ts';
import { asBuffer } from '../connection/methods.ts';
import type { LaneStream } from '../connection/stream-lanes.ts';

const statuses = rollcall.v1.KeepAliveStatus;

export interface LeaseListener {
  /** The lease has ended, and its instances are gone. The keeper no longer renews it. */
  readonly onLost?: ((leaseId: number) => void) | undefined;
  /** The time to live starts again, counted from when the renewal was sent. */
  readonly onRenewed?: ((leaseId: number, ttlMs: number) => void) | undefined;
  /** The stream broke or a member had no quorum. The keeper retries by itself, on another member if there is one. */
  readonly onTrouble?: ((error: ClientError) => void) | undefined;
}

/** @internal */
export interface LeaseKeeperOptions extends LeaseListener {
  readonly pool: MemberPool;
  /** Opens a stream to a member of the pool, on a connection with a free slot. */
  readonly openStream: (member: PooledMember) => LaneStream;
  readonly clock: Clock;
  readonly random: Random;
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

interface Connection {
  readonly member: PooledMember;
  readonly lane: LaneStream;
  /** Requests in flight, oldest first. Responses arrive in the same order. */
  readonly unanswered: Request[];
}

/**
 * Renews leases in batches on one KeepAlive stream, each after a third of its TTL. If the stream breaks or a response
 * times out, all leases move to the next member. Leases may be added and removed at any time.
 */
export class LeaseKeeper {
  readonly #options: LeaseKeeperOptions;
  readonly #leases = new Map<number, Lease>();
  readonly #schedule: LeaseSchedule;
  #connection: Connection | undefined;
  #answerTimer: Timer | undefined;
  #reopenTimer: Timer | undefined;
  /** Stream failures since the last acknowledged renewal. */
  #failures = 0;
  #ttlMsMin = Number.POSITIVE_INFINITY;
  #closed = false;

  /**
   * For the client only: use RollcallClient.keepAlive.
   * @internal
   */
  constructor(options: LeaseKeeperOptions) {
    this.#options = options;
    this.#schedule = new LeaseSchedule(options.clock, () => this.#send());
  }

  /** Leases that are being kept. */
  get size(): number {
    return this.#leases.size;
  }

  /** Renews the lease now and then periodically. Throws TOO_MANY above `leasesMax`. */
  add(leaseId: number): void {
    if (this.#closed) throw ClientError.closed('the lease keeper');
    if (!Number.isSafeInteger(leaseId) || leaseId < 1) {
      throw ClientError.invalidField('lease_id', `is ${leaseId}, must be the id of a lease`);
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
    if (this.#leases.size === 0) this.#disconnect();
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
    this.#disconnect();
    this.#options.onClosed(this);
  }

  /** Sends renewals that are due, unless too many are unanswered. */
  #send(): void {
    if (this.#closed || this.#reopenTimer !== undefined) return;
    const connection = this.#connection ?? this.#open();
    while (connection.unanswered.length < clientLimits.keepAliveUnansweredMax) {
      const due = this.#schedule.takeDue(clientLimits.leaseIdsPerRequestMax);
      const [first] = due;
      if (first === undefined) break;
      const clusterId = this.#clusterOf(first);
      const leaseIds = due.filter((id) => this.#clusterOf(id) === clusterId);
      // Leases of another cluster need a separate request.
      for (const id of due) if (this.#clusterOf(id) !== clusterId) this.#schedule.put(id, 0, 0);
      connection.unanswered.push({ ids: leaseIds, sentMs: this.#options.clock.monotonicMs() });
      connection.lane.stream.write(asBuffer(rollcall.v1.KeepAliveRequest.encode({ leaseIds, clusterId }).finish()));
    }
    this.#awaitAnswer(connection);
  }

  #clusterOf(leaseId: number): string {
    return this.#leases.get(leaseId)?.clusterId ?? '';
  }

  #open(): Connection {
    const member = this.#options.pool.current;
    const connection: Connection = { member, lane: this.#options.openStream(member), unanswered: [] };
    const { stream } = connection.lane;
    stream.on('data', (bytes: Buffer) => this.#receive(connection, bytes));
    stream.on('error', (error: ServiceError) => this.#broken(connection, ClientError.ofCall(error, member.address)));
    stream.on('status', () => this.#broken(connection, brokenBy(member, 'ended the stream')));
    this.#connection = connection;
    return connection;
  }

  #disconnect(): void {
    const { lane } = this.#connection ?? {};
    this.#connection = undefined;
    this.#answerTimer?.cancel();
    this.#answerTimer = undefined;
    this.#reopenTimer?.cancel();
    this.#reopenTimer = undefined;
    lane?.stream.cancel();
    lane?.release();
  }

  #awaitAnswer(connection: Connection): void {
    this.#answerTimer?.cancel();
    this.#answerTimer = undefined;
    const [oldest] = connection.unanswered;
    if (oldest === undefined) return;
    const { keepAliveAnswerMsMin, keepAliveAnswerMsMax } = clientLimits;
    const allowedMs = Math.min(keepAliveAnswerMsMax, Math.max(keepAliveAnswerMsMin, this.#ttlMsMin / 3));
    const leftMs = Math.max(0, oldest.sentMs + allowedMs - this.#options.clock.monotonicMs());
    this.#answerTimer = this.#options.clock.setTimer(leftMs, () => {
      const message = `did not answer a renewal within ${Math.round(allowedMs)} ms`;
      this.#broken(connection, brokenBy(connection.member, message));
    });
  }

  #receive(connection: Connection, bytes: Buffer): void {
    if (connection !== this.#connection) return;
    const request = connection.unanswered.shift();
    try {
      const { results } = rollcall.v1.KeepAliveResponse.decode(bytes);
      if (request === undefined || results.length !== request.ids.length) throw new Error('request mismatch');
      this.#take(request, results);
    } catch (cause) {
      if (!(cause instanceof Error)) throw cause;
      if (request !== undefined) connection.unanswered.unshift(request);
      this.#broken(connection, ClientError.badAnswer(connection.member.address, 'no answer to a renewal', cause));
      return;
    }
    // A listener may have closed the keeper.
    if (connection === this.#connection) this.#send();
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
    const connection = this.#connection;
    if (connection === undefined) return;
    const error = new ClientError('UNAVAILABLE', 'NO_LEADER', message, { address: connection.member.address });
    // Perhaps only this member has lost contact with the others.
    if (this.#options.pool.size > 1) this.#broken(connection, error);
    else this.#options.onTrouble?.(error);
  }

  #renewed(leaseId: number, lease: Lease, sentMs: number, ttlMs: number): void {
    lease.ttlMs = ttlMs;
    lease.countedFromMs = sentMs;
    lease.failures = 0;
    this.#failures = 0;
    this.#ttlMsMin = Math.min(this.#ttlMsMin, ttlMs);
    const waitedMs = this.#options.clock.monotonicMs() - sentMs;
    this.#schedule.put(leaseId, Math.max(0, ttlMs / 3 - waitedMs), ttlMs / 24);
    this.#options.onRenewed?.(leaseId, ttlMs);
  }

  #retry(leaseId: number, lease: Lease): void {
    lease.failures += 1;
    this.#schedule.put(leaseId, backoffMs(lease.failures, undefined, this.#options.random), 0);
  }

  #lost(leaseId: number): void {
    this.remove(leaseId);
    this.#options.onLost?.(leaseId);
  }

  #broken(connection: Connection, error: ClientError): void {
    if (connection !== this.#connection) return;
    const { pool, clock, random, onTrouble } = this.#options;
    this.#disconnect();
    pool.moveOn(connection.member);
    for (const { ids } of connection.unanswered) {
      for (const id of ids) if (this.#leases.has(id)) this.#schedule.put(id, 0, 0);
    }
    if (this.#leases.size > 0) {
      this.#failures += 1;
      const pauseMs = reopenPauseMs(this.#failures, pool.size, error, random);
      this.#reopenTimer = clock.setTimer(pauseMs, () => {
        this.#reopenTimer = undefined;
        this.#send();
      });
    }
    onTrouble?.(error);
  }
}

function brokenBy(member: PooledMember, what: string): ClientError {
  return new ClientError('UNAVAILABLE', 'BROKEN', `${member.address} ${what}`, { address: member.address });
}

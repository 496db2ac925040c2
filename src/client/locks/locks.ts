import type { KeepAliveOptions } from '../client-options.ts';
import type { GrantLeaseOptions, LeaseGranted, RevokeLeaseOptions } from '../types.ts';
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { pause, reopenPauseMs } from '../connection/backoff.ts';
import { ClientError } from '../client-error.ts';
import { fieldsOf, requestBytes, type SendOrder } from '../calls/answers.ts';
import { defaultNamespace, fromHeader, toConsistency } from '../convert.ts';
import { HeldLock } from './held-lock.ts';
import { checkWithin, withWholeNumbers } from '../input-checks.ts';
import type { LeaseKeeper } from '../leases/lease-keeper.ts';
import { clientLimits } from '../limits.ts';
import { linkSignals } from '../linked-signal.ts';
import type * as types from './lock-types.ts';
import type { PooledMember, MemberPool } from '../connection/member-pool.ts';
import { methods } from '../connection/methods.ts';

const v1 = rollcall.v1;

/** @internal */
export interface LocksOptions {
  readonly client: {
    grantLease(options: GrantLeaseOptions): Promise<LeaseGranted>;
    keepAlive(options: KeepAliveOptions): LeaseKeeper;
    revokeLease(options: RevokeLeaseOptions): Promise<unknown>;
  };
  readonly send: SendOrder;
  readonly pool: MemberPool;
  readonly clock: Clock;
  readonly random: Random;
  readonly callTimeoutMs: number;
}

/**
 * The locks of one client: each has a lease of its own, and one keeper renews them all.
 * @internal
 */
export class Locks {
  readonly #options: LocksOptions;
  readonly #held = new Map<number, HeldLock>();
  readonly #closed = new AbortController();
  #keeper: LeaseKeeper | undefined;

  constructor(options: LocksOptions) {
    this.#options = options;
  }

  /** As RollcallClient.lock. */
  async lock(name: string, options: types.LockOptions): Promise<types.Lock> {
    checkArguments.name('name', name);
    checkArguments.lock('', options);
    const { signal, ttlMs = clientLimits.lockTtlMs, waitMs } = options;
    checkWithin('ttlMs', ttlMs, clientLimits.sessionTtlMsMin, clientLimits.sessionTtlMsMax);
    if (waitMs !== undefined) checkWithin('waitMs', waitMs, 0, clientLimits.lockWaitMsMax);
    const endMs = this.#options.clock.monotonicMs() + (waitMs ?? Infinity);
    const ended = linkSignals(signal, this.#closed.signal);
    return this.#acquire(name, options, ttlMs, endMs, ended.signal).finally(ended.unlink);
  }

  async #acquire(
    name: string,
    options: types.LockOptions,
    ttlMs: number,
    endMs: number,
    ended: AbortSignal,
  ): Promise<types.Lock> {
    for (;;) {
      const lock = await this.#open(name, ttlMs, ended);
      let failure: Error | undefined;
      try {
        lock.fence = await this.#wait(lock, options, endMs, ended);
        await lock.confirmed(ended);
        if (ended.aborted) throw this.#ended(ended);
        // After a very late response, the lock may already be lost.
        if (!lock.lost.aborted) return lock;
      } catch (error) {
        failure = error as Error;
      }
      await lock.unlock().catch(ignored);
      // If an outage ended the lease during the wait, queue again with a new lease.
      const isOutage = failure instanceof ClientError && failure.reason === 'UNKNOWN_LEASE';
      if (failure !== undefined && !isOutage) throw failure;
    }
  }

  /** As RollcallClient.listLocks. */
  async list(options: types.ListLocksOptions): Promise<types.LocksListed> {
    checkArguments.read('', options);
    const { consistency, namespace = defaultNamespace, prefix = '', signal } = options;
    const locks: types.ListedLock[] = [];
    let { minRevision = 0 } = options;
    for (let page = 0; page < clientLimits.pagesMax; page++) {
      const query = { namespace, prefix, consistency: toConsistency(consistency), minRevision };
      const request = withWholeNumbers({ ...query, afterName: locks.at(-1)?.name ?? '' });
      const response = await this.#options.send('listLocks', request, { write: false, signal });
      locks.push(...response.locks.map(fromLock));
      const header = fromHeader(response.header);
      if (!response.more) return { header, locks };
      if (response.locks.length === 0) break;
      minRevision = Math.max(minRevision, header.revision);
    }
    throw ClientError.badAnswer('a member', 'endless pagination');
  }

  /** Stops renewing, and signals `lost` on every held lock. */
  close(): void {
    this.#closed.abort(ClientError.closed('the client'));
    for (const lock of this.#held.values()) lock.lose('the client was closed');
  }

  /** Grants a lease and keeps it alive, before the lock is acquired. */
  async #open(name: string, ttlMs: number, signal: AbortSignal): Promise<HeldLock> {
    const { client, clock } = this.#options;
    const { leaseId } = await client.grantLease({ ttlMs, signal });
    const keeper = (this.#keeper ??= client.keepAlive({
      onRenewed: (id) => this.#held.get(id)?.renewed(keeper.remainingMs(id) ?? 0),
      onLost: (id) => this.#held.get(id)?.ended(),
    }));
    const onLost = (id: number): void => {
      this.#held.delete(id);
      keeper.remove(id);
    };
    const end = async (id: number): Promise<void> => {
      onLost(id);
      // Revoking the lease releases the lock or the place in the queue.
      await client.revokeLease({ leaseId: id, reason: 'unlocked' });
    };
    const lock = new HeldLock({ name, leaseId, ttlMs, clock, onLost, end });
    this.#held.set(leaseId, lock);
    keeper.add(leaseId);
    return lock;
  }

  /** Tries members in turn until the lock is acquired. Resolves to the fencing token. */
  async #wait(
    { leaseId, name }: HeldLock,
    { namespace = defaultNamespace, reason = '' }: types.LockOptions,
    endMs: number,
    signal: AbortSignal,
  ): Promise<number> {
    const { callTimeoutMs, clock, pool, random } = this.#options;
    for (let failures = 1; ; failures++) {
      const member = pool.current;
      const leftMs = Math.max(0, Math.ceil(endMs - clock.monotonicMs()));
      const request = { namespace, name, leaseId, reason, ...(leftMs === Infinity ? {} : { waitMs: leftMs }) };
      try {
        return await this.#request(member, request, leftMs + callTimeoutMs, signal);
      } catch (error) {
        const isOver = clock.monotonicMs() >= endMs + callTimeoutMs;
        if (!(error instanceof ClientError) || !error.retryable || isOver) throw error;
        pool.moveOn(member);
        await pause(clock, reopenPauseMs(failures, pool.size, error, random), signal);
      }
    }
  }

  #request(
    member: PooledMember,
    request: rollcall.v1.LockRequest.$Properties,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<number> {
    const { address } = member;
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(this.#ended(signal));
      let isLate = false;
      const bytes = requestBytes('lock', withWholeNumbers(request));
      const call = member.call(methods.lock, bytes, (error, response) => {
        timer?.cancel();
        signal.removeEventListener('abort', cancel);
        if (signal.aborted) return reject(this.#ended(signal));
        if (isLate) return reject(new ClientError('DEADLINE_EXCEEDED', 'TIMEOUT', `${address} did not answer in time`));
        if (error !== null) return reject(ClientError.ofCall(error, address));
        const fence = response === undefined ? 0 : v1.LockResponse.decode(response).fence;
        if (fence === 0) reject(ClientError.badAnswer(address, 'no token'));
        else resolve(fence);
      });
      const cancel = (): void => call.cancel();
      signal.addEventListener('abort', cancel);
      const late = (): void => {
        isLate = true;
        cancel();
      };
      const timer = timeoutMs === Infinity ? undefined : this.#options.clock.setTimer(timeoutMs, late);
    });
  }

  #ended(signal: AbortSignal): ClientError {
    return this.#closed.signal.aborted ? ClientError.closed('the client') : ClientError.cancelled(signal);
  }
}

/** Ignores a failed unlock: the lease expires anyway. */
function ignored(error: unknown): void {
  if (!(error instanceof ClientError)) throw error;
}

function fromLock(lock: rollcall.v1.HeldLock.$Properties): types.ListedLock {
  const { holder, waiters, ...facts } = fieldsOf(v1.HeldLock, lock);
  const ownerOf = (owner: typeof holder): types.LockOwner => fieldsOf(v1.LockOwner, owner);
  return { ...facts, holder: ownerOf(holder), waiters: waiters.map(ownerOf) };
}

import type { Registry } from '../../../core/state-machine/interfaces.ts';
import type { Access } from '../../auth/access.ts';
import { InvariantError } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { invalidField, type Reason, RollcallError } from '../../../domain/errors.ts';
import type { Random } from '../../../base/random.ts';
import { fitsReserve } from '../../../domain/limits/reserve.ts';
import { quotaKeyOf, type Quotas, type QuotaUsage } from '../../../domain/limits/shared-quota.ts';
import { untilCalled } from '../../../base/until-called.ts';
import type { Replica } from '../../../core/replica/types.ts';
import {
  allWaiters,
  claimIn,
  countLocks,
  countLocksIn,
  decodeLockResult,
  encodeLockCommand,
  leaseScope,
  type LockCommand,
  lockIn,
  type LockName,
  type LockOwner,
  type LockResult,
  locksIn,
  lockTableName,
  waitersIn,
} from '../../../core/state-machine/tables/lock-table.ts';
import type { Admission } from '../admission.ts';
import { checkOwner, writeAllowed } from '../allowed-commands.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { changeOrTimeout, type FollowedReplica } from '../change-or-timeout.ts';
import { checkCaughtUp, needFeature } from '../caught-up.ts';
import { ClusterAge } from '../cluster-age.ts';
import { readHeader, untilFresh, writeHeader } from '../fresh-state.ts';
import type {
  ListedLock,
  ListLocksRequest,
  LockResponse,
  LockRequest,
  LocksResponse,
  UnlockResponse,
  UnlockRequest,
} from './lock-types.ts';
import { visibleRecords } from '../visible-records.ts';
import { tableChange } from '../table-change.ts';
import type { Caller } from '../types.ts';

export const lockLimits = {
  /** Held locks per cluster. */
  locksMax: 100_000,
  /** Waiters per cluster. */
  waitersMax: 10_000,
  /** Waiters listed per lock. */
  waitersListedMax: 10,
  /** Locks of ended leases that one page leaves out. This limits a read's work during a mass expiry. */
  endedSkippedMax: 1_000,
  /** How long a list waits for released locks to pass on. Well below a client's timeout for one attempt. */
  handOverWaitMsMax: 1_000,
} as const;

export interface LocksApiOptions {
  readonly replica: FollowedReplica;
  readonly admission: Admission;
  readonly clock: Clock;
  readonly random: Random;
  readonly quotas: Quotas;
  readonly access: Access;
}

/** After a restore, lock holders of the former cluster need this long to notice that their locks are lost. */
export const restoredPauseMs = 60_000;
/** How often a waiting call checks that this member still has leader contact. */
const lookMs = 1_000;
/** After this many election timeouts without leader contact, waiters are redirected to other members. */
const silentTimeouts = 3;
/** After these errors the call resumes on another member, so it keeps its place in the queue. */
const goesOn: ReadonlySet<Reason> = new Set(['NOT_SERVING', 'MEMBER_FENCED', 'NO_LEADER']);

/** A queued lock request, and the revision at which it was queued. */
interface Place extends LockRequest {
  readonly call: number;
  readonly revision: number;
}

/** Counting decodes all waiters. */
const recountMs = 1_000;

/**
 * The quota of the calls that wait for locks in the whole cluster. A member cannot evict those of other members, so a
 * further tenth of the limit is reserved for callers who use less than a hundredth of it.
 */
export class LockWaiters implements QuotaUsage {
  readonly limit: number;
  rejections = 0;
  readonly #state: () => Registry;
  readonly #clock: Clock;
  readonly #byCaller = new Map<string, number>();
  #countedMs = -Infinity;

  constructor(limit: number, state: () => Registry, clock: Clock) {
    this.limit = limit;
    this.#state = state;
    this.#clock = clock;
  }

  get used(): number {
    return countLocks(this.#state().table(lockTableName)).waiting;
  }

  /** Whether the caller may wait for one more lock. */
  admit(caller: Caller): boolean {
    const { limit, used } = this;
    if (used < limit) return true;
    if (this.#clock.monotonicMs() - this.#countedMs >= recountMs) this.#recount();
    return fitsReserve(limit, used, () => this.#count(quotaKeyOf(caller)) - 1);
  }

  #recount(): void {
    this.#countedMs = this.#clock.monotonicMs();
    this.#byCaller.clear();
    for (const { identity: actor, origin } of allWaiters(this.#state().table(lockTableName))) {
      this.#count(quotaKeyOf({ actor, origin }));
    }
  }

  #count(key: string): number {
    const count = (this.#byCaller.get(key) ?? 0) + 1;
    this.#byCaller.set(key, count);
    return count;
  }
}

/** Cluster-wide locks, granted in log order. */
export class LocksApi {
  readonly #options: LocksApiOptions;
  readonly #waiters: LockWaiters;
  readonly #age: ClusterAge;

  constructor(options: LocksApiOptions) {
    this.#options = options;
    this.#age = new ClusterAge(options.replica, options.clock);
    this.#waiters = new LockWaiters(lockLimits.waitersMax, () => options.replica.state, options.clock);
    options.quotas.add('lock_waiters', this.#waiters);
  }

  /**
   * @param ended Aborted with a RollcallError when the call ends early. The caller loses its place in the queue, unless
   * it is only being redirected to another member.
   */
  async lock(request: LockRequest, caller: Caller, ended: AbortSignal): Promise<LockResponse> {
    const { access, clock, random, replica } = this.#options;
    const { leaseId, name, namespace, reason, waitMs } = request;
    const endMs = clock.monotonicMs() + (waitMs ?? Infinity);
    await needFeature(replica, 'name', 'configuration');
    await checkCaughtUp(replica, () => this.#checkCapacity(namespace, caller));
    await checkOwner(access, { replica, caller, method: 'Lock' }, leaseId);
    const call = 1 + random.below('lock-call', 2 ** 48);
    const { actor: identity, origin } = caller;
    const owner = { leaseId, identity, origin, reason };
    await this.#untilGivenAgain(request, endMs, ended);
    try {
      const command = { kind: 'lock', namespace, name, ...owner, call, waits: waitMs !== 0 } as const;
      const { outcome, fence, revision } = await this.#write('Lock', command, caller);
      if (outcome === 'lease-absent') throw unknownLease(leaseId);
      if (outcome === 'taken') throw this.#locked(request);
      const got = outcome === 'held' ? fence : await this.#turn({ ...request, call, revision }, endMs, ended);
      ended.throwIfAborted();
      return { header: writeHeader(replica, Math.max(revision, got)), fence: got };
    } catch (error) {
      const isLate = waitMs !== 0 && error instanceof RollcallError && error.reason === 'LOCKED';
      if (ended.aborted || isLate) {
        await this.#giveUp({ namespace, name, leaseId, call }, caller, ended);
      }
      throw error;
    }
  }

  async unlock({ leaseId, name, namespace }: UnlockRequest, caller: Caller): Promise<UnlockResponse> {
    const { access, replica } = this.#options;
    await needFeature(replica, 'name', 'configuration');
    await checkOwner(access, { replica, caller, method: 'Unlock' }, leaseId);
    const command = { kind: 'unlock', namespace, name, leaseId, call: 0 } as const;
    const { outcome, revision } = await this.#write('Unlock', command, caller);
    return { header: writeHeader(replica, revision), held: outcome === 'released' };
  }

  list(request: ListLocksRequest, caller: Caller): Promise<LocksResponse> {
    const { admission, replica } = this.#options;
    return admission.run('read', caller, async () => {
      await untilFresh(replica, request);
      const page = this.#page(request, caller);
      const released = page.locks.filter(({ holder }) => !this.#isLive(holder));
      if (request.consistency !== 'linearizable' || released.length === 0) return page;
      await this.#untilHandedOver(released);
      replica.assertServing();
      return this.#page(request, caller);
    });
  }

  #page(request: ListLocksRequest, caller: Caller): LocksResponse {
    const { access, replica } = this.#options;
    const { afterName, namespace, pageSize, prefix } = request;
    access.check('ListLocks', caller);
    const header = readHeader(replica, request.consistency);
    const locks: ListedLock[] = [];
    let bytes = 0;
    const seen = visibleRecords(access, caller, {
      namespace,
      prefix,
      kind: 'lock',
      read: (part) => locksIn(this.#table, namespace, part, afterName),
      nameOf: ({ name }) => name,
    });
    let skipped = 0;
    for (const lock of seen) {
      const waiters: LockOwner[] = [];
      let waiting = 0;
      for (const waiter of waitersIn(this.#table, lock)) {
        if (!this.#isLive(waiter)) continue;
        if (waiting < lockLimits.waitersListedMax) waiters.push(waiter);
        waiting += 1;
      }
      const isFree = waiting === 0 && !this.#isLive(lock.holder);
      if (isFree && ++skipped <= lockLimits.endedSkippedMax) continue;
      bytes += [lock.holder, ...waiters].reduce((sum, owner) => sum + bytesOf(owner), lock.name.length);
      if (locks.length === pageSize || bytes > apiLimits.pageBytesMax) return { header, locks, more: true };
      locks.push({ ...lock, waiters, waiting });
    }
    return { header, locks, more: false };
  }

  /** The leader removes an ended lease's claims in a later entry, which may follow the response to its holder. */
  #isLive({ leaseId }: LockOwner): boolean {
    return this.#options.replica.state.lease(leaseId)?.ended === false;
  }

  /** A list must wait, because only the hand-over sets the next holder's fencing token. */
  async #untilHandedOver(locks: readonly ListedLock[]): Promise<void> {
    const { clock, replica } = this.#options;
    const endMs = clock.monotonicMs() + lockLimits.handOverWaitMsMax;
    const { signal } = new AbortController();
    for (const lock of locks) {
      const { leaseId } = lock.holder;
      while (claimIn(this.#table, leaseId, lock) !== undefined) {
        const ms = endMs - clock.monotonicMs();
        if (ms <= 0) return;
        const { revision } = replica.state.position;
        await changeOrTimeout(replica, clock, {
          table: lockTableName,
          scope: leaseScope(leaseId),
          revision,
          ms,
          signal,
        });
      }
    }
  }

  get #table(): ReturnType<Replica['state']['table']> {
    return this.#options.replica.state.table(lockTableName);
  }

  /** Waits out the pause after a restore, when a lock may only look free because the backup is old. */
  async #untilGivenAgain({ name }: LockRequest, endMs: number, ended: AbortSignal): Promise<void> {
    const { clock, replica } = this.#options;
    while (replica.state.restored !== undefined) {
      const leftMs = restoredPauseMs - this.#age.ms;
      if (leftMs <= 0) return;
      const waitMs = Math.min(leftMs, lookMs, endMs - clock.monotonicMs());
      if (waitMs <= 0) {
        const why = 'its holder in the former cluster may not know yet that it is lost';
        const message = `${name} cannot be granted yet, since the cluster was restored a moment ago, and ${why}`;
        throw new RollcallError('LOCKED', `${message}; try again in a minute`, {
          field: 'name',
          facts: { problem: 'restored' },
        });
      }
      await untilCalled<void>((listener) => {
        const timer = clock.setTimer(waitMs, () => listener());
        return () => timer.cancel();
      }, ended);
    }
  }

  /** Resolves with the fencing token once the lease holds the lock. */
  async #turn(place: Place, endMs: number, ended: AbortSignal): Promise<number> {
    const { clock, replica } = this.#options;
    const { call, leaseId } = place;
    for (let { revision } = place; ; revision = Math.max(revision, replica.state.position.revision)) {
      const ms = Math.max(0, Math.min(lookMs, endMs - clock.monotonicMs()));
      const change = { table: lockTableName, scope: leaseScope(leaseId), revision, ms, signal: ended };
      await changeOrTimeout(replica, clock, change);
      ended.throwIfAborted();
      replica.assertServing();
      // This member may not have applied the call itself yet.
      if (replica.state.position.revision >= place.revision) {
        const share = claimIn(this.#table, leaseId, place);
        if (share === undefined && replica.state.lease(leaseId)?.ended !== false) throw unknownLease(leaseId);
        if (share?.call !== call) throw replaced(place);
        if (share.isHeld) return lockIn(this.#table, place)?.fence ?? 0;
      }
      if (clock.monotonicMs() >= endMs) throw this.#locked(place);
      if (replica.ageMs() > silentTimeouts * replica.electionTimeoutMs) {
        const message = 'this member has lost contact with the leader; repeat the call on another one';
        throw new RollcallError('NO_LEADER', message, { retryAfterMs: apiLimits.overloadedRetryAfterMs });
      }
    }
  }

  /** Withdraws an abandoned request. If this fails, the lock is released when the lease ends. */
  async #giveUp(
    { call, leaseId, name, namespace }: LockName & { readonly leaseId: number; readonly call: number },
    { actor, origin }: Caller,
    { reason: end }: AbortSignal,
  ): Promise<void> {
    if (end instanceof RollcallError && goesOn.has(end.reason)) return;
    const body = tableChange(
      lockTableName,
      encodeLockCommand({ kind: 'unlock', namespace, name, leaseId, call }),
      'name',
    );
    const reason = 'the call for the lock has ended';
    try {
      await this.#options.replica.execute({ actor, origin, reason, requestId: `unlock-${call}`, body });
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
    }
  }

  #write(
    method: 'Lock' | 'Unlock',
    command: Extract<LockCommand, LockName>,
    caller: Caller,
  ): Promise<LockResult & { readonly revision: number }> {
    const { access, admission, replica } = this.#options;
    const target = `${command.namespace}/${command.name}`;
    return admission.run('write', caller, async () => {
      const written = await writeAllowed(access, replica, {
        body: tableChange(lockTableName, encodeLockCommand(command), 'name'),
        caller,
        reason: 'reason' in command ? command.reason : '',
        // Commands with a request id are resubmitted to the next leader.
        requestId: command.call === 0 ? '' : `lock-${command.call}`,
        subject: { method, services: () => [target], target },
      });
      if (written.kind !== 'table-changed') throw new InvariantError(`${method} answered with ${written.kind}`);
      return { ...decodeLockResult(written.result), revision: written.revision };
    });
  }

  #checkCapacity(namespace: string, caller: Caller): void {
    const { held } = countLocks(this.#table);
    const { locksMax, waitersMax } = lockLimits;
    if (!fitsReserve(locksMax, held, (countMax) => countLocksIn(this.#table, namespace, countMax))) {
      throw invalidField('name', `the cluster has ${locksMax} locks, the maximum; release some`);
    }
    if (this.#waiters.admit(caller)) return;
    this.#waiters.rejections += 1;
    const message = `${waitersMax} calls wait for locks already, the maximum; try again later`;
    throw new RollcallError('OVERLOADED', message, { retryAfterMs: lookMs });
  }

  #locked({ name, namespace }: LockName): RollcallError {
    const holder = lockIn(this.#table, { namespace, name })?.holder;
    const who = holder && [holder.identity, holder.reason, holder.origin].filter((text) => text !== '').join(', ');
    return new RollcallError('LOCKED', `${name} is locked${who === undefined ? '' : ` by ${who}`}`, { field: 'name' });
  }
}

/** An upper bound on the encoded size, including numeric fields. */
function bytesOf({ identity, origin, reason }: LockOwner): number {
  return 64 + 3 * (identity.length + origin.length + reason.length);
}

function unknownLease(leaseId: number): RollcallError {
  return new RollcallError('UNKNOWN_LEASE', `lease ${leaseId} does not exist or has ended`, { field: 'lease_id' });
}

function replaced({ leaseId, name }: LockRequest): RollcallError {
  return new RollcallError('SUPERSEDED', `another call has asked for ${name} with lease ${leaseId}, or given it up`);
}

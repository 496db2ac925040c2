import { levelAllows } from '../../../domain/feature-levels.ts';
import type { Random } from '../../../base/random.ts';
import { configTableName } from '../../state-machine/tables/config-table.ts';
import { keySessionIn } from '../../state-machine/tables/key-sessions.ts';
import type { Registry } from '../../state-machine/interfaces.ts';
import type { ApplyOutcome, Command, CommandBody } from '../../state-machine/types.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ForwardResponse } from '../forwarding/forward-codec.ts';
import type { Forwarder } from '../forwarding/forwarder.ts';
import type { LeaderTask } from '../leader-task.ts';
import { type DueLease, LeaseDeadlines } from './lease-deadlines.ts';
import type { RenewResult, WriteOutcome } from '../types.ts';

export const leaseServiceLimits = {
  /** Limit on expiries per tick. The rest are due at the next tick. */
  expiriesPerTickMax: 1_000,
  /** Limit on proposals in flight. Further expiries wait, to leave capacity for client writes. */
  proposalsMax: 4_096,
  /** Leases that a new leader starts, and expiries that it proposes, in one turn of the event loop: about 1 ms. */
  leasesPerTurnMax: 2_000,
  expiriesPerTurnMax: 250,
  /** Renewals piggyback on the next heartbeat if the TTL is at least this many heartbeats. That saves a read round. */
  piggybackHeartbeatsMin: 20,
  /** This many renewals within one tick are worth a round of their own, as when all clients return after an outage. */
  piggybackedRenewalsMax: 256,
} as const;

/**
 * Lower ids are counted from 1, so they collide between clusters. Each cluster picks one random id in [this, 2^52) and
 * counts on from there.
 */
const drawnIdMin = 2 ** 32;

export interface LeaseServiceOptions {
  readonly memberId: string;
  readonly random: Random;
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  /** If a renewal waits for the end of its lease for this long, the response is 'unavailable'. */
  readonly timeoutTicks: number;
  readonly state: () => Registry;
  /** A linearizable read barrier, shared with reads. With `piggybacked`, it piggybacks on the next heartbeat. */
  readonly barrier: (piggybacked: boolean) => Promise<void>;
  /** Proposes a command of the member itself, after the waiting writes of clients. */
  readonly propose: (command: Command, onOutcome: (outcome: WriteOutcome) => void) => void;
  readonly nextTurn: (work: () => void) => void;
  readonly onExpired: (leases: number) => void;
}

/** A renewal that waits until the end of its lease is decided. */
interface EndWaiter {
  readonly deadlineTick: number;
  readonly wake: () => void;
}

/** The state of this service during one leadership. */
interface Leadership {
  readonly term: number;
  readonly deadlines: LeaseDeadlines;
  /** Leases up to this id are started; Infinity once all are. That takes several turns. */
  takenInTo: number;
  /** Due leases whose end this turn or the next will propose. */
  readonly toExpire: DueLease[];
  /** A turn is scheduled to continue with `toExpire`. */
  expiring: boolean;
  readonly waitingForEnd: Map<number, EndWaiter[]>;
  /** Ended leases that still have instances to remove. */
  readonly toReap: Set<number>;
  inFlight: number;
  /** The random first id is being proposed. */
  raisingIds: boolean;
  /** False after a stall, until a quorum has confirmed that this member still leads. No lease expires before. */
  confirmed: boolean;
  confirming: boolean;
}

/**
 * Keeps the leases at the leader. A renewal changes the leader's memory, not the log. It is acknowledged after a quorum
 * round that began after its arrival, so a replaced leader never acknowledges one. The end of a lease goes through the
 * log. Other members answer 'unavailable'.
 */
export class LeaseService implements LeaderTask {
  readonly #options: LeaseServiceOptions;
  #leadership: Leadership | undefined;
  #nowTick = 0;
  /** Piggybacked renewals since the last tick or renewal round. */
  #piggybackedRenewals = 0;

  constructor(options: LeaseServiceOptions) {
    this.#options = options;
  }

  get leading(): boolean {
    return this.#leadership !== undefined;
  }

  /** Gives every lease its full TTL. */
  lead(term: number): void {
    const deadlines = new LeaseDeadlines(this.#options.tickMs, this.#nowTick);
    const leadership: Leadership = {
      term,
      deadlines,
      takenInTo: 0,
      toExpire: [],
      expiring: false,
      waitingForEnd: new Map(),
      toReap: new Set(),
      inFlight: 0,
      raisingIds: false,
      confirmed: true,
      confirming: false,
    };
    this.#leadership = leadership;
    this.#startLeases(leadership);
    for (const lease of this.#options.state().endedLeases()) leadership.toReap.add(lease.leaseId);
    this.#reap(leadership);
  }

  follow(): void {
    const leadership = this.#leadership;
    this.#leadership = undefined;
    if (leadership === undefined) return;
    for (const waiters of leadership.waitingForEnd.values()) for (const { wake } of waiters) wake();
  }

  applied({ leases }: Pick<ApplyOutcome, 'leases'>): void {
    const leadership = this.#leadership;
    if (leadership === undefined) return;
    for (const change of leases) {
      leadership.deadlines.change(change, this.#nowTick);
      if (change.kind !== 'ended') continue;
      this.#wake(leadership, change.leaseId);
      if (change.remaining > 0) leadership.toReap.add(change.leaseId);
    }
    this.#reap(leadership);
  }

  /** See Replica.leaseAgeMs. */
  ageMs(leaseId: number): number | undefined {
    const ticks = this.#leadership?.deadlines.ageTicks(leaseId, this.#nowTick);
    return ticks && ticks * this.#options.tickMs;
  }

  async renew(leaseIds: readonly number[]): Promise<RenewResult[]> {
    const leadership = this.#leadership;
    if (leadership === undefined) return unavailable(leaseIds);
    // The time to live counts from the arrival, not from the acknowledgement.
    const arrivalTick = this.#nowTick;
    for (const leaseId of leaseIds) this.#touch(leadership, leaseId, arrivalTick);
    try {
      await this.#options.barrier(this.#mayWait(leadership, leaseIds));
    } catch {
      return unavailable(leaseIds);
    }
    if (this.#leadership !== leadership) return unavailable(leaseIds);
    const results: RenewResult[] = [];
    const deadlineTick = arrivalTick + this.#options.timeoutTicks;
    for (const leaseId of leaseIds) results.push(await this.#renewed(leadership, leaseId, deadlineTick));
    return results;
  }

  tick(nowTick: number, stalled: boolean): void {
    this.#nowTick = nowTick;
    this.#piggybackedRenewals = 0;
    const leadership = this.#leadership;
    if (leadership === undefined) return;
    if (leadership.waitingForEnd.size > 0) this.#wakeLate(leadership);
    if (stalled) leadership.confirmed = false;
    if (!leadership.confirmed) {
      this.#confirmAnew(leadership);
      return;
    }
    const { expiriesPerTickMax, proposalsMax } = leaseServiceLimits;
    const capacity = Math.min(expiriesPerTickMax, proposalsMax - leadership.inFlight - leadership.toExpire.length);
    const due = leadership.deadlines
      .due(nowTick, capacity)
      .filter(({ leaseId }) => !this.#renewEndlessSession(leadership, leaseId));
    if (due.length > 0) this.#options.onExpired(due.length);
    leadership.toExpire.push(...due);
    if (!leadership.expiring) this.#expireSome(leadership);
    this.#reap(leadership);
    this.#raiseIds(leadership);
  }

  /** Renews the lease of a session that lives until it is destroyed. */
  #renewEndlessSession({ deadlines }: Leadership, leaseId: number): boolean {
    if (keySessionIn(this.#options.state().table(configTableName), leaseId)?.ttlMs !== 0) return false;
    deadlines.restore(leaseId, this.#nowTick);
    deadlines.touch(leaseId, this.#nowTick);
    return true;
  }

  /** Randomizes the id range, so that a lease or session id sent to the wrong cluster is unknown there. */
  #raiseIds(leadership: Leadership): void {
    const { featureLevel, nextLeaseId } = this.#options.state();
    if (leadership.raisingIds || nextLeaseId >= drawnIdMin || !levelAllows(featureLevel, 'lease-ids-drawn')) return;
    leadership.raisingIds = true;
    const leaseId = drawnIdMin + this.#options.random.below('first-lease-id', 2 ** 52 - drawnIdMin);
    this.#options.propose(this.#command({ kind: 'raise-lease-ids', leaseId }, 'ids of this cluster alone'), () => {
      leadership.raisingIds = false;
    });
  }

  /** Starts some leases in each turn. A million at once would block the event loop for a second. */
  #startLeases(leadership: Leadership): void {
    if (this.#leadership !== leadership) return;
    const { leasesPerTurnMax } = leaseServiceLimits;
    const leases = this.#options.state().liveLeases(leadership.takenInTo, leasesPerTurnMax);
    for (const lease of leases) {
      if (!leadership.deadlines.has(lease.leaseId)) leadership.deadlines.begin(lease, this.#nowTick);
    }
    leadership.takenInTo = leases.at(-1)?.leaseId ?? Number.POSITIVE_INFINITY;
    if (leases.length > 0) this.#options.nextTurn(() => this.#startLeases(leadership));
  }

  /** Also starts the lease if that has not happened yet. */
  #touch(leadership: Leadership, leaseId: number, nowTick: number): 'live' | 'expiring' | 'unknown' {
    if (leaseId > leadership.takenInTo && !leadership.deadlines.has(leaseId)) {
      const lease = this.#options.state().lease(leaseId);
      if (lease !== undefined && !lease.ended) leadership.deadlines.begin(lease, nowTick);
    }
    return leadership.deadlines.touch(leaseId, nowTick);
  }

  /** True: these renewals wait for the next heartbeat. False: they start a round, which also confirms the others. */
  #mayWait(leadership: Leadership, leaseIds: readonly number[]): boolean {
    this.#piggybackedRenewals += leaseIds.length;
    const areFew = this.#piggybackedRenewals < leaseServiceLimits.piggybackedRenewalsMax;
    if (areFew && leaseIds.every((leaseId) => this.#isPiggybacked(leadership, leaseId))) return true;
    this.#piggybackedRenewals = 0;
    return false;
  }

  /**
   * A short lease cannot wait for a heartbeat, or its client would consider it lost. Unknown leases need no
   * confirmation.
   */
  #isPiggybacked({ deadlines }: Leadership, leaseId: number): boolean {
    const lengthTicks = deadlines.lengthTicks(leaseId);
    return lengthTicks === 0 || lengthTicks >= leaseServiceLimits.piggybackHeartbeatsMin * this.#options.heartbeatTicks;
  }

  #expireSome(leadership: Leadership): void {
    leadership.expiring = false;
    // After a stall, the remaining expiries wait until leadership is confirmed.
    if (this.#leadership !== leadership || !leadership.confirmed) return;
    for (const { leaseId, epoch } of leadership.toExpire.splice(0, leaseServiceLimits.expiriesPerTurnMax)) {
      this.#expire(leadership, leaseId, epoch);
    }
    if (leadership.toExpire.length === 0) return;
    leadership.expiring = true;
    this.#options.nextTurn(() => this.#expireSome(leadership));
  }

  async #renewed(leadership: Leadership, leaseId: number, deadlineTick: number): Promise<RenewResult> {
    while (leadership.deadlines.isExpiring(leaseId)) {
      if (this.#nowTick >= deadlineTick) return { leaseId, status: 'unavailable', ttlMs: 0 };
      // The end of the lease is being committed. Only the outcome says whether it can be renewed.
      await new Promise<void>((wake) => {
        const waiting = leadership.waitingForEnd.get(leaseId);
        if (waiting === undefined) leadership.waitingForEnd.set(leaseId, [{ deadlineTick, wake }]);
        else waiting.push({ deadlineTick, wake });
      });
      if (this.#leadership !== leadership) return { leaseId, status: 'unavailable', ttlMs: 0 };
    }
    if (this.#touch(leadership, leaseId, this.#nowTick) === 'unknown') return { leaseId, status: 'unknown', ttlMs: 0 };
    const lease = this.#options.state().lease(leaseId);
    if (lease === undefined || lease.ended) return { leaseId, status: 'unknown', ttlMs: 0 };
    return { leaseId, status: 'renewed', ttlMs: lease.ttlMs };
  }

  #expire(leadership: Leadership, leaseId: number, epoch: number): void {
    const command = this.#command(
      { kind: 'expire-lease', leaseId, epoch, term: leadership.term },
      'lease not renewed in time',
    );
    leadership.inFlight++;
    this.#options.propose(command, (outcome) => {
      leadership.inFlight--;
      if (this.#leadership !== leadership) return;
      // The entry may still be applied and take back a renewal, so the lease stays EXPIRING.
      if (!outcome.ok && outcome.error.reason === 'OUTCOME_UNKNOWN') return;
      // If the lease has ended, its deadline is already removed. Otherwise it is live again, and soon due unless it is
      // renewed.
      if (!outcome.ok || outcome.result.kind === 'refused') leadership.deadlines.restore(leaseId, this.#nowTick);
      this.#wake(leadership, leaseId);
    });
  }

  /** Proposes up to the in-flight limit. Rejected proposals are retried at the next tick. */
  #reap(leadership: Leadership): void {
    if (leadership.toReap.size === 0) return;
    // A copy, since an immediate rejection puts the id back into the set, and the loop would never end.
    const leaseIds = Array.from(leadership.toReap);
    for (const leaseId of leaseIds) {
      if (leadership.inFlight >= leaseServiceLimits.proposalsMax) return;
      leadership.toReap.delete(leaseId);
      leadership.inFlight++;
      const command = this.#command({ kind: 'reap-lease', leaseId }, 'rest of an ended lease');
      this.#options.propose(command, (outcome) => {
        leadership.inFlight--;
        if (!outcome.ok) leadership.toReap.add(leaseId);
      });
    }
  }

  /** Asks a quorum whether this member still leads. If the round fails, the next tick starts another one. */
  #confirmAnew(leadership: Leadership): void {
    if (leadership.confirming) return;
    leadership.confirming = true;
    this.#options.barrier(false).then(
      () => {
        leadership.confirming = false;
        leadership.confirmed = true;
      },
      () => {
        leadership.confirming = false;
      },
    );
  }

  #wakeLate(leadership: Leadership): void {
    for (const [leaseId, waiting] of leadership.waitingForEnd) {
      const late = waiting.filter(({ deadlineTick }) => deadlineTick <= this.#nowTick);
      if (late.length === 0) continue;
      const others = waiting.filter(({ deadlineTick }) => deadlineTick > this.#nowTick);
      if (others.length === 0) leadership.waitingForEnd.delete(leaseId);
      else leadership.waitingForEnd.set(leaseId, others);
      for (const { wake } of late) wake();
    }
  }

  #wake(leadership: Leadership, leaseId: number): void {
    const waiting = leadership.waitingForEnd.get(leaseId);
    if (waiting === undefined) return;
    leadership.waitingForEnd.delete(leaseId);
    for (const { wake } of waiting) wake();
  }

  #command(body: CommandBody, reason: string): Command {
    return { actor: 'system', origin: this.#options.memberId, reason, requestId: '', body };
  }
}

export function unavailable(leaseIds: readonly number[]): RenewResult[] {
  return leaseIds.map((leaseId) => ({ leaseId, status: 'unavailable', ttlMs: 0 }));
}

/** Renews leases at the leader. Without a leader or its response, they are 'unavailable'. */
export function renewAt(
  leader: MemberId,
  leaseIds: readonly number[],
  forwarder: Pick<Forwarder, 'request'>,
): Promise<readonly RenewResult[]> {
  return new Promise((resolve) => {
    const onResponse = (response: ForwardResponse | undefined): void => {
      const fits = response?.kind === 'renewed' && response.results.length === leaseIds.length;
      resolve(fits ? response.results : unavailable(leaseIds));
    };
    const isSent = leader !== '' && forwarder.request(leader, { kind: 'renew', leaseIds }, onResponse);
    if (!isSent) resolve(unavailable(leaseIds));
  });
}

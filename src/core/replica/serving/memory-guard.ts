import { levelAllows } from '../../../base/feature-levels.ts';
import { memoryThresholds } from '../../../base/limits/memory-limits.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import type { ReplicaObserver } from '../events.ts';
import type { LeaderTask } from '../leader-task.ts';

/** How often an idle member measures, and a full one reports to the leader. */
const everyMs = 1_000;
/** A report expires after this many intervals. */
const reportLasts = 3;

export interface MemoryGauge {
  /** Infinity if the member has no budget. */
  readonly budgetBytes: number;
  /** As of the last `measure`. */
  readonly usedBytes: number;
  measure(): void;
}

export interface MemoryGuardOptions {
  readonly memberId: MemberId;
  readonly tickMs: number;
  /** Default: no budget. */
  readonly memory?: MemoryGauge | undefined;
  readonly consensus: Pick<ConsensusPort, 'status'>;
  readonly observer: ReplicaObserver;
  readonly voters: () => readonly MemberId[];
  /** Notifies the leader that this member is full. It receives that in `reported`. */
  readonly report: (leader: MemberId) => void;
}

/**
 * Compares this member's memory with its budget. A leader rejects growth while it is full, or while no majority of
 * voters has free memory. That is decided before a command enters the log, so budgets never affect replicated state.
 */
export class MemoryGuard implements LeaderTask {
  readonly #options: MemoryGuardOptions;
  readonly #ticksBetween: number;
  /** The tick at which each report expires. */
  readonly #reports = new Map<MemberId, number>();
  #tick = 0;
  #hasApplied = false;
  #isNearlyFull = false;
  #isFull = false;
  #leads = false;
  #limitedBy: readonly MemberId[] | undefined;

  constructor(options: MemoryGuardOptions) {
    this.#options = options;
    this.#ticksBetween = Math.ceil(everyMs / options.tickMs);
  }

  /** The full members that make this leader reject growth; undefined if it accepts all writes. */
  get limitedBy(): readonly MemberId[] | undefined {
    return this.#limitedBy;
  }

  lead(): void {
    this.#leads = true;
    this.#decide();
  }

  follow(): void {
    this.#leads = false;
    this.#limitedBy = undefined;
  }

  applied(): void {
    this.#hasApplied = this.#options.memory?.budgetBytes !== Infinity;
  }

  reported(memberId: MemberId): void {
    this.#reports.set(memberId, this.#tick + reportLasts * this.#ticksBetween);
  }

  tick(nowTick: number): void {
    this.#tick = nowTick;
    const isDue = nowTick % this.#ticksBetween === 0;
    // Writes can use up the reserve within a second, so measure at each tick while they arrive.
    if (!isDue && !this.#hasApplied) return;
    this.#hasApplied = false;
    const wasFull = this.#isFull;
    this.#measure();
    if (this.#leads) this.#decide();
    else if (this.#isFull && (isDue || !wasFull)) this.#report();
  }

  #measure(): void {
    const { memory, observer } = this.#options;
    memory?.measure();
    if (memory === undefined || memory.budgetBytes === Infinity) return;
    const { budgetBytes, usedBytes } = memory;
    const { fullBytes, marginBytes, warnBytes } = memoryThresholds(budgetBytes);
    this.#isFull = usedBytes >= fullBytes - (this.#isFull ? marginBytes : 0);
    const isNearlyFull = usedBytes >= warnBytes - (this.#isNearlyFull ? marginBytes : 0);
    if (isNearlyFull === this.#isNearlyFull) return;
    this.#isNearlyFull = isNearlyFull;
    observer.event({ kind: isNearlyFull ? 'memory-nearly-full' : 'memory-recovered', usedBytes, budgetBytes });
  }

  #report(): void {
    const { core, peers } = this.#options.consensus.status();
    const leader = peers.find(({ memberId }) => memberId === core?.leader);
    // Older versions do not understand the report.
    if (leader !== undefined && levelAllows(leader.levels?.max ?? 0, 'memory-report')) {
      this.#options.report(leader.memberId);
    }
  }

  #decide(): void {
    const { memberId, observer } = this.#options;
    for (const [id, expiry] of this.#reports) if (expiry <= this.#tick) this.#reports.delete(id);
    const voters = this.#options.voters();
    const members = [...(this.#isFull ? [memberId] : []), ...voters.filter((id) => this.#reports.has(id))];
    const isLimited = this.#isFull || (members.length > 0 && members.length * 2 >= voters.length);
    if (isLimited && this.#limitedBy === undefined) observer.event({ kind: 'memory-limited', members });
    if (!isLimited && this.#limitedBy !== undefined) observer.event({ kind: 'memory-unlimited' });
    this.#limitedBy = isLimited ? members : undefined;
  }
}

import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import type { RaftStatus } from '../../raft/status.ts';
import type { MemberId } from '../../raft/types.ts';
import { compactionBytes, type SpaceReading } from '../../storage/disk/disk-space.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import type { LeaderTask } from '../leader-task.ts';
import type { ReplicaObserver } from '../events.ts';
import type { ServingStorage } from '../storage.ts';

const mib = 1_024 * 1_024;
/** How often the free space is measured, ms. */
const everyMs = 1_000;
/** Measurements to wait after a failed leadership transfer, since each attempt blocks writes. */
const restsMax = 10;
/** Log retained for lagging members even on a full disk: two segments, since only whole ones are removed. */
const logKeepBytesMin = 8 * mib;
/** A snapshot waits this many measurements for free space; then its sender retries. */
const snapshotWaits = 5;

/** A report expires after this many measurements. A member with a full disk repeats it at each one. */
const reportLasts = 3;

/** A member whose disk is nearly full. */
export interface FullMember {
  readonly memberId: MemberId;
  readonly freeBytes: number;
}

export interface FullDiskOptions {
  readonly memberId: MemberId;
  readonly clock: Clock;
  readonly storage: Pick<ServingStorage, 'space'>;
  readonly observer: ReplicaObserver;
  readonly consensus: Pick<ConsensusPort, 'status'>;
  readonly tickMs: number;
  /** The stored size of the state. */
  readonly storedBytes: () => number;
  /** Reports a nearly full disk to the leader, which receives it in `reported`. */
  readonly report: (leader: MemberId, freeBytes: number) => void;
  /** Triggers log compaction: the log may be too large for the free space, even if nothing new was applied. */
  readonly cutLog: () => void;
  /** Rejects with RollcallError if that member does not take over. */
  readonly transferLeadership: (to: MemberId) => Promise<unknown>;
  readonly onFatal: (error: unknown) => void;
}

/**
 * Monitors this member's free disk space. It holds a reserve while there is enough; when space is low, it releases the
 * reserve for the log and flushes, and notifies the leader. A leader with a nearly full disk transfers leadership to a
 * member with space. If there is none, or no majority has space, the leader accepts only writes that need none, since
 * commits must fit on a majority of disks.
 */
export class FullDisk implements LeaderTask {
  readonly #options: FullDiskOptions;
  readonly #ticksBetween: number;
  readonly #reports = new Map<MemberId, { readonly freeBytes: number; readonly look: number }>();
  #last: SpaceReading | undefined;
  #isNearlyFull = false;
  #leads = false;
  #rejection: readonly FullMember[] | undefined;
  /** Counts the measurements. */
  #measurementCount = 0;
  /** No transfer before this measurement. */
  #transferFrom = 0;
  #looking = false;

  constructor(options: FullDiskOptions) {
    this.#options = options;
    this.#ticksBetween = Math.ceil(everyMs / options.tickMs);
  }

  /** Undefined before the first measurement. */
  get freeBytes(): number | undefined {
    return this.#last?.freeBytes;
  }

  /** The members whose full disks make this leader reject writes; undefined if it accepts all. */
  get rejection(): readonly FullMember[] | undefined {
    return this.#rejection;
  }

  /** How much of the log is kept for members that lag: no more than is still free. */
  logKeepBytes(most: number): number {
    return Math.min(most, Math.max(this.#last?.freeBytes ?? most, logKeepBytesMin));
  }

  lead(): void {
    this.#leads = true;
    // Wait for reports first, to know which other disks are full.
    this.#transferFrom = this.#measurementCount + reportLasts;
  }

  follow(): void {
    this.#leads = false;
    this.#rejection = undefined;
  }

  applied(): void {
    // Free space is measured, not computed.
  }

  tick(nowTick: number): void {
    if (nowTick % this.#ticksBetween !== 0 || this.#looking) return;
    this.#looking = true;
    this.#measurementCount++;
    this.#lookAfter().then(
      () => (this.#looking = false),
      (error: unknown) => this.#options.onFatal(error),
    );
  }

  /** Leader: records that another member's disk is nearly full. */
  reported(memberId: MemberId, freeBytes: number): void {
    this.#reports.set(memberId, { freeBytes, look: this.#measurementCount });
  }

  /** Call it before a LevelDB write or log compaction. Until there is space, the log retains the changes. */
  async hasCapacity(work: 'flush' | 'cut' = 'flush'): Promise<boolean> {
    const { freeBytes, workBytes } = await this.#measure();
    return freeBytes >= workBytes + (work === 'cut' ? 0 : compactionBytes(this.#options.storedBytes()));
  }

  /** Rejects if there is still no space for a snapshot after a while. */
  async awaitCapacity(): Promise<void> {
    for (let waits = 0; !(await this.hasCapacity()); waits++) {
      if (waits === snapshotWaits) {
        const text = `the disk of member ${this.#options.memberId} is full; free space there, or enlarge it`;
        throw new RollcallError('OVERLOADED', text, { retryAfterMs: everyMs });
      }
      await new Promise<void>((resolve) => void this.#options.clock.setTimer(everyMs, resolve));
    }
  }

  async #lookAfter(): Promise<void> {
    const { freeBytes, reservedBytes, reserveBytes } = await this.#measure();
    const { consensus, memberId, report, storage } = this.#options;
    if (!this.#isNearlyFull && reservedBytes !== reserveBytes) await storage.space.reserve(reserveBytes);
    if (this.#isNearlyFull) this.#options.cutLog();
    const { core, peers } = consensus.status();
    if (core === undefined) return;
    if (this.#leads) return this.#judge(core);
    if (!this.#isNearlyFull || core.leader === memberId) return;
    // Older versions do not understand the report.
    const levels = peers.find((peer) => peer.memberId === core.leader)?.levels;
    if (levels !== undefined && levelAllows(levels.max, 'disk-report')) report(core.leader, freeBytes);
  }

  async #measure(): Promise<SpaceReading> {
    const { observer, storage } = this.#options;
    let reading = await storage.space.read();
    if (reading.freeBytes < reading.reserveBytes && reading.reservedBytes > 0) {
      await storage.space.release();
      reading = await storage.space.read();
    }
    this.#last = reading;
    const { freeBytes, limitBytes, reservedBytes } = reading;
    // Count the reserve as free, so that releasing it does not change the result.
    const isNearlyFull = freeBytes + reservedBytes < (this.#isNearlyFull ? recoveryThreshold(limitBytes) : limitBytes);
    if (isNearlyFull !== this.#isNearlyFull) {
      this.#isNearlyFull = isNearlyFull;
      observer.event({ kind: isNearlyFull ? 'disk-nearly-full' : 'disk-has-room', freeBytes });
    }
    return reading;
  }

  async #judge(core: RaftStatus): Promise<void> {
    const { observer } = this.#options;
    const voters = core.membership.voters.map(({ id }) => id);
    const full = this.#fullOf(voters);
    if (this.#isNearlyFull && (await this.#handOver(core, full))) return;
    if (!this.#leads) return;
    const isLimited = this.#isNearlyFull || (voters.length - full.length) * 2 <= voters.length;
    if (isLimited && this.#rejection === undefined) {
      observer.event({ kind: 'writes-limited', members: full.map(({ memberId }) => memberId) });
    }
    if (!isLimited && this.#rejection !== undefined) observer.event({ kind: 'writes-unlimited' });
    this.#rejection = isLimited ? full : undefined;
  }

  #fullOf(voters: readonly MemberId[]): readonly FullMember[] {
    return voters.flatMap((memberId) => {
      if (memberId === this.#options.memberId) {
        return this.#isNearlyFull ? [{ memberId, freeBytes: this.freeBytes ?? 0 }] : [];
      }
      const report = this.#reports.get(memberId);
      return report !== undefined && this.#measurementCount - report.look < reportLasts
        ? [{ memberId, freeBytes: report.freeBytes }]
        : [];
    });
  }

  /** Transfers leadership to the most up-to-date voter with free space. Returns whether that succeeded. */
  async #handOver({ membership, peers }: RaftStatus, full: readonly FullMember[]): Promise<boolean> {
    if (this.#measurementCount < this.#transferFrom) return false;
    const [best] = peers
      .filter(({ id, recentlyActive }) => recentlyActive && membership.voters.some((voter) => voter.id === id))
      .filter(({ id }) => full.every(({ memberId }) => memberId !== id))
      .toSorted((one, other) => other.match - one.match);
    if (best === undefined) return false;
    try {
      await this.#options.transferLeadership(best.id);
      return true;
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      this.#transferFrom = this.#measurementCount + restsMax;
      return false;
    }
  }
}

/** The free space that ends a shortage. It is above the threshold that starts one, to avoid flapping. */
export function recoveryThreshold(limitBytes: number): number {
  return Math.ceil(limitBytes * 1.25);
}

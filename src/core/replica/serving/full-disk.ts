import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../base/errors.ts';
import { levelAllows } from '../../../base/feature-levels.ts';
import type { RaftStatus } from '../../raft/status.ts';
import type { MemberId } from '../../raft/types.ts';
import type { SpaceReading } from '../../storage/disk/disk-space.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import type { Duty } from '../duty.ts';
import type { ReplicaObserver } from '../events.ts';
import type { ServingStorage } from '../storage.ts';

const mib = 1_024 * 1_024;
/** How often the free space is measured, ms. */
const everyMs = 1_000;
/** After a transfer that failed, the next one waits for so many measurements: nothing is written meanwhile. */
const restsMax = 10;
/** Of the log, a full disk keeps this much for members that lag: two files, since only whole ones are removed. */
const logKeepBytesMin = 8 * mib;
/** LevelDB sorts at most this much at a time, and needs room for a second copy of it. */
const sortedBytesMax = 50 * mib;
/** A snapshot waits for room for so many measurements; then its sender tries again. */
const snapshotWaits = 5;

/** A report counts for so many measurements: a full member repeats it at each. */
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
  /** Of the state, as stored. */
  readonly storedBytes: () => number;
  /** Tells the leader, whose part like this one takes it by `reported`. */
  readonly report: (leader: MemberId, freeBytes: number) => void;
  /** The log may be too long for what is free now, though nothing was applied since. */
  readonly cutLog: () => void;
  /** Rejects with RollcallError if that member does not take over. */
  readonly transferLeadership: (to: MemberId) => Promise<unknown>;
  readonly onFatal: (error: unknown) => void;
}

/**
 * Looks after the free space of this member. While there is enough, it holds a reserve; with little, it gives that up
 * for the log and the flushes, and tells the leader. A leader whose disk is nearly full hands over to a member that has
 * room. If there is none, or too few have room for a majority, the leader takes only writes that need none: what it
 * commits must fit on the disks of a majority.
 */
export class FullDisk implements Duty {
  readonly #options: FullDiskOptions;
  readonly #ticksBetween: number;
  readonly #reports = new Map<MemberId, { readonly freeBytes: number; readonly look: number }>();
  #last: SpaceReading | undefined;
  #isNearlyFull = false;
  #leads = false;
  #refusal: readonly FullMember[] | undefined;
  /** Counts the measurements. */
  #look = 0;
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

  /** Why this leader refuses writes that need room; undefined: it takes all. */
  get refusal(): readonly FullMember[] | undefined {
    return this.#refusal;
  }

  /** How much of the log is kept for members that lag: no more than is still free. */
  logKeepBytes(most: number): number {
    return Math.min(most, Math.max(this.#last?.freeBytes ?? most, logKeepBytesMin));
  }

  lead(): void {
    this.#leads = true;
    // Before that, it does not know which others are full.
    this.#transferFrom = this.#look + reportLasts;
  }

  follow(): void {
    this.#leads = false;
    this.#refusal = undefined;
  }

  applied(): void {
    // Free space is measured, not computed.
  }

  tick(nowTick: number): void {
    if (nowTick % this.#ticksBetween !== 0 || this.#looking) return;
    this.#looking = true;
    this.#look++;
    this.#lookAfter().then(
      () => (this.#looking = false),
      (error: unknown) => this.#options.onFatal(error),
    );
  }

  /** Another member tells this one, which leads, that its disk is nearly full. */
  reported(memberId: MemberId, freeBytes: number): void {
    this.#reports.set(memberId, { freeBytes, look: this.#look });
  }

  /**
   * To be asked before LevelDB writes, or the log is cut. Without room, the log keeps the changes until there is some.
   */
  async hasRoom(work: 'flush' | 'cut' = 'flush'): Promise<boolean> {
    const { freeBytes, workBytes } = await this.#measure();
    return freeBytes >= workBytes + (work === 'cut' ? 0 : Math.min(this.#options.storedBytes(), sortedBytesMax));
  }

  /** Rejects if there is still no room for a snapshot after a while. */
  async awaitRoom(): Promise<void> {
    for (let waits = 0; !(await this.hasRoom()); waits++) {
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
    // An older version does not understand it.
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
    // With the reserve, so that giving it up changes nothing.
    const isNearlyFull = freeBytes + reservedBytes < (this.#isNearlyFull ? enough(limitBytes) : limitBytes);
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
    if (isLimited && this.#refusal === undefined) {
      observer.event({ kind: 'writes-limited', members: full.map(({ memberId }) => memberId) });
    }
    if (!isLimited && this.#refusal !== undefined) observer.event({ kind: 'writes-unlimited' });
    this.#refusal = isLimited ? full : undefined;
  }

  #fullOf(voters: readonly MemberId[]): readonly FullMember[] {
    return voters.flatMap((memberId) => {
      if (memberId === this.#options.memberId) {
        return this.#isNearlyFull ? [{ memberId, freeBytes: this.freeBytes ?? 0 }] : [];
      }
      const report = this.#reports.get(memberId);
      return report !== undefined && this.#look - report.look < reportLasts
        ? [{ memberId, freeBytes: report.freeBytes }]
        : [];
    });
  }

  /** To the member with room that holds most of the log. True: it leads now. */
  async #handOver({ membership, peers }: RaftStatus, full: readonly FullMember[]): Promise<boolean> {
    if (this.#look < this.#transferFrom) return false;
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
      this.#transferFrom = this.#look + restsMax;
      return false;
    }
  }
}

/** What ends a shortage. More than what begins it, so that the answer is steady. */
export function enough(limitBytes: number): number {
  return Math.ceil(limitBytes * 1.25);
}

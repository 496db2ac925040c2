/** The state of a member's log at one tick. */
export interface DiskReading {
  readonly leads: boolean;
  /** The last index that is synced on this member. */
  readonly durableIndex: number;
  /** The last index that is synced on a majority. */
  readonly commit: number;
}

/**
 * Detects a leader with a slow disk. For a whole election timeout, at each tick, its disk lacks entries that a majority
 * had already synced a tick before. Being only a little slower does not count: under load, some member always is, and
 * leadership would keep moving.
 *
 * Writes continue without the leader's disk. But its vote and the first entry of a new term need that disk, and its
 * clients wait for what it applies. Another leader is better.
 */
export class SlowDisk {
  readonly #ticksMax: number;
  readonly #restTicks: number;
  #slowTicks = 0;
  /** The commit index at the previous tick. */
  #commit = 0;
  #quietTicks = 0;

  /**
   * @param ticksMax The disk is slow if it is behind for this many ticks.
   * @param restTicks After a report, nothing is reported for this many ticks. If all disks are slow, leadership must
   * not keep moving.
   */
  constructor(ticksMax: number, restTicks: number) {
    this.#ticksMax = ticksMax;
    this.#restTicks = restTicks;
  }

  /** Returns true if the leader should transfer leadership now. */
  tick({ leads, durableIndex, commit }: DiskReading): boolean {
    if (this.#quietTicks > 0) this.#quietTicks -= 1;
    this.#slowTicks = leads && durableIndex < this.#commit ? this.#slowTicks + 1 : 0;
    this.#commit = commit;
    if (this.#slowTicks < this.#ticksMax || this.#quietTicks > 0) return false;
    this.#slowTicks = 0;
    this.#quietTicks = this.#restTicks;
    return true;
  }
}

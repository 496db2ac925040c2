/**
 * Tracks whether a learner has caught up (thesis, section 4.2.1). The log is replicated in rounds, each covering the
 * entries present when the previous round ended. If a round takes less than an election timeout, promoting the learner
 * would not delay commits for longer than an election does.
 */
export class CatchUp {
  /** The round ends when the learner reaches this index. */
  #target: number;
  #sinceTick: number;
  /** The learner has the whole log; the next entry starts a new round. */
  #idle = false;
  #fast = false;

  /** @param lastIndex The leader's last log index. */
  constructor(lastIndex: number, tick: number) {
    this.#target = lastIndex;
    this.#sinceTick = tick;
  }

  /** To be called at each tick and acknowledgement: the learner holds `match` of a log that ends at `lastIndex`. */
  note(match: number, lastIndex: number, tick: number, roundTicksMax: number): void {
    if (match < this.#target) return;
    // With no entries left to send, the next round would take no time.
    if (!this.#idle) this.#fast = tick - this.#sinceTick < roundTicksMax || match >= lastIndex;
    this.#idle = lastIndex <= this.#target;
    this.#target = lastIndex;
    this.#sinceTick = tick;
  }

  /** Whether the last complete round was fast and the current one is not overdue. */
  isCaughtUp(match: number, tick: number, roundTicksMax: number): boolean {
    return this.#fast && (match >= this.#target || tick - this.#sinceTick < roundTicksMax);
  }
}

import { assert } from '../../base/assert.ts';
import type { CatchUp } from './catch-up.ts';
import { Inflights } from './inflights.ts';

/**
 * How a leader sends to one follower. `probe`: one append at a time, to find where the logs agree. `replicate`: a
 * pipeline of appends, `next` moved on as they are sent. `snapshot`: the follower needs entries that are compacted
 * away, or too many; only heartbeats go out until the host has reported on the snapshot.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

export interface ProgressLimits {
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
}

/**
 * What a leader knows of one follower (the paper's nextIndex and matchIndex, figure 2, and more).
 *
 * Invariant: 0 <= match < next.
 */
export class Progress {
  readonly inflights: Inflights;
  /** Learners only. */
  catchUp: CatchUp | undefined = undefined;
  #state: ProgressState = 'probe';
  /** The follower's log is durable and equal to the leader's up to here. */
  #match = 0;
  /** Index of the next entry to send. Equal to match + 1 or the guess of a probe; ahead of match in `replicate`. */
  #next: number;
  /** `probe` only: an append is in flight, and no other is sent before a response. */
  #probeSent = false;
  /** An append is due even when there is no entry to send: it asks the follower where its log stands. */
  #emptyDue = true;
  /** The highest commit index sent in an append. */
  #sentCommit = 0;
  #snapshotHasFailed = false;
  #heardTick: number;
  #roundAcked = 0;
  /** This follower helped confirm a read round, and no heartbeat was broadcast since. */
  hasConfirmed = false;
  /** The host is reading evicted entries for this follower. */
  isLoading = false;

  constructor(limits: ProgressLimits, next: number, tick: number) {
    assert(next >= 1, () => `next index is ${next}`);
    this.inflights = new Inflights(limits.inflightMessagesMax, limits.inflightBytesMax);
    this.#next = next;
    this.#heardTick = tick;
  }

  get state(): ProgressState {
    return this.#state;
  }

  get match(): number {
    return this.#match;
  }

  get next(): number {
    return this.#next;
  }

  /** Whether a snapshot failed in the follower's current boot. If so, even a long log is sent instead, if retained. */
  get snapshotHasFailed(): boolean {
    return this.#snapshotHasFailed;
  }

  /** Tick at which the follower was last heard in this term. */
  get heardTick(): number {
    return this.#heardTick;
  }

  /** Greatest read round of this term that the follower has answered in its current boot. */
  get roundAcked(): number {
    return this.#roundAcked;
  }

  /** Nothing but heartbeats may be sent now. */
  get paused(): boolean {
    return this.isLoading || this.#state === 'snapshot' || (this.#state === 'probe' && this.#probeSent);
  }

  /** Entries may be sent now: replication is not paused and the window is not full. */
  get open(): boolean {
    return !this.paused && !(this.#state === 'replicate' && this.inflights.full);
  }

  /** Whether to send an empty append: one is scheduled, or it would advance the follower's commit index. */
  emptyAppendDue(commit: number): boolean {
    if (this.paused) return false;
    return this.#emptyDue || (commit > this.#sentCommit && this.#sentCommit < this.#next - 1);
  }

  heard(tick: number): void {
    assert(tick >= this.#heardTick, () => `heard at tick ${tick} after tick ${this.#heardTick}`);
    this.#heardTick = tick;
  }

  roundAcknowledged(round: number): void {
    // Responses may be reordered.
    if (round > this.#roundAcked) this.#roundAcked = round;
  }

  /** Records a sent append with `count` entries (possibly 0), `bytes` of data and this commit index. */
  sent(count: number, bytes: number, commit: number): void {
    assert(!this.paused, () => `an append was sent while ${this.#state} is paused`);
    this.#emptyDue = false;
    this.#sentCommit = commit;
    if (this.#state === 'probe') {
      // Further appends are wasted if the probe fails, so send only one and do not advance `next`.
      this.#probeSent = true;
      return;
    }
    if (count === 0) return;
    this.#next += count;
    this.inflights.add(this.#next - 1, bytes);
  }

  /**
   * The follower acknowledged `match`; `baseIndex` is that of the leader's log. Returns whether match rose, and hence
   * the leader may commit more.
   */
  acknowledged(match: number, baseIndex: number): boolean {
    const raised = match > this.#match;
    if (raised) {
      this.#match = match;
      this.#next = Math.max(this.#next, match + 1);
    }
    this.inflights.freeTo(match);
    if (this.#state === 'probe' && match === this.#match) this.#becomeReplicate();
    // The retained log reaches down to what the follower holds, so the snapshot is not needed (any more).
    if (this.#state === 'snapshot' && this.#match >= baseIndex) this.#becomeReplicate();
    return raised;
  }

  /**
   * Handles a rejected append at index `rejected`; `hint` is where the logs may match. Returns false for a stale
   * rejection, which says nothing about later appends.
   */
  rejected(rejected: number, hint: number): boolean {
    if (this.#state === 'snapshot') return false;
    if (this.#state === 'replicate') {
      if (rejected <= this.#match) return false;
      // A pipelined append was lost: resume from the match index.
      this.becomeProbe();
      return true;
    }
    if (rejected !== this.#next - 1) return false;
    this.#next = Math.max(Math.min(rejected, hint + 1), this.#match + 1);
    this.#probeSent = false;
    this.#emptyDue = true;
    return true;
  }

  /** Handles a heartbeat response: the follower is alive, so a paused probe may resume. */
  responded(lastIndex: number): void {
    this.#probeSent = false;
    // An empty append checks the follower's log. If messages were lost, its rejection restarts probing, even if the
    // window is full of them.
    if (this.#match < lastIndex || this.#state === 'probe') this.#emptyDue = true;
  }

  /** Messages to the follower were lost. */
  unreachable(): void {
    // While probing, nothing is resent until the follower responds to a heartbeat. Otherwise each lost message would
    // trigger another send.
    if (this.#state === 'replicate') this.becomeProbe();
  }

  becomeProbe(): void {
    this.#enter('probe');
    this.#next = this.#match + 1;
    this.#emptyDue = true;
  }

  becomeSnapshot(): void {
    this.#enter('snapshot');
  }

  /** The follower has installed a snapshot at `index`; its own acknowledgement is still to come. */
  snapshotInstalled(index: number): void {
    assert(this.#state === 'snapshot', () => `a snapshot ended in state ${this.#state}`);
    this.becomeProbe();
    this.#next = Math.max(this.#match, index) + 1;
    this.#probeSent = true;
  }

  /** The snapshot did not arrive; the next try waits for a sign of life. */
  snapshotFailed(): void {
    assert(this.#state === 'snapshot', () => `a snapshot ended in state ${this.#state}`);
    this.becomeProbe();
    this.#probeSent = true;
    this.#snapshotHasFailed = true;
  }

  /** Resets the progress of a restarted follower, which may have lost entries that it had acknowledged. */
  restart(next: number): void {
    this.#enter('probe');
    this.#match = 0;
    this.#next = next;
    this.#sentCommit = 0;
    this.#roundAcked = 0;
    this.hasConfirmed = false;
    this.#snapshotHasFailed = false;
    this.#emptyDue = true;
  }

  /** Asserts the class invariant; `lastIndex` is the leader's last log index. */
  check(lastIndex: number): void {
    assert(
      this.#match < this.#next && this.#next <= lastIndex + 1,
      () => `match ${this.#match}, next ${this.#next}, last index ${lastIndex}`,
    );
    assert(this.#state === 'replicate' || this.inflights.count === 0, () => `messages in flight in ${this.#state}`);
  }

  #becomeReplicate(): void {
    this.#enter('replicate');
    this.#next = this.#match + 1;
  }

  #enter(state: ProgressState): void {
    this.#state = state;
    this.#probeSent = false;
    this.inflights.clear();
  }
}

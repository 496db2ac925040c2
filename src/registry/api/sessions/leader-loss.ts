import type { Clock, Timer } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import type { Replica } from '../../../core/replica/types.ts';

/** Longer than an election with one split vote. */
const electionTimeoutsMax = 3;
/** From `going` to the end of the stream. */
const graceMs = 1_000;
/**
 * A member cannot tell its own isolation from a lost majority. When a majority returns, a session with a shorter TTL
 * could expire during its client's reconnect delay, so it keeps its stream.
 */
const endedTtlMsMin = 5_000;

interface LeaderLossOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly ttlMs: number;
  readonly onGoing: () => void;
  readonly onEnd: (error: RollcallError) => void;
}

/** Sends the client of one session stream to another member once this one has had no leader for a while. */
export class LeaderLoss {
  readonly #options: LeaderLossOptions;
  #timer: Timer | undefined;
  #isAnnounced = false;

  constructor(options: LeaderLossOptions) {
    this.#options = options;
  }

  renewalFailed(): void {
    if (this.#timer !== undefined) return;
    this.#timer = this.#options.clock.setTimer(Math.max(0, this.#remainingMs) + 1, () => this.#check());
  }

  cancel(): void {
    this.#timer?.cancel();
  }

  get #remainingMs(): number {
    const { replica } = this.#options;
    return electionTimeoutsMax * replica.electionTimeoutMs - replica.ageMs();
  }

  #check(): void {
    const { clock, onEnd, onGoing, ttlMs } = this.#options;
    this.#timer = undefined;
    if (this.#remainingMs > 0) {
      this.#isAnnounced = false;
    } else if (!this.#isAnnounced) {
      this.#isAnnounced = true;
      this.#timer = clock.setTimer(graceMs, () => this.#check());
      onGoing();
    } else if (ttlMs >= endedTtlMsMin) {
      const message = 'this member has no leader; resume the session on another member';
      onEnd(new RollcallError('NO_LEADER', message, { retryAfterMs: 200 }));
    }
  }
}

import type { Clock } from '../../base/clock.ts';
import { clientLimits } from '../limits.ts';
import type { SessionLife } from './session-life.ts';
import type { SessionStream } from './session-stream.ts';

const never = Number.POSITIVE_INFINITY;

export interface SessionPatienceOptions {
  readonly clock: Clock;
  readonly life: SessionLife;
  readonly ttlMs: number;
  /** Whether there is another member to fail over to. */
  readonly hasOthers: boolean;
}

/**
 * A session's timeouts for stream opening, writes and pings. They grow after each expiry, since the next member may be
 * just as slow.
 */
export class SessionPatience {
  readonly #options: SessionPatienceOptions;
  /** When the current write was sent, plus the wait that it requests from the member. */
  #writeSentMs = never;
  /** Consecutive writes that timed out. */
  #lateWrites = 0;
  /** The current write is a retry after a timeout. */
  #isWriteRepeated = false;
  /** Consecutive `open` requests that timed out: busy members get more time. */
  #silentOpenings = 0;

  constructor(options: SessionPatienceOptions) {
    this.#options = options;
  }

  /** The timeout for an `open` request. */
  get openAnswerMs(): number {
    const { sessionOpenAnswerMsMin, sessionOpenAnswerMsMax, sessionOpenAnswerMsLongest } = clientLimits;
    const ms = Math.min(sessionOpenAnswerMsMax, Math.max(sessionOpenAnswerMsMin, this.#options.ttlMs / 3));
    return Math.min(sessionOpenAnswerMsLongest, ms * 2 ** Math.min(this.#silentOpenings, 8));
  }

  /** When to give up the current stream. */
  giveUpAtMs({ halfClosedMs, opened, startedMs }: SessionStream): number {
    if (halfClosedMs !== undefined) return halfClosedMs + clientLimits.sessionCloseAnswerMs;
    return opened ? Math.min(this.#options.life.confirmByMs, this.#writtenByMs) : startedMs + this.openAnswerMs;
  }

  /** Records a response to the `open` request. */
  opened(): void {
    this.#silentOpenings = 0;
  }

  /** Records that a write was just sent. */
  writing(waitMs: number = 0): void {
    this.#writeSentMs = this.#options.clock.monotonicMs() + waitMs;
  }

  /** Records a response to the write. */
  written(): void {
    this.#writeSentMs = never;
    // A retried write only needs a look-up, so a fast response to it proves little.
    if (!this.#isWriteRepeated) this.#lateWrites = 0;
    this.#isWriteRepeated = false;
  }

  /** The stream was abandoned, so its write gets no response. */
  left(): void {
    this.#writeSentMs = never;
  }

  /**
   * Records a timeout and describes it, as a phrase to follow the member's address. Returns undefined if the member is
   * responsive and only a leader's confirmation is missing.
   */
  judge(stream: SessionStream): string | undefined {
    const { clock, life } = this.#options;
    const nowMs = clock.monotonicMs();
    const isWriteLate = stream.isOpen && this.#writtenByMs <= nowMs;
    if (stream.isOpen && !life.isSilent && !isWriteLate) return undefined;
    if (!stream.opened) {
      this.#silentOpenings += 1;
      return `did not answer within ${Math.round(nowMs - stream.startedMs)} ms`;
    }
    if (!isWriteLate) return 'fell silent';
    this.#lateWrites += 1;
    this.#isWriteRepeated = true;
    return `left a write without an answer for ${Math.round(nowMs - this.#writeSentMs)} ms`;
  }

  /** The deadline of the current write. */
  get #writtenByMs(): number {
    if (!this.#options.hasOthers) return never;
    return this.#writeSentMs + clientLimits.sessionWriteAnswerMs * 2 ** Math.min(this.#lateWrites, 8);
  }
}

import type { Clock, Timer } from '../../../base/clock.ts';
import { memoryOf } from '../entry-weight.ts';

/**
 * On a busy leader, the next entry waits until the last one is applied, or is this old. Each entry costs every member
 * messages and a sync, so fewer and larger ones leave more time for writes.
 */
export const gatherMsMax = 10;
/** A leader is busy from 16 pending changes on. With fewer, waiting would only add latency. */
export const busyPendingBytesMin: number = memoryOf(16, 0, 0);

/** Decides when a leader proposes its next entry, and gives that entry its times. */
export class EntryPace {
  readonly #clock: Clock;
  readonly #onDue: () => void;
  #lastStampMs: number | undefined;
  #timer: Timer | undefined;

  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** A new leader starts its clock again, so its first entry adds no time. */
  restart(): void {
    this.#lastStampMs = undefined;
    this.#cancelTimer();
  }

  /** Whether the last entry is so recent that the next should wait. If so, `onDue` follows. */
  gathers(): boolean {
    const leftMs = (this.#lastStampMs ?? -Infinity) + gatherMsMax - this.#clock.monotonicMs();
    if (leftMs <= 0) return false;
    this.#timer ??= this.#clock.setTimer(Math.ceil(leftMs), () => {
      this.#timer = undefined;
      this.#onDue();
    });
    return true;
  }

  /** The time since the last entry of this leader, in ms; 0 for its first. Replicated time is the sum of these. */
  stamp(): { wallMs: number; elapsedMs: number } {
    this.#cancelTimer();
    const now = this.#clock.monotonicMs();
    const elapsedMs = this.#lastStampMs === undefined ? 0 : Math.max(0, Math.floor(now - this.#lastStampMs));
    // Carry the rounding remainder over to the next entry.
    this.#lastStampMs = this.#lastStampMs === undefined ? now : this.#lastStampMs + elapsedMs;
    return { wallMs: Math.max(0, Math.floor(this.#clock.wallMs())), elapsedMs };
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}

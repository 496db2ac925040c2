import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { clientLimits } from '../limits.ts';

const never = Number.POSITIVE_INFINITY;

/**
 * When a session tries to return to its first member. Otherwise all sessions would gather on the members that fail
 * least often: after a rolling restart, the last member would have none. If a member fails soon after its sessions have
 * returned, they wait longer each time.
 */
export class SessionHome {
  readonly #clock: Clock;
  readonly #random: Random;
  #dueMs = never;
  #delayMs: number = clientLimits.sessionHomeMsMin;
  #arrivedMs = never;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** The time of the next attempt to return. */
  get dueMs(): number {
    return this.#dueMs;
  }

  /** Records that the session is on its first member. */
  arrived(): void {
    this.#arrivedMs = this.#clock.monotonicMs();
    this.#dueMs = never;
  }

  /** Records that the session is on another member. */
  away(): void {
    if (this.#arrivedMs !== never) {
      const stayedMs = this.#clock.monotonicMs() - this.#arrivedMs;
      const { sessionHomeMsMin } = clientLimits;
      this.#delayMs = stayedMs < sessionHomeMsMin ? longer(this.#delayMs) : sessionHomeMsMin;
      this.#arrivedMs = never;
    }
    this.#draw();
  }

  /** An attempt has started: `arrived`, `away` or `failed` reports its end. */
  tried(): void {
    this.#dueMs = never;
  }

  /** The first member does not accept the session. */
  failed(): void {
    this.#delayMs = longer(this.#delayMs);
    this.#draw();
  }

  /** Adds jitter, so that sessions that left together do not return together. */
  #draw(): void {
    this.#dueMs = this.#clock.monotonicMs() + this.#delayMs + this.#random.below('session-home', this.#delayMs);
  }
}

function longer(delayMs: number): number {
  return Math.min(2 * delayMs, clientLimits.sessionHomeMsMax);
}

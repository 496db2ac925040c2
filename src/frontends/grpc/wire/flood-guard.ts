import type { Clock } from '../../../base/clock.ts';
import type { GrpcLimits } from '../limits.ts';
import { ConnectionError, errorCodes } from './frames.ts';

/** Clients measure the line by a ping and open two windows for each frame with data, and may reset what has ended. */
const earnedPerAnswer = 4;

/**
 * Limits the frames that bring no call forward: pings, settings, priorities, updates of windows, empty and unknown
 * frames, resets, and frames that make this side reset a stream. Each costs the server more than the client.
 */
export class FloodGuard {
  readonly #clock: Clock;
  readonly #limits: GrpcLimits;
  #left: number;
  #refilledMs: number;

  constructor(clock: Clock, limits: GrpcLimits) {
    this.#clock = clock;
    this.#limits = limits;
    this.#left = limits.idleFramesMax;
    this.#refilledMs = clock.monotonicMs();
  }

  /** This side has sent a part of an answer. */
  earn(): void {
    this.#left = Math.min(this.#limits.idleFramesMax, this.#left + earnedPerAnswer);
  }

  /** @throws ConnectionError */
  spend(count = 1): void {
    if ((this.#left -= count) >= 0) return;
    const { idleFramesMax, idleFramesPerSecond } = this.#limits;
    const nowMs = this.#clock.monotonicMs();
    this.#left += Math.min(idleFramesMax, ((nowMs - this.#refilledMs) * idleFramesPerSecond) / 1_000);
    this.#refilledMs = nowMs;
    if (this.#left < 0)
      throw new ConnectionError(errorCodes.enhanceYourCalm, 'too many frames that belong to no answer');
  }
}

import type { Clock } from '../../../base/clock.ts';
import type { GrpcLimits } from '../limits.ts';
import { ConnectionError, errorCodes } from './frames.ts';

/** For each DATA frame, a client may send a bandwidth ping, two window updates and a reset. */
const earnedPerResponse = 4;

/**
 * Rate-limits frames that advance no call: PING, SETTINGS, PRIORITY, WINDOW_UPDATE, RST_STREAM, empty and unknown
 * frames, and frames that make the server reset a stream. Each costs the server more than the client.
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

  /** Call after sending part of a response. */
  earn(): void {
    this.#left = Math.min(this.#limits.idleFramesMax, this.#left + earnedPerResponse);
  }

  /** @throws ConnectionError */
  spend(count = 1): void {
    if ((this.#left -= count) >= 0) return;
    const { idleFramesMax, idleFramesPerSecond } = this.#limits;
    const nowMs = this.#clock.monotonicMs();
    this.#left += Math.min(idleFramesMax, ((nowMs - this.#refilledMs) * idleFramesPerSecond) / 1_000);
    this.#refilledMs = nowMs;
    if (this.#left < 0) throw new ConnectionError(errorCodes.enhanceYourCalm, 'too many frames that advance no call');
  }
}

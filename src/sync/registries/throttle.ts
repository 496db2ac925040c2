import type { Clock } from '../../base/clock.ts';
import { pause } from '../../client/connection/backoff.ts';

export const throttleTimes = {
  /** The interval between requests after the first rejection. Each further one doubles it. */
  gapMsMin: 40,
  gapMsMax: 5_000,
  /** Without rejections, the interval halves in this time. */
  halfLifeMs: 60_000,
  pauseMsMin: 500,
  /** The limit on `Retry-After`. */
  pauseMsMax: 60_000,
} as const;

/** Slows all requests to a registry that has reported a rate limit, which its other clients often share. */
export class Throttle {
  readonly #clock: Clock;
  #rejectedMs = Number.NEGATIVE_INFINITY;
  #gapMs = 0;
  #nextMs = 0;
  #queue: Promise<void> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isLimited(): boolean {
    return this.#clock.monotonicMs() - this.#rejectedMs <= throttleTimes.halfLifeMs;
  }

  /** Waits until a request may be sent, or the signal is aborted. Resolves to that time. */
  async turn(signal: AbortSignal): Promise<number> {
    const clock = this.#clock;
    await (this.#queue = this.#queue.then(async () => {
      while (!signal.aborted && clock.monotonicMs() < this.#nextMs)
        await pause(clock, Math.ceil(this.#nextMs - clock.monotonicMs()), signal);
      if (!signal.aborted) this.#nextMs = clock.monotonicMs() + this.#currentGapMs();
    }));
    return clock.monotonicMs();
  }

  /** @param sentMs The result of `turn`. @param retryAfter The header: seconds, a date, or ''. */
  rejected(sentMs: number, retryAfter: string): void {
    const { gapMsMax, gapMsMin, pauseMsMax, pauseMsMin } = throttleTimes;
    const nowMs = this.#clock.monotonicMs();
    // Requests that were in flight together count once.
    if (sentMs > this.#rejectedMs) {
      this.#gapMs = Math.min(gapMsMax, Math.max(gapMsMin, 2 * this.#currentGapMs()));
      this.#rejectedMs = nowMs;
    }
    const requestedMs = /^\d+$/.test(retryAfter)
      ? Number(retryAfter) * 1_000
      : Date.parse(retryAfter) - this.#clock.wallMs();
    const pauseMs = Math.max(this.#gapMs, Number.isNaN(requestedMs) ? pauseMsMin : requestedMs);
    this.#nextMs = Math.max(this.#nextMs, nowMs + Math.min(pauseMsMax, pauseMs));
  }

  #currentGapMs(): number {
    return Math.floor(this.#gapMs / 2 ** ((this.#clock.monotonicMs() - this.#rejectedMs) / throttleTimes.halfLifeMs));
  }
}

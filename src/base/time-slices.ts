import type { Clock } from './clock.ts';

const sliceMs = 4;
/** A response that needs at most this many slices runs to its end before the next one starts, which saves memory. */
const shortSlicesMax = 8;

/** Shares a few milliseconds of each turn of the event loop among all large responses, however many there are. */
export class TimeSlices {
  readonly #clock: Clock;
  readonly #short: (() => void)[] = [];
  readonly #long: (() => void)[] = [];
  /** Undefined until a response uses time in this turn. */
  #endMs: number | undefined;
  #isLongNext = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isUsedUp(): boolean {
    return this.#clock.monotonicMs() >= (this.#endMs ?? this.#begin());
  }

  /**
   * Resolves when the response may continue. Call it only if `isUsedUp`.
   *
   * @param slices How many slices the response has already waited for.
   */
  next(slices: number): Promise<void> {
    return new Promise((resolve) => {
      if (slices === 0) this.#short.push(resolve);
      else if (slices < shortSlicesMax) this.#short.unshift(resolve);
      else this.#long.push(resolve);
    });
  }

  /** A response has ended: the next one may use the rest of the slice. */
  passOn(): void {
    if (this.#short.length > 0 && !this.isUsedUp) this.#short.shift()?.();
  }

  /** Runs one short step of a response, in a later turn if this one has no time left. */
  async run<T>(step: () => T): Promise<T> {
    if (this.isUsedUp) await this.next(0);
    try {
      return step();
    } finally {
      this.passOn();
    }
  }

  #begin(): number {
    this.#endMs = this.#clock.monotonicMs() + sliceMs;
    this.#clock.nextTurn(() => {
      this.#endMs = undefined;
      this.#isLongNext = !this.#isLongNext;
      const resume = (this.#isLongNext ? this.#long.shift() : undefined) ?? this.#short.shift() ?? this.#long.shift();
      if (resume === undefined) return;
      this.#begin();
      resume();
    });
    return this.#endMs;
  }
}

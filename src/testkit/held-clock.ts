import type { Clock, Timer, TimerOptions } from '../base/clock.ts';

/** A clock whose callbacks can be suspended while time passes, as in a frozen process. */
export class HeldClock implements Clock {
  readonly #clock: Clock;
  #isHeld = false;
  /** Callbacks that became due while suspended, in order. */
  #due: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  setTimer(ms: number, callback: () => void, options?: TimerOptions): Timer {
    return this.#holdable(callback, (run) => this.#clock.setTimer(ms, run, options));
  }

  nextTurn(callback: () => void): Timer {
    return this.#holdable(callback, (run) => this.#clock.nextTurn(run));
  }

  hold(): void {
    this.#isHeld = true;
  }

  release(): void {
    this.#isHeld = false;
    for (const run of this.#due.splice(0)) this.#clock.nextTurn(run);
  }

  #holdable(callback: () => void, set: (run: () => void) => Timer): Timer {
    let isCancelled = false;
    const run = (): void => {
      if (isCancelled) return;
      if (this.#isHeld) this.#due.push(run);
      else callback();
    };
    const timer = set(run);
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }
}

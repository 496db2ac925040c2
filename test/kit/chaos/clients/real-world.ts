import type { Timer, TimerOptions } from '../../../../src/base/clock.ts';
import { SystemClock } from '../../../../src/base/system-clock.ts';
import type { World } from '../../simulator/world/world-clock.ts';

const nothing: Timer = { cancel: () => undefined };

/** Runs the simulator's clients on real time, counted from this object's creation. */
export class RealWorld implements World {
  readonly #clock = new SystemClock();
  readonly #startMs = this.#clock.monotonicMs();
  readonly #timers = new Set<Timer>();
  #isOver = false;

  wallMs(): number {
    return this.#clock.wallMs();
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs() - this.#startMs;
  }

  setTimer(ms: number, callback: () => void, options?: TimerOptions): Timer {
    if (this.#isOver) return nothing;
    const timer = this.#clock.setTimer(
      ms,
      () => {
        this.#timers.delete(timer);
        callback();
      },
      options,
    );
    this.#timers.add(timer);
    return {
      cancel: () => {
        this.#timers.delete(timer);
        timer.cancel();
      },
    };
  }

  /** Cancels all scheduled callbacks, some of which would repeat forever. */
  end(): void {
    this.#isOver = true;
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
  }

  nextTurn(callback: () => void): Timer {
    return this.#clock.nextTurn(callback);
  }

  at(dueMs: number, callback: () => void): Timer {
    return this.setTimer(Math.max(0, dueMs - this.monotonicMs()), callback);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.setTimer(ms, resolve));
  }
}

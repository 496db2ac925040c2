import { assert } from './assert.ts';
import type { Clock, Timer, TimerOptions } from './clock.ts';
import { timerMsMax } from './clock.ts';

/** The real clock and event loop of this process. */
export class SystemClock implements Clock {
  wallMs(): number {
    return Date.now();
  }

  /** This value is identical on all threads of the process. */
  monotonicMs(): number {
    const [seconds, nanoseconds] = process.hrtime();
    return seconds * 1_000 + nanoseconds / 1e6;
  }

  setTimer(ms: number, callback: () => void, options: TimerOptions = {}): Timer {
    assert(ms >= 0 && ms <= timerMsMax, () => `timer of ${ms} ms, expected 0 to ${timerMsMax}`);
    // Node counts from the last whole millisecond and may fire early; rounding up spares most callers a second timer.
    const timeout = setTimeout(callback, Math.min(Math.floor(ms) + 1, timerMsMax));
    if (options.unref === true) timeout.unref();
    return { cancel: () => clearTimeout(timeout) };
  }

  nextTurn(callback: () => void): Timer {
    const immediate = setImmediate(callback);
    return { cancel: () => clearImmediate(immediate) };
  }
}

/** The longest time that a timer can be set for, in milliseconds: Node fires a longer one at once. */
export const timerMsMax = 2 ** 31 - 1;

/** A timer that is running, or has fired or been cancelled. */
export interface Timer {
  /** Prevents the callback from running. A no-op if it already ran or was cancelled. */
  cancel(): void;
}

/** How to set a timer. */
export interface TimerOptions {
  /** True: the timer alone does not keep the process running. Default false. */
  readonly unref?: boolean;
}

/**
 * Time and timers, injected so that tests and the simulator can control them. Callbacks run on the caller's thread,
 * never synchronously; their exceptions are not caught here.
 */
export interface Clock {
  /** Milliseconds since 1970, for people and for time stamps: it may jump, also backwards. */
  wallMs(): number;

  /** Milliseconds since an arbitrary start, with a fraction: never goes back. For durations. */
  monotonicMs(): number;

  /**
   * Runs `callback` once, `ms` milliseconds from now or later.
   *
   * @param ms From 0 to timerMsMax; rounded up to whole milliseconds, at least 1.
   */
  setTimer(ms: number, callback: () => void, options?: TimerOptions): Timer;

  /**
   * Runs `callback` once, after the sockets of this turn of the event loop have been read. After a stall, due timers
   * run before the sockets: a timer that must see the messages that arrived meanwhile should call this.
   */
  nextTurn(callback: () => void): Timer;
}

/** Resolves in a later turn of the event loop, after its sockets were read. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => {
    clock.nextTurn(resolve);
  });
}

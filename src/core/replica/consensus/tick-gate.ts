import type { Clock, Timer } from '../../../base/clock.ts';

export interface TickGateOptions {
  readonly clock: Clock;
  readonly tickMs: number;
  /** A longer time between two ticks is a stall. */
  readonly stallMs: number;
  readonly onTick: (stalled: boolean) => void;
  /** One of the sides has paused. Called before any message from that time is processed. */
  readonly onStall: () => void;
}

/**
 * Gives the serving side its ticks when the consensus side runs on another thread. A tick counts only if both sides
 * were running: all earlier messages of the consensus side have arrived, a full tick interval has passed on this
 * thread, and the sockets of this turn are read. Ticks that arrived during a stall of this side count as one.
 *
 * If either side stalls, lease time stops too. No lease expires while a renewal waits unread on either side.
 */
export class TickGate {
  readonly #options: TickGateOptions;
  #lastMs = 0;
  #timer: Timer | undefined;
  #stalledThere = false;
  #isStallReported = false;
  #running = false;

  constructor(options: TickGateOptions) {
    this.#options = options;
  }

  start(): void {
    this.#running = true;
    this.#lastMs = this.#options.clock.monotonicMs();
  }

  stop(): void {
    this.#running = false;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** A message has arrived from the other side. */
  heard(): void {
    if (!this.#running || this.#isStallReported) return;
    if (this.#options.clock.monotonicMs() - this.#lastMs <= this.#options.stallMs) return;
    this.#isStallReported = true;
    this.#options.onStall();
  }

  /** The other side has ticked. */
  ticked(stalledThere: boolean): void {
    if (!this.#running) return;
    this.#stalledThere ||= stalledThere;
    if (this.#timer === undefined) this.#arm();
  }

  #arm(): void {
    const { clock, tickMs } = this.#options;
    const shortMs = tickMs - (clock.monotonicMs() - this.#lastMs);
    const afterSockets = (): void => {
      this.#timer = clock.nextTurn(() => this.#tick());
    };
    if (shortMs <= 0) afterSockets();
    else this.#timer = clock.setTimer(shortMs, afterSockets);
  }

  #tick(): void {
    const { clock, stallMs, tickMs, onTick } = this.#options;
    const passedMs = clock.monotonicMs() - this.#lastMs;
    if (passedMs < tickMs) {
      // Timers may fire up to a millisecond early.
      this.#arm();
      return;
    }
    this.heard();
    this.#timer = undefined;
    this.#lastMs += passedMs;
    const stalled = this.#stalledThere || passedMs > stallMs;
    this.#stalledThere = false;
    this.#isStallReported = false;
    onTick(stalled);
  }
}

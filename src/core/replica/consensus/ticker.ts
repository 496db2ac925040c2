import type { Clock, Timer } from '../../../base/clock.ts';

export interface TickerOptions {
  readonly clock: Clock;
  readonly tickMs: number;
  /** A longer pause of the event loop is a stall. */
  readonly stallMs: number;
  /** For metrics: how late a tick was, ms. */
  readonly onLate: (ms: number) => void;
  /** Once for each stall, before anything that has arrived meanwhile is processed. */
  readonly onStall: () => void;
  readonly onTick: (stalled: boolean) => void;
}

/** The clock of the consensus side: ticks after the sockets were read, and notices when the event loop has stalled. */
export class Ticker {
  readonly #options: TickerOptions;
  #timer: Timer | undefined;
  #lastMs = 0;
  #stallNoticed = false;
  #stopped = false;

  constructor(options: TickerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#lastMs = this.#options.clock.monotonicMs();
    this.#arm();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /**
   * Call it before processing messages. After a stall the sockets are read before the first tick. Their messages answer
   * rounds from before the stall, and must not confirm anything.
   */
  noticeStall(): void {
    if (this.#stallNoticed) return;
    if (this.#options.clock.monotonicMs() - this.#lastMs <= this.#options.stallMs) return;
    this.#stallNoticed = true;
    this.#options.onStall();
  }

  #arm(ms = this.#options.tickMs): void {
    // After a pause, Node runs due timers before it reads the sockets. The tick waits for the sockets, or a member
    // would campaign although a heartbeat of the leader is in the buffer.
    this.#timer = this.#options.clock.setTimer(ms, () => {
      this.#timer = this.#options.clock.nextTurn(() => this.#tick());
    });
  }

  #tick(): void {
    if (this.#stopped) return;
    const now = this.#options.clock.monotonicMs();
    const shortMs = this.#options.tickMs - (now - this.#lastMs);
    if (shortMs > 0) {
      // Timers of Node may fire up to a millisecond early. A tick is never shorter than its length, so that leases,
      // which count ticks, never end early.
      this.#arm(shortMs);
      return;
    }
    this.#options.onLate(-shortMs);
    this.#options.onTick(now - this.#lastMs > this.#options.stallMs);
    this.#lastMs = now;
    this.#stallNoticed = false;
    if (!this.#stopped) this.#arm();
  }
}

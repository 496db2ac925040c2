import type { Clock, Timer } from '../../../base/clock.ts';
import type { GrpcLimits } from '../limits.ts';
import type { FrameWriter } from './frame-writer.ts';
import { frameFlags, frameTypes } from './frames.ts';

/**
 * Acknowledges the pings of one client.
 *
 * Most gRPC clients measure bandwidth: they ping when data arrives, unless their last ping is still open. With small
 * answers, that doubles the packets, and the measurement changes no window. Such a ping therefore waits, if it follows
 * the last one closely. Pings that only test the connection are further apart, or have no data between them.
 */
export class PingAnswers {
  readonly #output: FrameWriter;
  readonly #clock: Clock;
  readonly #limits: GrpcLimits;
  #held: { readonly payload: Buffer; readonly timer: Timer } | undefined;
  #answeredMs = -Infinity;
  /** `dataBytes` of the output at that time. */
  #answeredBytes = 0;

  constructor(output: FrameWriter, clock: Clock, limits: GrpcLimits) {
    this.#output = output;
    this.#clock = clock;
    this.#limits = limits;
  }

  pinged(payload: Buffer): void {
    const { pingHoldMs, pingHoldBytesMax } = this.#limits;
    this.#release();
    const bytes = this.#output.dataBytes - this.#answeredBytes;
    const followsClosely = this.#clock.monotonicMs() - this.#answeredMs < pingHoldMs;
    if (bytes === 0 || bytes >= pingHoldBytesMax || !followsClosely) return this.#answer(payload);
    const timer = this.#clock.setTimer(pingHoldMs, () => this.#release(), { unref: true });
    // A copy: eight bytes would keep a whole read alive.
    this.#held = { payload: Buffer.from(payload), timer };
  }

  /** Data was sent. Once there is much of it, the client needs its measurement. */
  sent(): void {
    if (this.#held === undefined) return;
    if (this.#output.dataBytes - this.#answeredBytes >= this.#limits.pingHoldBytesMax) this.#release();
  }

  close(): void {
    this.#held?.timer.cancel();
    this.#held = undefined;
  }

  #release(): void {
    const payload = this.#held?.payload;
    this.close();
    if (payload !== undefined) this.#answer(payload);
  }

  #answer(payload: Buffer): void {
    this.#answeredMs = this.#clock.monotonicMs();
    this.#answeredBytes = this.#output.dataBytes;
    this.#output.frame(frameTypes.ping, frameFlags.ack, 0, payload);
  }
}

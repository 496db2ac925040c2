import type { Clock, Timer } from '../../../base/clock.ts';
import type { GrpcLimits } from '../limits.ts';
import type { FrameWriter } from './frame-writer.ts';
import { frameFlags, frameTypes } from './frames.ts';

/**
 * Acknowledges the pings of one client.
 *
 * Most gRPC clients estimate bandwidth by pinging whenever data arrives and no ping is outstanding. With small
 * responses, that doubles the packets without changing any window. The ACK is therefore delayed if such a ping closely
 * follows the last one. Keepalive pings are further apart, or have no data between them.
 */
export class PingAcks {
  readonly #output: FrameWriter;
  readonly #clock: Clock;
  readonly #limits: GrpcLimits;
  #held: { readonly payload: Buffer; readonly timer: Timer } | undefined;
  #acknowledgedMs = -Infinity;
  /** The output's `dataBytes` at the last ACK. */
  #acknowledgedBytes = 0;

  constructor(output: FrameWriter, clock: Clock, limits: GrpcLimits) {
    this.#output = output;
    this.#clock = clock;
    this.#limits = limits;
  }

  pinged(payload: Buffer): void {
    const { pingHoldMs, pingHoldBytesMax } = this.#limits;
    this.#release();
    const bytes = this.#output.dataBytes - this.#acknowledgedBytes;
    const followsClosely = this.#clock.monotonicMs() - this.#acknowledgedMs < pingHoldMs;
    if (bytes === 0 || bytes >= pingHoldBytesMax || !followsClosely) return this.#respond(payload);
    const timer = this.#clock.setTimer(pingHoldMs, () => this.#release(), { unref: true });
    // Copy, since an eight-byte slice would retain the whole read buffer.
    this.#held = { payload: Buffer.from(payload), timer };
  }

  /** Call after sending data. Releases a held ACK once there is enough data for the estimate to matter. */
  sent(): void {
    if (this.#held === undefined) return;
    if (this.#output.dataBytes - this.#acknowledgedBytes >= this.#limits.pingHoldBytesMax) this.#release();
  }

  close(): void {
    this.#held?.timer.cancel();
    this.#held = undefined;
  }

  #release(): void {
    const payload = this.#held?.payload;
    this.close();
    if (payload !== undefined) this.#respond(payload);
  }

  #respond(payload: Buffer): void {
    this.#acknowledgedMs = this.#clock.monotonicMs();
    this.#acknowledgedBytes = this.#output.dataBytes;
    this.#output.frame(frameTypes.ping, frameFlags.ack, 0, payload);
  }
}

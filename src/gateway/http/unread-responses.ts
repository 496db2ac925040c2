import type { ServerResponse } from 'node:http';
import type { Clock } from '../../base/clock.ts';
import { Problem, retrySoonHeaders } from '../problem.ts';

export const unreadLimits = {
  /** The total size of gateway-generated responses that callers have not read yet. */
  bytesMax: 64 * 1024 * 1024,
  /** How long a caller may take to read one. */
  msMax: 60_000,
} as const;

/** Limits the response data buffered for slow callers. */
export class UnreadResponses {
  readonly #clock: Clock;
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @throws Problem 503 if the limit is exceeded */
  add(response: ServerResponse, bytes: number): void {
    const { bytesMax, msMax } = unreadLimits;
    if (this.#bytes + bytes > bytesMax)
      throw new Problem(503, 'too many unread responses; try again', retrySoonHeaders);
    this.#bytes += bytes;
    let isUnread = true;
    const end = (): void => {
      timer.cancel();
      if (isUnread) this.#bytes -= bytes;
      isUnread = false;
    };
    const timer = this.#clock.setTimer(msMax, () => {
      response.destroy();
      // An already closed response does not emit `close` again.
      end();
    });
    response.once('close', end);
  }
}

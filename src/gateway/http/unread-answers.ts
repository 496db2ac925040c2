import type { ServerResponse } from 'node:http';
import type { Clock } from '../../base/clock.ts';
import { Problem, soon } from '../problem.ts';

export const unreadBounds = {
  /** Of all answers that the gateway itself has made and callers have not read yet. */
  bytesMax: 64 * 1024 * 1024,
  /** How long a caller may take to read one. */
  msMax: 60_000,
} as const;

/** Counts what waits in memory for callers who read slowly. */
export class UnreadAnswers {
  readonly #clock: Clock;
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @throws Problem 503 if too much waits already */
  add(response: ServerResponse, bytes: number): void {
    const { bytesMax, msMax } = unreadBounds;
    if (this.#bytes + bytes > bytesMax)
      throw new Problem(503, 'too many answers wait for their callers; try again', soon);
    this.#bytes += bytes;
    let isUnread = true;
    const end = (): void => {
      timer.cancel();
      if (isUnread) this.#bytes -= bytes;
      isUnread = false;
    };
    const timer = this.#clock.setTimer(msMax, () => {
      response.destroy();
      // A response that was closed before does not say it again.
      end();
    });
    response.once('close', end);
  }
}

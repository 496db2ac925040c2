import type { Clock } from '../../base/clock.ts';

export interface Paced {
  /** Sends pending changes. */
  flush(): void;
}

/** Ratio of the pause after a round to its work, which leaves nine tenths of the time for other calls. */
const pauseFactor = 10;
/** Estimated cost per stream after the round: the socket write and the client's ACK or NACK. */
const laterMsPerStream = 0.2;
/** A burst has ended when nothing was written for this long. */
const quietMs = 30;
const pauseMsMax = 5_000;
/** Time budget per event loop turn. */
const sliceMs = 4;

/** Sends changes in rounds. A burst is batched until it ends, or for at most one pause. */
export class Pacer {
  readonly #clock: Clock;
  readonly #revision: () => number;
  #waiting = new Set<Paced>();
  #isRunning = false;
  #nextMs = 0;

  /** @param revision Returns the revision of the applied state. */
  constructor(clock: Clock, revision: () => number) {
    this.#clock = clock;
    this.#revision = revision;
  }

  add(stream: Paced): void {
    this.#waiting.add(stream);
    this.#plan();
  }

  #plan(): void {
    if (this.#isRunning || this.#waiting.size === 0) return;
    this.#isRunning = true;
    this.#wait(this.#clock.monotonicMs());
  }

  #wait(sinceMs: number): void {
    const revision = this.#revision();
    const look = (): void => {
      const workMs = laterMsPerStream * this.#waiting.size;
      const mayWait = this.#clock.monotonicMs() - sinceMs < pauseAfter(workMs);
      if (mayWait && this.#revision() !== revision) return this.#wait(sinceMs);
      const round = this.#waiting;
      this.#waiting = new Set();
      this.#run(round, workMs);
    };
    this.#clock.setTimer(Math.max(quietMs, this.#nextMs - this.#clock.monotonicMs()), look, { unref: true });
  }

  #run(round: Set<Paced>, spentMs: number): void {
    const startMs = this.#clock.monotonicMs();
    for (const stream of round) {
      round.delete(stream);
      stream.flush();
      if (this.#clock.monotonicMs() - startMs > sliceMs) break;
    }
    const nowMs = this.#clock.monotonicMs();
    const workMs = spentMs + nowMs - startMs;
    if (round.size > 0) {
      this.#clock.nextTurn(() => this.#run(round, workMs));
      return;
    }
    this.#nextMs = nowMs + pauseAfter(workMs);
    this.#isRunning = false;
    this.#plan();
  }
}

function pauseAfter(workMs: number): number {
  return Math.min(pauseMsMax, pauseFactor * workMs);
}

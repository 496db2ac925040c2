import type { Clock } from '../../base/clock.ts';

export interface Paced {
  /** Sends what is due. */
  flush(): void;
}

/** The pause after a round is so many times its work, so that nine tenths of the time are left for other calls. */
const pauseFactor = 10;
/** The work for a stream that comes after the round: the write to its socket, and the client's verdict. */
const laterMsPerStream = 0.2;
/** A burst has ended when nothing was written for so long. */
const quietMs = 30;
const pauseMsMax = 5_000;
/** Of one turn of the event loop. */
const sliceMs = 4;

/** Sends changes in rounds. Those of a burst go together, at its end or when they have waited for one pause. */
export class Pacer {
  readonly #clock: Clock;
  readonly #revision: () => number;
  #waiting = new Set<Paced>();
  #isRunning = false;
  #nextMs = 0;

  /** @param revision Of the applied state. */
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

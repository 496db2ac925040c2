import type { Clock } from '../base/clock.ts';

export interface Paced {
  /** Sends what is due. */
  flush(): void;
}

/** The pause after a round is so many times its work, so that nine tenths of the time are left for other calls. */
const pauseFactor = 10;
/** The work for a stream that comes after the round: the write to its socket, and the client's verdict. */
const laterMsPerStream = 0.2;
const pauseMsMin = 20;
const pauseMsMax = 5_000;
/** Of one turn of the event loop. */
const sliceMs = 4;

/** Sends changes in rounds. The first change goes at once; those of a burst wait, and go together. */
export class Pacer {
  readonly #clock: Clock;
  #waiting = new Set<Paced>();
  #isRunning = false;
  #nextMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(stream: Paced): void {
    this.#waiting.add(stream);
    this.#plan();
  }

  #plan(): void {
    if (this.#isRunning || this.#waiting.size === 0) return;
    this.#isRunning = true;
    const waitMs = Math.max(0, this.#nextMs - this.#clock.monotonicMs());
    const begin = (): void => {
      const round = this.#waiting;
      this.#waiting = new Set();
      this.#run(round, laterMsPerStream * round.size);
    };
    this.#clock.setTimer(waitMs, begin, { unref: true });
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
    this.#nextMs = nowMs + Math.min(pauseMsMax, Math.max(pauseMsMin, pauseFactor * workMs));
    this.#isRunning = false;
    this.#plan();
  }
}

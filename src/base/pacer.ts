import type { Clock } from './clock.ts';

export interface Paced {
  /** Sends pending changes. Returns true if it has more to send in this round. */
  flush(): boolean | void;
}

export interface Pacing {
  /** Ratio of the pause after a round to its work. */
  readonly pauseFactor: number;
  /** Estimated cost per stream after the round: the socket write and the client's acknowledgement. */
  readonly laterMsPerStream: number;
  /** A burst has ended when nothing was written for this long. */
  readonly quietMs: number;
}

const pauseMsMax = 5_000;
/** Time budget per event loop turn. */
const sliceMs = 4;

/** Sends changes in rounds. A burst is batched until it ends, or for at most one pause. */
export class Pacer {
  readonly #clock: Clock;
  readonly #revision: () => number;
  readonly #pacing: Pacing;
  #waiting = new Set<Paced>();
  #isRunning = false;
  #nextMs = 0;

  /** @param revision Returns the revision of the applied state. */
  constructor(clock: Clock, revision: () => number, pacing: Pacing) {
    this.#pacing = pacing;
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
    const { laterMsPerStream, quietMs } = this.#pacing;
    const revision = this.#revision();
    const look = (): void => {
      const workMs = laterMsPerStream * this.#waiting.size;
      const mayWait = quietMs > 0 && this.#clock.monotonicMs() - sinceMs < this.#pauseAfter(workMs);
      if (mayWait && this.#revision() !== revision) return this.#wait(sinceMs);
      const round = this.#waiting;
      this.#waiting = new Set();
      this.#run(round, workMs);
    };
    const delayMs = Math.max(quietMs, this.#nextMs - this.#clock.monotonicMs());
    if (delayMs < 1) this.#clock.nextTurn(look);
    else this.#clock.setTimer(delayMs, look, { unref: true });
  }

  #run(round: Set<Paced>, spentMs: number): void {
    const startMs = this.#clock.monotonicMs();
    for (const stream of round) {
      round.delete(stream);
      if (stream.flush() === true) round.add(stream);
      if (this.#clock.monotonicMs() - startMs > sliceMs) break;
    }
    const nowMs = this.#clock.monotonicMs();
    const workMs = spentMs + nowMs - startMs;
    if (round.size > 0) {
      this.#clock.nextTurn(() => this.#run(round, workMs));
      return;
    }
    this.#nextMs = nowMs + this.#pauseAfter(workMs);
    this.#isRunning = false;
    this.#plan();
  }

  #pauseAfter(workMs: number): number {
    return Math.min(pauseMsMax, this.#pacing.pauseFactor * workMs);
  }
}

import type { Clock, Timer } from '../../base/clock.ts';

/**
 * Limits the work for snapshots and resumed watches in one turn of the event loop. Workers spend bytes, and stop when
 * `done`. Each new turn calls `onTurn` with the full amount again.
 */
export class TurnBudget {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #onTurn: () => void;
  #left: number;
  #turn: Timer | undefined;

  constructor(clock: Clock, bytesMax: number, onTurn: () => void) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.#onTurn = onTurn;
    this.#left = bytesMax;
  }

  get done(): boolean {
    return this.#left <= 0;
  }

  spend(bytes: number): void {
    this.#left -= bytes;
    this.wake();
  }

  /** Schedules a turn unless one is scheduled. */
  wake(): void {
    this.#turn ??= this.#clock.nextTurn(() => {
      this.#turn = undefined;
      this.#left = this.#bytesMax;
      this.#onTurn();
    });
  }

  stop(): void {
    this.#turn?.cancel();
    this.#turn = undefined;
  }
}

import type { Clock } from '../../../base/clock.ts';

interface Input {
  deliver(): void;
}

interface Output {
  flush(): void;
}

/**
 * Works for all connections at the end of a turn of the event loop: first it runs the handlers, then it writes. One
 * step for many calls in a row takes less time than all steps for one call after the other.
 */
export class Turn {
  readonly #clock: Clock;
  #inputs: Input[] = [];
  #outputs: Output[] = [];
  #isDue = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  deliver(input: Input): void {
    this.#inputs.push(input);
    this.#schedule();
  }

  flush(output: Output): void {
    this.#outputs.push(output);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#clock.nextTurn(this.#deliver);
    // A step of its own, so that the promises of the handlers have settled.
    this.#clock.nextTurn(this.#flush);
  }

  readonly #deliver = (): void => {
    const inputs = this.#inputs;
    this.#inputs = [];
    for (const input of inputs) input.deliver();
  };

  readonly #flush = (): void => {
    const outputs = this.#outputs;
    this.#outputs = [];
    this.#isDue = false;
    if (this.#inputs.length > 0) this.#schedule();
    for (const output of outputs) output.flush();
  };
}

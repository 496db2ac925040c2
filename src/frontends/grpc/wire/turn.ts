import type { Clock } from '../../../base/clock.ts';

interface Input {
  deliver(): void;
}

interface Output {
  flush(): void;
}

/**
 * Batches the work of all connections at the end of an event loop turn: first all handlers, then all writes. This is
 * faster than running each call through all steps.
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

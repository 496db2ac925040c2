import { must } from '../../../../src/base/assert.ts';
import { emptySet } from './operation-sets.ts';

/** The search state after a partial order. */
interface Configuration {
  readonly state: number;
  readonly closedSet: number;
  readonly openSet: number;
  /** The number of completed operations in the order. */
  readonly closedCount: number;
  /** The latest start in the order. An operation that certainly took effect earlier can no longer follow. */
  readonly lastStart: number;
}

/** An ordered operation and the configuration before it. */
export interface PathStep {
  readonly operation: number;
  readonly before: Configuration;
}

/** The current partial order and its resulting configuration. */
export class SearchPath {
  readonly #steps: PathStep[] = [];
  #now: Configuration;

  constructor(state: number) {
    this.#now = { state, closedSet: emptySet, openSet: emptySet, closedCount: 0, lastStart: -Infinity };
  }

  get now(): Configuration {
    return this.#now;
  }

  get length(): number {
    return this.#steps.length;
  }

  last(): PathStep | undefined {
    return this.#steps.at(-1);
  }

  operations(): number[] {
    return this.#steps.map((step) => step.operation);
  }

  push(operation: number, now: Configuration): void {
    this.#steps.push({ operation, before: this.#now });
    this.#now = now;
  }

  pop(): number {
    const { operation, before } = must(this.#steps.pop(), 'step');
    this.#now = before;
    return operation;
  }
}

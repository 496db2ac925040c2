import { must } from '../../../../src/base/assert.ts';
import { EventList } from './event-list.ts';
import { OperationSets } from './operation-sets.ts';
import { SearchPath } from './search-path.ts';
import { StateTable } from './state-table.ts';
import type { Effort, Limits, Model, Operation } from './types.ts';
import { Visited } from './visited.ts';

export type KeyVerdict<Input, Output, State> =
  | { readonly kind: 'ok' }
  | {
      readonly kind: 'stuck';
      readonly ordered: readonly Operation<Input, Output>[];
      readonly stuck: readonly Operation<Input, Output>[];
      readonly state: State;
    }
  | { readonly kind: 'unknown'; readonly limit: keyof Limits };

const impossible = -1;
const none = -1;

/**
 * Searches for a linearization of one key, using Wing and Gong's algorithm with Lowe's cache of failed configurations.
 * It is depth-first over the event list: any operation that started before the first end may come next.
 *
 * Completed operations are tried first. Open ones are optional, and are tried only if they change the state and the
 * result of the next operation. The cost of a step is therefore about linear in their number, not exponential.
 */
export class KeySearch<Input, Output, State> {
  readonly #model: Model<Input, Output, State>;
  readonly #limits: Limits;
  /** Completed operations first, then open ones, each sorted by start. */
  readonly #operations: readonly Operation<Input, Output>[];
  readonly #closedTotal: number;
  /** The operations' times, copied for fast access. */
  readonly #starts: Float64Array;
  readonly #ends: Float64Array;
  readonly #latests: Float64Array;
  readonly #events: EventList;
  readonly #sets = new OperationSets();
  readonly #visited = new Visited(this.#sets);
  readonly #states: StateTable<Input, Output, State>;
  readonly #path: SearchPath;
  /** Open operations that the path has used up. */
  readonly #used: Uint8Array;
  /** For each open operation: the previous one with the same input and at least as much time, or itself. */
  readonly #twins: Int32Array;
  #longest: { readonly order: readonly number[]; readonly closedCount: number; readonly state: number };
  #steps = 0;
  /** The limit that was reached. Once it is set, the search result is invalid. */
  #spent: keyof Limits | undefined;

  /** @param operations All of one key, in any order. */
  constructor(operations: readonly Operation<Input, Output>[], model: Model<Input, Output, State>, limits: Limits) {
    this.#model = model;
    this.#limits = limits;
    const byStart = operations.toSorted((one, other) => one.start - other.start);
    const closed = byStart.filter(({ end }) => end !== Infinity);
    this.#operations = [...closed, ...byStart.filter(({ end }) => end === Infinity)];
    this.#closedTotal = closed.length;
    this.#starts = Float64Array.from(this.#operations, ({ start }) => start);
    this.#ends = Float64Array.from(this.#operations, ({ end }) => end);
    this.#latests = Float64Array.from(this.#operations, ({ latest }) => latest ?? Infinity);
    this.#events = new EventList(closed);
    this.#used = new Uint8Array(this.#operations.length);
    this.#twins = twinsOf(this.#operations, closed.length);
    this.#states = new StateTable(model);
    this.#path = new SearchPath(this.#states.intern(model.initial()));
    this.#longest = { order: [], closedCount: 0, state: this.#path.now.state };
  }

  get effort(): Effort {
    return { steps: this.#steps, configurations: this.#visited.size };
  }

  run(): KeyVerdict<Input, Output, State> {
    let candidate = this.#firstCandidate();
    while (this.#path.now.closedCount < this.#closedTotal) {
      if (candidate === none) {
        if (this.#path.length === 0) return this.#stuck();
        candidate = this.#goBack();
        continue;
      }
      candidate = this.#goOn(candidate) ? this.#firstCandidate() : this.#nextCandidate(candidate);
      if (this.#spent !== undefined) return { kind: 'unknown', limit: this.#spent };
    }
    return { kind: 'ok' };
  }

  /** Appends the candidate to the order, unless it is invalid or leads to a visited configuration. */
  #goOn(candidate: number): boolean {
    const { now } = this.#path;
    const state = this.#step(now.state, candidate);
    if (state === impossible) return false;
    const isClosed = this.#isClosed(candidate);
    if (!isClosed && state === now.state) return false;
    const last = this.#path.last();
    const isBehindOpen = last !== undefined && !this.#isClosed(last.operation);
    // The preceding open operation does not affect this one, so the order without it covers this case.
    if (isBehindOpen && this.#step(last.before.state, candidate) === state) return false;

    const closedSet = isClosed ? this.#sets.add(now.closedSet, candidate) : now.closedSet;
    const openSet = isClosed ? now.openSet : this.#sets.add(now.openSet, candidate);
    if (this.#spent !== undefined || !this.#visited.add(closedSet, state, openSet)) return false;
    if (this.#visited.size > this.#limits.configurationsPerKeyMax) this.#spent = 'configurationsPerKeyMax';
    const closedCount = now.closedCount + (isClosed ? 1 : 0);
    const lastStart = Math.max(now.lastStart, this.#starts[candidate] ?? 0);
    this.#path.push(candidate, { state, closedSet, openSet, closedCount, lastStart });
    if (isClosed) this.#events.take(candidate);
    else this.#used[candidate] = 1;
    return true;
  }

  /** Backtracks one step and returns the next candidate. */
  #goBack(): number {
    const { closedCount, state } = this.#path.now;
    if (closedCount > this.#longest.closedCount) {
      this.#longest = { order: this.#path.operations(), closedCount, state };
    }
    const operation = this.#path.pop();
    if (this.#isClosed(operation)) this.#events.putBack(operation);
    else this.#used[operation] = 0;
    return this.#nextCandidate(operation);
  }

  #firstCandidate(): number {
    const first = this.#events.firstStart();
    if (this.#model.isReadOnly !== undefined) {
      for (let each = first; each !== none; each = this.#events.nextStart(each))
        if (this.#isMatchingRead(each)) return each;
    }
    return first === none ? this.#nextOpen(this.#closedTotal) : first;
  }

  /** If any order continues from here, so does one that begins with such a read. */
  #isMatchingRead(candidate: number): boolean {
    const { input, output } = this.#at(candidate);
    if (output === undefined || this.#model.isReadOnly?.(input, output) !== true) return false;
    return this.#model.step(this.#states.state(this.#path.now.state), input, output) !== undefined;
  }

  #nextCandidate(candidate: number): number {
    if (!this.#isClosed(candidate)) return this.#nextOpen(candidate + 1);
    if (this.#isMatchingRead(candidate)) return none;
    const next = this.#events.nextStart(candidate);
    return next === none ? this.#nextOpen(this.#closedTotal) : next;
  }

  /**
   * The first unused open operation from `from` on that began before the first end. Among those with equal input, the
   * earliest is used first, because it can stand in for the others.
   */
  #nextOpen(from: number): number {
    const ending = this.#events.firstEnd();
    if (ending === none) return none;
    const end = this.#ends[ending] ?? 0;
    const { lastStart } = this.#path.now;
    const count = this.#operations.length;
    for (let open = from; open < count && (this.#starts[open] ?? 0) <= end; open++) {
      if (this.#used[open] === 1 || (this.#latests[open] ?? 0) < lastStart) continue;
      const twin = this.#twins[open] ?? open;
      if (twin === open || this.#used[twin] === 1) return open;
    }
    return none;
  }

  #step(state: number, operation: number): number {
    if (this.#steps >= this.#limits.stepsPerKeyMax) {
      this.#spent = 'stepsPerKeyMax';
      return impossible;
    }
    this.#steps += 1;
    const { input, output } = this.#at(operation);
    const next = this.#model.step(this.#states.state(state), input, output);
    return next === undefined ? impossible : this.#states.intern(next);
  }

  #stuck(): KeyVerdict<Input, Output, State> {
    const { order, state } = this.#longest;
    const isOrdered = new Set(order);
    const left = this.#operations.slice(0, this.#closedTotal).filter((_, index) => !isOrdered.has(index));
    const firstEnd = Math.min(...left.map(({ end }) => end));
    return {
      kind: 'stuck',
      ordered: order.map((index) => this.#at(index)),
      stuck: left.filter(({ start }) => start <= firstEnd),
      state: this.#states.state(state),
    };
  }

  #isClosed(operation: number): boolean {
    return operation < this.#closedTotal;
  }

  #at(operation: number): Operation<Input, Output> {
    return must(this.#operations[operation], 'operation');
  }
}

function twinsOf(operations: readonly Operation<unknown, unknown>[], from: number): Int32Array {
  const twins = new Int32Array(operations.length);
  const lasts = new Map<string, number>();
  for (let open = from; open < operations.length; open++) {
    const asked = JSON.stringify([operations[open]?.input, operations[open]?.latest]);
    twins[open] = lasts.get(asked) ?? open;
    lasts.set(asked, open);
  }
  return twins;
}

import { assert } from '../../../base/assert.ts';

const runLengthMax = 512;

/**
 * A set of strings in order of code units, in runs of at most 512, so that an insertion moves few elements however
 * large the set is. Each string can carry a payload. Unlike a Map, this never doubles its memory in one step, and has
 * no maximum size.
 */
export class SortedStrings<Payload = void> {
  /** No run is empty; the last of each is below the first of the next. */
  readonly #runs: string[][] = [];
  /** In the same places as the strings. */
  readonly #payloads: Payload[][] = [];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  payloadOf(value: string): Payload | undefined {
    const runIndex = this.#runOf(value);
    const run = this.#runs[runIndex];
    if (run === undefined) return undefined;
    const at = lowerBound(run, value);
    return run[at] === value ? this.#payloadsIn(runIndex)[at] : undefined;
  }

  /** If the value is already present, replaces its payload and returns false. */
  add(value: string, payload: Payload): boolean {
    const runIndex = this.#runOf(value);
    const run = this.#runs[runIndex];
    if (run === undefined) {
      this.#runs.push([value]);
      this.#payloads.push([payload]);
      this.#size = 1;
      return true;
    }
    const at = lowerBound(run, value);
    const payloads = this.#payloadsIn(runIndex);
    if (run[at] === value) {
      payloads[at] = payload;
      return false;
    }
    run.splice(at, 0, value);
    payloads.splice(at, 0, payload);
    this.#size += 1;
    if (run.length > runLengthMax) {
      // Ascending input (a load, sequential ids) leaves the run full. Other insertions split it in half.
      const cut = at === run.length - 1 ? runLengthMax : runLengthMax / 2;
      this.#runs.splice(runIndex + 1, 0, run.splice(cut));
      this.#payloads.splice(runIndex + 1, 0, payloads.splice(cut));
    }
    return true;
  }

  /** Returns false if the value is absent. */
  delete(value: string): boolean {
    const runIndex = this.#runOf(value);
    const run = this.#runs[runIndex];
    if (run === undefined) return false;
    const at = lowerBound(run, value);
    if (run[at] !== value) return false;
    run.splice(at, 1);
    this.#payloadsIn(runIndex).splice(at, 1);
    this.#size -= 1;
    if (run.length === 0) this.#dropRun(runIndex);
    else this.#mergeWithNext(runIndex, run);
    return true;
  }

  /** Yields the strings from `start` on, in order. Do not modify while iterating. */
  *from(start: string, included: boolean): Generator<string, void, undefined> {
    for (const [value] of this.entriesFrom(start, included)) yield value;
  }

  /** As `from`, with the payloads. */
  *entriesFrom(start: string, included: boolean): Generator<[string, Payload], void, undefined> {
    let runIndex = this.#runOf(start);
    let run = this.#runs[runIndex];
    if (run === undefined) return;
    let at = lowerBound(run, start);
    if (!included && run[at] === start) at += 1;
    while (run !== undefined) {
      const payloads = this.#payloadsIn(runIndex);
      for (; at < run.length; at += 1) yield [run[at] as string, payloads[at] as Payload];
      at = 0;
      runIndex += 1;
      run = this.#runs[runIndex];
    }
  }

  /** The run that holds `value` or must take it: the last that begins at or below it, or the first. */
  #runOf(value: string): number {
    let low = 0;
    let high = this.#runs.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if ((this.#runs[middle]?.[0] as string) <= value) low = middle;
      else high = middle;
    }
    return low;
  }

  #mergeWithNext(runIndex: number, run: string[]): void {
    const next = this.#runs[runIndex + 1];
    if (next === undefined || run.length + next.length > runLengthMax / 2) return;
    assert((run.at(-1) as string) < (next[0] as string), 'runs out of order');
    run.push(...next);
    this.#payloadsIn(runIndex).push(...this.#payloadsIn(runIndex + 1));
    this.#dropRun(runIndex + 1);
  }

  #dropRun(runIndex: number): void {
    this.#runs.splice(runIndex, 1);
    this.#payloads.splice(runIndex, 1);
  }

  #payloadsIn(runIndex: number): Payload[] {
    return this.#payloads[runIndex] as Payload[];
  }
}

/** The first index in `run` whose string is not below `value`. */
function lowerBound(run: readonly string[], value: string): number {
  let low = 0;
  let high = run.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((run[middle] as string) < value) low = middle + 1;
    else high = middle;
  }
  return low;
}

import { assert } from '../../base/assert.ts';

interface Step {
  readonly sequence: number;
  readonly hardVersion: number;
  readonly snapshot: boolean;
  /** The in-memory log is durable up to this index once the step is. Lowered when the log is truncated below it. */
  claim: number;
}

/**
 * Tracks how much of the term, vote and log is durable while several writes are in flight. Writes complete in sequence
 * order, and a report covers all earlier ones.
 *
 * Late reports are the danger: entries 5 to 9 are being written, 5 is replaced, and then the first write is reported.
 * After a second replacement, index, term and even content may look the same again (ABA). So reports carry no indexes:
 * each step records a claim, and truncating the log lowers every outstanding claim.
 *
 * Invariant: claims never decrease; durableIndex <= the first claim; the last claim <= handedIndex.
 */
export class Durability {
  #steps: Step[] = [];
  #sequence = 0;
  #durableIndex: number;
  #handedIndex: number;
  #hardVersion = 0;
  #handedHardVersion = 0;
  #durableHardVersion = 0;

  /** @param lastIndex Everything up to here, and the hard state, was found durable at the start. */
  constructor(lastIndex: number) {
    this.#durableIndex = lastIndex;
    this.#handedIndex = lastIndex;
  }

  /** The in-memory log is durable up to this index. It is below the log base while a snapshot is being persisted. */
  get durableIndex(): number {
    return this.#durableIndex;
  }

  /** Entries up to here were handed to the host. */
  get handedIndex(): number {
    return this.#handedIndex;
  }

  /** Version of the current (term, vote); incremented at each change. */
  get hardVersion(): number {
    return this.#hardVersion;
  }

  get durableHardVersion(): number {
    return this.#durableHardVersion;
  }

  get hardStateUnhanded(): boolean {
    return this.#handedHardVersion < this.#hardVersion;
  }

  get snapshotInFlight(): boolean {
    return this.#steps.some((step) => step.snapshot);
  }

  hardStateChanged(): void {
    this.#hardVersion += 1;
  }

  /** Records a persist step that covers everything up to `lastIndex`. Returns its sequence number. */
  handOut(lastIndex: number, snapshot: boolean): number {
    assert(lastIndex >= this.#handedIndex, () => `handed out ${lastIndex} after ${this.#handedIndex}`);
    this.#sequence += 1;
    this.#handedIndex = lastIndex;
    this.#handedHardVersion = this.#hardVersion;
    this.#steps.push({ sequence: this.#sequence, hardVersion: this.#hardVersion, snapshot, claim: lastIndex });
    return this.#sequence;
  }

  /** Every step up to `sequence` is durable. A repeated report is harmless. */
  report(sequence: number): void {
    assert(
      Number.isSafeInteger(sequence) && sequence >= 0 && sequence <= this.#sequence,
      () => `sequence ${sequence} was not handed out, ${this.#sequence} was the last`,
    );
    let done = 0;
    for (const step of this.#steps) {
      if (step.sequence > sequence) break;
      assert(step.claim >= this.#durableIndex, () => `claim ${step.claim} is below durable ${this.#durableIndex}`);
      this.#durableIndex = step.claim;
      this.#durableHardVersion = step.hardVersion;
      done += 1;
    }
    if (done > 0) this.#steps = this.#steps.slice(done);
  }

  /** The log was truncated after `index`. The replacement entries are not durable, whatever is on disk now. */
  cutTo(index: number): void {
    this.#durableIndex = Math.min(this.#durableIndex, index);
    this.#handedIndex = Math.min(this.#handedIndex, index);
    for (const step of this.#steps) step.claim = Math.min(step.claim, index);
  }

  /** The log restarts at a snapshot at `index`. The log on disk is only known to match up to `commit`. */
  restartAt(index: number, commit: number): void {
    this.cutTo(commit);
    this.#handedIndex = index;
  }

  /** Asserts the invariant of the class; `lastIndex` is that of the log. */
  check(lastIndex: number): void {
    let least = this.#durableIndex;
    for (const step of this.#steps) {
      assert(step.claim >= least, () => `claim ${step.claim} of step ${step.sequence} follows ${least}`);
      least = step.claim;
    }
    assert(
      least <= this.#handedIndex && this.#handedIndex <= lastIndex,
      () => `claim ${least}, handed out ${this.#handedIndex}, last index ${lastIndex}`,
    );
  }
}

import { isDeepStrictEqual } from 'node:util';
import { assert, must } from '../../../base/assert.ts';
import type { LogBase, Persist } from '../../raft/types.ts';
import type { EntryLog, MembershipRecord } from '../../storage/log/entry-log.ts';
import type { HardStateFile } from '../../storage/log/hard-state.ts';

export interface PersisterOptions {
  readonly log: EntryLog;
  readonly hardState: HardStateFile;
  /** Makes the staged snapshot with this base the active state. Resolves when that is durable. */
  readonly activateSnapshot: (base: LogBase) => Promise<MembershipRecord>;
  /** Both the state and the log have durably reached this base. */
  readonly onSnapshotDurable: (base: LogBase) => void;
  /** All persist steps up to this sequence are durable. */
  readonly onDurable: (sequence: number) => void;
  /** A write has failed, so nothing more may be acknowledged. Called once. */
  readonly onFailure: (error: unknown) => void;
}

interface Step {
  readonly sequence: number;
  done: boolean;
}

/**
 * Writes the persist steps of the Raft core to disk in order. Steps that only append go to the log at once, so that
 * several can share its next write. A step with a hard state or a snapshot waits for all steps before it, and later
 * steps wait for it: a term must be durable before anything that was done in it (Raft, section 5.1).
 */
export class Persister {
  readonly #options: PersisterOptions;
  /** Unreported steps, in order. The core limits uncommitted bytes, and so the length of this list. */
  readonly #steps: Step[] = [];
  /** Settles with the newest step. The log completes appends in order, so this covers all earlier steps. */
  #tail: Promise<void> = Promise.resolve();
  /** The number of steps that wait for `#tail` before they go to the log. */
  #waiting = 0;
  #failed = false;

  constructor(options: PersisterOptions) {
    this.#options = options;
  }

  /** Never throws. A failure goes to `onFailure`, and nothing is reported as durable after it. */
  persist(step: Persist): void {
    const last = this.#steps.at(-1);
    assert(last === undefined || last.sequence < step.sequence, 'persist steps come in the order of their sequence');
    const pending: Step = { sequence: step.sequence, done: false };
    this.#steps.push(pending);
    const onlyAppends = step.hardState === undefined && step.snapshot === undefined && step.entries.length > 0;
    this.#tail = onlyAppends && this.#waiting === 0 ? this.#append(step) : this.#runBehindTail(step);
    this.#tail.then(
      () => {
        pending.done = true;
        this.#report();
      },
      (error: unknown) => {
        if (this.#failed) return;
        this.#failed = true;
        this.#options.onFailure(error);
      },
    );
  }

  /**
   * Passes the new commit index to the log, but only while no step waits. A waiting step may replace an entry at or
   * below this index.
   */
  noteCommit(commit: number): void {
    if (this.#waiting === 0 && !this.#failed) this.#options.log.noteCommit(commit);
  }

  /** Resolves once all steps are durable. Rejects if a write has failed. */
  async idle(): Promise<void> {
    await this.#tail;
  }

  async #runBehindTail(step: Persist): Promise<void> {
    this.#waiting++;
    try {
      await this.#tail;
      if (step.hardState !== undefined) {
        await this.#options.hardState.write({ ...step.hardState, boot: this.#options.hardState.current.boot });
      }
      if (step.snapshot !== undefined) {
        const membership = await this.#options.activateSnapshot(step.snapshot);
        assert(isDeepStrictEqual(membership, step.snapshotMembership), () => {
          const both = [membership, step.snapshotMembership].map((one) => JSON.stringify(one)).join(' and ');
          return `the snapshot at ${step.snapshot?.index} and the core disagree on the membership: ${both}`;
        });
        await this.#options.log.restart(step.snapshot, membership);
        this.#options.onSnapshotDurable(step.snapshot);
      }
      await this.#append(step);
    } finally {
      this.#waiting--;
    }
  }

  async #append(step: Persist): Promise<void> {
    if (step.entries.length > 0) await this.#options.log.append(step.entries, step.commit);
  }

  #report(): void {
    if (this.#failed) return;
    let durable = 0;
    while (this.#steps[0]?.done === true) durable = must(this.#steps.shift(), 'first persist step').sequence;
    if (durable > 0) this.#options.onDurable(durable);
  }
}

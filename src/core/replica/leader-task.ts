import type { Registry } from '../state-machine/interfaces.ts';
import type { ApplyOutcome, CommandBody, CommandResult } from '../state-machine/types.ts';

/** A task of the leader. It does nothing between `follow` and the next `lead`. */
export interface LeaderTask {
  /** This member leads `term` and has applied an entry of it, so its state is complete. */
  lead(term: number): void;
  /** Also called if this member did not lead. */
  follow(): void;
  /** After each applied entry, on every member. */
  applied(outcome: ApplyOutcome): void;
  /**
   * On every member, so that a new leader knows the time. `stalled`: this member has paused, and may no longer lead.
   */
  tick(nowTick: number, stalled: boolean): void;
}

/** The dependencies of a leader task. */
export interface LeaderTaskContext {
  /** The shortest length of a tick. */
  readonly tickMs: number;
  /** The applied state of this member. Installing a snapshot replaces the object. */
  readonly state: () => Registry;
  /**
   * Proposes a command of the member itself. Rejects with RollcallError. If the command must only take effect in the
   * term of the decision, it must name that term.
   */
  readonly propose: (body: CommandBody, reason: string) => Promise<CommandResult>;
}

export class LeaderTasks {
  readonly #all: readonly LeaderTask[];
  #leading = false;

  constructor(all: readonly LeaderTask[]) {
    this.#all = all;
  }

  get leading(): boolean {
    return this.#leading;
  }

  lead(term: number): void {
    this.#leading = true;
    for (const task of this.#all) task.lead(term);
  }

  follow(): void {
    this.#leading = false;
    for (const task of this.#all) task.follow();
  }

  applied(outcome: ApplyOutcome): void {
    for (const task of this.#all) task.applied(outcome);
  }

  tick(nowTick: number, stalled: boolean): void {
    for (const task of this.#all) task.tick(nowTick, stalled);
  }
}

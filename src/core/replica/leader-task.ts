import { RollcallError } from '../../domain/errors.ts';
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
  /** Handles the rejection of a task's promise. The task must repeat the failed work later, if it is still due. */
  readonly onError: (error: unknown) => void;
}

/** A task that fails on every tick must not flood the log. */
const reportEveryMs = 10_000;

/** Runs the tasks. A bug in one is reported, and ends no member: the next leader would meet it too. */
export class LeaderTasks {
  readonly #all: readonly LeaderTask[];
  readonly #tickMs: number;
  readonly #report: (error: unknown) => void;
  #leading = false;
  #nowMs = 0;
  #reportedMs = -Infinity;

  constructor(
    parts: Omit<LeaderTaskContext, 'onError'>,
    create: (context: LeaderTaskContext) => readonly LeaderTask[],
    report: (error: unknown) => void,
  ) {
    this.#tickMs = parts.tickMs;
    this.#report = report;
    this.#all = create({ ...parts, onError: (error) => this.#failed(error) });
  }

  get leading(): boolean {
    return this.#leading;
  }

  lead(term: number): void {
    this.#leading = true;
    this.#each((task) => task.lead(term));
  }

  follow(): void {
    this.#leading = false;
    this.#each((task) => task.follow());
  }

  applied(outcome: ApplyOutcome): void {
    this.#each((task) => task.applied(outcome));
  }

  tick(nowTick: number, stalled: boolean): void {
    this.#nowMs = nowTick * this.#tickMs;
    this.#each((task) => task.tick(nowTick, stalled));
  }

  #each(call: (task: LeaderTask) => void): void {
    for (const task of this.#all) {
      try {
        call(task);
      } catch (error) {
        this.#failed(error);
      }
    }
  }

  #failed(error: unknown): void {
    // Proposals fail whenever the leader changes.
    if (error instanceof RollcallError || this.#nowMs - this.#reportedMs < reportEveryMs) return;
    this.#reportedMs = this.#nowMs;
    this.#report(error);
  }
}

import type { MemberId } from './types.ts';

/** Answers to the vote or pre-vote under way. The first answer of a voter counts, unless it is forgotten. */
export class Votes {
  readonly #answers = new Map<MemberId, boolean>();

  clear(): void {
    this.#answers.clear();
  }

  record(voter: MemberId, granted: boolean): void {
    if (!this.#answers.has(voter)) this.#answers.set(voter, granted);
  }

  /** Its answer was one of an earlier life, or a refused pre-vote that it gives now. */
  forget(voter: MemberId): void {
    this.#answers.delete(voter);
  }

  get anyRefused(): boolean {
    return [...this.#answers.values()].includes(false);
  }

  /** Undefined while the voter has not answered. */
  of(voter: MemberId): boolean | undefined {
    return this.#answers.get(voter);
  }
}

import type { MemberId } from './types.ts';

/** The responses in the current vote or pre-vote. A voter's first response counts, unless it is forgotten. */
export class Votes {
  readonly #answers = new Map<MemberId, boolean>();

  clear(): void {
    this.#answers.clear();
  }

  record(voter: MemberId, granted: boolean): void {
    if (!this.#answers.has(voter)) this.#answers.set(voter, granted);
  }

  /** Discards a response from an earlier boot, or a pre-vote rejection that the voter has since reversed. */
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

import type { Random } from '../../base/random.ts';

/** Tracks a session's current member and chooses the next. Members are identified by index. */
export class SessionRoute {
  /** The member of the current stream, or of the next one if there is none. */
  current: number;
  readonly #members: number;
  readonly #spread: boolean;
  readonly #random: Random;

  /** @param spread Sessions that lose a member move to different ones; false: each moves to the next. */
  constructor(start: number, members: number, spread: boolean, random: Random) {
    this.current = start;
    this.#members = members;
    this.#spread = spread;
    this.#random = random;
  }

  /** @param worked The member worked until now, so all its sessions look for another one at the same time. */
  other(worked: boolean): number {
    const others = this.#members - 1;
    const steps = worked && this.#spread && others > 1 ? 1 + this.#random.below('next-member', others) : 1;
    return (this.current + steps) % this.#members;
  }

  /** The next member after this one, skipping the current one. */
  following(member: number): number {
    const next = (member + 1) % this.#members;
    return next === this.current ? (next + 1) % this.#members : next;
  }
}

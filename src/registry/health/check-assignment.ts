import { idHashOf } from '../../domain/routing/choose-instances.ts';
import { mixed } from '../../base/random.ts';
import type { MemberId } from '../../core/raft/types.ts';

/** Assigns instances to the members that run checks, by rendezvous hashing. */
export class CheckAssignment {
  readonly members: readonly MemberId[];
  readonly #hashes: readonly number[];

  constructor(members: readonly MemberId[]) {
    this.members = members.toSorted();
    this.#hashes = this.members.map(idHashOf);
  }

  /**
   * The member that checks an instance, and the one that confirms a failure; undefined if there is none. A member that
   * comes or goes changes this only for its own instances.
   *
   * @param hash The hash of the instance key.
   */
  firstTwo(hash: number): readonly [first: MemberId | undefined, second: MemberId | undefined] {
    let [first, second] = [-1, -1];
    let [highest, next] = [-1, -1];
    for (const [place, own] of this.#hashes.entries()) {
      const score = mixed(hash ^ own) >>> 0;
      if (score > highest) {
        [second, next] = [first, highest];
        [first, highest] = [place, score];
      } else if (score > next) {
        [second, next] = [place, score];
      }
    }
    return [this.members[first], this.members[second]];
  }
}

import { PairTable } from './pair-table.ts';

export const emptySet = 0;

/**
 * Interns sets of operations as integers, so that they are cheap to compare and store. A set is a descending list that
 * shares its tail with other sets. New members are usually near the head, so a set costs only a few nodes.
 */
export class OperationSets {
  /** (set of the smaller members, largest member). */
  readonly #nodes = new PairTable();
  readonly #lifted: number[] = [];

  /** Returns the set plus `member`, which must not be in it. */
  add(set: number, member: number): number {
    const lifted = this.#lifted;
    let rest = set;
    while (rest !== emptySet && this.#nodes.second(rest) > member) {
      lifted.push(this.#nodes.second(rest));
      rest = this.#nodes.first(rest);
    }
    rest = this.#nodes.intern(rest, member);
    for (let above = lifted.pop(); above !== undefined; above = lifted.pop()) rest = this.#nodes.intern(rest, above);
    return rest;
  }

  isSubset(set: number, of: number): boolean {
    let smaller = set;
    let larger = of;
    while (smaller !== larger) {
      if (smaller === emptySet) return true;
      const member = this.#nodes.second(smaller);
      while (larger !== emptySet && this.#nodes.second(larger) > member) larger = this.#nodes.first(larger);
      if (larger === emptySet || this.#nodes.second(larger) !== member) return false;
      smaller = this.#nodes.first(smaller);
      larger = this.#nodes.first(larger);
    }
    return true;
  }
}

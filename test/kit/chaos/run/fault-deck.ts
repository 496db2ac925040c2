import { SeededRandom, shuffled } from '../../../../src/base/random.ts';
import type { Fault } from '../faults/fault.ts';

/**
 * Deals faults in seeded random order, using all before repeating any. A fault that needs more members waits for a
 * larger cluster.
 */
export class FaultDeck {
  readonly #faults: readonly Fault[];
  readonly #random: SeededRandom;
  #left: Fault[] = [];

  constructor(faults: readonly Fault[], seed: number) {
    this.#faults = faults;
    this.#random = new SeededRandom(seed);
  }

  /** @param members The cluster size. */
  deal(count: number, members: number): Fault[] {
    const dealt: Fault[] = [];
    const fits = ({ membersMin = 3 }: Fault): boolean => membersMin <= members;
    if (!this.#faults.some(fits)) return [];
    while (dealt.length < count) {
      const at = this.#left.findIndex(fits);
      if (at === -1) this.#left.push(...shuffled(this.#faults, this.#random, 'order'));
      else dealt.push(...this.#left.splice(at, 1));
    }
    return dealt;
  }

  /** Returns unused faults to the bottom of the deck. */
  giveBack(faults: readonly Fault[]): void {
    this.#left.push(...faults);
  }
}

import type { Entry, MemberId } from '../../../../src/core/raft/types.ts';
import type { Observer, RunView, SimEvent } from '../types.ts';
import { isLevelEntry, readLevelEntry } from './feature-level-entry.ts';
import { isMembershipEntry } from './membership-entry.ts';

/** The first feature level at which a membership entry may record who requested it. */
const causeLevel = 2;

/** Checks that the feature level never falls, and that no entry uses a newer format before the level allows it. */
export class FeatureLevels implements Observer {
  readonly name = 'feature-levels';
  readonly #view: RunView;
  #level = 1;
  /** The index of the last committed entry that was checked. */
  #index = 0;

  constructor(view: RunView) {
    this.#view = view;
  }

  see(event: SimEvent): void {
    if (event.kind === 'committed') this.#committed(event.entry);
    if (event.kind === 'replica' && event.event.kind === 'feature-level') this.#told(event.member, event.event.level);
  }

  #committed({ index, data }: Entry): void {
    if (index <= this.#index) return;
    this.#index = index;
    if (isLevelEntry(data)) {
      const level = readLevelEntry(data);
      if (level < this.#level) this.#violation(`entry ${index} lowers the feature level ${this.#level} to ${level}`);
      this.#level = level;
    } else if (isMembershipEntry(data) && data[1] !== 1 && this.#level < causeLevel) {
      this.#violation(`the membership of entry ${index} has format ${data[1]} at feature level ${this.#level}`);
    }
  }

  #told(member: MemberId, level: number): void {
    if (level > this.#level) this.#violation(`${member} says feature level ${level}, the log says ${this.#level}`);
  }

  #violation(text: string): void {
    this.#view.breach(this.name, text);
  }
}

import { hasData } from '../../../../src/core/raft/evicted-entry.ts';
import type { Entry } from '../../../../src/core/raft/types.ts';
import type { SimEvent } from '../types.ts';
import {
  isJointState,
  isMembershipEntry,
  type LoggedMembership,
  readMembershipEntry,
  withoutOutgoing,
} from './membership-entry.ts';

/** A membership and its log position. */
export interface KnownMembership {
  readonly index: number;
  readonly term: number;
  readonly hash: string;
  readonly membership: LoggedMembership;
}

/** Tracks the memberships in all logs, and which are committed. Must observe each event before its readers do. */
export class KnownMemberships {
  /** By index and hash. */
  readonly #known = new Map<string, KnownMembership>();
  /** In the order of the log; the first is that of the cluster's beginning. */
  readonly #committed: KnownMembership[];
  /** The memberships that each leader has sent, including those of earlier terms, by leader's term and index. */
  readonly #sent = new Map<number, Map<number, KnownMembership>>();

  constructor(voters: readonly string[]) {
    const membership = { voters: voters.toSorted(), outgoing: [], learners: [], learnersNext: [], removed: [] };
    this.#committed = [{ index: 0, term: 0, hash: '', membership }];
  }

  see(event: SimEvent): void {
    if (event.kind === 'committed') this.#commit(event.entry);
    else if (event.kind === 'recovered') for (const entry of event.entries.filter(hasData)) this.note(entry);
    else if (event.kind === 'sent' && event.message.kind === 'append') {
      for (const entry of event.message.entries) {
        const known = this.note(entry);
        if (known === undefined) continue;
        const { term } = event.message;
        let sent = this.#sent.get(term);
        if (sent === undefined) this.#sent.set(term, (sent = new Map()));
        sent.set(known.index, known);
      }
    }
  }

  /** The newest committed membership. */
  get newest(): KnownMembership {
    return this.#committed.at(-1) as KnownMembership;
  }

  /** The newest membership in any log. It may never be committed. */
  get latest(): KnownMembership {
    let latest = this.newest;
    for (const one of this.#known.values()) if (one.index > latest.index) latest = one;
    return latest;
  }

  /** The memberships that may define a quorum now: the newest committed one and its possible successors. */
  get current(): readonly KnownMembership[] {
    return [this.newest, ...[...this.#known.values()].filter((one) => one.index > this.newest.index)];
  }

  /** The committed membership in effect at this index. */
  committedAt(index: number): KnownMembership {
    return (this.#committed.findLast((one) => one.index <= index) ?? this.#committed[0]) as KnownMembership;
  }

  /** The memberships in any log up to an index, including superseded ones. */
  upTo(index: number): readonly KnownMembership[] {
    return [...this.#known.values()].filter((one) => one.index <= index);
  }

  /** The memberships, of any term, that the leader of `term` has sent. */
  sentBy(term: number): readonly KnownMembership[] {
    return [...(this.#sent.get(term)?.values() ?? [])];
  }

  /**
   * The memberships whose quorum may have committed this index: the one in effect there, or a later one.
   *
   * @param counted The highest index that was already known to be committed.
   */
  countedBy(term: number, index: number, counted: number): readonly LoggedMembership[] {
    const own = this.sentBy(term).filter((one) => one.term === term && one.index <= index);
    const least = Math.max(this.committedAt(index).index, ...own.map((one) => one.index));
    const holding = [...new Set([this.committedAt(index), ...this.#known.values()])].filter(
      (one) => one.index >= least && one.term <= term,
    );
    const found = holding.map(({ membership }) => membership);
    // A leader leaves a committed joint state at once, and may not have sent that entry yet.
    for (const one of holding) {
      if (isJointState(one.membership) && one.index <= counted && one.index < index) {
        found.push(withoutOutgoing(one.membership));
      }
    }
    return found;
  }

  /** The positions, in order, of joint states that this term's leader may have committed between two indexes. */
  jointBetween(term: number, above: number, below: number): readonly number[] {
    const between = [...this.#known.values()].filter((one) => {
      return isJointState(one.membership) && one.index > above && one.index < below && one.term <= term;
    });
    return between.map(({ index }) => index).toSorted((a, b) => a - b);
  }

  /**
   * The memberships that a candidate with this last entry may hold.
   *
   * @param hasLedLast Whether it was the leader of the last term in its log.
   */
  heldBy(lastIndex: number, lastTerm: number, hasLedLast: boolean): readonly LoggedMembership[] {
    const committed = this.committedAt(lastIndex);
    const above = [...this.#known.values()].filter((one) => {
      return one.index > committed.index && one.index <= lastIndex && one.term <= lastTerm;
    });
    const held = [committed, ...above].map(({ membership }) => membership);
    // A leader leaves a committed joint state at once, and may have been deposed before it sent that entry.
    if (hasLedLast && committed.index < lastIndex && isJointState(committed.membership)) {
      held.push(withoutOutgoing(committed.membership));
    }
    return held;
  }

  /** Returns undefined if this is not a membership entry. Throws if it is malformed. */
  note({ index, term, hash, data }: Entry): KnownMembership | undefined {
    if (!isMembershipEntry(data)) return undefined;
    const key = `${index} ${hash}`;
    let known = this.#known.get(key);
    if (known === undefined) {
      known = { index, term, hash, membership: readMembershipEntry(data) };
      this.#known.set(key, known);
    }
    return known;
  }

  #commit(entry: Entry): void {
    if (entry.index <= this.newest.index) return;
    const known = this.note(entry);
    if (known !== undefined) this.#committed.push(known);
  }
}

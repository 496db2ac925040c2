import type { MemberId, Message } from '../../../../src/core/raft/types.ts';
import type { KnownMemberships } from './known-memberships.ts';
import { formsQuorum, membershipText } from './membership-entry.ts';
import type { Observer, RunView, SimEvent } from '../types.ts';

/** The synced contents of a member's disk during one process lifetime. */
export interface DurableView {
  hasEntry(index: number): boolean;
  /** The last index, as far as the log has been queried. */
  readonly lastIndex: number;
  /** The last entry of the log; undefined while a write is in flight, which may supersede entries and yet survive. */
  settledEnd(): number | undefined;
  /** Undefined: none can be read. */
  hardState(): { readonly term: number; readonly vote: string } | undefined;
}

export interface RaftDisksOptions {
  readonly view: RunView;
  readonly memberships: KnownMemberships;
  /** The disk of a starting process. Undefined if the member runs on the wrong directory. */
  readonly diskOf: (member: MemberId) => DurableView | undefined;
}

/** The acknowledgements that the leader of one term can count. */
interface Counted {
  readonly id: MemberId;
  readonly accepted: Map<MemberId, number>;
}

/**
 * Checks messages against disks: a member sends nothing that it could lose in a crash. Terms and votes are synced
 * before they are sent, and entries before they are acknowledged. An announced commit is on the disks of a majority of
 * the log's voters, counting the leader and those that acknowledged it. A restarted member finds all synced entries, or
 * reports corruption and does not vote until it is repaired.
 */
export class RaftDisks implements Observer {
  readonly name = 'raft-disks';
  readonly #options: RaftDisksOptions;
  readonly #disks = new Map<MemberId, DurableView | undefined>();
  /** By member: the last term that was found on its disk in this life. */
  readonly #terms = new Map<MemberId, number>();
  /** By member: the last log index when its previous process ended. */
  readonly #ends = new Map<MemberId, number>();
  /** Members that have reported a corrupt log. */
  readonly #damaged = new Set<MemberId>();
  /** By member: the index of the last snapshot that it began to receive. */
  readonly #comes = new Map<MemberId, number>();
  readonly #counted = new Map<number, Counted>();
  /** The highest index that is verified as committed. */
  #committed = 0;

  constructor(options: RaftDisksOptions) {
    this.#options = options;
  }

  see(event: SimEvent): void {
    if (event.kind === 'sent') this.#sent(event.message);
    else if (event.kind === 'started') {
      this.#terms.delete(event.member);
      this.#disks.set(event.member, this.#options.diskOf(event.member));
    } else if (event.kind === 'recovered') this.#recovered(event);
    else if (event.kind === 'replica' && event.event.kind === 'state-restored') this.#damaged.delete(event.member);
    else if (event.kind === 'down') this.#down(event);
    else if (event.kind === 'replica' && event.event.kind === 'snapshot-receiving') {
      this.#comes.set(event.member, event.event.base.index);
    }
  }

  #down({ member, how }: Extract<SimEvent, { kind: 'down' }>): void {
    const disk = this.#disks.get(member);
    // Nothing must be recovered from a wrong directory. After a failure, the contents are unknown.
    if (disk === undefined) return;
    const end = how === 'ended' ? undefined : disk.settledEnd();
    if (end === undefined) this.#ends.delete(member);
    else this.#ends.set(member, end);
    this.#disks.delete(member);
  }

  #recovered({ member, life, baseIndex, entries, isDamaged }: Extract<SimEvent, { kind: 'recovered' }>): void {
    if (isDamaged) this.#damaged.add(member);
    else this.#damaged.delete(member);
    const [end, found] = [this.#ends.get(member), baseIndex + entries.length];
    // It crashed between installing a snapshot and restarting its log. Later entries were another leader's, or must be
    // acknowledged again. `RaftPromises` checks that accepted entries survive.
    const isAnew = entries.length === 0 && this.#comes.get(member) === baseIndex;
    this.#comes.delete(member);
    if (isAnew || isDamaged) return;
    if (end === undefined || this.#disks.get(member) === undefined || found >= end) return;
    this.#violation(`${member} (life ${life}) finds a log that ends at ${found}, it was synced up to ${end}`);
  }

  #sent(message: Message): void {
    const { from, to, term, kind } = message;
    const disk = this.#disks.get(from);
    if (disk === undefined) return;
    const votes = kind === 'vote-request' || (kind === 'vote-reply' && message.granted);
    if (votes && this.#damaged.has(from)) this.#violation(`${from} votes in term ${term} with a damaged log`);
    // A pre-vote carries a future term.
    if ((kind === 'vote-request' || kind === 'vote-reply') && message.preVote) return;
    if (term > (this.#terms.get(from) ?? 0)) this.#term(from, term, kind, disk);
    if (kind === 'vote-request') this.#vote(from, term, from, disk);
    else if (kind === 'vote-reply' && message.granted) this.#vote(from, term, to, disk);
    else if (kind === 'append-reply' && message.accepted) this.#accepted(from, to, term, message.matchIndex, disk);
    else if ((kind === 'append' || kind === 'heartbeat') && message.commit > this.#committed) {
      this.#commits(from, term, message.commit, disk);
    }
  }

  #term(member: MemberId, term: number, kind: string, disk: DurableView): void {
    const found = disk.hardState();
    if (found === undefined || found.term < term) {
      this.#violation(`${member} tells of term ${term} in a ${kind}, ${textOf(found)} is synced`);
    }
    this.#terms.set(member, term);
  }

  #vote(member: MemberId, term: number, candidate: MemberId, disk: DurableView): void {
    const found = disk.hardState();
    if (found !== undefined && (found.term > term || (found.term === term && found.vote === candidate))) return;
    this.#violation(`${member} votes for ${candidate} in term ${term}, ${textOf(found)} is synced`);
  }

  #accepted(member: MemberId, leader: MemberId, term: number, index: number, disk: DurableView): void {
    if (!disk.hasEntry(index)) {
      const text = `the log that is synced ends at ${disk.lastIndex}`;
      this.#violation(`${member} acknowledges entries up to ${index} to ${leader} in term ${term}, ${text}`);
    }
    const { accepted } = this.#countedBy(term, leader);
    if (index > (accepted.get(member) ?? 0)) accepted.set(member, index);
  }

  #commits(leader: MemberId, term: number, index: number, disk: DurableView): void {
    // It may have committed a joint state without announcing it, and continued with only the new voters.
    for (const joint of this.#options.memberships.jointBetween(term, this.#committed, index)) {
      if (this.#holdersOf(leader, joint, disk).some((ids) => this.#isEnough(ids, term, joint))) this.#committed = joint;
    }
    const holders = this.#holdersOf(leader, index, disk);
    const isCommitted = holders.some((ids) => this.#isEnough(ids, term, index));
    const among = this.#options.memberships.countedBy(term, index, this.#committed);
    this.#committed = index;
    if (isCommitted) return;
    const last = holders.at(-1) ?? (disk.hasEntry(index) ? [leader] : []);
    const who = last.length === 0 ? 'nobody' : last.join(', ');
    const voters = among.map(membershipText).join(' or ');
    this.#violation(
      `leader ${leader} of term ${term} tells that entry ${index} is committed, ${who} has it on disk; ${voters}`,
    );
  }

  /** One list for each term that it led: it may have committed the index in an earlier one without announcing it. */
  #holdersOf(leader: MemberId, index: number, disk: DurableView): readonly (readonly MemberId[])[] {
    const leads = [...this.#counted.values()].filter(({ id }) => id === leader);
    return leads.map(({ accepted }) => {
      const others = [...accepted].filter(([id, upto]) => id !== leader && upto >= index).map(([id]) => id);
      return disk.hasEntry(index) ? [leader, ...others] : others;
    });
  }

  #isEnough(holders: readonly MemberId[], term: number, index: number): boolean {
    const memberships = this.#options.memberships.countedBy(term, index, this.#committed);
    return memberships.some((membership) => formsQuorum(membership, (id) => holders.includes(id)));
  }

  #countedBy(term: number, leader: MemberId): Counted {
    let counted = this.#counted.get(term);
    if (counted?.id !== leader) this.#counted.set(term, (counted = { id: leader, accepted: new Map() }));
    return counted;
  }

  #violation(text: string): void {
    this.#options.view.breach(this.name, text);
  }
}

function textOf(found: { readonly term: number; readonly vote: string } | undefined): string {
  return found === undefined ? 'nothing' : `term ${found.term} with a vote for "${found.vote}"`;
}

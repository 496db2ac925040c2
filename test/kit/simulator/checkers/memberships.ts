import type { AppendRequest, MemberId, Message, SnapshotMessage } from '../../../../src/core/raft/types.ts';
import type { Observer, RunView, SimEvent } from '../types.ts';
import type { KnownMembership, KnownMemberships } from './known-memberships.ts';
import {
  formsQuorum,
  allMemberIds,
  isJointState,
  type LoggedMembership,
  membershipText,
  withoutOutgoing,
} from './membership-entry.ts';

type Role = Extract<SimEvent, { kind: 'role' }>;

/** An election: what the candidate holds, and who has given it a vote. */
interface Asked {
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly votes: Set<MemberId>;
}

/**
 * Checks membership changes. At most one is uncommitted, and a leader makes none before it has committed an entry of
 * its term. Quorums of consecutive memberships intersect. A leader is elected only by the voters of a membership that
 * it holds. A snapshot has the membership of its index. Removed members never return, and only they get a removal
 * notice.
 */
export class Memberships implements Observer {
  readonly name = 'memberships';
  readonly #view: RunView;
  readonly #known: KnownMemberships;
  /** By term and candidate. */
  readonly #asked = new Map<string, Asked>();
  /** Who led each term. */
  readonly #led = new Map<number, MemberId>();
  /** The entries already checked, by sender's term, index and hash. */
  readonly #checked = new Set<string>();
  readonly #committed = new Set<number>();
  /** The term of each index, as leaders have sent it in their own. */
  readonly #ownFrom = new Map<number, number>();

  constructor(view: RunView, known: KnownMemberships) {
    this.#view = view;
    this.#known = known;
  }

  see(event: SimEvent): void {
    this.#known.see(event);
    if (event.kind === 'sent') this.#sent(event.message);
    else if (event.kind === 'role' && event.role === 'leader') this.#leads(event);
    else if (event.kind === 'committed') this.#commit();
    else if (event.kind === 'replica') {
      if (event.event.kind === 'removed') this.#told(event.member);
      if (event.event.kind === 'membership') {
        const { index, voters, learners } = event.event;
        this.#says(event.member, index, voters, learners);
      }
    }
  }

  #sent(message: Message): void {
    const { kind, from, term } = message;
    if (kind === 'vote-request' && !message.preVote) {
      const { lastIndex, lastTerm } = message;
      const key = `${term} ${from}`;
      if (!this.#asked.has(key)) this.#asked.set(key, { lastIndex, lastTerm, votes: new Set([from]) });
    } else if (kind === 'vote-reply' && !message.preVote && message.granted) {
      this.#asked.get(`${term} ${message.to}`)?.votes.add(from);
    } else if (kind === 'append') this.#append(message);
    else if (kind === 'snapshot') this.#snapshot(message);
  }

  #leads({ member, term }: Role): void {
    if (this.#led.has(term)) return;
    this.#led.set(term, member);
    const asked = this.#asked.get(`${term} ${member}`);
    // A sole voter requests no votes.
    if (asked === undefined) return;
    const held = this.#known.heldBy(asked.lastIndex, asked.lastTerm, this.#led.get(asked.lastTerm) === member);
    if (held.some((membership) => formsQuorum(membership, (id) => asked.votes.has(id)))) return;
    const text = `${[...asked.votes].join(', ')} have voted, its log ends at ${asked.lastIndex}`;
    this.#violation(`${member} leads term ${term}, ${text} with ${held.map(membershipText).join(' or ')}`);
  }

  #append(append: AppendRequest): void {
    const { term, entries } = append;
    for (const entry of entries) {
      if (entry.term === term && !this.#ownFrom.has(term)) this.#ownFrom.set(term, entry.index);
    }
    for (const entry of entries) {
      const known = this.#known.note(entry);
      if (known === undefined || known.term !== term) continue;
      const key = `${term} ${known.index} ${known.hash}`;
      if (this.#checked.has(key)) continue;
      this.#checked.add(key);
      this.#change(append, known);
    }
  }

  /** Checks a change when the leader that made it first sends it. */
  #change({ from, term, commit }: AppendRequest, made: KnownMembership): void {
    const who = `leader ${from} of term ${term}`;
    const what = `the membership of entry ${made.index} (${membershipText(made.membership)})`;
    const waiting = this.#known.sentBy(term).find(({ index }) => index > commit && index < made.index);
    if (waiting !== undefined) {
      this.#violation(`${who} makes ${what}, that of entry ${waiting.index} is not committed`);
    }
    const own = this.#ownFrom.get(term);
    if (own === undefined || commit < own) {
      this.#violation(`${who} makes ${what}, and has committed nothing of its term: ${commit}`);
    }
    if (made.membership.voters.length === 0) this.#violation(`${who} makes ${what}: nobody votes`);
    const problems = this.#before(made, term, commit).map(({ membership }) => wrongStep(membership, made.membership));
    const [problem] = problems;
    if (problem !== undefined && !problems.includes(undefined)) this.#violation(`${who} makes ${what} ${problem}`);
  }

  /** The leader's possible previous memberships: the one that it certainly holds, and any newer ones. */
  #before(made: KnownMembership, term: number, commit: number): KnownMembership[] {
    const isBefore = (one: KnownMembership): boolean => one.index < made.index && one.term <= term;
    const sure = [this.#known.committedAt(made.index - 1), ...this.#known.sentBy(term).filter(isBefore)];
    const least = Math.max(...sure.map(({ index }) => index));
    // It may just have committed inherited entries without announcing it. Some of these were superseded, so it never
    // held them.
    const perhaps = this.#known.upTo(commit).filter((one) => isBefore(one) && one.index > least);
    return [...sure.filter(({ index }) => index === least), ...perhaps];
  }

  #snapshot({ from, snapshot, membership }: SnapshotMessage): void {
    const { membership: right } = this.#known.committedAt(snapshot.index);
    const ids = (records: readonly { readonly id: string }[]): string => records.map(({ id }) => id).join(' ');
    const said = [ids(membership.voters), ids(membership.outgoing), ids(membership.learners)];
    const expected = [right.voters, right.outgoing, right.learners].map((list) => list.join(' '));
    if (said.join(';') === expected.join(';')) return;
    const text = `voters ${said[0]}, before ${said[1]}, learners ${said[2]}`;
    this.#violation(`${from} sends a snapshot of ${snapshot.index} with ${text}, it was ${membershipText(right)}`);
  }

  /** Removals are permanent. */
  #commit(): void {
    const { index, membership } = this.#known.newest;
    if (this.#committed.has(index)) return;
    this.#committed.add(index);
    if (membership.voters.length === 0) this.#violation(`nobody votes by entry ${index}`);
  }

  #told(member: MemberId): void {
    const { membership, index } = this.#known.newest;
    if (membership.removed.includes(member)) return;
    this.#violation(
      `${member} is told that it was removed, by entry ${index} it was not: ${membershipText(membership)}`,
    );
  }

  #says(member: MemberId, index: number, voters: string, learners: string): void {
    // Index 0: the membership came from disk or a snapshot.
    if (index === 0) return;
    const right = this.#known.committedAt(index);
    const { membership } = right;
    if (isJointState(membership)) return;
    if (voters === membership.voters.join(' ') && learners === membership.learners.join(' ')) return;
    const text = `voters ${voters}, learners ${learners}`;
    this.#violation(
      `${member} says of entry ${index} ${text}, entry ${right.index} says ${membershipText(membership)}`,
    );
  }

  #violation(text: string): void {
    this.#view.breach(this.name, text);
  }
}

/** Why one membership cannot follow the other; undefined: it can. */
function wrongStep(before: LoggedMembership, made: LoggedMembership): string | undefined {
  const behind = `behind ${membershipText(before)}`;
  const back = allMemberIds(made).find((id) => before.removed.includes(id));
  if (back !== undefined) return `${behind}: ${back} was removed`;
  const forgotten = before.removed.find((id) => !made.removed.includes(id));
  if (forgotten !== undefined) return `${behind}: that ${forgotten} was removed is forgotten`;
  const parts = disjointQuorum(before, made);
  if (parts !== undefined) return `${behind}: ${parts} could decide without the others`;
  const odd = oddStep(before, made);
  return odd === undefined ? undefined : `${behind}: ${odd}`;
}

/** Returns why the transition violates joint consensus, or undefined. */
function oddStep(before: LoggedMembership, made: LoggedMembership): string | undefined {
  const same = (one: readonly string[], other: readonly string[]): boolean => one.join(' ') === other.join(' ');
  if (isJointState(before)) {
    const next = withoutOutgoing(before);
    const isNext = same(next.voters, made.voters) && !isJointState(made) && same(next.learners, made.learners);
    return isNext && same(next.removed, made.removed) ? undefined : 'a joint state is left for another membership';
  }
  if (isJointState(made)) return same(made.outgoing, before.voters) ? undefined : 'others voted before';
  return same(made.voters, before.voters) ? undefined : 'the voters are others, without a joint state';
}

/** Returns a quorum of `one` that is disjoint from a quorum of `other`, or undefined. */
export function disjointQuorum(one: LoggedMembership, other: LoggedMembership): string | undefined {
  const all = [...new Set([...one.voters, ...one.outgoing, ...other.voters, ...other.outgoing])];
  for (let set = 0; set < 2 ** all.length; set++) {
    const has = (id: string): boolean => (set & (1 << all.indexOf(id))) !== 0;
    if (formsQuorum(one, has) && formsQuorum(other, (id) => !has(id))) return all.filter(has).join(' ');
  }
  return undefined;
}

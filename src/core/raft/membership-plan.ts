import { unreachable } from '../../base/assert.ts';
import {
  holds,
  isDirectoryId,
  isJoint,
  isMemberAddress,
  isMemberId,
  leaveJoint,
  membersMax,
  rememberedIds,
  sortedById,
} from './membership.ts';
import type { LearnerRecord, MemberRecord, Membership } from './membership.ts';
import type { MemberId } from './types.ts';

/**
 * A requested membership change. `replace` removes voter `id` and promotes `by`, which must be a learner with exactly
 * this record, or may be new if forced. A change that is already in effect is a no-op.
 */
export type MembershipChange =
  | { readonly kind: 'add-learner'; readonly member: MemberRecord; readonly autoPromote: boolean }
  | { readonly kind: 'promote'; readonly id: MemberId }
  | { readonly kind: 'demote'; readonly id: MemberId }
  | { readonly kind: 'remove'; readonly id: MemberId }
  | { readonly kind: 'replace'; readonly id: MemberId; readonly by: MemberRecord }
  | { readonly kind: 'set-address'; readonly id: MemberId; readonly peerAddress: string };

/**
 * Why a change is rejected. `removed-before`: ids are never reused. `directory-differs`: the id belongs to a member
 * with another data directory. `address-differs`: it has another address (use `set-address`). `is-voter`, `not-voter`,
 * `not-learner`: the member has the wrong role. `joint`: another change is in progress.
 */
export type PlanRejection = (typeof planRejections)[number];

const planRejections = [
  'joint',
  'bad-record',
  'unknown-id',
  'removed-before',
  'directory-differs',
  'address-differs',
  'is-voter',
  'not-voter',
  'not-learner',
  'no-voters-left',
  'too-many-members',
] as const;

export type MembershipPlan =
  | { readonly kind: 'changed'; readonly next: Membership; readonly newVoters: readonly MemberId[] }
  | { readonly kind: 'unchanged' }
  | { readonly kind: 'refused'; readonly reason: PlanRejection; readonly ids: readonly MemberId[] };

export interface PlanOptions {
  /** Lets `replace` add a new member directly as a voter. */
  readonly force: boolean;
}

/**
 * Computes the membership after `changes`, applied in order and atomically. The result is joint if the set of voters
 * changes. Pure; does not check reachability (see keepsQuorum).
 */
export function planMembershipChange(
  current: Membership,
  changes: readonly MembershipChange[],
  options: PlanOptions = { force: false },
): MembershipPlan {
  const draft = new MembershipDraft(current);
  for (const change of changes) {
    const rejection = draft.apply(change, options.force);
    if (rejection !== undefined) return { kind: 'refused', ...rejection };
  }
  if (!draft.differs(current)) return { kind: 'unchanged' };
  // Checked after the no-op case, so that repeating the change in progress is not an error.
  if (isJoint(current)) return { kind: 'refused', reason: 'joint', ids: [] };
  return draft.plan(current);
}

interface Rejection {
  readonly reason: PlanRejection;
  readonly ids: readonly MemberId[];
}

/** A mutable copy of the target membership, to which changes are applied. */
class MembershipDraft {
  readonly #voters = new Map<MemberId, MemberRecord>();
  readonly #learners = new Map<MemberId, LearnerRecord>();
  readonly #removedBefore: readonly MemberId[];
  readonly #removed: Set<MemberId>;

  constructor(current: Membership) {
    const goal = isJoint(current) ? leaveJoint(current) : current;
    for (const voter of goal.voters) this.#voters.set(voter.id, voter);
    for (const learner of goal.learners) this.#learners.set(learner.id, learner);
    this.#removedBefore = goal.removedIds;
    this.#removed = new Set(goal.removedIds);
  }

  apply(change: MembershipChange, force: boolean): Rejection | undefined {
    switch (change.kind) {
      case 'add-learner':
        return this.#add(change.member, change.autoPromote);
      case 'promote':
        return this.#promote(change.id);
      case 'demote':
        return this.#demote(change.id);
      case 'remove':
        return this.#remove(change.id);
      case 'replace':
        return this.#replace(change.id, change.by, force);
      case 'set-address':
        return this.#setAddress(change.id, change.peerAddress);
      default:
        return unreachable(change);
    }
  }

  differs(current: Membership): boolean {
    const goal = isJoint(current) ? leaveJoint(current) : current;
    return JSON.stringify(this.#goal()) !== JSON.stringify(ordered(goal));
  }

  plan(current: Membership): MembershipPlan {
    const goal = this.#goal();
    const rejected = (reason: PlanRejection, ids: readonly MemberId[] = []): MembershipPlan => {
      return { kind: 'refused', reason, ids };
    };
    if (goal.voters.length === 0) return rejected('no-voters-left');
    if (goal.voters.length + goal.learners.length > membersMax) return rejected('too-many-members');
    const newVoters = goal.voters.map(({ id }) => id).filter((id) => !holds(current.voters, id));
    const lost = current.voters.filter(({ id }) => !this.#voters.has(id));
    // Majorities of the same voters always overlap, so no joint state is needed.
    if (newVoters.length === 0 && lost.length === 0) return { kind: 'changed', next: goal, newVoters };
    const leaving = lost.map(({ id }) => id);
    const outgoing = current.voters.map((record) => this.#voters.get(record.id) ?? this.#demoted(record));
    const next: Membership = {
      voters: goal.voters,
      outgoing,
      learners: goal.learners.filter(({ id }) => !leaving.includes(id)),
      learnersNext: goal.learners.filter(({ id }) => leaving.includes(id)),
      removedIds: goal.removedIds.filter((id) => !leaving.includes(id)),
    };
    return { kind: 'changed', next, newVoters };
  }

  /** A voter that leaves keeps its record in the old half; its address may have been changed along with it. */
  #demoted(record: MemberRecord): MemberRecord {
    const { id, directoryId, peerAddress } = this.#learners.get(record.id) ?? record;
    return { id, directoryId, peerAddress };
  }

  #goal(): Membership {
    return ordered({
      voters: sortedById([...this.#voters.values()]),
      outgoing: [],
      learners: sortedById([...this.#learners.values()]),
      learnersNext: [],
      removedIds: rememberedIds(this.#removedBefore, [...this.#removed].slice(this.#removedBefore.length)),
    });
  }

  #add(member: MemberRecord, autoPromote: boolean): Rejection | undefined {
    const { id, directoryId, peerAddress } = member;
    const bad = this.#unusable(member);
    if (bad !== undefined) return bad;
    const known = this.#member(id);
    if (known === undefined) {
      this.#learners.set(id, { id, directoryId, peerAddress, autoPromote });
      return undefined;
    }
    const differs = recordDiffers(known, member);
    if (differs !== undefined) return differs;
    if (this.#learners.has(id)) this.#learners.set(id, { id, directoryId, peerAddress, autoPromote });
    return undefined;
  }

  #promote(id: MemberId): Rejection | undefined {
    if (this.#voters.has(id)) return undefined;
    const learner = this.#learners.get(id);
    if (learner === undefined) return this.#missing(id);
    const { directoryId, peerAddress } = learner;
    this.#learners.delete(id);
    this.#voters.set(id, { id, directoryId, peerAddress });
    return undefined;
  }

  #demote(id: MemberId): Rejection | undefined {
    const learner = this.#learners.get(id);
    if (learner !== undefined) {
      // Demoting a learner turns off its automatic promotion.
      this.#learners.set(id, { ...learner, autoPromote: false });
      return undefined;
    }
    const voter = this.#voters.get(id);
    if (voter === undefined) return this.#missing(id);
    const { directoryId, peerAddress } = voter;
    this.#voters.delete(id);
    this.#learners.set(id, { id, directoryId, peerAddress, autoPromote: false });
    return undefined;
  }

  #remove(id: MemberId): Rejection | undefined {
    if (this.#removed.has(id)) return undefined;
    if (this.#member(id) === undefined) return { reason: 'unknown-id', ids: [id] };
    this.#voters.delete(id);
    this.#learners.delete(id);
    this.#removed.add(id);
    return undefined;
  }

  #replace(id: MemberId, by: MemberRecord, force: boolean): Rejection | undefined {
    const bad = this.#unusable(by);
    if (bad !== undefined) return bad;
    const successor = this.#member(by.id);
    const differs = successor === undefined ? undefined : recordDiffers(successor, by);
    if (differs !== undefined) return differs;
    if (this.#removed.has(id) && this.#voters.has(by.id)) return undefined;
    if (this.#voters.has(by.id)) return { reason: 'is-voter', ids: [by.id] };
    if (!this.#voters.has(id)) return this.#learners.has(id) ? { reason: 'not-voter', ids: [id] } : this.#missing(id);
    if (successor === undefined && !force) return { reason: 'not-learner', ids: [by.id] };
    this.#remove(id);
    this.#learners.delete(by.id);
    this.#voters.set(by.id, { id: by.id, directoryId: by.directoryId, peerAddress: by.peerAddress });
    return undefined;
  }

  #setAddress(id: MemberId, peerAddress: string): Rejection | undefined {
    if (!isMemberAddress(peerAddress)) return { reason: 'bad-record', ids: [id] };
    const voter = this.#voters.get(id);
    const learner = this.#learners.get(id);
    if (voter !== undefined) this.#voters.set(id, { ...voter, peerAddress });
    else if (learner !== undefined) this.#learners.set(id, { ...learner, peerAddress });
    else return this.#missing(id);
    return undefined;
  }

  #member(id: MemberId): MemberRecord | undefined {
    return this.#voters.get(id) ?? this.#learners.get(id);
  }

  #unusable({ id, directoryId, peerAddress }: MemberRecord): Rejection | undefined {
    if (!isMemberId(id) || !isDirectoryId(directoryId) || !isMemberAddress(peerAddress)) {
      return { reason: 'bad-record', ids: [id] };
    }
    return this.#removed.has(id) ? { reason: 'removed-before', ids: [id] } : undefined;
  }

  #missing(id: MemberId): Rejection {
    return { reason: this.#removed.has(id) ? 'removed-before' : 'unknown-id', ids: [id] };
  }
}

function recordDiffers(known: MemberRecord, wanted: MemberRecord): Rejection | undefined {
  if (known.directoryId !== wanted.directoryId) return { reason: 'directory-differs', ids: [known.id] };
  return known.peerAddress === wanted.peerAddress ? undefined : { reason: 'address-differs', ids: [known.id] };
}

/** Normalizes the field order, so that equal memberships serialize identically. */
function ordered({ voters, learners, removedIds }: Membership): Membership {
  const plain = ({ id, directoryId, peerAddress }: MemberRecord): MemberRecord => ({ id, directoryId, peerAddress });
  return {
    voters: voters.map(plain),
    outgoing: [],
    learners: learners.map((learner) => ({ ...plain(learner), autoPromote: learner.autoPromote })),
    learnersNext: [],
    removedIds,
  };
}

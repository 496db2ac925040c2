import { configuredIdOf } from '../../../domain/member-ids.ts';
import type { RollcallError } from '../../../domain/errors.ts';
import { holds, type Membership, membersOf, type MemberRecord } from '../../raft/membership.ts';
import type { MembershipChange } from '../../raft/membership-plan.ts';
import type { MemberId } from '../../raft/types.ts';
import type { Identity } from '../../storage/directory/directory-identity.ts';
import { membershipRejected } from './operation-errors.ts';

/** Whether this member has rejoined after losing its directory. */
export function hasRejoined(memberId: MemberId): boolean {
  return configuredIdOf(memberId) !== memberId;
}

/**
 * Whether these members of a cluster include this empty member with another directory, which is then lost. Its address
 * must match: a wrong address in a configuration may lead to another cluster with the same ids.
 */
export function hasLostDirectory(
  { memberId, directoryId, phase }: Identity,
  peerAddress: string,
  members: readonly MemberRecord[],
): boolean {
  const former = members.filter((one) => configuredIdOf(one.id) === memberId && one.peerAddress === peerAddress);
  const isKnown = former.some((one) => one.id === memberId && one.directoryId === directoryId);
  return phase === 'empty' && former.length > 0 && !isKnown;
}

/** The voter that this learner should replace: the same member before it lost its directory. */
export function formerVoterOf({ learners, voters }: Membership, memberId: MemberId): MemberRecord | undefined {
  if (!hasRejoined(memberId) || !holds(learners, memberId)) return undefined;
  return voters.find(({ id }) => configuredIdOf(id) === configuredIdOf(memberId));
}

/**
 * Leader: the changes that add a member again after it has lost its directory. They also remove its former learners, so
 * that a member which keeps losing directories does not fill the cluster. A former voter keeps its vote until the new
 * member has caught up and replaces it, so one configured id never has two votes. Throws RollcallError if the member
 * may not return.
 */
export function rejoinChangesOf(
  membership: Membership,
  member: MemberRecord,
  mayLive: (id: MemberId) => boolean,
): readonly MembershipChange[] {
  const { id, peerAddress } = member;
  const configured = configuredIdOf(id);
  const former = membersOf(membership).filter((one) => configuredIdOf(one.id) === configured);
  if (former.some((one) => one.id === id && one.directoryId === member.directoryId)) return [];
  if (former.length === 0) {
    const text = `the cluster has no member ${configured} any more, so ${id} cannot take its place; give it a new id`;
    throw membershipRejected('removed-before', text);
  }
  const elsewhere = former.find((one) => one.peerAddress !== peerAddress);
  if (elsewhere !== undefined) {
    const text = `${id} is at ${peerAddress}; ${elsewhere.id}, whose place it would take, at ${elsewhere.peerAddress}`;
    throw membershipRejected('address-differs', text);
  }
  for (const one of former) if (mayLive(one.id)) throw formerMemberAliveError(one.id, id);
  const learners = membership.learners.filter((one) => configuredIdOf(one.id) === configured);
  // The new learner becomes a voter automatically if a former learner would have.
  const autoPromote = learners.length === former.length && learners.some((one) => one.autoPromote);
  return [
    ...learners.map((one) => ({ kind: 'remove', id: one.id }) as const),
    { kind: 'add-learner', member, autoPromote },
  ];
}

/** The former member still answers, so it has its directory. Another process uses its id by mistake. */
export function formerMemberAliveError(former: MemberId, by: MemberId): RollcallError {
  const text = `${former} is still responding: ${by} can replace it only once it is down`;
  return membershipRejected('former-answers', text);
}

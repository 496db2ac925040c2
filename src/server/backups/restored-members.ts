import { StorageError } from '../../domain/errors.ts';
import { configuredIdOf } from '../../domain/member-ids.ts';
import { type MemberRecord, type Membership, membersOf } from '../../core/raft/membership.ts';
import type { InitialMember } from '../../core/storage/directory/directory-identity.ts';

/** The members of a restored cluster besides its first one, by their configured ids. */
export interface RestoredMembers {
  readonly voters: readonly InitialMember[];
  readonly learners: readonly InitialMember[];
  readonly removedIds: readonly string[];
  /** Former members that are not expected, because the configuration describes another deployment. */
  readonly omittedIds: readonly string[];
}

/**
 * Decides who belongs to a restored cluster. `initialMembers` is outdated once a member was replaced, so the former
 * membership counts. The exception is a file for another deployment, with a new id or only new addresses: a trial
 * restore must neither wait for the production members nor contact them.
 *
 * @throws StorageError 'refused' if the former cluster removed this member.
 */
export function restoredMembers(
  former: Membership,
  { initialMembers, memberId }: { readonly initialMembers: readonly InitialMember[]; readonly memberId: string },
): RestoredMembers {
  const addresses = new Map(membersOf(former).map(({ id, peerAddress }) => [configuredIdOf(id), peerAddress]));
  // A member that rejoined as `c.4f09c2d1` left `c` among the removed ids, and will now join as `c` again.
  const removedIds = former.removedIds.filter((id) => !addresses.has(configuredIdOf(id)));
  if (removedIds.includes(memberId)) {
    const advice = `Use the configuration of one of ${[...addresses.keys()].join(', ')}, or a new memberId`;
    throw new StorageError('refused', 'memberId', `member ${memberId} was removed from this cluster. ${advice}`);
  }
  const listed = initialMembers
    .filter(({ id }) => !removedIds.includes(id))
    .map(({ id, peerAddress }) => ({ id, peerAddress }));
  const isSameDeployment =
    listed.every(({ id }) => addresses.has(id)) &&
    listed.some(({ id, peerAddress }) => addresses.get(id) === peerAddress);
  if (!isSameDeployment) {
    const omittedIds = [...addresses.keys()].filter((id) => !listed.some((member) => member.id === id));
    return { voters: listed.filter(({ id }) => id !== memberId), learners: [], removedIds, omittedIds };
  }
  // As at a start, the addresses in the file override the stored ones.
  for (const { id, peerAddress } of listed) addresses.set(id, peerAddress);
  const others = [...addresses].filter(([id]) => id !== memberId).map(([id, peerAddress]) => ({ id, peerAddress }));
  const among = (records: readonly MemberRecord[]): InitialMember[] =>
    others.filter((other) => records.some(({ id }) => configuredIdOf(id) === other.id));
  const voters = among(former.voters);
  const learners = among([...former.learners, ...former.learnersNext]).filter((other) => !voters.includes(other));
  return { voters, learners, removedIds, omittedIds: [] };
}

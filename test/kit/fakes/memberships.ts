import { isVoter, votersOnly } from '../../../src/core/raft/membership.ts';
import type { LearnerRecord, MemberRecord, Membership } from '../../../src/core/raft/membership.ts';
import type { RaftCore } from '../../../src/core/raft/raft-core.ts';
import { decodeMembership, isMembershipData } from '../../../src/core/raft/system-entries.ts';
import type { MemberId } from '../../../src/core/raft/types.ts';

/** The record that a member of this name always has in the tests. */
export function recordOf(id: MemberId): MemberRecord {
  const directoryId = Buffer.from(id.padEnd(16, '-')).toString('hex').slice(0, 32);
  return { id, directoryId, peerAddress: `${id}:7401` };
}

export function learnerOf(id: MemberId, autoPromote = false): LearnerRecord {
  return { ...recordOf(id), autoPromote };
}

/** A membership of these voters, and what else is given. */
export function membershipOf(voters: readonly MemberId[], more: Partial<Membership> = {}): Membership {
  return { ...votersOnly(voters.map(recordOf)), ...more };
}

/** Formats as `a b -> c + d* - e`: outgoing voters (if joint) -> voters + learners (`*`: auto-promote) - removed. */
export function membershipText(membership: Membership): string {
  const { voters, outgoing, learners, learnersNext, removedIds } = membership;
  const ids = (records: readonly MemberRecord[]): string => records.map(({ id }) => id).join(' ');
  const marked = (records: readonly LearnerRecord[]): string =>
    records.map(({ id, autoPromote }) => `${id}${autoPromote ? '*' : ''}`).join(' ');
  const parts = [outgoing.length === 0 ? ids(voters) : `${ids(outgoing)} -> ${ids(voters)}`];
  if (learners.length > 0) parts.push(`+ ${marked(learners)}`);
  if (learnersNext.length > 0) parts.push(`next ${marked(learnersNext)}`);
  if (removedIds.length > 0) parts.push(`- ${removedIds.join(' ')}`);
  return parts.join(' ');
}

/** Whether `id` is a voter in the current membership, the committed one, or any uncommitted one in the log. */
export function mayHaveVote(core: RaftCore, id: MemberId): boolean {
  const { commit, lastIndex, membership } = core.status();
  const all = [membership, core.membershipAt(commit) ?? membership];
  for (const { data } of core.entriesBetween(commit + 1, lastIndex + 1)) {
    if (isMembershipData(data)) all.push(decodeMembership(data));
  }
  return all.some((each) => isVoter(each, id));
}

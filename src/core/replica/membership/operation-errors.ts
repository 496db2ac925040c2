import { RollcallError } from '../../../domain/errors.ts';
import { unreachable } from '../../../base/assert.ts';
import type { MembershipRejection } from '../../raft/reconfigure.ts';

/** How long a membership change usually takes, ms. */
const changeMs = 200;

export function membershipRejected(problem: string, text: string): RollcallError {
  return new RollcallError('MEMBERSHIP_REFUSED', text, { facts: { problem } });
}

export function changeInProgress(text: string): RollcallError {
  return new RollcallError('CHANGE_UNDER_WAY', text, { retryAfterMs: changeMs });
}

/**
 * @param voters The voters after the change.
 * @param silent Those of them that do not answer.
 */
export function quorumAtRisk(voters: readonly string[], silent: readonly string[]): RollcallError {
  const [live, count] = [voters.length - silent.length, voters.length];
  const text =
    `the voters would be ${voters.join(', ')}, but ${silent.join(', ')} ${silent.length === 1 ? 'does' : 'do'} not ` +
    `answer: ${live} of ${count} is not a majority, so nothing could be written`;
  return new RollcallError('QUORUM_AT_RISK', text, { facts: { live: String(live), voters: String(count) } });
}

export function transferFailed(to: string, why: string): RollcallError {
  const text = `member ${to} did not take over: ${why}; the leader stays the same`;
  return new RollcallError('TRANSFER_FAILED', text, { retryAfterMs: changeMs });
}

export function operationOutcomeUnknown(): RollcallError {
  const text = 'the leader was lost before the change was finished; check the members, and try again';
  return new RollcallError('OUTCOME_UNKNOWN', text, { retryAfterMs: changeMs });
}

/** The error for a change that the Raft core rejects. */
export function membershipErrorOf(reason: MembershipRejection, ids: readonly string[]): RollcallError {
  const named = ids.join(', ');
  switch (reason) {
    case 'not-leader':
    case 'ineligible':
      return new RollcallError('NOT_PROPOSED', 'the leader changed; try again', { retryAfterMs: changeMs });
    case 'own-term-uncommitted':
      return changeInProgress('a new leader has not committed anything yet');
    case 'change-under-way':
      return changeInProgress('another membership change is in progress');
    case 'transferring':
      return changeInProgress('leadership is being handed over');
    case 'not-caught-up':
      return membershipRejected(reason, `member ${named} has not caught up with the log yet; wait until it has`);
    case 'bad-record':
      return membershipRejected(reason, `member ${named} has an invalid id, address or directory`);
    case 'unknown-id':
      return membershipRejected(reason, `the cluster has no member ${named}`);
    case 'removed-before':
      return membershipRejected(reason, `${named} was removed from this cluster for good; give the member a new id`);
    case 'directory-differs':
      return membershipRejected(
        reason,
        `${named} is already a member, with another data directory; give this one a new id`,
      );
    case 'address-differs':
      return membershipRejected(reason, `${named} is already a member, at another address`);
    case 'is-voter':
      return membershipRejected(reason, `${named} is already a voter`);
    case 'not-voter':
      return membershipRejected(reason, `${named} is not a voter`);
    case 'not-learner':
      return membershipRejected(
        reason,
        `${named} is not a learner: a voter is replaced by a learner that has caught up`,
      );
    case 'no-voters-left':
      return membershipRejected(reason, 'the last voter cannot be removed');
    case 'too-many-members':
      return membershipRejected(reason, 'the cluster already has the maximum number of members');
    default:
      return unreachable(reason);
  }
}

import type { MembershipCause } from '../../raft/membership.ts';
import type { MemberId } from '../../raft/types.ts';

/** A member as recorded in the log of the cluster. */
export interface RecordedMember {
  readonly memberId: MemberId;
  /** The random id of its data directory, 32 hex digits. */
  readonly directoryId: string;
  /** Its address for other members. */
  readonly peerAddress: string;
  /**
   * `voter`: counts in majorities. `learner`: gets the log, but does not count. `outgoing`: still votes until the
   * present change is complete.
   */
  readonly kind: 'voter' | 'learner' | 'outgoing';
  /** The leader makes this learner a voter once it has caught up. */
  readonly autoPromote: boolean;
}

/** The members of the cluster, from the log of one member. */
export interface RecordedMembership {
  readonly clusterId: string;
  /** The index of the entry that records them; 0: not committed yet, or unchanged since the cluster was formed. */
  readonly index: number;
  /** By id in code unit order. */
  readonly members: readonly RecordedMember[];
  /** A change is in progress: decisions need both the old and the new voters. */
  readonly joint: boolean;
  /** Removed ids, which are never used again. */
  readonly removedIds: readonly MemberId[];
}

export type MembershipOperation =
  /**
   * Adds the empty member that waits at this address (`serve --join`) as a learner. The leader asks it for its id and
   * directory. For an existing member, records the new address.
   */
  | { readonly kind: 'add'; readonly peerAddress: string; readonly autoPromote: boolean }
  /** Makes a learner a voter. Rejected until it has caught up, unless forced. */
  | { readonly kind: 'promote'; readonly memberId: MemberId }
  /** Removes a voter or a learner permanently. */
  | { readonly kind: 'remove'; readonly memberId: MemberId }
  /** Replaces a voter by a learner that has caught up, in one step. */
  | { readonly kind: 'replace'; readonly memberId: MemberId; readonly by: MemberId };

/**
 * Admin operations on the cluster. Any member accepts them, and forwards them to the leader if necessary. Rejects with
 * RollcallError: MEMBERSHIP_REFUSED (with the fact `problem`), QUORUM_AT_RISK (`force` overrides it for removing and
 * replacing, not for promoting), CHANGE_UNDER_WAY (retry after the hint), TRANSFER_FAILED, NO_LEADER, NOT_PROPOSED,
 * OUTCOME_UNKNOWN, NOT_SERVING. Operations are idempotent: one that is already in effect succeeds.
 */
export interface ClusterAdmin {
  /** The membership from this member's log. Needs no leader. */
  membership(): RecordedMembership;
  /**
   * Resolves once the change is committed and complete.
   *
   * @param cause Recorded with the change, and logged by every member. Needs feature level 2.
   */
  changeMembership(
    operation: MembershipOperation,
    force: boolean,
    cause?: MembershipCause,
  ): Promise<RecordedMembership>;
  /**
   * Transfers leadership to this voter, or with '' to the most up-to-date one. Resolves with the new leader. Rejects
   * with TRANSFER_FAILED if the voter does not take over within an election timeout; the old leader then continues.
   */
  transferLeadership(to: MemberId): Promise<MemberId>;
}

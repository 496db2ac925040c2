import { assert } from '../../base/assert.ts';
import type { CoreState } from './core-state.ts';
import { holds, isJoint, leaveJoint } from './membership.ts';
import type { Membership, MembershipCause } from './membership.ts';
import { planMembershipChange } from './membership-plan.ts';
import type { MembershipChange, PlanRejection } from './membership-plan.ts';
import type { Progress } from './progress.ts';
import { confirmReadRounds } from './reads.ts';
import { sendAppends } from './replication.ts';
import { becomeFollower } from './roles.ts';
import { encodeMembership } from './system-entries.ts';
import { checkTransfer } from './transfer.ts';
import type { MemberId } from './types.ts';

/** A learner that has been silent for longer is not promoted automatically. */
export const promotedSilenceHeartbeatsMax = 2;

/**
 * Why a leader rejects a membership change. In addition to the plan's reasons: `own-term-uncommitted`: it was just
 * elected; `change-under-way`: the previous change is uncommitted or still joint; `transferring`: a leadership transfer
 * is in progress; `not-caught-up`: the learner to promote lags. These are transient; `force` skips the last.
 */
export type MembershipRejection =
  | 'not-leader'
  | 'ineligible'
  | 'own-term-uncommitted'
  | 'change-under-way'
  | 'transferring'
  | 'not-caught-up'
  | Exclude<PlanRejection, 'joint'>;

/**
 * `accepted`: appended at `index`. `unchanged`: the entry at `index`, possibly uncommitted, already has this effect.
 * Either is complete once a non-joint membership at or after `index` is committed.
 */
export type MembershipChangeResult =
  | { readonly outcome: 'accepted'; readonly index: number; readonly term: number }
  | { readonly outcome: 'unchanged'; readonly index: number }
  | { readonly outcome: 'refused'; readonly reason: MembershipRejection; readonly ids: readonly MemberId[] };

export interface ChangeOptions {
  /** Also promotes members that have not caught up. */
  readonly force: boolean;
  /** Recorded in the entry for operators. Set it only if the feature level allows it. */
  readonly cause?: MembershipCause | undefined;
}

/** Leader: appends the resulting membership, which takes effect immediately. */
export function changeMembership(
  core: CoreState,
  changes: readonly MembershipChange[],
  { force, cause }: ChangeOptions,
): MembershipChangeResult {
  if (!core.eligible) return rejected('ineligible');
  if (core.role !== 'leader') return rejected('not-leader');
  const { inForce, index } = core.memberships;
  const plan = planMembershipChange(inForce, changes, { force });
  if (plan.kind === 'unchanged') return { outcome: 'unchanged', index };
  // Two uncommitted changes could create disjoint majorities (thesis, section 4.1). So could a change before an entry
  // of this term commits, if an earlier leader left another change behind (raft-dev, 10 July 2015).
  if (!core.ownTermCommitted) return rejected('own-term-uncommitted');
  if (isJoint(inForce) || index > core.log.commit) return rejected('change-under-way');
  if (core.transfer !== undefined) return rejected('transferring');
  if (plan.kind === 'refused') {
    assert(plan.reason !== 'joint', 'a joint membership was seen before');
    return rejected(plan.reason, plan.ids);
  }
  const lagging = force ? [] : plan.newVoters.filter((id) => !isCaughtUp(core, id));
  if (lagging.length > 0) return rejected('not-caught-up', lagging);
  appendMembership(core, plan.next, cause);
  return { outcome: 'accepted', index: core.log.lastIndex, term: core.term };
}

/**
 * Leader, after the commit index may have advanced: leaves a committed joint membership, and resigns once a membership
 * in which it has no vote is committed (thesis, section 4.2.2).
 */
export function settleMembership(core: CoreState): void {
  if (core.role !== 'leader' || core.memberships.index > core.log.commit) return;
  const { inForce } = core.memberships;
  if (isJoint(inForce)) {
    // This completes the same change, so it keeps the cause.
    if (core.ownTermCommitted) appendMembership(core, leaveJoint(inForce), core.memberships.cause);
  } else if (!core.quorum.has(core.id)) resign(core);
}

/** Leader, at each tick: promotes the `autoPromote` learners that have caught up. */
export function promoteLearners(core: CoreState): void {
  const { inForce, index } = core.memberships;
  const waiting = inForce.learners.filter(({ autoPromote }) => autoPromote);
  if (waiting.length === 0 || index > core.log.commit || isJoint(inForce)) return;
  // A learner that has just died still counts as active; as a voter it could block every commit.
  const heardSince = core.ticks - promotedSilenceHeartbeatsMax * core.config.heartbeatTicks;
  const ready = waiting.filter(({ id }) => {
    return isCaughtUp(core, id) && (core.progress.get(id)?.heardTick ?? Number.NEGATIVE_INFINITY) >= heardSince;
  });
  if (ready.length === 0) return;
  // Any rejection is transient, and the next tick retries.
  changeMembership(
    core,
    ready.map(({ id }) => ({ kind: 'promote', id })),
    { force: false },
  );
}

/** Leader: whether the peer could be a voter without holding up any commit. */
export function isCaughtUp(core: CoreState, peer: MemberId): boolean {
  const progress = core.progress.get(peer);
  if (progress === undefined || !isActive(core, progress)) return false;
  const { electionTicksMin } = core.config;
  if (progress.catchUp === undefined) return progress.match >= core.log.commit;
  return progress.catchUp.isCaughtUp(progress.match, core.ticks, electionTicksMin);
}

/** Leader: whether the peer was heard within the minimum election timeout. */
export function isActive(core: CoreState, progress: Progress): boolean {
  return core.ticks - progress.heardTick < core.config.electionTicksMin;
}

/** Leader, at each tick and acknowledgement: updates a learner's catch-up state. */
export function noteCatchUp(core: CoreState, progress: Progress): void {
  progress.catchUp?.note(progress.match, core.log.lastIndex, core.ticks, core.config.electionTicksMin);
}

function appendMembership(core: CoreState, membership: Membership, cause: MembershipCause | undefined): void {
  core.memberships.append([core.log.append(core.term, encodeMembership(membership, cause))]);
  core.adoptMembership();
  checkTransfer(core);
  // With fewer voters a round may be confirmed already.
  confirmReadRounds(core);
}

/** After a transfer to a voter times out, other voters are preferred for this many election timeouts. */
const missedTimeouts = 10;

/**
 * Leader: picks the active voter with the highest match index as successor, the first on a tie. A voter whose transfer
 * recently timed out may be ineligible, so any other that has all committed entries is preferred.
 */
export function successorOf(core: CoreState): MemberId | undefined {
  const { voters } = core.memberships.inForce;
  const there = [...core.progress].filter(([peer, progress]) => holds(voters, peer) && isActive(core, progress));
  const sinceTick = core.ticks - missedTimeouts * core.config.electionTicksMin;
  const able = there.filter(([peer, { match }]) => {
    return match >= core.log.commit && (core.missedTransfers.get(peer) ?? Number.NEGATIVE_INFINITY) <= sinceTick;
  });
  const [best] = (able.length > 0 ? able : there).toSorted(([, a], [, b]) => b.match - a.match);
  return best?.[0];
}

/** Leader: steps down and sends TimeoutNow to a successor, so that nobody waits for an election timeout. */
export function resign(core: CoreState): void {
  // Send the latest commit index first.
  sendAppends(core);
  const successor = successorOf(core);
  if (successor !== undefined) {
    core.send({ kind: 'timeout-now', to: successor, term: core.term, index: core.log.commit });
  }
  becomeFollower(core, core.term, '');
}

function rejected(reason: MembershipRejection, ids: readonly MemberId[] = []): MembershipChangeResult {
  return { outcome: 'refused', reason, ids };
}

import { assert } from '../../base/assert.ts';
import type { CoreState } from './core-state.ts';
import { holds, isJoint, leaveJoint } from './membership.ts';
import type { Membership, MembershipCause } from './membership.ts';
import { planMembershipChange } from './membership-plan.ts';
import type { MembershipChange, PlanRefusal } from './membership-plan.ts';
import type { Progress } from './progress.ts';
import { confirmReadRounds } from './reads.ts';
import { sendAppends } from './replication.ts';
import { becomeFollower } from './roles.ts';
import { encodeMembership } from './system-entries.ts';
import { checkTransfer } from './transfer.ts';
import type { MemberId } from './types.ts';

/** A learner that was silent for longer is not made a voter by itself. */
export const promotedSilenceHeartbeatsMax = 2;

/**
 * Why a leader does not take a change now. Besides those of the plan: `own-term-uncommitted`: right after an election;
 * `change-under-way`: the one before is not committed, or its joint state not left; `transferring`: leadership is being
 * handed over; `not-caught-up`: a learner that is to vote lags. All of these pass; the last can be forced.
 */
export type MembershipRefusal =
  | 'not-leader'
  | 'ineligible'
  | 'own-term-uncommitted'
  | 'change-under-way'
  | 'transferring'
  | 'not-caught-up'
  | Exclude<PlanRefusal, 'joint'>;

/**
 * `accepted`: appended at `index`. `unchanged`: so it is already, said by the entry at `index`, which need not be
 * committed. Either is done once the committed membership is of an index not below and not joint.
 */
export type MembershipChangeResult =
  | { readonly outcome: 'accepted'; readonly index: number; readonly term: number }
  | { readonly outcome: 'unchanged'; readonly index: number }
  | { readonly outcome: 'refused'; readonly reason: MembershipRefusal; readonly ids: readonly MemberId[] };

/** How a change is to be made. */
export interface ChangeOptions {
  /** Also makes voters of members that have not caught up. */
  readonly force: boolean;
  /** Written into the entry, for people. Only where the feature level allows it. */
  readonly cause?: MembershipCause | undefined;
}

/** Leader: appends the membership that the changes lead to, which is in force from then on. */
export function changeMembership(
  core: CoreState,
  changes: readonly MembershipChange[],
  { force, cause }: ChangeOptions,
): MembershipChangeResult {
  if (!core.eligible) return refused('ineligible');
  if (core.role !== 'leader') return refused('not-leader');
  const { inForce, index } = core.memberships;
  const plan = planMembershipChange(inForce, changes, { force });
  if (plan.kind === 'unchanged') return { outcome: 'unchanged', index };
  // Two that are not committed could make two majorities that do not meet (thesis, section 4.1); so could one before
  // an entry of the own term is committed, where an earlier leader left another behind (raft-dev, 10 July 2015).
  if (!core.ownTermCommitted) return refused('own-term-uncommitted');
  if (isJoint(inForce) || index > core.log.commit) return refused('change-under-way');
  if (core.transfer !== undefined) return refused('transferring');
  if (plan.kind === 'refused') {
    assert(plan.reason !== 'joint', 'a joint membership was seen before');
    return refused(plan.reason, plan.ids);
  }
  const lagging = force ? [] : plan.newVoters.filter((id) => !isCaughtUp(core, id));
  if (lagging.length > 0) return refused('not-caught-up', lagging);
  appendMembership(core, plan.next, cause);
  return { outcome: 'accepted', index: core.log.lastIndex, term: core.term };
}

/**
 * Leader, after the commit index may have risen: goes on from a joint membership that is committed, and hands over and
 * steps down once one without it is (thesis, section 4.2.2).
 */
export function settleMembership(core: CoreState): void {
  if (core.role !== 'leader' || core.memberships.index > core.log.commit) return;
  const { inForce } = core.memberships;
  if (isJoint(inForce)) {
    // The same change, by the same order.
    if (core.ownTermCommitted) appendMembership(core, leaveJoint(inForce), core.memberships.cause);
  } else if (!core.quorum.has(core.id)) resign(core);
}

/** Leader, at each tick: makes voters of the learners that are to become some by themselves. */
export function promoteLearners(core: CoreState): void {
  const { inForce, index } = core.memberships;
  const waiting = inForce.learners.filter(({ autoPromote }) => autoPromote);
  if (waiting.length === 0 || index > core.log.commit || isJoint(inForce)) return;
  // Whoever has just died still counts as active; as a voter it could hold up every commit.
  const heardSince = core.ticks - promotedSilenceHeartbeatsMax * core.config.heartbeatTicks;
  const ready = waiting.filter(({ id }) => {
    return isCaughtUp(core, id) && (core.progress.get(id)?.heardTick ?? Number.NEGATIVE_INFINITY) >= heardSince;
  });
  if (ready.length === 0) return;
  // What it is refused for passes, and the next tick tries again.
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

/** Leader: heard within the shortest election timeout. */
export function isActive(core: CoreState, progress: Progress): boolean {
  return core.ticks - progress.heardTick < core.config.electionTicksMin;
}

/** Leader, at each tick and acknowledgement: how a learner keeps up. */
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

/** A voter that did not take over is passed over for so many election timeouts, where another one could. */
const missedTimeouts = 10;

/**
 * Leader: who is to lead in its place: of the voters that are there the one that holds most, the first of several. One
 * that has just let the time for it pass may be kept from leading: any other that holds what is committed goes first.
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

/** Leader: leads no more from now on, and says so to whoever is next, so that nobody waits for a timeout. */
export function resign(core: CoreState): void {
  // The others learn what is committed.
  sendAppends(core);
  const successor = successorOf(core);
  if (successor !== undefined) {
    core.send({ kind: 'timeout-now', to: successor, term: core.term, index: core.log.commit });
  }
  becomeFollower(core, core.term, '');
}

function refused(reason: MembershipRefusal, ids: readonly MemberId[] = []): MembershipChangeResult {
  return { outcome: 'refused', reason, ids };
}

import { must } from '../../base/assert.ts';
import { holds, isJoint } from './membership.ts';
import type { CoreState } from './core-state.ts';
import type { MemberId, TransferEnd } from './types.ts';

export type TransferResult =
  { readonly accepted: true } | { readonly accepted: false; readonly reason: 'not-leader' | 'is-leader' | 'not-voter' };

/**
 * Leader: starts a leadership transfer (thesis, section 3.10). New proposals are rejected, so that a lagging target
 * catches up. A target that keeps pace gets TimeoutNow right after the last entries.
 */
export function startTransfer(core: CoreState, to: MemberId): TransferResult {
  if (core.role !== 'leader') return { accepted: false, reason: 'not-leader' };
  if (to === core.id) return { accepted: false, reason: 'is-leader' };
  // An outgoing voter could lead only until the joint state ends.
  if (!holds(core.memberships.inForce.voters, to)) return { accepted: false, reason: 'not-voter' };
  if (core.transfer?.to === to) return { accepted: true };
  endTransfer(core, 'replaced');
  core.transfer = { to, sinceTick: core.ticks };
  core.timeoutNowSent = false;
  return { accepted: true };
}

/** Leader: whether TimeoutNow should be sent or resent to the transfer target. */
export function shouldSendTimeoutNow(core: CoreState): boolean {
  const { log, timeoutNowSent, transfer } = core;
  if (transfer === undefined || timeoutNowSent || core.role !== 'leader') return false;
  // Committing a joint state appends another entry, which the other members would have and the successor would lack.
  if (isJoint(core.memberships.inForce)) return false;
  const progress = core.progress.get(transfer.to);
  if (progress === undefined) return false;
  // All missing entries are in flight. There is no need to wait for the target's disk: it requests votes only once they
  // are durable. A target behind the commit index may have a hung disk, and would leave the cluster leaderless.
  const keepsPace = progress.match >= log.commit && progress.state === 'replicate' && progress.next > log.lastIndex;
  return keepsPace || progress.match === log.lastIndex;
}

/** Leader: sends TimeoutNow to the transfer target. Call it after the appends of the same turn. */
export function sendTimeoutNow(core: CoreState): void {
  if (!shouldSendTimeoutNow(core)) return;
  const { to } = must(core.transfer, 'transfer of leadership');
  core.timeoutNowSent = true;
  core.send({ kind: 'timeout-now', to, term: core.term, index: core.log.lastIndex });
}

/** Ends a transfer after one election timeout. Call it at each tick. */
export function expireTransfer(core: CoreState): void {
  if (core.transfer === undefined) return;
  if (core.ticks - core.transfer.sinceTick >= core.config.electionTicksMin) endTransfer(core, 'timed-out');
}

/** Ends the transfer once a new leader is known, which may be this member. */
export function newLeaderKnown(core: CoreState): void {
  if (core.transfer === undefined) return;
  endTransfer(core, core.leader === core.transfer.to ? 'transferred' : 'other-leader');
}

/** Ends the transfer if a membership change has taken away the target's vote. */
export function checkTransfer(core: CoreState): void {
  const { transfer } = core;
  if (transfer !== undefined && !holds(core.memberships.inForce.voters, transfer.to)) endTransfer(core, 'not-voter');
}

function endTransfer(core: CoreState, outcome: TransferEnd['outcome']): void {
  if (core.transfer === undefined) return;
  core.transfersEnded.push({ to: core.transfer.to, outcome });
  if (outcome === 'timed-out') core.missedTransfers.set(core.transfer.to, core.ticks);
  core.transfer = undefined;
}

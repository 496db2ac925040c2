import { must } from '../../base/assert.ts';
import { holds, isJoint } from './membership.ts';
import type { CoreState } from './core-state.ts';
import type { MemberId, TransferEnd } from './types.ts';

export type TransferResult =
  | { readonly accepted: true }
  | { readonly accepted: false; readonly reason: 'not-leader' | 'is-leader' | 'not-voter' };

/**
 * Leader: hands over to a voter (thesis, section 3.10). New proposals are refused from now on, so that one which lags
 * catches up; one that keeps pace is told to campaign right behind the last entries.
 */
export function startTransfer(core: CoreState, to: MemberId): TransferResult {
  if (core.role !== 'leader') return { accepted: false, reason: 'not-leader' };
  if (to === core.id) return { accepted: false, reason: 'is-leader' };
  // A voter of the old half alone would lead for as long as the joint state lasts.
  if (!holds(core.memberships.inForce.voters, to)) return { accepted: false, reason: 'not-voter' };
  if (core.transfer?.to === to) return { accepted: true };
  endTransfer(core, 'replaced');
  core.transfer = { to, sinceTick: core.ticks };
  core.successorTold = false;
  return { accepted: true };
}

/** Leader: the member that is to lead is to be told so, for the first time or since that may have been lost. */
export function mayTellSuccessor(core: CoreState): boolean {
  const { log, successorTold, transfer } = core;
  if (transfer === undefined || successorTold || core.role !== 'leader') return false;
  // The commit of a joint state appends another entry, which the others would hold and the successor not.
  if (isJoint(core.memberships.inForce)) return false;
  const progress = core.progress.get(transfer.to);
  if (progress === undefined) return false;
  // Whatever it lacks is on its way. Nobody waits for its disk: it asks for votes only once all of that is durable. One
  // that lags behind what is committed may have a disk that hangs, and would lead nobody meanwhile.
  const keepsPace = progress.match >= log.commit && progress.state === 'replicate' && progress.next > log.lastIndex;
  return keepsPace || progress.match === log.lastIndex;
}

/** Leader: tells the member that is to lead to campaign. To be called behind the appends of the same turn. */
export function tellSuccessor(core: CoreState): void {
  if (!mayTellSuccessor(core)) return;
  const { to } = must(core.transfer, 'transfer of leadership');
  core.successorTold = true;
  core.send({ kind: 'timeout-now', to, term: core.term, index: core.log.lastIndex });
}

/** To be called at each tick: one election timeout is all the time that there is. */
export function expireTransfer(core: CoreState): void {
  if (core.transfer === undefined) return;
  if (core.ticks - core.transfer.sinceTick >= core.config.electionTicksMin) endTransfer(core, 'timed-out');
}

/** Somebody leads, this member perhaps, after it was not known who does. */
export function newLeaderKnown(core: CoreState): void {
  if (core.transfer === undefined) return;
  endTransfer(core, core.leader === core.transfer.to ? 'transferred' : 'other-leader');
}

/** The membership in force has changed. */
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

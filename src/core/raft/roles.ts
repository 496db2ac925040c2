import { assert } from '../../base/assert.ts';
import type { CoreState } from './core-state.ts';
import { abortReads } from './reads.ts';
import { newLeaderKnown } from './transfer.ts';
import type { MemberId } from './types.ts';

/**
 * Becomes a follower in `term`; `leader` is '' if unknown. A higher term discards votes, reads and progress (paper,
 * section 5.1).
 */
export function becomeFollower(core: CoreState, term: number, leader: MemberId): void {
  assert(term >= core.term, () => `term fell from ${core.term} to ${term}`);
  assert(leader !== core.id, 'a follower does not lead');
  leaveRole(core);
  if (term > core.term || leader !== core.leader) abortForwards(core);
  if (term > core.term) core.changeHardState(term, '');
  core.role = 'follower';
  core.leader = leader;
  if (leader !== '') newLeaderKnown(core);
  core.drawElectionTimeout();
}

/** Asks whether an election could be won, and changes neither term nor vote (thesis, section 9.6). */
export function becomePreCandidate(core: CoreState): void {
  assert(core.role !== 'leader' && core.mayCampaign, () => `a ${core.role} may not campaign`);
  leaveRole(core);
  abortForwards(core);
  core.role = 'pre-candidate';
  core.leader = '';
  core.drawElectionTimeout();
}

/** Starts a new term and votes for itself. The vote counts once it is durable. */
export function becomeCandidate(core: CoreState): void {
  assert(core.role !== 'leader' && core.mayCampaign, () => `a ${core.role} may not campaign`);
  leaveRole(core);
  abortForwards(core);
  // The suspicion carries over to the new term, so this member may retry until it hears from a leader.
  const { suspects } = core;
  core.changeHardState(core.term + 1, core.id);
  core.suspects = suspects;
  core.role = 'candidate';
  core.leader = '';
  core.drawElectionTimeout();
}

export function becomeLeader(core: CoreState): void {
  assert(core.role === 'candidate' && core.vote === core.id, () => `a ${core.role} that voted for ${core.vote}`);
  leaveRole(core);
  core.role = 'leader';
  core.leader = core.id;
  core.isNeeded = false;
  core.electionElapsedTicks = 0;
  core.heartbeatElapsedTicks = 0;
  for (const peer of core.peers) core.progress.set(peer, core.newProgress(peer));
  newLeaderKnown(core);
  // Entries of earlier terms are committed only along with one of this term (5.4.2), so there must be one at once.
  core.log.append(core.term, new Uint8Array(0));
}

/** Forgets the leader; term and vote do not change. */
export function loseLeader(core: CoreState): void {
  assert(core.role !== 'leader', 'a leader knows who leads');
  abortForwards(core);
  core.leader = '';
}

function leaveRole(core: CoreState): void {
  // Abort before the term changes, so that the responses carry the term of the requests.
  if (core.role === 'leader') abortReads(core, core.rounds.clear());
  assert(core.rounds.size === 0, () => `${core.rounds.size} reads wait for a ${core.role}`);
  core.progress.clear();
  core.votes.clear();
  core.snapshotsWanted = [];
}

function abortForwards(core: CoreState): void {
  core.abortedReads.push(...core.forwards.clear());
}

import type { CoreState } from './core-state.ts';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate, loseLeader } from './roles.ts';
import type { MemberId, VoteReply, VoteRequest } from './types.ts';

type VoteRequestDraft = Omit<VoteRequest, 'from' | 'fromBoot' | 'toBoot'>;

/** How many candidacies one suspicion may abandon early. After that, the normal election timeouts apply. */
export const abandonedCandidaciesMax = 3;

/**
 * How often in a term a member yields to other candidates before it campaigns itself. Without this limit, a candidate
 * that cannot win could hold up the only member that can.
 */
export const yieldsMax = 3;

/** After granting a pre-vote, a member waits this many ticks before a suspicion makes it campaign itself. */
export const yieldTicks = 2;

/** Begins with a pre-vote: only a member that could win raises the term (thesis, section 9.6). */
export function campaign(core: CoreState): void {
  becomePreCandidate(core);
  core.votes.record(core.id, true);
  if (countVotes(core)) return;
  sendVoteRequests(core, true);
}

/** Campaigns without a pre-vote, for a leadership transfer (thesis, section 3.10). */
export function campaignAtOnce(core: CoreState): void {
  if (!core.mayCampaign) return;
  becomeCandidate(core);
  sendVoteRequests(core, false, true);
}

/**
 * Forgets the leader because the host has evidence that it is gone. This member then grants pre-votes, and requests
 * them if `campaigns` is set. Works once per term; returns false if nothing changed.
 */
export function suspectLeader(core: CoreState, campaigns: boolean): boolean {
  if (core.role !== 'follower' || core.leader === '' || core.suspectedTerm >= core.term) return false;
  core.suspectedTerm = core.term;
  core.suspects = true;
  core.candidaciesLeft = abandonedCandidaciesMax;
  // Pre-votes granted in earlier elections must not delay the next one.
  core.preVoteGivenTicks = Number.NEGATIVE_INFINITY;
  core.yields = 0;
  loseLeader(core);
  givePreVoteLate(core);
  if (campaigns) retrySuspicion(core);
  return true;
}

/** Grants a recently rejected pre-vote, so the first member to notice a dead leader need not ask again. */
function givePreVoteLate(core: CoreState): void {
  const rejected = core.rejectedPreVote;
  core.rejectedPreVote = undefined;
  if (rejected === undefined || core.ticks - rejected.sinceTick >= yieldTicks) return;
  handleVoteRequest(core, rejected.request);
}

/**
 * Requests pre-votes again, since others may suspect the leader by now. A candidate does so too, because the vote may
 * be split with another member that noticed the same failure.
 */
export function retrySuspicion(core: CoreState): boolean {
  if (!core.suspects || core.role === 'leader' || core.leader !== '' || !core.mayCampaign) return false;
  if (core.role === 'follower' && core.ticks - core.preVoteGivenTicks < yieldTicks) return true;
  if (core.role === 'candidate') {
    // No vote was rejected, so the votes are only late (slow disks or machines). Starting over would elect nobody.
    if (!core.votes.anyRejected) return true;
    // With more than one other voter, votes may still arrive. Always starting over would never elect anybody.
    if (core.candidaciesLeft === 0) {
      core.suspects = false;
      return false;
    }
    core.candidaciesLeft -= 1;
  }
  campaign(core);
  return true;
}

/** Candidate: counts its own vote once it is durable, like any other vote. */
export function countOwnVote(core: CoreState): void {
  const { durableHardVersion, hardVersion } = core.durability;
  if (core.role !== 'candidate' || durableHardVersion < hardVersion) return;
  core.votes.record(core.id, true);
  countVotes(core);
}

/**
 * Responds to a vote request whose term is at least the current one. For a real vote, the caller has already adopted
 * that term (sections 5.2 and 5.4.1).
 */
export function handleVoteRequest(core: CoreState, request: VoteRequest): void {
  const free = core.vote === '' && core.leader === '';
  // A pre-vote promises nothing, so one for a later term may be given to anybody.
  const isFree = core.vote === request.from || free || (request.preVote && request.term > core.term);
  const isBehind = !core.log.isUpToDate(request.lastIndex, request.lastTerm);
  if (!core.mayVote || !isFree || isBehind) {
    if (isBehind && !leaderIsAlive(core)) core.isNeeded = true;
    rejectVote(core, request);
    return;
  }
  if (!request.preVote) {
    if (core.vote === '') core.changeHardState(core.term, request.from);
    // Granting a vote resets the election timer (section 5.2).
    core.electionElapsedTicks = 0;
  } else if (core.quorum.voters.includes(request.from)) yieldTo(core, request);
  const { preVote, term } = request;
  core.send({ kind: 'vote-reply', to: request.from, term, preVote, granted: true });
}

/**
 * Two members that lose the leader at the same moment would grant each other's pre-votes and then split the vote. So
 * the one with the shorter log, or else the greater id, yields. Yielding never rejects a request, so a member that
 * cannot win does not block one that can.
 */
function yieldTo(core: CoreState, { from, lastIndex, lastTerm }: VoteRequest): void {
  if (core.yields >= yieldsMax) return;
  const isAhead = lastTerm !== core.log.lastTerm || lastIndex !== core.log.lastIndex;
  if (core.role === 'pre-candidate' && !isAhead && from > core.id) return;
  core.yields++;
  core.preVoteGivenTicks = core.ticks;
  if (core.role === 'pre-candidate') becomeFollower(core, core.term, '');
}

/** A rejection carries this member's term, so a stale candidate learns that it is behind. */
export function rejectVote(core: CoreState, request: VoteRequest): void {
  const { preVote } = request;
  core.send({ kind: 'vote-reply', to: request.from, term: core.term, preVote, granted: false });
}

/** Pre-candidate or candidate: counts a vote response. */
export function handleVoteReply(core: CoreState, reply: VoteReply): void {
  const preVote = core.role === 'pre-candidate';
  const requested = preVote && reply.granted ? core.term + 1 : core.term;
  if (reply.preVote !== preVote || reply.term !== requested) {
    core.drop('unexpected');
    return;
  }
  // A pre-vote promises nothing, so it may be granted after it was rejected.
  if (preVote && reply.granted) core.votes.forget(reply.from);
  core.votes.record(reply.from, reply.granted);
  countVotes(core);
}

/** Whether a leader was heard within the minimum election timeout. If so, a challenger must have lost contact. */
export function leaderIsAlive(core: CoreState): boolean {
  if (core.role === 'leader') return true;
  return core.leader !== '' && core.electionElapsedTicks < core.config.electionTicksMin;
}

/** Returns whether the campaign has gone on to its next step or ended. */
function countVotes(core: CoreState): boolean {
  const result = core.quorum.result((voter) => core.votes.of(voter));
  if (result === 'pending') return false;
  // The others may notice the dead leader in a moment, and then grant the pre-votes that they rejected.
  if (result === 'lost' && core.role === 'pre-candidate' && core.suspects) return false;
  if (result === 'lost') becomeFollower(core, core.term, '');
  else if (core.role === 'candidate') becomeLeader(core);
  else {
    becomeCandidate(core);
    // The requests wait in the outbox until term and vote are durable. This member's vote is counted then.
    sendVoteRequests(core, false);
  }
  return true;
}

/** Resends a vote request to a reconnected voter: the first was lost, or addressed to an earlier boot. */
export function resendVoteRequest(core: CoreState, voter: MemberId): void {
  if (core.role !== 'pre-candidate' && core.role !== 'candidate') return;
  if (!core.quorum.has(voter) || core.votes.of(voter) !== undefined) return;
  core.send(voteRequestTo(core, voter, core.role === 'pre-candidate'));
}

function sendVoteRequests(core: CoreState, preVote: boolean, transfer = false): void {
  for (const voter of core.quorum.voters) {
    if (voter === core.id) continue;
    const draft = voteRequestTo(core, voter, preVote);
    core.send(transfer ? { ...draft, transfer } : draft);
  }
}

function voteRequestTo(core: CoreState, to: MemberId, preVote: boolean): VoteRequestDraft {
  const { lastIndex, lastTerm } = core.log;
  return { kind: 'vote-request', to, term: preVote ? core.term + 1 : core.term, preVote, lastIndex, lastTerm };
}

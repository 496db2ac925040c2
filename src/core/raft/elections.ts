import type { CoreState } from './core-state.ts';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate, loseLeader } from './roles.ts';
import type { MemberId, VoteReply, VoteRequest } from './types.ts';

type VoteRequestDraft = Omit<VoteRequest, 'from' | 'fromBoot' | 'toBoot'>;

/** Candidacies that one suspicion gives up before their time; after that the election timeouts hold again. */
export const candidaciesGivenUpMax = 3;

/**
 * How often in a term a member yields to other candidates before it campaigns itself. Without this limit, a candidate
 * that cannot win could hold up the only member that can.
 */
export const yieldsMax = 3;

/** After granting a pre-vote, a member yields for so many ticks before a suspicion makes it campaign itself. */
export const yieldTicks = 2;

/** Begins with a pre-vote: only a member that could win raises the term (thesis, section 9.6). */
export function campaign(core: CoreState): void {
  becomePreCandidate(core);
  core.votes.record(core.id, true);
  if (countVotes(core)) return;
  sendVoteRequests(core, true);
}

/** The leader hands over to this member: it campaigns without a pre-vote (thesis, section 3.10). */
export function campaignAtOnce(core: CoreState): void {
  if (!core.mayCampaign) return;
  becomeCandidate(core);
  sendVoteRequests(core, false, true);
}

/**
 * The host has evidence that the leader is gone: forgets it, so that this member grants pre-votes, and asks for them
 * itself where `campaigns`. Once a term; returns false where nothing was done.
 */
export function suspectLeader(core: CoreState, campaigns: boolean): boolean {
  if (core.role !== 'follower' || core.leader === '' || core.suspectedTerm >= core.term) return false;
  core.suspectedTerm = core.term;
  core.suspects = true;
  core.candidaciesLeft = candidaciesGivenUpMax;
  // What was given in the election of this leader, or before it, does not hold up the next one.
  core.preVoteGivenTicks = Number.NEGATIVE_INFINITY;
  core.yields = 0;
  loseLeader(core);
  givePreVoteLate(core);
  if (campaigns) retrySuspicion(core);
  return true;
}

/** Of the members that see the leader die the first one asks before the others know, and need not ask again. */
function givePreVoteLate(core: CoreState): void {
  const refused = core.refusedPreVote;
  core.refusedPreVote = undefined;
  if (refused === undefined || core.ticks - refused.sinceTick >= yieldTicks) return;
  answerVoteRequest(core, refused.request);
}

/**
 * Asks for pre-votes again, since others may have come to suspect the leader meanwhile; also as a candidate, whose
 * votes may have been split with another that has seen the same leader die.
 */
export function retrySuspicion(core: CoreState): boolean {
  if (!core.suspects || core.role === 'leader' || core.leader !== '' || !core.mayCampaign) return false;
  if (core.role === 'follower' && core.ticks - core.preVoteGivenTicks < yieldTicks) return true;
  if (core.role === 'candidate') {
    // Nobody has voted for another: the votes are only late, where disks or machines are slow, and giving them up would
    // elect nobody.
    if (!core.votes.anyRefused) return true;
    // Those of more than one other may still come, and giving them up each time would elect nobody ever.
    if (core.candidaciesLeft === 0) {
      core.suspects = false;
      return false;
    }
    core.candidaciesLeft -= 1;
  }
  campaign(core);
  return true;
}

/** Candidate: the own vote counts once it is durable, like any other. */
export function countOwnVote(core: CoreState): void {
  const { durableHardVersion, hardVersion } = core.durability;
  if (core.role !== 'candidate' || durableHardVersion < hardVersion) return;
  core.votes.record(core.id, true);
  countVotes(core);
}

/**
 * Answers a request of a term not below the own one, which was raised to it before if the vote is a real one
 * (sections 5.2 and 5.4.1).
 */
export function answerVoteRequest(core: CoreState, request: VoteRequest): void {
  const free = core.vote === '' && core.leader === '';
  // A pre-vote promises nothing, so one for a later term may be given to anybody.
  const isFree = core.vote === request.from || free || (request.preVote && request.term > core.term);
  const isBehind = !core.log.isUpToDate(request.lastIndex, request.lastTerm);
  if (!core.mayVote || !isFree || isBehind) {
    if (isBehind && !leaderIsAlive(core)) core.isNeeded = true;
    refuseVote(core, request);
    return;
  }
  if (!request.preVote) {
    if (core.vote === '') core.changeHardState(core.term, request.from);
    // Whoever gave its vote lets the candidate try for a whole timeout (section 5.2).
    core.electionElapsedTicks = 0;
  } else if (core.quorum.voters.includes(request.from)) yieldTo(core, request);
  const { preVote, term } = request;
  core.send({ kind: 'vote-reply', to: request.from, term, preVote, granted: true });
}

/**
 * Two that see a leader vanish at the same moment would give each other their pre-votes, and then split the votes. So
 * one of them gives way: that with the shorter log, else that with the greater id. It still gives the other what it
 * asks for, and refuses nobody, so that a member which cannot win holds up none that can.
 */
function yieldTo(core: CoreState, { from, lastIndex, lastTerm }: VoteRequest): void {
  if (core.yields >= yieldsMax) return;
  const isAhead = lastTerm !== core.log.lastTerm || lastIndex !== core.log.lastIndex;
  if (core.role === 'pre-candidate' && !isAhead && from > core.id) return;
  core.yields++;
  core.preVoteGivenTicks = core.ticks;
  if (core.role === 'pre-candidate') becomeFollower(core, core.term, '');
}

/** A refusal carries the own term, from which a candidate that is behind learns that it is. */
export function refuseVote(core: CoreState, request: VoteRequest): void {
  const { preVote } = request;
  core.send({ kind: 'vote-reply', to: request.from, term: core.term, preVote, granted: false });
}

/** Pre-candidate or candidate: counts an answer to its own request. */
export function takeVoteReply(core: CoreState, reply: VoteReply): void {
  const preVote = core.role === 'pre-candidate';
  const asked = preVote && reply.granted ? core.term + 1 : core.term;
  if (reply.preVote !== preVote || reply.term !== asked) {
    core.drop('unexpected');
    return;
  }
  // A pre-vote promises nothing, and may be given after it was refused.
  if (preVote && reply.granted) core.votes.forget(reply.from);
  core.votes.record(reply.from, reply.granted);
  countVotes(core);
}

/** A live leader was heard within the shortest timeout, so whoever wants to replace it must have lost touch. */
export function leaderIsAlive(core: CoreState): boolean {
  if (core.role === 'leader') return true;
  return core.leader !== '' && core.electionElapsedTicks < core.config.electionTicksMin;
}

/** Returns whether the campaign has gone on to its next step or ended. */
function countVotes(core: CoreState): boolean {
  const result = core.quorum.result((voter) => core.votes.of(voter));
  if (result === 'pending') return false;
  // Others may see the leader die in a moment, and give the pre-votes then that they have refused.
  if (result === 'lost' && core.role === 'pre-candidate' && core.suspects) return false;
  if (result === 'lost') becomeFollower(core, core.term, '');
  else if (core.role === 'candidate') becomeLeader(core);
  else {
    becomeCandidate(core);
    // They wait in the outbox until term and vote are durable, and the own vote is counted then.
    sendVoteRequests(core, false);
  }
  return true;
}

/** A voter has come that owes this candidate an answer: the request was lost, or asked of an earlier start. */
export function askForVoteAgain(core: CoreState, voter: MemberId): void {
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

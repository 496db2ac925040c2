import { unreachable } from '../../base/assert.ts';
import type { CoreState } from './core-state.ts';
import type { DropReason } from './drops.ts';
import { handleVoteRequest, resendVoteRequest, campaignAtOnce, leaderIsAlive, rejectVote } from './elections.ts';
import { isWellFormed } from './message-check.ts';
import { abortReads } from './reads.ts';
import { becomeFollower, loseLeader } from './roles.ts';
import { stepCandidate } from './step-candidate.ts';
import { stepFollower } from './step-follower.ts';
import { stepLeader } from './step-leader.ts';
import type { MemberId, Message, VoteRequest } from './types.ts';

/** Handles a message from a peer, or drops it and counts the reason. */
export function stepMessage(core: CoreState, message: Message): void {
  const reason = addressProblem(core, message);
  if (reason !== undefined) {
    core.drop(reason);
    return;
  }
  const news = core.boots.heard(message.from, message.fromBoot);
  if (news === 'older') {
    core.drop('old-boot');
    return;
  }
  if (news === 'newer') forgetEarlierBoot(core, message.from);
  if (!isForThisBoot(core, message)) return;
  if (message.term < core.term) {
    respondToEarlierTerm(core, message);
    return;
  }
  const hasLed = core.role === 'leader';
  if (message.term === core.term || followHigherTerm(core, message)) stepRole(core, message);
  if (hasLed && core.role === 'follower' && message.kind === 'vote-request') handleDeposition(core, message);
}

/**
 * Handles being deposed by a candidate, which must be a transfer target. If its TimeoutNow was long delayed, it lacks
 * committed entries and cannot win, so this member campaigns without waiting for a timeout. A candidate that might win
 * is left to try.
 */
function handleDeposition(core: CoreState, { lastIndex, lastTerm }: VoteRequest): void {
  if (!core.log.mayHoldCommitted(lastIndex, lastTerm)) campaignAtOnce(core);
}

/** Records a peer's boot as reported by the transport, possibly before any message from it. */
export function recordPeerBoot(core: CoreState, peer: MemberId, boot: number): void {
  if (!core.peers.includes(peer)) return;
  const news = core.boots.heard(peer, boot);
  if (news === 'older') return;
  if (news === 'newer') forgetEarlierBoot(core, peer);
  resendVoteRequest(core, peer);
}

function addressProblem(core: CoreState, message: Message): DropReason | undefined {
  if (!isWellFormed(message)) return 'malformed';
  if (message.to !== core.id) return 'not-addressed';
  if (message.from === core.id || !acceptsSender(core, message)) return 'unknown-member';
  return undefined;
}

/**
 * Whether to accept a message from this sender. From non-members only requests are accepted, since the local log may
 * lack the entry that added them (thesis, section 4.1): a leader must be able to send that entry, and a candidate may
 * need this vote. The transport has already checked that they belong to this cluster.
 */
function acceptsSender(core: CoreState, { kind, from }: Message): boolean {
  if (core.peers.includes(from)) return true;
  switch (kind) {
    case 'vote-request':
      // A removed id never returns, and no quorum depends on it.
      return !core.memberships.inForce.removedIds.includes(from) && core.boots.hasCapacityFor(from);
    case 'append':
    case 'heartbeat':
    case 'snapshot':
      return core.boots.hasCapacityFor(from);
    case 'timeout-now':
    case 'read-index-reply':
      return from === core.leader;
    case 'vote-reply':
    case 'append-reply':
    case 'heartbeat-reply':
    case 'read-index':
      return false;
    default:
      return unreachable(kind);
  }
}

/** Discards all state about a peer's earlier boot, since the peer may have lost data. */
function forgetEarlierBoot(core: CoreState, peer: MemberId): void {
  switch (core.role) {
    case 'leader':
      core.restartProgress(peer);
      core.rounds.forget(peer);
      return;
    case 'pre-candidate':
    case 'candidate':
      core.votes.forget(peer);
      return;
    case 'follower':
      // A restarted member is no longer the leader.
      if (core.leader === peer) loseLeader(core);
      return;
    default:
      unreachable(core.role);
  }
}

/** A response must be addressed to this boot; a request may come from a peer that does not know the boot yet. */
function isForThisBoot(core: CoreState, message: Message): boolean {
  if (message.toBoot === core.config.boot) return true;
  if (isReply(message)) {
    core.drop('other-boot');
    return false;
  }
  if (message.toBoot === 0) return true;
  core.drop('other-boot');
  // The sender only knows an earlier boot of this member, so send it the current one.
  sendSignOfLife(core, message.from);
  return false;
}

function isReply(message: Message): boolean {
  switch (message.kind) {
    case 'vote-reply':
    case 'append-reply':
    case 'heartbeat-reply':
    case 'read-index-reply':
      return true;
    case 'vote-request':
    case 'append':
    case 'heartbeat':
    case 'snapshot':
    case 'timeout-now':
    case 'read-index':
      return false;
    default:
      return unreachable(message);
  }
}

/** Sends this member's term and boot, without confirming a read round. */
function sendSignOfLife(core: CoreState, to: MemberId): void {
  core.send({ kind: 'heartbeat-reply', to, term: core.term, round: 0 });
}

function respondToEarlierTerm(core: CoreState, message: Message): void {
  switch (message.kind) {
    case 'append':
    case 'heartbeat':
    case 'snapshot':
      // This response makes a stale leader step down. Without it, a member whose term advanced during a partition could
      // never rejoin: it needs a quorum to campaign, and accepts no leader.
      sendSignOfLife(core, message.from);
      return;
    case 'vote-request':
      rejectVote(core, message);
      return;
    case 'read-index':
      abortReads(core, message.contexts);
      return;
    case 'timeout-now':
    case 'vote-reply':
    case 'append-reply':
    case 'heartbeat-reply':
    case 'read-index-reply':
      core.drop('stale-term');
      return;
    default:
      unreachable(message);
  }
}

/** Handles the higher term of a message. Returns whether to process the message. */
function followHigherTerm(core: CoreState, message: Message): boolean {
  if (message.kind === 'vote-request') {
    if (leaderIsAlive(core) && message.transfer !== true) {
      // A member that lost touch, or was removed, must not disturb a leader that others hear (thesis, 4.2.3).
      core.drop('leader-alive');
      if (message.preVote) {
        rejectVote(core, message);
        core.rejectedPreVote = { request: message, sinceTick: core.ticks };
      }
      return false;
    }
    // Nobody has campaigned in that term yet.
    if (message.preVote) return true;
  }
  // A granted pre-vote echoes the requested term.
  if (message.kind === 'vote-reply' && message.preVote && message.granted) return true;
  becomeFollower(core, message.term, isLeaderMessage(message) ? message.from : '');
  return true;
}

/** Whether only a leader sends this kind of message. */
function isLeaderMessage({ kind }: Message): boolean {
  return kind === 'append' || kind === 'heartbeat' || kind === 'snapshot' || kind === 'timeout-now';
}

function stepRole(core: CoreState, message: Message): void {
  if (message.kind === 'vote-request') {
    handleVoteRequest(core, message);
    return;
  }
  switch (core.role) {
    case 'leader':
      stepLeader(core, message);
      return;
    case 'pre-candidate':
    case 'candidate':
      stepCandidate(core, message);
      return;
    case 'follower':
      stepFollower(core, message);
      return;
    default:
      unreachable(core.role);
  }
}

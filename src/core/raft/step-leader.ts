import { must, unreachable } from '../../base/assert.ts';
import type { CoreState } from './core-state.ts';
import { confirmReadRounds, handleReadRequest } from './reads.ts';
import { noteCatchUp, settleMembership } from './reconfigure.ts';
import { advanceCommit } from './replication.ts';
import type { AppendReply, HeartbeatReply, Message, VoteRequest } from './types.ts';

/** Handles a current-term message as the leader. */
export function stepLeader(core: CoreState, message: Exclude<Message, VoteRequest>): void {
  switch (message.kind) {
    case 'append-reply':
      handleAppendReply(core, message);
      return;
    case 'heartbeat-reply':
      handleHeartbeatReply(core, message);
      return;
    case 'read-index':
      handleReadRequest(core, message);
      return;
    case 'append':
    case 'heartbeat':
    case 'snapshot':
    case 'timeout-now':
      core.drop('two-leaders');
      return;
    case 'vote-reply':
    case 'read-index-reply':
      // Votes that come after a majority has decided are of no use.
      core.drop('unexpected');
      return;
    default:
      unreachable(message);
  }
}

function handleAppendReply(core: CoreState, reply: AppendReply): void {
  const progress = must(core.progress.get(reply.from), `progress of ${reply.from}`);
  if (reply.matchIndex > core.log.lastIndex || reply.rejectedIndex > core.log.lastIndex) {
    core.drop('malformed');
    return;
  }
  progress.heard(core.ticks);
  if (!reply.accepted) {
    // The follower's term at the hint lets both sides skip whole terms, so the worst case is one rejection per term
    // (end of section 5.3).
    progress.rejected(reply.rejectedIndex, core.log.agreementBelow(reply.hintIndex, reply.hintTerm).index);
    return;
  }
  const raised = progress.acknowledged(reply.matchIndex, core.log.base.index);
  noteCatchUp(core, progress);
  if (!raised) return;
  advanceCommit(core);
  settleMembership(core);
  // Resend TimeoutNow: the target may have ignored an earlier one because an entry was lost.
  if (core.transfer?.to === reply.from && progress.match === core.log.lastIndex) core.timeoutNowSent = false;
}

function handleHeartbeatReply(core: CoreState, reply: HeartbeatReply): void {
  const progress = must(core.progress.get(reply.from), `progress of ${reply.from}`);
  if (reply.round > core.rounds.newest) {
    core.drop('malformed');
    return;
  }
  progress.heard(core.ticks);
  progress.responded(core.log.lastIndex);
  progress.roundAcknowledged(reply.round);
  confirmReadRounds(core);
}

import type { CoreState } from './core-state.ts';
import { contextsPerMessageMax } from './read-forwards.ts';
import { sendHeartbeat } from './replication.ts';
import type { MemberId, ReadContext, ReadIndexReply, ReadIndexRequest } from './types.ts';

/** Starts a local read. It is aborted at once if there is no leader or too many reads are pending. */
export function requestRead(core: CoreState, context: ReadContext): void {
  if (core.role !== 'leader' && core.leader === '') {
    core.abortedReads.push(context);
    return;
  }
  const added = core.role === 'leader' ? core.rounds.add(context) : core.forwards.add(context);
  if (added === 'full') core.abortedReads.push(context);
}

/** Leader: handles a peer's ReadIndex request. Aborts reads over the limit, and ignores duplicates. */
export function handleReadRequest(core: CoreState, { from, contexts }: ReadIndexRequest): void {
  // Like a heartbeat response, the request proves that its sender was in this term after the reads arrived.
  const isConfirmed = core.ownTermCommitted && isQuorumWith(core, [from]);
  if (isConfirmed && contexts.some(({ piggybacked }) => piggybacked !== true)) {
    replyTo(core, contexts, core.log.commit);
    return;
  }
  abortReads(
    core,
    contexts.filter((context) => core.rounds.add(context) === 'full'),
  );
}

function isQuorumWith(core: CoreState, peers: readonly MemberId[]): boolean {
  return core.quorum.agreed((voter) => Number(voter === core.id || peers.includes(voter))) === 1;
}

/** Follower: handles a ReadIndex response. Ignores late and duplicate ones. */
export function handleReadReply(core: CoreState, reply: ReadIndexReply): void {
  for (const context of reply.contexts) {
    if (!core.forwards.responded(context)) continue;
    if (reply.index === 0) core.abortedReads.push(context);
    else core.confirmedReads.push({ context, index: reply.index });
  }
}

/** Leader: whether startReadRound would start one. */
export function canStartReadRound(core: CoreState): boolean {
  // Until an entry of this term commits, the commit index may be behind an earlier leader's (section 8).
  return core.ownTermCommitted && core.rounds.canStart;
}

/**
 * Leader: starts a round with all waiting reads. Heartbeats go only to the peers that confirmed the last round. They go
 * to all peers if that round is still in flight or a heartbeat was due since: another peer may be quicker now.
 */
export function startReadRound(core: CoreState): void {
  if (!canStartReadRound(core)) return;
  const quickest = core.peers.filter((peer) => core.progress.get(peer)?.hasConfirmed === true);
  if (quickest.length === 0 || core.rounds.inFlight > 0 || !isQuorumWith(core, quickest))
    return broadcastHeartbeats(core);
  core.rounds.start(core.log.commit);
  for (const peer of quickest) sendHeartbeat(core, peer);
  confirmReadRounds(core);
}

/** Leader: broadcasts heartbeats. Waiting reads piggyback on them. */
export function broadcastHeartbeats(core: CoreState): void {
  if (core.ownTermCommitted && core.rounds.canJoin) core.rounds.start(core.log.commit);
  core.heartbeatElapsedTicks = 0;
  for (const [peer, progress] of core.progress) {
    progress.hasConfirmed = false;
    sendHeartbeat(core, peer);
  }
  // A single voter is its own quorum.
  confirmReadRounds(core);
}

/** Leader: confirms the reads of every round that a quorum has acknowledged. The leader counts in each quorum. */
export function confirmReadRounds(core: CoreState): void {
  if (core.rounds.inFlight === 0) return;
  const responded = core.quorum.agreed((voter) => {
    return voter === core.id ? core.rounds.newest : (core.progress.get(voter)?.roundAcked ?? 0);
  });
  const confirmed = core.rounds.confirm(responded);
  if (confirmed.length === 0) return;
  for (const progress of core.progress.values()) progress.hasConfirmed = progress.roundAcked >= responded;
  const byIndex = new Map<number, ReadContext[]>();
  for (const { context, index } of confirmed) {
    if (context.member === core.id) core.confirmedReads.push({ context, index });
    else addTo(byIndex, index, context);
  }
  for (const [index, contexts] of byIndex) replyTo(core, contexts, index);
}

/** Follower: sends the reads that are queued to the leader. */
export function forwardReads(core: CoreState): void {
  if (core.leader === '' || !core.forwards.hasQueued) return;
  for (const contexts of core.forwards.send(core.ticks)) {
    core.send({ kind: 'read-index', to: core.leader, term: core.term, contexts });
  }
}

/** Aborts reads. Peers that forwarded any are notified, so that they retry. */
export function abortReads(core: CoreState, contexts: readonly ReadContext[]): void {
  const theirs = contexts.filter((context) => context.member !== core.id);
  core.abortedReads.push(...contexts.filter((context) => context.member === core.id));
  replyTo(core, theirs, 0);
}

function replyTo(core: CoreState, contexts: readonly ReadContext[], index: number): void {
  const byMember = new Map<MemberId, ReadContext[]>();
  for (const context of contexts) addTo(byMember, context.member, context);
  for (const [member, theirs] of byMember) {
    for (let start = 0; start < theirs.length; start += contextsPerMessageMax) {
      const batch = theirs.slice(start, start + contextsPerMessageMax);
      core.send({ kind: 'read-index-reply', to: member, term: core.term, contexts: batch, index });
    }
  }
}

function addTo<K>(groups: Map<K, ReadContext[]>, key: K, context: ReadContext): void {
  const group = groups.get(key);
  if (group === undefined) groups.set(key, [context]);
  else group.push(context);
}

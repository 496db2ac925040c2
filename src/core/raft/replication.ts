import { assert, must } from '../../base/assert.ts';
import type { CoreState } from './core-state.ts';
import type { Progress } from './progress.ts';
import type { Entry, EntryRequest, MemberId } from './types.ts';

/** Leader: sends a heartbeat with the commit index and the latest read round. */
export function sendHeartbeat(core: CoreState, peer: MemberId): void {
  // Capped at the match index: the follower's later entries may differ from this log.
  const commit = Math.min(must(core.progress.get(peer), 'progress of a peer').match, core.log.commit);
  core.send({ kind: 'heartbeat', to: peer, term: core.term, commit, round: core.rounds.newest });
}

/** Leader: whether sendAppends would send anything. */
export function hasAppendsToSend(core: CoreState): boolean {
  for (const progress of core.progress.values()) {
    if (progress.open && progress.next <= core.log.lastIndex) return true;
    if (progress.emptyAppendDue(core.log.commit)) return true;
  }
  return false;
}

/** Leader: fills each peer's window with appends. Called once per ready(), so that proposals are batched. */
export function sendAppends(core: CoreState): void {
  for (const [peer, progress] of core.progress) {
    while (progress.open && progress.next <= core.log.lastIndex) {
      if (!sendAppend(core, peer, progress)) break;
    }
    if (progress.emptyAppendDue(core.log.commit)) sendAppend(core, peer, progress);
  }
}

/**
 * Leader: commits the entries that are durable on a majority, counting only its own durable index. Only entries of the
 * current term commit by counting replicas; older ones commit with them (5.4.2, figure 8).
 */
export function advanceCommit(core: CoreState): void {
  const agreed = core.quorum.agreed((voter) => {
    return voter === core.id ? core.durability.durableIndex : (core.progress.get(voter)?.match ?? 0);
  });
  if (agreed <= core.log.commit) return;
  const prefix = must(core.log.prefixAt(agreed), `prefix at ${agreed}`);
  if (prefix.term !== core.term) return;
  core.log.commitTo(agreed);
}

/**
 * Sends one append and returns true. Requests a snapshot instead if the needed entries are compacted, or are too many
 * for an empty follower. Requests the entries from the host if they are evicted.
 */
function sendAppend(core: CoreState, peer: MemberId, progress: Progress): boolean {
  const prevIndex = progress.next - 1;
  const prev = core.log.prefixAt(prevIndex);
  const isTooLong =
    prevIndex === 0 && !progress.snapshotHasFailed && core.log.applied > core.config.newFollowerEntriesMax;
  if (prev === undefined || isTooLong) {
    assert(
      prev !== undefined || prevIndex < core.log.base.index,
      () => `no entry at ${prevIndex} of a log to ${core.log.lastIndex}`,
    );
    progress.becomeSnapshot();
    core.snapshotsWanted.push(peer);
    return false;
  }
  if (progress.open && progress.next <= core.log.evictedIndex) {
    const count = core.log.bounded(progress.next, core.log.evictedIndex, core.config.appendBytesMax).length;
    progress.isLoading = true;
    core.entriesWanted.push({ peer, first: progress.next, last: prevIndex + count });
    return false;
  }
  // With a full window only an empty append is sent; it is rejected if messages were lost.
  const entries = progress.open ? core.log.bounded(progress.next, core.log.lastIndex, core.config.appendBytesMax) : [];
  sendEntries(core, peer, progress, entries);
  return true;
}

/** See RaftCore.reportEntries. Evicted entries are committed, so those requested in an earlier term are still valid. */
export function sendLoaded(core: CoreState, { peer, first }: EntryRequest, entries: readonly Entry[]): void {
  const progress = core.progress.get(peer);
  if (progress === undefined) return;
  progress.isLoading = false;
  // The follower or the log has moved meanwhile. The next ready() decides again.
  if (!progress.open || progress.next !== first || first <= core.log.base.index) return;
  if (entries.length === 0) {
    progress.becomeSnapshot();
    core.snapshotsWanted.push(peer);
    return;
  }
  for (const [position, { index, hash }] of entries.entries()) {
    const isSame = index === first + position && hash === core.log.prefixAt(index)?.hash;
    assert(isSame, () => `entry ${first + position} on disk differs from the log in memory`);
  }
  sendEntries(core, peer, progress, entries);
}

function sendEntries(core: CoreState, peer: MemberId, progress: Progress, entries: readonly Entry[]): void {
  const prevIndex = progress.next - 1;
  const prev = must(core.log.prefixAt(prevIndex), 'entry before an append');
  const commit = core.log.commit;
  core.send({
    kind: 'append',
    to: peer,
    term: core.term,
    prevIndex,
    prevTerm: prev.term,
    prevHash: prev.hash,
    entries,
    commit,
  });
  progress.sent(entries.length, dataBytes(entries), commit);
}

function dataBytes(entries: readonly Entry[]): number {
  return entries.reduce((sum, entry) => sum + entry.data.length, 0);
}

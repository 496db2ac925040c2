import { assert, InvariantError, unreachable } from '../../base/assert.ts';
import { extendPrefixHash } from '../../base/encoding/hash.ts';
import type { CoreState } from './core-state.ts';
import type { Prefix } from './raft-log.ts';
import { campaignAtOnce } from './elections.ts';
import { handleReadReply, abortReads } from './reads.ts';
import { newLeaderKnown } from './transfer.ts';
import type { AppendRequest, Entry, Heartbeat, Message, SnapshotMessage, VoteRequest } from './types.ts';

/** Handles a current-term message as a follower. */
export function stepFollower(core: CoreState, message: Exclude<Message, VoteRequest>): void {
  switch (message.kind) {
    case 'append':
      if (hearLeader(core, message.from)) handleAppend(core, message);
      return;
    case 'heartbeat':
      if (hearLeader(core, message.from)) handleHeartbeat(core, message);
      return;
    case 'snapshot':
      if (hearLeader(core, message.from)) handleSnapshot(core, message);
      return;
    case 'timeout-now':
      // This member cannot win without the last entries. The leader resends TimeoutNow once it has them.
      if (hearLeader(core, message.from) && core.verifiedIndex >= message.index) campaignAtOnce(core);
      return;
    case 'read-index':
      // The sender will find out who the leader is, if there is one.
      abortReads(core, message.contexts);
      return;
    case 'read-index-reply':
      if (message.from === core.leader) handleReadReply(core, message);
      else core.drop('unexpected');
      return;
    case 'vote-reply':
    case 'append-reply':
    case 'heartbeat-reply':
      core.drop('unexpected');
      return;
    default:
      unreachable(message);
  }
}

/** Acknowledges what has become durable since the last acknowledgement to the leader of this term. */
export function acknowledgeDurable(core: CoreState): void {
  const { durableHardVersion, durableIndex, hardVersion } = core.durability;
  if (core.role !== 'follower' || core.leader === '') return;
  // A response could not be sent yet, and the durability report that releases it may cover more entries.
  if (durableHardVersion < hardVersion) return;
  const match = Math.min(core.verifiedIndex, durableIndex);
  if (match <= core.acknowledgedIndex || match < core.log.base.index) return;
  sendAccepted(core, match);
}

/** Records contact with the leader. A message from a second leader in the same term is dropped and counted. */
function hearLeader(core: CoreState, leader: string): boolean {
  if (core.leader !== '' && core.leader !== leader) {
    core.drop('two-leaders');
    return false;
  }
  const isNews = core.leader === '';
  core.leader = leader;
  if (isNews) newLeaderKnown(core);
  core.suspects = false;
  core.isNeeded = false;
  core.electionElapsedTicks = 0;
  return true;
}

function handleHeartbeat(core: CoreState, heartbeat: Heartbeat): void {
  // Entries above the verified index may differ from the leader's.
  core.log.commitTo(Math.min(heartbeat.commit, core.verifiedIndex));
  core.send({ kind: 'heartbeat-reply', to: heartbeat.from, term: core.term, round: heartbeat.round });
}

/** The consistency check of section 5.3, on hashes of the whole prefix and not of terms alone. */
function handleAppend(core: CoreState, append: AppendRequest): void {
  const { log } = core;
  const last = append.prevIndex + append.entries.length;
  if (append.prevIndex < log.base.index) {
    handleAppendAcrossBase(core, append);
    return;
  }
  const prev = log.prefixAt(append.prevIndex);
  if (prev === undefined || prev.term !== append.prevTerm) {
    assert(
      append.prevIndex > log.commit,
      () => `committed entry ${append.prevIndex} has term ${prev?.term} here and ${append.prevTerm} at the leader`,
    );
    reject(core, append);
    return;
  }
  compareHash(append.from, append.prevIndex, prev, append.prevHash);
  takeEntries(core, append.from, append.entries);
  verified(core, last);
  const commit = Math.min(append.commit, last);
  // An append that only raises the commit index needs no response. A leader that still waits for one resends the append
  // after each heartbeat, and gets a response once the append no longer raises the commit index.
  const onlyCommits = append.entries.length === 0 && commit > log.commit && last <= core.acknowledgedIndex;
  log.commitTo(commit);
  if (!onlyCommits) acknowledge(core, last);
}

/** The message begins below the retained log, where everything is committed and hence equal. */
function handleAppendAcrossBase(core: CoreState, append: AppendRequest): void {
  const { log } = core;
  const atBase = append.entries[log.base.index - append.prevIndex - 1];
  if (atBase === undefined) {
    acknowledge(core, log.commit);
    return;
  }
  assert(
    atBase.term === log.base.term,
    () => `committed entry ${atBase.index} has term ${log.base.term} here and ${atBase.term} at the leader`,
  );
  handleAppend(core, {
    ...append,
    prevIndex: atBase.index,
    prevTerm: atBase.term,
    prevHash: atBase.hash,
    entries: append.entries.slice(atBase.index - append.prevIndex),
  });
}

/**
 * Appends the missing entries. Matching entries are kept even beyond the end of the message, which may be a delayed one
 * (section 5.3, step 3 of AppendEntries in figure 2).
 */
function takeEntries(core: CoreState, leader: string, entries: readonly Entry[]): void {
  const { log } = core;
  let held = 0;
  for (const entry of entries) {
    const own = log.prefixAt(entry.index);
    if (own === undefined || own.term !== entry.term) break;
    compareHash(leader, entry.index, own, entry.hash);
    held += 1;
  }
  const first = entries[held];
  if (first === undefined) return;
  const fresh = entries.slice(held);
  verifyHashes(leader, log.prefixAt(first.index - 1), fresh);
  if (first.index <= log.lastIndex) {
    assert(
      // Verified entries are never replaced either, since a leader's log is append-only (5.3).
      first.index > log.commit && first.index > core.verifiedIndex,
      () => `${leader} would replace entry ${first.index}; commit ${log.commit}, verified ${core.verifiedIndex}`,
    );
    core.durability.cutTo(first.index - 1);
  }
  core.replaceEntries(fresh);
}

/** Verifies each entry's prefix hash, so that an entry corrupted in transit is never stored. */
function verifyHashes(leader: string, before: Prefix | undefined, entries: readonly Entry[]): void {
  assert(before !== undefined, 'the entry before the appended ones is missing');
  let hash = before.hash;
  for (const entry of entries) {
    hash = extendPrefixHash(hash, entry.index, entry.term, entry.data);
    if (hash !== entry.hash) {
      throw new InvariantError(
        `entry ${entry.index} of term ${entry.term} from ${leader} has hash ${entry.hash}, its content gives ${hash}`,
      );
    }
  }
}

/** Equal index and term with another hash: the two logs have diverged, which Raft excludes. Stop before it spreads. */
function compareHash(leader: string, index: number, own: Prefix, theirs: string): void {
  if (own.hash === theirs) return;
  throw new InvariantError(
    `prefix up to entry ${index} of term ${own.term} has hash ${own.hash} here and ${theirs} at leader ${leader}`,
  );
}

function reject(core: CoreState, append: AppendRequest): void {
  const hint = core.log.agreementBelow(append.prevIndex, append.prevTerm);
  core.send({
    kind: 'append-reply',
    to: append.from,
    term: core.term,
    accepted: false,
    matchIndex: 0,
    rejectedIndex: append.prevIndex,
    hintIndex: hint.index,
    hintTerm: hint.term,
  });
}

/** The host has the snapshot in a synced directory; the log restarts at it (section 7). */
function handleSnapshot(core: CoreState, message: SnapshotMessage): void {
  const { snapshot } = message;
  const { log } = core;
  if (snapshot.index <= log.commit) {
    acknowledge(core, log.commit);
    return;
  }
  const own = log.prefixAt(snapshot.index);
  if (own !== undefined && own.term === snapshot.term) {
    // The log already contains the snapshot's entries, so later entries are kept (figure 13, step 6).
    compareHash(message.from, snapshot.index, own, snapshot.hash);
    verified(core, snapshot.index);
    log.commitTo(snapshot.index);
    acknowledge(core, snapshot.index);
    return;
  }
  core.restartLog(snapshot, message.membership);
  verified(core, snapshot.index);
}

function verified(core: CoreState, index: number): void {
  if (index > core.verifiedIndex) core.verifiedIndex = index;
}

/**
 * Acknowledges that the log matches the leader's up to `index`: now if it is durable, otherwise later through
 * acknowledgeDurable. Nothing is sent if the term ends first.
 */
function acknowledge(core: CoreState, index: number): void {
  verified(core, index);
  const match = Math.min(core.verifiedIndex, core.durability.durableIndex);
  if (index <= match) sendAccepted(core, match);
}

function sendAccepted(core: CoreState, match: number): void {
  core.acknowledgedIndex = Math.max(core.acknowledgedIndex, match);
  core.send({
    kind: 'append-reply',
    to: core.leader,
    term: core.term,
    accepted: true,
    matchIndex: match,
    rejectedIndex: 0,
    hintIndex: 0,
    hintTerm: 0,
  });
}

import { assert } from '../../base/assert.ts';
import type { CoreState } from './core-state.ts';

/** Values that must never regress during the life of a process. */
export interface Watermarks {
  readonly term: number;
  readonly vote: string;
  readonly commit: number;
  readonly applied: number;
  readonly base: number;
}

export function watermarksOf(core: CoreState): Watermarks {
  const { log } = core;
  return { term: core.term, vote: core.vote, commit: log.commit, applied: log.applied, base: log.base.index };
}

/**
 * Asserts the invariants that hold between calls: term, vote, commit, applied and base are monotonic (I6), the indexes
 * are ordered (I7), a leader is a voter unless its removal is uncommitted, only a leader tracks progress, and limits
 * hold. Returns the new watermarks.
 */
export function checkInvariants(core: CoreState, before: Watermarks): Watermarks {
  const now = watermarksOf(core);
  const fall = (): string => `${JSON.stringify(before)} went back to ${JSON.stringify(now)}`;
  assert(now.term >= before.term && now.commit >= before.commit, fall);
  assert(now.applied >= before.applied && now.base >= before.base, fall);
  assert(now.term > before.term || before.vote === '' || now.vote === before.vote, fall);
  const { log } = core;
  log.check();
  core.durability.check(log.lastIndex);
  core.rounds.check();
  core.forwards.check();
  assert(core.term >= log.lastTerm, () => `term ${core.term} with a log of term ${log.lastTerm}`);
  assert(core.acknowledgedIndex <= core.verifiedIndex, () => `acknowledged ${core.acknowledgedIndex} unverified`);
  assert(core.verifiedIndex <= log.lastIndex, () => `verified ${core.verifiedIndex} of ${log.lastIndex}`);
  assert((core.role === 'leader') === (core.leader === core.id), () => `a ${core.role} whose leader is ${core.leader}`);
  assert(
    core.role === 'follower' || core.role === 'pre-candidate' || core.vote === core.id,
    () => `a ${core.role} voted for ${core.vote}`,
  );
  assert(core.memberships.index <= log.lastIndex, () => `membership of ${core.memberships.index} above the log`);
  assert(
    core.role !== 'leader' || core.quorum.has(core.id) || core.memberships.index > log.commit,
    () => `${core.id} leads without a vote since ${core.memberships.index}`,
  );
  assert(core.progress.size === (core.role === 'leader' ? core.peers.length : 0), 'only a leader tracks progress');
  for (const progress of core.progress.values()) progress.check(log.lastIndex);
  return now;
}

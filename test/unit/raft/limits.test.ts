import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { heldMessagesMax } from '../../../src/core/raft/outbox.ts';
import type { Message } from '../../../src/core/raft/types.ts';
import { bytesOf } from './network.ts';
import { membershipOf } from '../../kit/fakes/memberships.ts';
import {
  ackFromB,
  appendFrom,
  coreWith,
  drain,
  emptyBase,
  entriesOf,
  fromB,
  makeLeader,
  servingLeader,
} from './single.ts';

const membership = membershipOf(['a', 'b', 'c']);

const dataSizes = (messages: readonly Message[]): number[][] =>
  messages.flatMap((message) =>
    message.kind === 'append' && message.to === 'b' ? [message.entries.map((entry) => entry.data.length)] : [],
  );

describe('uncommittedBytesMax', () => {
  it('accepts proposals up to the limit exactly, and again after a commit', () => {
    const core = coreWith([], {}, { uncommittedBytesMax: 10 });
    makeLeader(core);
    expect(core.propose(bytesOf('123456'))).toMatchObject({ accepted: true });
    expect(core.propose(bytesOf('12345'))).toEqual({ accepted: false, reason: 'uncommitted-full' });
    expect(core.propose(bytesOf('1234'))).toMatchObject({ accepted: true });
    expect(core.propose(bytesOf('1'))).toEqual({ accepted: false, reason: 'uncommitted-full' });
    expect(core.status().uncommittedBytes).toBe(10);
    drain(core);
    core.step(ackFromB(1, 3));
    expect(core.status().uncommittedBytes).toBe(0);
    expect(core.propose(bytesOf('1'))).toMatchObject({ accepted: true });
  });

  it('accepts an oversized entry if nothing is uncommitted, and always accepts an empty one', () => {
    const core = coreWith([], {}, { uncommittedBytesMax: 10 });
    makeLeader(core);
    expect(core.propose(new Uint8Array(100))).toMatchObject({ accepted: true });
    expect(core.propose(bytesOf('1'))).toEqual({ accepted: false, reason: 'uncommitted-full' });
    expect(core.propose(new Uint8Array(0))).toMatchObject({ accepted: true });
  });

  it('counts uncommitted entries of earlier terms, but still appends the no-op', () => {
    const core = coreWith([1, 1, 1], {}, { uncommittedBytesMax: 3 });
    makeLeader(core);
    expect(core.status()).toMatchObject({ lastIndex: 4, uncommittedBytes: 3 });
    expect(core.propose(bytesOf('1'))).toEqual({ accepted: false, reason: 'uncommitted-full' });
  });
});

describe('the window and the size of appends', () => {
  it('fills each message up to appendBytesMax, and sends a larger entry alone', () => {
    const core = servingLeader({ appendBytesMax: 10 });
    for (const size of [4, 6, 1, 30, 2]) core.propose(new Uint8Array(size));
    expect(dataSizes(drain(core))).toEqual([[4, 6], [1], [30], [2]]);
  });

  it('keeps at most inflightMessagesMax messages in flight', () => {
    const core = servingLeader({ inflightMessagesMax: 3, appendBytesMax: 1 });
    for (let count = 0; count < 5; count++) core.propose(bytesOf('1'));
    expect(dataSizes(drain(core))).toEqual([[1], [1], [1]]);
    core.step(ackFromB(1, 2));
    expect(dataSizes(drain(core)).filter((sizes) => sizes.length > 0)).toEqual([[1]]);
  });

  it('stops at inflightBytesMax, with the message that crosses it', () => {
    const core = servingLeader({ inflightBytesMax: 10, appendBytesMax: 6 });
    for (let count = 0; count < 5; count++) core.propose(new Uint8Array(6));
    expect(dataSizes(drain(core))).toEqual([[6], [6]]);
    expect(core.status().peers).toMatchObject([{ id: 'b', inflightMessages: 2, inflightBytes: 12 }, {}]);
  });
});

describe('applyBytesMax', () => {
  it('splits committed entries over several Ready batches without losing any', () => {
    const core = coreWith([1, 1, 1, 1, 1], { commit: 5 }, { applyBytesMax: 2 });
    const handed: number[][] = [];
    while (core.hasReady()) handed.push(core.ready().committed.map((entry) => entry.index));
    expect(handed).toEqual([[1, 2], [3, 4], [5]]);
  });
});

describe('messages held for a hung disk', () => {
  it('are dropped and counted beyond the limit', () => {
    const core = coreWith();
    core.step({ kind: 'heartbeat', ...fromB, term: 1, commit: 0, round: 0 });
    for (let count = 1; count < heldMessagesMax; count++) {
      core.step({ kind: 'heartbeat', ...fromB, term: 1, commit: 0, round: 0 });
    }
    expect(core.status().dropped['outbox-full']).toBe(0);
    core.step({ kind: 'heartbeat', ...fromB, term: 1, commit: 0, round: 0 });
    expect(core.status().dropped['outbox-full']).toBe(1);
    const { persist, messages } = core.ready();
    expect(messages).toEqual([]);
    core.reportDurable(persist?.sequence ?? 0);
    expect(core.ready().messages).toHaveLength(heldMessagesMax);
  });
});

describe('a prefix hash mismatch', () => {
  const entries = entriesOf([1, 1, 2]);
  const other = 'ffffffffffffffff';
  const second = { index: 2, term: 1, hash: entries[1]?.hash ?? '' };

  it('at the previous entry halts the member before appending, and names both hashes', () => {
    const core = coreWith([1, 1]);
    const append = appendFrom(2, { ...second, hash: other }, entries.slice(2), 2);
    expect(() => core.step(append)).toThrow(InvariantError);
    expect(() => core.step(append)).toThrow(new RegExp(`${second.hash}.*${other}`));
    expect(core.status()).toMatchObject({ lastIndex: 2, commit: 0 });
  });

  it('at an existing entry halts the member', () => {
    const core = coreWith([1, 1]);
    const damaged = entries.map((entry) => (entry.index === 2 ? { ...entry, hash: other } : entry));
    expect(() => core.step(appendFrom(2, emptyBase, damaged, 2))).toThrow(new RegExp(`${second.hash}.*${other}`));
    expect(core.status()).toMatchObject({ lastIndex: 2, commit: 0 });
  });

  it('between an entry and its content halts the member', () => {
    const core = coreWith([1, 1]);
    const damaged = entries.map((entry) => (entry.index === 3 ? { ...entry, data: bytesOf('damaged') } : entry));
    expect(() => core.step(appendFrom(2, emptyBase, damaged, 2))).toThrow(/entry 3 of term 2 .* its content gives/);
    expect(core.status()).toMatchObject({ lastIndex: 2, commit: 0 });
  });

  it('between a snapshot and the log halts the member', () => {
    const core = coreWith([1, 1]);
    const snapshot = { ...second, hash: other };
    expect(() => core.step({ kind: 'snapshot', ...fromB, term: 2, snapshot, membership })).toThrow(InvariantError);
  });

  it('that would replace a committed entry halts the member', () => {
    const core = coreWith([1, 1], { commit: 2 });
    const conflicting = entriesOf([1, 2]);
    expect(() => core.step(appendFrom(3, emptyBase, conflicting))).toThrow(/would replace entry 2/);
    expect(() => core.step(appendFrom(3, { ...second, term: 2 }, []))).toThrow(/committed entry 2/);
    expect(core.lastIndex).toBe(2);
  });

  it('is not reported for an append that starts below the log base and matches at the base', () => {
    const base = { index: 2, term: 1, hash: second.hash };
    const initial = { base, entries: [], commit: 2, applied: 2, hardState: { term: 1, vote: '' } };
    const core = coreWith([], initial);
    core.step(appendFrom(2, emptyBase, entries.slice(0, 1)));
    core.step(appendFrom(2, emptyBase, entries));
    expect(drain(core)).toMatchObject([
      { accepted: true, matchIndex: 2 },
      { accepted: true, matchIndex: 3 },
    ]);
    const damaged = entries.map((entry) => (entry.index === 2 ? { ...entry, hash: other } : entry));
    expect(() => coreWith([], initial).step(appendFrom(2, emptyBase, damaged))).toThrow(InvariantError);
  });
});

describe('settings and disk', () => {
  it.each([
    { heartbeatTicks: 10 },
    { heartbeatTicks: 0 },
    { electionTicksMin: 20 },
    { electionTicksMax: 10.5 },
    { voters: ['a', 'a'] },
    { boot: 0 },
    { inflightMessagesMax: 0 },
    { appendBytesMax: 0 },
    { newFollowerEntriesMax: 0 },
    { readRoundsMax: 0 },
    { pendingReadsMax: 0 },
  ])('rejects %j', (config) => {
    expect(() => coreWith([], {}, config)).toThrow(InvariantError);
  });

  it.each([
    { hardState: { term: 1, vote: '' } },
    { commit: 3 },
    { applied: 1 },
    { commit: -1 },
    { hardState: { term: 2 ** 53, vote: '' } },
  ])('rejects a disk with terms 2, 2 and %j', (initial) => {
    expect(() => coreWith([2, 2], initial)).toThrow(InvariantError);
  });
});

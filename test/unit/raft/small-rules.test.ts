import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { raftDefaults } from '../../../src/core/raft/config.ts';
import { Durability } from '../../../src/core/raft/durability.ts';
import { Inflights } from '../../../src/core/raft/inflights.ts';
import { ReadForwards } from '../../../src/core/raft/read-forwards.ts';
import type { Message, ReadContext } from '../../../src/core/raft/types.ts';
import { promote, remove } from './changes.ts';
import { learnerOf, membershipOf } from '../../kit/fakes/memberships.ts';
import { bytesOf, Network } from './network.ts';
import {
  ackFromB,
  appendFrom,
  coreWith,
  drain,
  emptyBase,
  entriesOf,
  fromB,
  fromC,
  leaderOfFive,
  makeLeader,
  servingLeader,
} from './single.ts';

// Each test here kills a mutant of the core that all other tests missed.

const heartbeat = { kind: 'heartbeat', commit: 0, round: 0 } as const;
const contextOf = (member: string, counter: number): ReadContext => ({ member, boot: 1, counter });

describe('the defaults', () => {
  it('match the documented values', () => {
    expect(raftDefaults).toEqual({
      heartbeatTicks: 2,
      electionTicksMin: 10,
      electionTicksMax: 20,
      inflightMessagesMax: 64,
      inflightBytesMax: 8_388_608,
      appendBytesMax: 1_048_576,
      newFollowerEntriesMax: 5_000,
      uncommittedBytesMax: 67_108_864,
      applyBytesMax: 4_194_304,
      readRoundsMax: 4,
      pendingReadsMax: 65_536,
      levels: { min: 1, max: 12 },
    });
  });
});

describe('a window', () => {
  it('needs positive message and byte limits', () => {
    expect(() => new Inflights(0, 1)).toThrow(InvariantError);
    expect(() => new Inflights(1, 0)).toThrow(InvariantError);
    expect(new Inflights(1, 1).full).toBe(false);
  });
});

describe('the limit on pending reads', () => {
  it('must be at least 1', () => {
    expect(() => new ReadForwards(0)).toThrow(InvariantError);
    expect(new ReadForwards(1).size).toBe(0);
  });
});

describe('a durability report', () => {
  it('may have sequence 0, but not a negative one', () => {
    const durability = new Durability(3);
    durability.report(0);
    expect(durability.durableIndex).toBe(3);
    expect(() => durability.report(-1)).toThrow(InvariantError);
  });
});

describe('a candidate', () => {
  it('processes the message that makes it follow the leader of its term', () => {
    const core = coreWith();
    while (core.role === 'follower') core.tick();
    drain(core);
    core.step({ kind: 'vote-reply', ...fromB, term: 1, preVote: true, granted: true });
    drain(core);
    expect([core.role, core.term]).toEqual(['candidate', 1]);
    core.step(appendFrom(1, emptyBase, entriesOf([1])));
    expect(drain(core)).toMatchObject([{ kind: 'append-reply', to: 'b', accepted: true, matchIndex: 1 }]);
    expect([core.role, core.leader, core.lastIndex]).toEqual(['follower', 'b', 1]);
  });
});

describe('a follower', () => {
  it('does not count a rejected ReadIndex request as dropped', () => {
    const core = coreWith();
    core.step({ ...heartbeat, ...fromB, term: 1 });
    drain(core);
    const before = core.status().dropped;
    core.step({ kind: 'read-index', ...fromC, term: 1, contexts: [contextOf('c', 1)] });
    expect(core.status().dropped).toEqual(before);
    expect(drain(core)).toMatchObject([{ kind: 'read-index-reply', to: 'c', index: 0 }]);
  });
});

describe('a member whose term rises', () => {
  it('still sends queued messages that are not waiting for the disk', () => {
    const core = coreWith();
    core.step({ ...heartbeat, ...fromB, term: 1 });
    drain(core);
    core.step({ ...heartbeat, ...fromB, term: 1 });
    core.step({ ...heartbeat, ...fromC, term: 2 });
    expect(drain(core)).toMatchObject([
      { kind: 'heartbeat-reply', to: 'b', term: 1 },
      { kind: 'heartbeat-reply', to: 'c', term: 2 },
    ]);
  });
});

describe('a leader', () => {
  it('answers all reads that a peer asked for together in one message', () => {
    const core = leaderOfFive();
    const contexts = [contextOf('b', 0), contextOf('b', 1), contextOf('b', 2)];
    core.step({ kind: 'read-index', ...fromB, term: 1, contexts });
    drain(core);
    for (const peer of [fromB, fromC]) core.step({ kind: 'heartbeat-reply', ...peer, term: 1, round: 1 });
    const responses = drain(core).filter(({ kind }) => kind === 'read-index-reply');
    expect(responses).toMatchObject([{ to: 'b', index: 1, contexts }]);
  });

  it('probes a follower immediately after message loss', () => {
    const core = servingLeader();
    core.propose(bytesOf('x'));
    expect(drain(core)).toMatchObject([{ kind: 'append', to: 'b', entries: [{ index: 2 }] }]);
    core.reportUnreachable('b');
    expect(drain(core)).toMatchObject([{ kind: 'append', to: 'b', prevIndex: 1, entries: [{ index: 2 }] }]);
  });

  it('fills the window of a follower at once, with appends within the size limit', () => {
    const core = servingLeader({ appendBytesMax: 1 });
    for (const text of ['x', 'y', 'z']) core.propose(bytesOf(text));
    const appends = core.ready().messages.filter((message) => message.kind === 'append' && message.to === 'b');
    expect(appends).toMatchObject([{ prevIndex: 1 }, { prevIndex: 2 }, { prevIndex: 3 }]);
  });

  it('passes the quorum check on append responses alone', () => {
    const core = servingLeader();
    for (let tick = 0; tick < 3 * raftDefaults.electionTicksMax; tick++) {
      core.tick();
      drain(core);
      core.step(ackFromB(1, 1));
    }
    expect(core.role).toBe('leader');
  });

  it('tolerates a restart of a non-member', () => {
    const core = servingLeader();
    const request = { kind: 'vote-request', ...fromB, term: 1, preVote: true, lastIndex: 0, lastTerm: 0 } as const;
    core.step({ ...request, from: 'x' });
    core.step({ ...request, from: 'x', fromBoot: 2 });
    expect(core.role).toBe('leader');
  });

  it('leaves a joint state as soon as its own disk write completes the commit', () => {
    const core = servingLeader({ voters: ['a', 'b'] });
    expect(core.proposeMembershipChange([remove('b')], { force: true })).toMatchObject({
      outcome: 'accepted',
      index: 2,
    });
    const { persist } = core.ready();
    core.step(ackFromB(1, 2));
    expect([core.status().commit, core.lastIndex]).toEqual([1, 2]);
    core.reportDurable(persist?.sequence ?? 0);
    expect([core.status().commit, core.lastIndex]).toEqual([2, 3]);
  });

  it('continues a leadership transfer while leaving a joint state', () => {
    const membership = membershipOf(['a', 'b', 'c'], { learners: [learnerOf('d')] });
    const net = new Network({ members: ['a', 'b', 'c', 'd'], membership });
    net.elect('a');
    net.run(4);
    net.isolate('c');
    net.change('a', [promote('d'), remove('b')]);
    expect(net.member('a').raft.transferLeadership('c')).toEqual({ accepted: true });
    net.settle();
    expect(net.member('a').raft.membership.outgoing).toEqual([]);
    expect([net.member('a').raft.status().transfer?.to, net.member('a').transfersEnded]).toEqual(['c', []]);
    net.heal();
    net.run(4);
    expect(net.leader?.id).toBe('c');
  });

  it('completes a transfer at the first message from the new leader', () => {
    const core = servingLeader();
    core.transferLeadership('b');
    core.step({ kind: 'vote-request', ...fromB, term: 2, preVote: false, lastIndex: 1, lastTerm: 1, transfer: true });
    drain(core);
    expect(core.status().transfer?.to).toBe('b');
    core.step({ ...heartbeat, ...fromB, term: 2 });
    expect([core.leader, core.status().transfer]).toEqual(['b', undefined]);
  });

  it('resumes after an installed snapshot, or from the start if it failed', () => {
    const { index, term, hash } = entriesOf([1, 1, 1, 1, 1])[4] ?? emptyBase;
    const base = { index, term, hash };
    const hardState = { term: 1, vote: '' };
    const core = coreWith([], { base, hardState, commit: 5, applied: 5 });
    makeLeader(core);
    drain(core);
    const rejection = { ...ackFromB(2, 0), accepted: false, rejectedIndex: 5, hintIndex: 0, hintTerm: 0 } as Message;
    core.step(rejection);
    drain(core);
    expect(core.status().peers[0]).toMatchObject({ id: 'b', state: 'snapshot' });
    core.reportSnapshot('b', { ok: true, index: 5 });
    expect(core.status().peers[0]).toMatchObject({ id: 'b', state: 'probe', match: 0, next: 6 });
  });
});

describe('the status', () => {
  it('counts pending reads on a follower too', () => {
    const core = coreWith();
    core.step({ ...heartbeat, ...fromB, term: 1 });
    core.readIndex(contextOf('a', 0));
    core.readIndex(contextOf('a', 1));
    expect(core.status().pendingReads).toBe(2);
  });
});

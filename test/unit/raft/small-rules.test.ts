import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { raftDefaults } from '../../../src/core/raft/config.ts';
import { Durability } from '../../../src/core/raft/durability.ts';
import { Inflights } from '../../../src/core/raft/inflights.ts';
import { ReadForwards } from '../../../src/core/raft/read-forwards.ts';
import type { Message, ReadContext } from '../../../src/core/raft/types.ts';
import { promote, remove } from './changes.ts';
import { learnerOf, membershipOf } from '../../kit/twins/memberships.ts';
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

// Rules that a small change of the core would break without any other test noticing: each of these was found by making
// that change.

const heartbeat = { kind: 'heartbeat', commit: 0, round: 0 } as const;
const contextOf = (member: string, counter: number): ReadContext => ({ member, boot: 1, counter });

describe('the defaults', () => {
  it('are those that are written beside them', () => {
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
      levels: { min: 1, max: 8 },
    });
  });
});

describe('a window', () => {
  it('has room for something on both counts', () => {
    expect(() => new Inflights(0, 1)).toThrow(InvariantError);
    expect(() => new Inflights(1, 0)).toThrow(InvariantError);
    expect(new Inflights(1, 1).full).toBe(false);
  });
});

describe('bounds of one', () => {
  it('are the least for reads that wait', () => {
    expect(() => new ReadForwards(0)).toThrow(InvariantError);
    expect(new ReadForwards(1).size).toBe(0);
  });
});

describe('a report of what is durable', () => {
  it('may cover nothing, and never less', () => {
    const durability = new Durability(3);
    durability.report(0);
    expect(durability.durableIndex).toBe(3);
    expect(() => durability.report(-1)).toThrow(InvariantError);
  });
});

describe('a candidate', () => {
  it('takes what the leader of its own term sends, and does not only follow it', () => {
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
  it('counts nothing as dropped where it refuses the reads of a peer', () => {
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
  it('still sends what it said before and what waits for no disk', () => {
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
    const answers = drain(core).filter(({ kind }) => kind === 'read-index-reply');
    expect(answers).toMatchObject([{ to: 'b', index: 1, contexts }]);
  });

  it('asks at once where a follower stands when messages to it were lost', () => {
    const core = servingLeader();
    core.propose(bytesOf('x'));
    expect(drain(core)).toMatchObject([{ kind: 'append', to: 'b', entries: [{ index: 2 }] }]);
    core.reportUnreachable('b');
    expect(drain(core)).toMatchObject([{ kind: 'append', to: 'b', prevIndex: 1, entries: [{ index: 2 }] }]);
  });

  it('sends a follower all that its window has room for at once, in appends of the size that is allowed', () => {
    const core = servingLeader({ appendBytesMax: 1 });
    for (const text of ['x', 'y', 'z']) core.propose(bytesOf(text));
    const appends = core.ready().messages.filter((message) => message.kind === 'append' && message.to === 'b');
    expect(appends).toMatchObject([{ prevIndex: 1 }, { prevIndex: 2 }, { prevIndex: 3 }]);
  });

  it('stays one for as long as a majority acknowledges entries, be it nothing else', () => {
    const core = servingLeader();
    for (let tick = 0; tick < 3 * raftDefaults.electionTicksMax; tick++) {
      core.tick();
      drain(core);
      core.step(ackFromB(1, 1));
    }
    expect(core.role).toBe('leader');
  });

  it('hears strangers that start again', () => {
    const core = servingLeader();
    const request = { kind: 'vote-request', ...fromB, term: 1, preVote: true, lastIndex: 0, lastTerm: 0 } as const;
    core.step({ ...request, from: 'x' });
    core.step({ ...request, from: 'x', fromBoot: 2 });
    expect(core.role).toBe('leader');
  });

  it('leaves a joint state as soon as its own disk is the last that it waited for', () => {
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

  it('goes on handing over while a joint state is left', () => {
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

  it('that has handed over knows it by the first word of the next one', () => {
    const core = servingLeader();
    core.transferLeadership('b');
    core.step({ kind: 'vote-request', ...fromB, term: 2, preVote: false, lastIndex: 1, lastTerm: 1, transfer: true });
    drain(core);
    expect(core.status().transfer?.to).toBe('b');
    core.step({ ...heartbeat, ...fromB, term: 2 });
    expect([core.leader, core.status().transfer]).toEqual(['b', undefined]);
  });

  it('goes on behind a snapshot that has arrived, and from the begin where it has not', () => {
    const { index, term, hash } = entriesOf([1, 1, 1, 1, 1])[4] ?? emptyBase;
    const base = { index, term, hash };
    const hardState = { term: 1, vote: '' };
    const core = coreWith([], { base, hardState, commit: 5, applied: 5 });
    makeLeader(core);
    drain(core);
    const refusal = { ...ackFromB(2, 0), accepted: false, rejectedIndex: 5, hintIndex: 0, hintTerm: 0 } as Message;
    core.step(refusal);
    drain(core);
    expect(core.status().peers[0]).toMatchObject({ id: 'b', state: 'snapshot' });
    core.reportSnapshot('b', { ok: true, index: 5 });
    expect(core.status().peers[0]).toMatchObject({ id: 'b', state: 'probe', match: 0, next: 6 });
  });
});

describe('the status', () => {
  it('counts the reads that wait here, whoever leads', () => {
    const core = coreWith();
    core.step({ ...heartbeat, ...fromB, term: 1 });
    core.readIndex(contextOf('a', 0));
    core.readIndex(contextOf('a', 1));
    expect(core.status().pendingReads).toBe(2);
  });
});

import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { learnerOf, membershipOf, recordOf } from '../../kit/fakes/memberships.ts';
import { bytesOf, Network } from './network.ts';
import { ackFromB, appendFrom, coreWith, drain, emptyBase, entriesOf, fromB, fromC, makeLeader } from './single.ts';

const preVote = { kind: 'vote-request', preVote: true, lastIndex: 9, lastTerm: 1 } as const;
const heartbeat = { kind: 'heartbeat', commit: 0, round: 0 } as const;

describe('pre-vote', () => {
  it('raises the term only on a rejection with a higher term', () => {
    const core = coreWith();
    core.step({ ...preVote, ...fromB, term: 8 });
    expect(drain(core)).toMatchObject([{ kind: 'vote-reply', granted: true, term: 8 }]);
    core.step({ kind: 'vote-reply', ...fromB, term: 8, preVote: true, granted: true });
    expect(core.status()).toMatchObject({ term: 0, vote: '', role: 'follower' });
    core.step({ kind: 'vote-reply', ...fromB, term: 8, preVote: true, granted: false });
    expect(core.term).toBe(8);
  });

  it('may be granted to several candidates in one term', () => {
    const core = coreWith();
    core.step({ ...preVote, ...fromB, term: 2 });
    core.step({ ...preVote, ...fromC, term: 2 });
    expect(drain(core)).toMatchObject([{ granted: true }, { granted: true }]);
  });

  it('is rejected, and a real vote request ignored, while the leader is alive', () => {
    const core = coreWith();
    core.step({ ...heartbeat, ...fromB, term: 1 });
    drain(core);
    for (let tick = 0; tick < 9; tick++) core.tick();
    core.step({ ...preVote, ...fromC, term: 2 });
    expect(drain(core)).toMatchObject([{ kind: 'vote-reply', to: 'c', granted: false, term: 1 }]);
    core.step({ ...preVote, ...fromC, preVote: false, term: 2 });
    expect(drain(core)).toEqual([]);
    expect(core.status()).toMatchObject({ term: 1, leader: 'b', dropped: { 'leader-alive': 2 } });
  });

  it('is granted once no leader was heard for the shortest timeout', () => {
    const core = coreWith([], {}, { electionTicksMax: 1000 });
    core.step({ ...heartbeat, ...fromB, term: 1 });
    drain(core);
    for (let tick = 0; tick < 10; tick++) core.tick();
    core.step({ ...preVote, ...fromC, term: 2 });
    expect(drain(core)).toMatchObject([{ granted: true, term: 2 }]);
  });

  it('ends at once when a majority rejects', () => {
    const core = coreWith();
    while (core.role === 'follower') core.tick();
    core.step({ kind: 'vote-reply', ...fromB, term: 0, preVote: true, granted: false });
    expect(core.role).toBe('pre-candidate');
    core.step({ kind: 'vote-reply', ...fromC, term: 0, preVote: true, granted: false });
    expect([core.role, core.term]).toEqual(['follower', 0]);
  });

  it('ignores grants for another term, and real votes', () => {
    const core = coreWith();
    while (core.role === 'follower') core.tick();
    core.step({ kind: 'vote-reply', ...fromB, term: 5, preVote: true, granted: true });
    core.step({ kind: 'vote-reply', ...fromC, term: 0, preVote: false, granted: true });
    expect([core.role, core.status().dropped.unexpected]).toEqual(['pre-candidate', 2]);
  });
});

describe('a member whose term went ahead', () => {
  it('rejoins: its heartbeat response deposes the leader once, and no committed entry is lost', () => {
    const net = new Network();
    net.elect('a');
    // c wins pre-votes and is cut off before anybody hears of its term.
    net.tick('b', 10);
    net.lose();
    net.campaign('c');
    net.settle((message) => message.kind === 'vote-request' && message.preVote && message.to === 'b');
    net.settle((message) => message.kind === 'vote-reply');
    net.lose();
    net.isolate('c');
    net.run(4);
    net.propose('a', 'x');
    net.settle();
    expect(net.member('c').raft.term).toBe(2);
    net.heal();
    net.run(60);
    expect(net.leader?.raft.status()).toMatchObject({ term: 3, ownTermCommitted: true });
    for (const member of net.members) expect(member.state).toEqual(['x']);
  });
});

describe('the quorum check', () => {
  it('makes a leader step down after the minimum election timeout without a majority', () => {
    const core = coreWith();
    makeLeader(core);
    drain(core);
    for (let tick = 0; tick < 5; tick++) core.tick();
    core.step({ kind: 'heartbeat-reply', ...fromB, term: 1, round: 0 });
    for (let tick = 0; tick < 9; tick++) core.tick();
    expect(core.role).toBe('leader');
    core.tick();
    expect([core.role, core.leader, core.term]).toEqual(['follower', '', 1]);
  });

  it('reports whether each peer was recently active', () => {
    const core = coreWith();
    makeLeader(core);
    for (let tick = 0; tick < 9; tick++) core.tick();
    core.step({ kind: 'heartbeat-reply', ...fromB, term: 1, round: 0 });
    core.tick();
    expect(core.status().peers).toMatchObject([
      { id: 'b', recentlyActive: true },
      { id: 'c', recentlyActive: false },
    ]);
  });

  it('elects a sole voter at its start, however slow its disk is', () => {
    const core = coreWith([], {}, { voters: ['a'] });
    const vote = core.ready().persist;
    for (let tick = 0; tick < 9; tick++) core.tick();
    expect([core.role, core.term]).toEqual(['candidate', 1]);
    core.reportDurable(must(vote, 'own vote').sequence);
    expect([core.role, core.term]).toEqual(['leader', 1]);
  });

  it.each([
    ['whose log may have lost its end', { mayVote: false }],
    [
      'that still shares the vote with others',
      { membership: membershipOf(['a'], { outgoing: ['a', 'b'].map(recordOf) }) },
    ],
    ['that learns from the sole voter', { membership: membershipOf(['b'], { learners: [learnerOf('a')] }) }],
  ])('does not elect a member at startup %s', (_which, initial) => {
    const core = coreWith([], initial, { voters: ['a'] });
    expect([core.role, core.term, core.ready().persist]).toEqual(['follower', 0, undefined]);
  });

  it('waits for the election timeout if there are several voters', () => {
    const core = coreWith();
    for (let tick = 0; tick < 9; tick++) core.tick();
    expect(core.role).toBe('follower');
  });

  it('lets a sole voter wait while it hears the leader that has just left', () => {
    const core = coreWith([], {}, { voters: ['a'] });
    core.step(appendFrom(1, emptyBase, []));
    for (let tick = 0; tick < 9; tick++) core.tick();
    expect([core.role, core.leader]).toEqual(['follower', 'b']);
  });

  it('never deposes a single voter', () => {
    const net = new Network({ members: ['a'] });
    net.run(100);
    expect(net.member('a').raft.status()).toMatchObject({ role: 'leader', term: 1 });
  });
});

describe('an ineligible member', () => {
  it('steps down and rejects proposals, but keeps its log and vote', () => {
    const core = coreWith();
    makeLeader(core);
    drain(core);
    core.setEligible(false);
    expect(core.status()).toMatchObject({ role: 'follower', leader: '', term: 1, vote: 'a', lastIndex: 1 });
    expect(core.propose(bytesOf('x'))).toEqual({ accepted: false, reason: 'ineligible' });
  });

  it('transfers leadership without an election timeout', () => {
    const net = new Network();
    net.elect('a');
    net.run(2);
    net.propose('a', 'x');
    net.member('a').raft.setEligible(false);
    net.settle();
    expect([net.leader?.id, net.member('b').raft.term]).toEqual(['b', 2]);
  });

  it('votes and follows, but does not campaign until it is eligible again', () => {
    const core = coreWith();
    core.setEligible(false);
    for (let tick = 0; tick < 100; tick++) core.tick();
    expect(core.role).toBe('follower');
    core.step({ kind: 'vote-request', ...fromB, term: 1, preVote: false, lastIndex: 0, lastTerm: 0 });
    core.step(appendFrom(1, emptyBase, entriesOf([1])));
    expect(drain(core)).toMatchObject([
      { kind: 'vote-reply', granted: true },
      { kind: 'append-reply', accepted: true },
    ]);
    core.setEligible(true);
    for (let tick = 0; tick < 20; tick++) core.tick();
    expect(core.role).toBe('pre-candidate');
  });

  it('leads if only it has the latest entries, until another member has them', () => {
    const net = new Network();
    net.elect('a');
    net.run(2);
    net.isolate('c');
    net.propose('a', 'x');
    net.run(4);
    net.crash('a');
    net.heal();
    net.member('b').raft.setEligible(false);
    net.run(200);
    expect(net.leader?.id).toBe('c');
    expect(net.member('c').raft.commit).toBeGreaterThanOrEqual(2);
    // It follows, and does not lead a second time.
    expect(net.member('b').raft.status()).toMatchObject({ role: 'follower', leader: 'c', eligible: false });
  });

  it('abandons its campaign', () => {
    const core = coreWith();
    while (core.role === 'follower') core.tick();
    core.setEligible(false);
    core.step({ kind: 'vote-reply', ...fromB, term: 1, preVote: true, granted: true });
    expect([core.role, core.term]).toEqual(['follower', 0]);
  });
});

describe('a follower', () => {
  it('caps the commit index of a heartbeat at the index verified with that leader', () => {
    const core = coreWith([1, 1, 1]);
    core.step({ ...heartbeat, ...fromB, term: 2, commit: 3 });
    expect(core.commit).toBe(0);
    core.step(appendFrom(2, { ...emptyBase, ...entriesOf([1, 1])[1] }, []));
    core.step({ ...heartbeat, ...fromB, term: 2, commit: 3 });
    expect(core.commit).toBe(2);
    // Another leader, another comparison.
    core.step({ ...heartbeat, ...fromC, term: 3, commit: 3 });
    expect(core.commit).toBe(2);
  });

  it('counts and ignores a second leader of the same term', () => {
    const core = coreWith();
    core.step({ ...heartbeat, ...fromB, term: 1 });
    core.step({ ...heartbeat, ...fromC, term: 1 });
    expect([core.leader, core.status().dropped['two-leaders']]).toEqual(['b', 1]);
  });
});

describe('a leader', () => {
  it('caps the commit index in a heartbeat at the match index of the follower', () => {
    const core = coreWith([1, 1, 1]);
    makeLeader(core);
    drain(core);
    core.step(ackFromB(2, 4));
    drain(core);
    expect(core.commit).toBe(4);
    core.tick();
    core.tick();
    expect(drain(core)).toMatchObject([
      { to: 'b', commit: 4 },
      { to: 'c', commit: 0 },
    ]);
  });

  it('goes back to a probe when told that messages were lost', () => {
    const net = new Network();
    net.elect('a');
    net.propose('a', 'x');
    net.lose((message) => message.to === 'c');
    net.member('a').raft.reportUnreachable('c');
    net.settle();
    expect(net.member('c').raft.lastIndex).toBe(2);
    net.member('a').raft.reportUnreachable('nobody');
  });

  it('asks its host once for a snapshot, and again only after a report', () => {
    const net = new Network();
    net.elect('a');
    net.isolate('c');
    net.propose('a', 'x');
    net.settle();
    net.member('a').compact(2);
    net.heal();
    net.run(20);
    expect(net.member('a').snapshotsWanted).toEqual(['c']);
    net.member('a').raft.reportSnapshot('c', { ok: false });
    net.run(4);
    expect(net.member('a').snapshotsWanted).toEqual(['c', 'c']);
    net.sendSnapshot('a', 'c', 2);
    net.run(4);
    expect(net.member('a').raft.status().peers).toMatchObject([{}, { id: 'c', state: 'replicate', match: 2 }]);
    // Too late: c does not need one any more.
    net.member('a').raft.reportSnapshot('c', { ok: true, index: 1 });
    expect(net.member('a').raft.status().peers).toMatchObject([{}, { id: 'c', state: 'replicate', match: 2 }]);
  });
});

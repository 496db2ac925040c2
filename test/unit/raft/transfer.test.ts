import { describe, expect, it } from 'vitest';
import { demote, inForce, remove } from './changes.ts';
import { learnerOf, membershipOf, recordOf } from '../../kit/fakes/memberships.ts';
import { Network } from './network.ts';
import { ackFromB, appendFrom, coreWith, drain, entriesOf, fromB, fromC, makeLeader, servingLeader } from './single.ts';

/** Leader a of voters a, b and c. */
function led(): Network {
  const net = new Network();
  net.elect('a');
  net.run(2);
  return net;
}

const ends = (net: Network, id: string): string[] =>
  net.member(id).transfersEnded.map(({ to, outcome }) => `${to} ${outcome}`);

describe('a leadership transfer', () => {
  it('elects the target in one exchange, without a tick', () => {
    const net = led();
    expect(net.member('a').raft.transferLeadership('b')).toEqual({ accepted: true });
    net.settle();
    expect([net.leader?.id, net.member('b').raft.term, net.member('a').raft.leader]).toEqual(['b', 2, 'b']);
    expect(ends(net, 'a')).toEqual(['b transferred']);
    expect(net.member('a').raft.status().transfer).toBeUndefined();
    net.propose('b', 'x');
    net.settle();
    expect(net.member('a').state).toEqual(['x']);
  });

  it('sends TimeoutNow at once if the target is up to date', () => {
    const net = led();
    net.member('a').raft.transferLeadership('b');
    net.collect();
    expect(net.wire).toMatchObject([{ kind: 'timeout-now', from: 'a', to: 'b', term: 1 }]);
    expect(net.member('a').raft.status().transfer).toEqual({ to: 'b', sinceTick: expect.any(Number) });
  });

  it('makes the target skip the pre-vote and flag its vote requests', () => {
    const net = led();
    net.member('a').raft.transferLeadership('b');
    net.deliverOne(({ kind }) => kind === 'timeout-now');
    const requests = net.wire.filter(({ kind }) => kind === 'vote-request');
    expect(requests).toMatchObject([
      { to: 'a', term: 2, preVote: false, transfer: true },
      { to: 'c', term: 2, preVote: false, transfer: true },
    ]);
  });

  it('lets a lagging target catch up first', () => {
    const net = led();
    net.isolate('b');
    for (const text of ['x', 'y', 'z']) net.propose('a', text);
    net.settle();
    net.member('a').raft.transferLeadership('b');
    net.settle();
    expect(net.leader?.id).toBe('a');
    net.heal();
    net.run(4);
    expect([net.leader?.id, net.member('b').state]).toEqual(['b', ['x', 'y', 'z']]);
    expect(ends(net, 'a')).toEqual(['b transferred']);
  });

  it('sends TimeoutNow right after the entries in flight', () => {
    const net = led();
    net.propose('a', 'x');
    net.member('a').raft.transferLeadership('b');
    net.collect();
    const toB = net.wire.filter(({ to }) => to === 'b');
    expect(toB).toMatchObject([{ kind: 'append' }, { kind: 'timeout-now', index: 2 }]);
    net.settle();
    expect([net.leader?.id, net.member('c').state]).toEqual(['b', ['x']]);
  });

  it('resends TimeoutNow with each heartbeat', () => {
    const net = led();
    net.member('a').raft.transferLeadership('b');
    expect(net.lose(({ kind }) => kind === 'timeout-now')).toBe(1);
    net.run(2);
    expect(net.leader?.id).toBe('b');
  });

  it('rejects commands and changes meanwhile', () => {
    const net = led();
    net.isolate('b');
    net.member('a').raft.transferLeadership('b');
    expect(net.propose('a', 'x')).toEqual({ accepted: false, reason: 'transferring' });
    expect(net.change('a', [remove('c')])).toEqual({ outcome: 'refused', reason: 'transferring', ids: [] });
  });

  it('continues confirming reads meanwhile', () => {
    const net = led();
    net.isolate('b');
    net.member('a').raft.transferLeadership('b');
    const context = net.member('a').read();
    net.checkers.readAsked(context);
    net.settle();
    expect(net.member('a').confirmed).toEqual([{ context, index: 1 }]);
  });

  it('times out after one election timeout, and commands are accepted again', () => {
    const net = led();
    net.isolate('b');
    net.member('a').raft.transferLeadership('b');
    net.run(9);
    expect(net.propose('a', 'x')).toMatchObject({ accepted: false });
    net.run(1);
    expect(ends(net, 'a')).toEqual(['b timed-out']);
    expect(net.propose('a', 'x')).toMatchObject({ accepted: true });
    net.settle();
    expect([net.leader?.id, net.member('c').state]).toEqual(['a', ['x']]);
  });

  it('ignores a repeated request for the same target', () => {
    const net = led();
    net.isolate('b');
    net.member('a').raft.transferLeadership('b');
    net.run(5);
    expect(net.member('a').raft.transferLeadership('b')).toEqual({ accepted: true });
    net.run(5);
    // The timeout counts from the first request.
    expect(ends(net, 'a')).toEqual(['b timed-out']);
  });

  it('is superseded by a request for another target', () => {
    const net = led();
    net.isolate('b');
    net.member('a').raft.transferLeadership('b');
    net.run(5);
    expect(net.member('a').raft.transferLeadership('c')).toEqual({ accepted: true });
    net.settle();
    expect(net.leader?.id).toBe('c');
    expect(ends(net, 'a')).toEqual(['b replaced', 'c transferred']);
  });

  it.each([
    ['who does not lead', 'b', 'a', 'not-leader'],
    ['to itself', 'a', 'a', 'is-leader'],
    ['to a stranger', 'a', 'z', 'not-voter'],
  ] as const)('is rejected: %s', (_what, from, to, reason) => {
    expect(led().member(from).raft.transferLeadership(to)).toEqual({ accepted: false, reason });
  });

  it('is rejected for a learner or an outgoing voter', () => {
    const learner = coreWith([], { membership: membershipOf(['a', 'b', 'c'], { learners: [learnerOf('d')] }) });
    makeLeader(learner);
    expect(learner.transferLeadership('d')).toEqual({ accepted: false, reason: 'not-voter' });
    const joint = coreWith([], { membership: membershipOf(['a', 'b'], { outgoing: ['a', 'b', 'c'].map(recordOf) }) });
    makeLeader(joint);
    expect(joint.transferLeadership('c')).toEqual({ accepted: false, reason: 'not-voter' });
    expect(joint.transferLeadership('b')).toEqual({ accepted: true });
  });

  it('ends when another is elected meanwhile', () => {
    const net = led();
    net.isolate('b');
    net.member('a').raft.transferLeadership('b');
    net.isolate('a');
    net.run(9);
    net.heal();
    net.isolate('a');
    net.elect('c');
    net.heal();
    net.run(2);
    expect(net.member('a').raft.leader).toBe('c');
    expect(ends(net, 'a').length).toBe(1);
    expect(ends(net, 'a')[0]).toMatch(/^b (timed-out|other-leader)$/);
  });

  it('reports other-leader if a third member is elected', () => {
    const core = coreWith();
    makeLeader(core);
    drain(core);
    core.transferLeadership('b');
    core.step({ kind: 'heartbeat', ...fromC, term: 2, commit: 0, round: 0 });
    expect(core.ready().transfersEnded).toEqual([{ to: 'b', outcome: 'other-leader' }]);
  });

  it('reports other-leader if this member is re-elected', () => {
    const core = coreWith();
    makeLeader(core);
    drain(core);
    core.transferLeadership('b');
    // The other tries and fails.
    core.step({ kind: 'vote-request', ...fromB, term: 2, preVote: false, lastIndex: 1, lastTerm: 1, transfer: true });
    drain(core);
    expect(core.status()).toMatchObject({ role: 'follower', transfer: { to: 'b' } });
    core.setEligible(true);
    for (let tick = 0; tick < 9; tick++) core.tick();
    expect(core.status().transfer).toBeDefined();
    core.tick();
    expect(core.ready().transfersEnded).toEqual([{ to: 'b', outcome: 'timed-out' }]);
  });

  it('is rejected if a change in progress demotes the target', () => {
    const net = led();
    net.isolate('c');
    net.change('a', [demote('c')]);
    // c is a voter of the old half, and not of the new one.
    expect(net.member('a').raft.transferLeadership('c')).toMatchObject({ reason: 'not-voter' });
    net.settle();
    expect(inForce(net, 'a')).toBe('a b + c');
  });

  it('waits until the target has synced its log', () => {
    const net = led();
    net.member('b').writesAtOnce = false;
    net.propose('a', 'x');
    net.settle();
    net.member('a').raft.transferLeadership('b');
    net.settle();
    expect(net.leader?.id).toBe('a');
    net.member('b').writesAtOnce = true;
    net.member('b').write();
    net.settle();
    expect(net.leader?.id).toBe('b');
  });

  it('times out if the target is ineligible', () => {
    const net = led();
    net.member('b').raft.setEligible(false);
    net.member('a').raft.transferLeadership('b');
    net.run(10);
    expect([net.leader?.id, ends(net, 'a')]).toEqual(['a', ['b timed-out']]);
  });

  it('prefers another successor after a timeout', () => {
    const net = led();
    net.member('b').raft.setEligible(false);
    expect(net.member('a').raft.status().successor).toBe('b');
    net.member('a').raft.transferLeadership('b');
    net.run(10);
    expect(net.member('a').raft.status().successor).toBe('c');
    net.crash('c');
    net.run(10);
    expect(net.member('a').raft.status().successor).toBe('b');
    net.restart('c');
    net.run(100);
    // The penalty has expired.
    expect(net.member('a').raft.status().successor).toBe('b');
  });

  it('re-elects the old leader if a delayed TimeoutNow makes a stale target depose it', () => {
    const net = led();
    net.member('a').raft.transferLeadership('b');
    net.collect();
    const late = net.wire.find(({ kind }) => kind === 'timeout-now');
    if (late === undefined) throw new Error('b was told nothing');
    net.isolate('b');
    net.run(10);
    net.propose('a', 'x');
    net.settle();
    net.heal();
    net.hand(late);
    net.settle();
    expect([net.leader?.id, net.member('a').raft.term]).toEqual(['a', 3]);
    expect(net.member('c').state).toEqual(['x']);
  });

  it('keeps the leader if the target crashes', () => {
    const net = led();
    net.member('a').raft.transferLeadership('b');
    net.crash('b');
    net.run(12);
    expect([net.leader?.id, ends(net, 'a')]).toEqual(['a', ['b timed-out']]);
  });

  it('loses no committed entries when repeated', () => {
    const net = led();
    const order = ['b', 'c', 'a', 'c', 'b', 'a'];
    for (const to of order) {
      const { leader } = net;
      if (leader === undefined) throw new Error('no leader');
      leader.raft.propose(Buffer.from(to));
      expect(leader.raft.transferLeadership(to)).toEqual({ accepted: true });
      net.settle();
      expect(net.leader?.id).toBe(to);
    }
    net.run(2);
    for (const id of net.ids) expect(net.member(id).state).toEqual(order);
  });
});

describe('a vote for a leadership transfer', () => {
  const request = { kind: 'vote-request', ...fromC, term: 2, preVote: false, lastIndex: 1, lastTerm: 1 } as const;
  const heartbeat = { kind: 'heartbeat', ...fromB, term: 1, commit: 0, round: 0 } as const;

  it('is granted even though the leader is alive', () => {
    const core = coreWith([1]);
    core.step(heartbeat);
    drain(core);
    core.step(request);
    expect([core.term, core.status().dropped['leader-alive']]).toEqual([1, 1]);
    core.step({ ...request, transfer: true });
    expect(drain(core)).toMatchObject([{ kind: 'vote-reply', term: 2, granted: true }]);
  });

  it('is denied to a candidate whose log is behind', () => {
    const core = coreWith([1, 1]);
    core.step(heartbeat);
    drain(core);
    core.step({ ...request, transfer: true });
    expect(drain(core)).toMatchObject([{ kind: 'vote-reply', term: 2, granted: false }]);
  });

  it('is still limited to one per term', () => {
    const core = coreWith([1], { hardState: { term: 2, vote: 'b' } });
    core.step({ ...request, transfer: true });
    expect(drain(core)).toMatchObject([{ granted: false }]);
  });
});

describe('TimeoutNow', () => {
  it('is accepted only from the leader of the current term', () => {
    const core = coreWith([1], { hardState: { term: 3, vote: '' } });
    core.step({ kind: 'timeout-now', ...fromB, term: 2, index: 0 });
    expect([core.role, core.status().dropped['stale-term']]).toEqual(['follower', 1]);
    core.step({ kind: 'heartbeat', ...fromB, term: 3, commit: 0, round: 0 });
    core.step({ kind: 'timeout-now', ...fromC, term: 3, index: 0 });
    expect([core.role, core.status().dropped['two-leaders']]).toEqual(['follower', 1]);
    core.step({ kind: 'timeout-now', ...fromB, term: 3, index: 0 });
    expect([core.role, core.term]).toEqual(['candidate', 4]);
  });

  it('from a later term makes the target adopt that term first', () => {
    const core = coreWith([1]);
    core.step({ kind: 'timeout-now', ...fromB, term: 5, index: 0 });
    expect([core.role, core.term]).toEqual(['candidate', 6]);
  });

  it('cuts short a pre-vote in progress', () => {
    const core = coreWith([1]);
    while (core.role === 'follower') core.tick();
    expect(core.role).toBe('pre-candidate');
    core.step({ kind: 'timeout-now', ...fromB, term: 1, index: 0 });
    expect([core.role, core.term]).toEqual(['candidate', 2]);
  });

  it('is dropped by a leader', () => {
    const core = coreWith();
    makeLeader(core);
    core.step({ kind: 'timeout-now', ...fromB, term: 1, index: 0 });
    expect([core.role, core.status().dropped['two-leaders']]).toEqual(['leader', 1]);
  });

  it('is not sent to a target behind the commit index', () => {
    const core = servingLeader();
    core.propose(Buffer.from('x'));
    drain(core);
    core.step({ ...ackFromB(1, 2), ...fromC });
    core.transferLeadership('b');
    const sent = drain(core).map(({ kind }) => kind);
    expect([core.commit, sent.includes('timeout-now')]).toEqual([2, false]);
    core.step(ackFromB(1, 2));
    expect(drain(core).map(({ kind }) => kind)).toContain('timeout-now');
  });

  it('waits for the end of a joint state, whose commit appends another entry', () => {
    const core = coreWith([], { membership: membershipOf(['a', 'b', 'c'], { outgoing: ['a', 'b'].map(recordOf) }) });
    makeLeader(core);
    drain(core);
    core.transferLeadership('b');
    const word = (): unknown => drain(core).find(({ kind }) => kind === 'timeout-now');
    expect(word()).toBeUndefined();
    core.step(ackFromB(1, 1));
    // Both halves have the leader's first entry, so the final membership is appended.
    expect([word(), core.lastIndex]).toMatchObject([{ index: 2 }, 2]);
  });

  it('is resent once the target has acknowledged all entries', () => {
    const core = servingLeader();
    core.propose(Buffer.from('x'));
    core.transferLeadership('b');
    const words = (): unknown[] => drain(core).filter(({ kind }) => kind === 'timeout-now');
    expect([words().length, words().length]).toEqual([1, 0]);
    core.step(ackFromB(1, 2));
    expect([words().length, words().length]).toEqual([1, 0]);
  });

  it('waits for the entries that were sent before it', () => {
    const core = coreWith([1]);
    const one = { index: 1, term: 1, hash: entriesOf([1])[0]?.hash ?? '' };
    const word = { kind: 'timeout-now', ...fromB, term: 1, index: 2 } as const;
    core.step(word);
    expect(core.role).toBe('follower');
    core.step(appendFrom(1, one, entriesOf([1], one)));
    core.step(word);
    expect([core.role, core.lastIndex]).toEqual(['candidate', 2]);
  });
});

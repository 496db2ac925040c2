import { describe, expect, it } from 'vitest';
import { abandonedCandidaciesMax, yieldTicks, yieldsMax } from '../../../src/core/raft/elections.ts';
import { learnerOf, membershipOf } from '../../kit/fakes/memberships.ts';
import { Network } from './network.ts';
import { appendFrom, coreWith, drain, emptyBase, entriesOf, fromB, fromC, makeLeader } from './single.ts';

/** Voters a, b and c, who have all just heard from leader a. */
function led(): Network {
  const net = new Network();
  net.elect('a');
  net.run(2);
  return net;
}

const heartbeat = { kind: 'heartbeat', ...fromB, term: 1, commit: 0, round: 0 } as const;
const preVote = { kind: 'vote-request', ...fromC, term: 2, preVote: true, lastIndex: 1, lastTerm: 1 } as const;

/** Member a, which has just heard leader b in term 1. */
function follower() {
  const core = coreWith([1]);
  core.step(heartbeat);
  drain(core);
  return core;
}

describe('a suspected leader', () => {
  it('is replaced without a tick once two of three suspect it', () => {
    const net = led();
    net.crash('a');
    expect(net.member('c').raft.suspectLeader(false)).toBe(true);
    expect(net.member('b').raft.suspectLeader()).toBe(true);
    net.settle();
    expect([net.leader?.id, net.member('b').raft.term]).toEqual(['b', 2]);
  });

  it('stays while only one member suspects it: the others reject the pre-vote', () => {
    const net = led();
    net.member('b').raft.suspectLeader();
    net.settle();
    expect([net.leader?.id, net.member('b').raft.term, net.member('c').raft.leader]).toEqual(['a', 1, 'a']);
  });

  it('is forgotten; term and vote stay', () => {
    const core = follower();
    const before = core.status();
    core.suspectLeader();
    expect(core.status()).toMatchObject({ term: 1, vote: before.vote, leader: '', role: 'pre-candidate' });
    expect(drain(core)).toMatchObject([
      { kind: 'vote-request', to: 'b', term: 2, preVote: true },
      { kind: 'vote-request', to: 'c', term: 2, preVote: true },
    ]);
  });

  it('no longer stops this member from granting pre-votes', () => {
    const core = follower();
    core.suspectLeader(false);
    core.step(preVote);
    expect(drain(core)).toMatchObject([{ kind: 'vote-reply', granted: true }]);
    expect(core.role).toBe('follower');
  });

  it('makes this member grant a pre-vote that it just rejected', () => {
    const core = follower();
    core.step(preVote);
    expect(drain(core)).toMatchObject([{ kind: 'vote-reply', granted: false }]);
    core.suspectLeader(false);
    expect(drain(core)).toMatchObject([{ kind: 'vote-reply', to: 'c', term: 2, preVote: true, granted: true }]);
  });

  it('does not revive a pre-vote rejected long ago or in an earlier term', () => {
    const core = follower();
    core.step(preVote);
    for (let tick = 0; tick < 3; tick++) core.tick();
    drain(core);
    core.suspectLeader(false);
    expect(drain(core)).toEqual([]);
    const later = follower();
    later.step(preVote);
    later.step({ ...heartbeat, term: 2 });
    drain(later);
    later.suspectLeader(false);
    expect(drain(later)).toEqual([]);
  });

  it('keeps this member a pre-candidate after initial rejections in a cluster of five', () => {
    const core = coreWith([1], {}, { voters: ['a', 'b', 'c', 'd', 'e'] });
    core.step(heartbeat);
    drain(core);
    core.suspectLeader();
    drain(core);
    const replyOf = (from: string) => ({ kind: 'vote-reply', ...fromB, from, preVote: true }) as const;
    for (const from of ['c', 'd', 'e']) core.step({ ...replyOf(from), term: 1, granted: false });
    expect(core.role).toBe('pre-candidate');
    for (const from of ['c', 'd']) core.step({ ...replyOf(from), term: 2, granted: true });
    expect(core.role).toBe('candidate');
  });

  it('lets a rejected pre-vote be granted later, but not a rejected vote', () => {
    const core = follower();
    core.suspectLeader();
    drain(core);
    const reply = { kind: 'vote-reply', ...fromC } as const;
    core.step({ ...reply, term: 1, preVote: true, granted: false });
    expect(core.role).toBe('pre-candidate');
    core.step({ ...reply, term: 2, preVote: true, granted: true });
    expect(core.role).toBe('candidate');
    drain(core);
    core.step({ ...reply, term: 2, preVote: false, granted: false });
    core.step({ ...reply, term: 2, preVote: false, granted: true });
    expect(core.role).toBe('candidate');
  });

  it.each([
    ['a heartbeat', heartbeat],
    ['entries', appendFrom(1, emptyBase, entriesOf([1]))],
    [
      'a snapshot',
      {
        kind: 'snapshot',
        ...fromB,
        term: 1,
        snapshot: { index: 5, term: 1, hash: '0123456789abcdef' },
        membership: membershipOf(['a', 'b', 'c']),
      } as const,
    ],
  ])('is trusted again after sending %s, which ends the campaign', (_what, word) => {
    const core = follower();
    core.suspectLeader();
    drain(core);
    core.step(word);
    expect([core.role, core.leader]).toEqual(['follower', 'b']);
    drain(core);
    expect(core.retrySuspicion()).toBe(false);
    core.step(preVote);
    expect(drain(core)).toMatchObject([{ granted: false }]);
  });

  it('is suspected only once per term', () => {
    const core = follower();
    expect(core.suspectLeader()).toBe(true);
    expect(core.suspectLeader()).toBe(false);
    core.step(heartbeat);
    expect([core.suspectLeader(), core.leader]).toEqual([false, 'b']);
    core.step({ ...heartbeat, term: 2 });
    expect(core.suspectLeader()).toBe(true);
  });

  it('stays suspected after a message from an earlier term', () => {
    const core = coreWith([1], { hardState: { term: 3, vote: '' } });
    core.step({ ...heartbeat, term: 3 });
    core.suspectLeader();
    core.step({ ...heartbeat, term: 2 });
    expect([core.role, core.leader]).toEqual(['pre-candidate', '']);
  });

  it('must be a known leader other than this member', () => {
    const leader = coreWith();
    makeLeader(leader);
    expect([leader.suspectLeader(), leader.retrySuspicion(), leader.role]).toEqual([false, false, 'leader']);
    const fresh = coreWith();
    expect([fresh.suspectLeader(), fresh.retrySuspicion(), fresh.role]).toEqual([false, false, 'follower']);
  });

  it('has its forwarded reads aborted', () => {
    const net = led();
    const context = net.member('b').read();
    net.checkers.readAsked(context);
    net.collect();
    net.lose();
    net.member('b').raft.suspectLeader();
    net.collect();
    expect(net.member('b').aborted).toEqual([context]);
  });
});

describe('an active suspicion', () => {
  it('retries, and wins once another member suspects the leader too', () => {
    const net = led();
    net.crash('a');
    net.member('b').raft.suspectLeader();
    net.settle();
    // c rejected the pre-vote, since its own evidence arrives later; a will never respond.
    expect(net.member('b').raft.role).toBe('pre-candidate');
    net.member('c').raft.suspectLeader(false);
    expect(net.leader).toBeUndefined();
    expect(net.member('b').raft.retrySuspicion()).toBe(true);
    net.settle();
    expect(net.leader?.id).toBe('b');
  });

  it('retries even while responses are outstanding', () => {
    const core = follower();
    core.suspectLeader();
    expect(drain(core)).toHaveLength(2);
    expect(core.retrySuspicion()).toBe(true);
    expect([core.role, drain(core).length]).toEqual(['pre-candidate', 2]);
  });

  it('survives its own candidacy, since the vote may be split', () => {
    const core = follower();
    core.suspectLeader();
    drain(core);
    core.step({ kind: 'vote-reply', ...fromC, term: 2, preVote: true, granted: true });
    expect([core.role, core.term]).toEqual(['candidate', 2]);
    drain(core);
    core.step({ kind: 'vote-reply', ...fromC, term: 2, preVote: false, granted: false });
    expect([core.retrySuspicion(), core.role, core.term]).toEqual([true, 'pre-candidate', 2]);
    expect(drain(core).every((message) => message.kind === 'vote-request' && message.term === 3)).toBe(true);
  });

  it('waits for late votes if none was rejected', () => {
    const core = follower();
    core.suspectLeader();
    drain(core);
    core.step({ kind: 'vote-reply', ...fromC, term: 2, preVote: true, granted: true });
    drain(core);
    for (let times = 0; times < 10; times++) expect(core.retrySuspicion()).toBe(true);
    expect([core.role, core.term, drain(core)]).toEqual(['candidate', 2, []]);
    core.step({ kind: 'vote-reply', ...fromC, term: 2, preVote: false, granted: true });
    expect(core.role).toBe('leader');
  });

  it(`abandons ${abandonedCandidaciesMax} candidacies, then falls back to election timeouts`, () => {
    const core = follower();
    core.suspectLeader();
    for (let times = 0; times <= abandonedCandidaciesMax; times++) {
      drain(core);
      core.step({ kind: 'vote-reply', ...fromC, term: core.term + 1, preVote: true, granted: true });
      drain(core);
      expect(core.role).toBe('candidate');
      core.step({ kind: 'vote-reply', ...fromC, term: core.term, preVote: false, granted: false });
      expect(core.retrySuspicion()).toBe(times < abandonedCandidaciesMax);
    }
    expect([core.role, core.retrySuspicion()]).toEqual(['candidate', false]);
    core.step({ kind: 'vote-reply', ...fromB, term: core.term, preVote: false, granted: true });
    expect(core.role).toBe('leader');
  });

  it('ends at the first message from a new leader', () => {
    const core = follower();
    core.suspectLeader();
    core.step({ kind: 'vote-reply', ...fromC, term: 2, preVote: true, granted: true });
    drain(core);
    core.step({ kind: 'heartbeat', ...fromC, term: 2, commit: 0, round: 0 });
    expect([core.role, core.leader, core.retrySuspicion()]).toEqual(['follower', 'c', false]);
  });

  it('ends with its term', () => {
    const core = follower();
    core.suspectLeader(false);
    core.step({ kind: 'heartbeat-reply', ...fromC, term: 4, round: 0 });
    expect([core.role, core.retrySuspicion()]).toEqual(['follower', false]);
  });

  it('ends once another member leads', () => {
    const net = led();
    net.crash('a');
    net.member('b').raft.suspectLeader(false);
    net.member('c').raft.suspectLeader();
    net.settle();
    expect([net.leader?.id, net.member('b').raft.retrySuspicion()]).toEqual(['c', false]);
  });

  it('lets the host delay the campaign by rank', () => {
    const core = follower();
    expect(core.suspectLeader(false)).toBe(true);
    expect([core.role, core.leader, drain(core)]).toEqual(['follower', '', []]);
    expect(core.retrySuspicion()).toBe(true);
    expect(core.role).toBe('pre-candidate');
  });

  it('does not affect the regular election timeout', () => {
    const core = follower();
    core.suspectLeader(false);
    for (let tick = 0; tick < 20; tick++) core.tick();
    expect(core.role).toBe('pre-candidate');
  });

  it('never makes an ineligible member or a learner campaign', () => {
    const ineligible = follower();
    ineligible.setEligible(false);
    expect([ineligible.suspectLeader(), ineligible.retrySuspicion(), ineligible.role]).toEqual([
      true,
      false,
      'follower',
    ]);
    const membership = membershipOf(['b', 'c'], { learners: [learnerOf('a')] });
    const learner = coreWith([1], { membership });
    learner.step(heartbeat);
    drain(learner);
    expect([learner.suspectLeader(), learner.leader, learner.role]).toEqual([true, '', 'follower']);
    // It grants pre-votes as the others do.
    learner.step(preVote);
    expect(drain(learner)).toMatchObject([{ granted: true }]);
  });

  it('does not survive a restart', () => {
    const net = led();
    net.member('b').raft.suspectLeader(false);
    net.restart('b');
    expect(net.member('b').raft.retrySuspicion()).toBe(false);
  });
});

describe('a leader that was suspected wrongly', () => {
  it('continues leading its term', () => {
    const net = led();
    net.member('b').raft.suspectLeader();
    net.run(30);
    expect([net.leader?.id, net.member('a').raft.term, net.member('b').raft.leader]).toEqual(['a', 1, 'a']);
  });

  it('is replaced if both followers suspect it, without losing committed entries', () => {
    const net = led();
    net.propose('a', 'x');
    net.settle();
    net.isolate('a');
    net.propose('a', 'lost');
    net.member('c').raft.suspectLeader(false);
    net.member('b').raft.suspectLeader();
    net.settle();
    net.propose('b', 'y');
    net.settle();
    net.heal();
    net.run(4);
    expect(net.member('a').state).toEqual(['x', 'y']);
  });
});

describe('two members that detect a dead leader simultaneously', () => {
  /** b and c request each other's vote before either gets a response. */
  function crossing(net: Network): void {
    net.crash('a');
    net.member('b').raft.suspectLeader();
    net.member('c').raft.suspectLeader();
    net.settle(({ kind }) => kind === 'vote-request');
  }

  it('do not split the vote: the greater id yields', () => {
    const net = led();
    crossing(net);
    expect([net.member('b').raft.role, net.member('c').raft.role]).toEqual(['pre-candidate', 'follower']);
    net.settle();
    expect([net.leader?.id, net.member('b').raft.term]).toEqual(['b', 2]);
  });

  it('let the one with the longer log lead', () => {
    const net = led();
    net.cut('a', 'b');
    net.propose('a', 'x');
    net.settle();
    crossing(net);
    net.settle();
    expect([net.leader?.id, net.member('c').raft.term]).toEqual(['c', 2]);
  });

  it('wait for the real vote request after granting a pre-vote', () => {
    const core = follower();
    core.suspectLeader(false);
    core.step(preVote);
    drain(core);
    expect([core.retrySuspicion(), core.role]).toEqual([true, 'follower']);
    for (let tick = 0; tick < yieldTicks; tick++) core.tick();
    expect([core.retrySuspicion(), core.role]).toEqual([true, 'pre-candidate']);
  });

  it('yield only a few times per term, so a hopeless candidate cannot block the election', () => {
    const core = follower();
    core.suspectLeader();
    for (let time = 0; time < yieldsMax; time++) {
      core.step({ ...preVote, lastIndex: 9 });
      expect(core.role).toBe('follower');
      for (let tick = 0; tick < yieldTicks; tick++) core.tick();
      core.retrySuspicion();
    }
    core.step({ ...preVote, lastIndex: 9 });
    expect([drain(core).at(-1), core.role]).toMatchObject([{ to: preVote.from, granted: true }, 'pre-candidate']);
  });

  it('eventually campaign even under constant pre-vote requests', () => {
    const core = follower();
    core.suspectLeader(false);
    let ticks = 0;
    for (; core.role === 'follower' && ticks < 9; ticks++) {
      core.step(preVote);
      core.retrySuspicion();
      core.tick();
    }
    expect([core.role, ticks]).toEqual(['pre-candidate', yieldsMax + yieldTicks]);
  });

  it('do not yield to a non-voter', () => {
    const core = follower();
    core.suspectLeader();
    core.step({ ...preVote, from: 'A', lastIndex: 9 });
    expect([drain(core).at(-1), core.role]).toMatchObject([{ to: 'A', granted: true }, 'pre-candidate']);
  });
});

import { describe, expect, it } from 'vitest';
import { bytesOf, Network } from './network.ts';
import { ackFromB, appendFrom, coreWith, drain, emptyBase, entriesOf, fromB, fromC, makeLeader } from './single.ts';

const heartbeat = { kind: 'heartbeat', commit: 0, round: 0 } as const;

describe('boots', () => {
  it('drops messages from an earlier boot of the sender', () => {
    const core = coreWith();
    core.step({ ...heartbeat, ...fromB, fromBoot: 3, term: 1 });
    core.step({ ...heartbeat, ...fromB, fromBoot: 2, term: 9 });
    expect(core.term).toBe(1);
    expect(core.status().dropped['old-boot']).toBe(1);
    expect(core.status().peerBoots).toEqual({ b: 3, c: 0 });
  });

  it('accepts requests for its boot or boot 0, and responds to an earlier one only with its current boot', () => {
    const core = coreWith([], {}, { boot: 5 });
    const append = appendFrom(1, emptyBase, entriesOf([1]));
    core.step({ ...append, toBoot: 4, fromBoot: 2 });
    expect(core.status()).toMatchObject({ lastIndex: 0, term: 0, dropped: { 'other-boot': 1 }, peerBoots: { b: 2 } });
    expect(drain(core)).toMatchObject([
      { kind: 'heartbeat-reply', to: 'b', fromBoot: 5, toBoot: 2, term: 0, round: 0 },
    ]);
    core.step({ ...append, toBoot: 0, fromBoot: 2 });
    expect(core.lastIndex).toBe(1);
    core.step({ ...append, toBoot: 5, fromBoot: 2 });
    expect(core.status().dropped['other-boot']).toBe(1);
  });

  it('drops responses addressed to another boot or to boot 0', () => {
    for (const toBoot of [0, 4, 6]) {
      const core = coreWith([], {}, { boot: 5 });
      core.step({ kind: 'heartbeat-reply', ...fromB, toBoot, term: 9, round: 0 });
      expect(core.status()).toMatchObject({ term: 0, dropped: { 'other-boot': 1 } });
      expect(drain(core)).toEqual([]);
    }
  });

  it('counts acknowledgements only from the current boot of a peer', () => {
    const core = coreWith();
    makeLeader(core);
    drain(core);
    core.step(ackFromB(1, 1));
    expect(core.status().peers).toMatchObject([{ id: 'b', match: 1, state: 'replicate' }, {}]);
    // After a restart b may have lost the entry, even though its disk reported it durable.
    core.step({ kind: 'heartbeat-reply', ...fromB, fromBoot: 2, term: 1, round: 0 });
    expect(core.status().peers).toMatchObject([{ id: 'b', match: 0, state: 'probe' }, {}]);
    core.step(ackFromB(1, 1));
    expect(core.status().peers).toMatchObject([{ id: 'b', match: 0 }, {}]);
    core.step({ ...ackFromB(1, 1), fromBoot: 2 });
    expect(core.status().peers).toMatchObject([{ id: 'b', match: 1 }, {}]);
  });

  it('counts votes only from the current boot of a peer', () => {
    const core = coreWith([], {}, { voters: ['a', 'b', 'c', 'd', 'e'] });
    while (core.role === 'follower') core.tick();
    const vote = { kind: 'vote-reply', ...fromB, term: 1, granted: true } as const;
    core.step({ ...vote, preVote: true });
    core.step({ ...vote, from: 'c', preVote: true });
    drain(core);
    expect(core.role).toBe('candidate');
    core.step({ ...vote, preVote: false });
    // b has restarted, in a term that is not higher.
    core.step({ kind: 'heartbeat-reply', ...fromB, fromBoot: 2, term: 0, round: 0 });
    core.step({ ...vote, from: 'c', preVote: false });
    expect(core.role).toBe('candidate');
    core.step({ ...vote, from: 'd', preVote: false });
    expect(core.role).toBe('leader');
  });

  it('counts read round responses only from the current boot of a peer', () => {
    const core = coreWith([], {}, { voters: ['a', 'b', 'c', 'd', 'e'] });
    while (core.role === 'follower') core.tick();
    for (const preVote of [true, false]) {
      for (const from of ['b', 'c']) core.step({ kind: 'vote-reply', ...fromB, from, term: 1, preVote, granted: true });
      drain(core);
    }
    for (const from of ['b', 'c']) core.step({ ...ackFromB(1, 1), from });
    const context = { member: 'a', boot: 1, counter: 1 };
    core.readIndex(context);
    drain(core);
    core.step({ kind: 'heartbeat-reply', ...fromB, term: 1, round: 1 });
    core.step({ kind: 'heartbeat-reply', ...fromB, fromBoot: 2, term: 1, round: 0 });
    core.step({ kind: 'heartbeat-reply', ...fromC, term: 1, round: 1 });
    expect(core.ready().confirmedReads).toEqual([]);
    core.step({ kind: 'heartbeat-reply', ...fromB, fromBoot: 2, term: 1, round: 1 });
    expect(core.ready().confirmedReads).toEqual([{ context, index: 1 }]);
  });

  it('drops the pending reads of a restarted peer', () => {
    const core = coreWith();
    makeLeader(core);
    drain(core);
    core.step(ackFromB(1, 1));
    core.step({ kind: 'read-index', ...fromC, term: 1, contexts: [{ member: 'c', boot: 1, counter: 1 }] });
    drain(core);
    core.step({ kind: 'heartbeat-reply', ...fromC, fromBoot: 2, term: 1, round: 0 });
    expect(core.status().pendingReads).toBe(0);
    drain(core);
    core.step({ kind: 'heartbeat-reply', ...fromB, term: 1, round: 1 });
    expect(drain(core)).toEqual([]);
  });

  it('addresses its first request to the boot that the transport reported', () => {
    const core = coreWith([1]);
    core.step({ ...heartbeat, ...fromB, term: 1 });
    core.reportStart('c', 7);
    core.reportStart('c', 6);
    core.reportStart('c', 0);
    core.reportStart('stranger', 3);
    drain(core);
    core.suspectLeader();
    expect(drain(core)).toMatchObject([{ to: 'b' }, { kind: 'vote-request', to: 'c', toBoot: 7 }]);
    expect(core.status().peerBoots).toEqual({ b: 1, c: 7 });
  });

  it('resends an unanswered vote request when the voter connects', () => {
    const core = coreWith();
    core.suspectLeader();
    while (core.role === 'follower') core.tick();
    drain(core);
    core.reportStart('b', 2);
    const asked = { kind: 'vote-request', to: 'b', toBoot: 2, term: 1, preVote: true };
    expect(drain(core)).toMatchObject([asked]);
    core.step({ kind: 'vote-reply', ...fromB, fromBoot: 2, term: 0, preVote: true, granted: false });
    core.reportStart('b', 2);
    expect(drain(core)).toEqual([]);
    core.reportStart('b', 3);
    expect(drain(core)).toMatchObject([{ ...asked, toBoot: 3 }]);
  });

  it('forgets the leader when the transport reports that it restarted', () => {
    const core = coreWith();
    core.step({ ...heartbeat, ...fromB, term: 1 });
    core.reportStart('b', 1);
    expect(core.leader).toBe('b');
    core.reportStart('b', 2);
    expect(core.leader).toBe('');
  });

  it('forgets a restarted leader and aborts the reads forwarded to it', () => {
    const core = coreWith();
    core.step({ ...heartbeat, ...fromB, term: 1 });
    const context = { member: 'a', boot: 1, counter: 1 };
    core.readIndex(context);
    drain(core);
    core.step({ kind: 'vote-request', ...fromB, fromBoot: 2, term: 2, preVote: true, lastIndex: 0, lastTerm: 0 });
    const ready = core.ready();
    expect(core.leader).toBe('');
    expect(ready.abortedReads).toEqual([context]);
    expect(ready.messages).toMatchObject([{ kind: 'vote-reply', preVote: true, granted: true, toBoot: 2 }]);
  });

  it('brings a restarted follower back before its timeout, though the leader addresses its earlier boot', () => {
    const net = new Network();
    net.elect('a');
    net.crash('c');
    net.propose('a', 'x');
    net.settle();
    net.restart('c');
    net.run(4);
    expect(net.member('c').state).toEqual(['x']);
    expect(net.leader?.id).toBe('a');
    expect(net.member('c').raft.status().role).toBe('follower');
  });

  it('restarts a leader as a follower that keeps its persisted proposals', () => {
    const net = new Network();
    net.elect('a');
    net.member('a').writesAtOnce = false;
    net.member('a').raft.propose(bytesOf('written'));
    net.collect();
    net.lose();
    net.crash('a', 1);
    net.restart('a');
    expect(net.member('a').raft.entriesBetween(2, 3)).toHaveLength(1);
    net.member('a').writesAtOnce = true;
    net.run(60);
    expect(net.leader).toBeDefined();
    for (const member of net.members) expect(member.raft.lastIndex).toBe(net.member('a').raft.lastIndex);
  });
});

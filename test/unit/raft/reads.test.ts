import { describe, expect, it } from 'vitest';
import type { RaftCore } from '../../../src/core/raft/raft-core.ts';
import type { ReadContext } from '../../../src/core/raft/types.ts';
import { recordOf } from '../../kit/fakes/memberships.ts';
import { Network } from './network.ts';
import { ackFromB, coreWith, drain, fromB, fromC, leaderOfFive, makeLeader, servingLeader } from './single.ts';

const read = (counter: number, member = 'a', boot = 1): ReadContext => ({ member, boot, counter });
const heartbeat = { kind: 'heartbeat', commit: 0, round: 0 } as const;

/** A follower of b in term 1. */
function follower(config: Parameters<typeof coreWith>[2] = {}): RaftCore {
  const core = coreWith([], {}, config);
  core.step({ ...heartbeat, ...fromB, term: 1 });
  drain(core);
  return core;
}

describe('reads on a leader', () => {
  it('aborts local and forwarded reads beyond the limit', () => {
    const core = leaderOfFive({ pendingReadsMax: 2 });
    core.readIndex(read(1));
    core.step({ kind: 'read-index', ...fromB, term: 1, contexts: [read(1, 'b'), read(2, 'b')] });
    core.readIndex(read(2));
    const ready = core.ready();
    expect(ready.abortedReads).toEqual([read(2)]);
    expect(ready.messages.filter((message) => message.kind === 'read-index-reply')).toMatchObject([
      { to: 'b', index: 0, contexts: [read(2, 'b')] },
    ]);
    expect(core.status().pendingReads).toBe(2);
  });

  it('answers a duplicate of a pending request only once', () => {
    const core = leaderOfFive();
    const request = { kind: 'read-index', ...fromB, term: 1, contexts: [read(1, 'b')] } as const;
    core.step(request);
    core.step(request);
    drain(core);
    core.step({ kind: 'heartbeat-reply', ...fromB, term: 1, round: 1 });
    expect(drain(core)).toEqual([]);
    core.step({ kind: 'heartbeat-reply', ...fromC, term: 1, round: 1 });
    expect(drain(core)).toMatchObject([{ kind: 'read-index-reply', contexts: [read(1, 'b')], index: 1 }]);
  });

  it('confirms a piggybacked read with the next heartbeat', () => {
    const core = servingLeader({ heartbeatTicks: 2 });
    core.readIndex({ ...read(1), piggybacked: true });
    expect(drain(core)).toEqual([]);
    core.tick();
    expect(drain(core)).toEqual([]);
    core.tick();
    expect(drain(core)).toMatchObject([
      { kind: 'heartbeat', round: 1 },
      { kind: 'heartbeat', round: 1 },
    ]);
    core.step({ kind: 'heartbeat-reply', ...fromC, term: 1, round: 1 });
    expect(core.ready().confirmedReads).toHaveLength(1);
  });

  it('includes a piggybacked read from a peer in the next round', () => {
    const core = servingLeader();
    core.step({ kind: 'read-index', ...fromB, term: 1, contexts: [{ ...read(1, 'b'), piggybacked: true }] });
    expect(drain(core)).toEqual([]);
    core.readIndex(read(1));
    expect(drain(core)).toHaveLength(2);
    core.step({ kind: 'heartbeat-reply', ...fromC, term: 1, round: 1 });
    expect(drain(core)).toContainEqual(expect.objectContaining({ kind: 'read-index-reply', to: 'b', index: 1 }));
  });

  it('begins one round for all reads of a turn, and none without reads', () => {
    const core = servingLeader();
    for (let counter = 1; counter <= 100; counter++) core.readIndex(read(counter));
    expect(drain(core)).toHaveLength(2);
    expect(drain(core)).toEqual([]);
    core.step({ kind: 'heartbeat-reply', ...fromC, term: 1, round: 1 });
    expect(core.ready().confirmedReads).toHaveLength(100);
  });

  it('drops a response to a round that was never begun', () => {
    const core = servingLeader();
    core.step({ kind: 'heartbeat-reply', ...fromB, term: 1, round: 1 });
    expect(core.status().dropped.malformed).toBe(1);
    core.readIndex(read(1));
    expect(core.ready().confirmedReads).toEqual([]);
  });

  it('repeats the latest round in heartbeats, to recover from message loss', () => {
    const core = servingLeader();
    core.readIndex(read(1));
    drain(core);
    core.tick();
    core.tick();
    expect(drain(core)).toMatchObject([
      { kind: 'heartbeat', round: 1 },
      { kind: 'heartbeat', round: 1 },
    ]);
  });

  it('ignores responses to rounds from before a stall', () => {
    const core = servingLeader();
    core.readIndex(read(1));
    drain(core);
    core.restartRounds();
    core.step({ kind: 'heartbeat-reply', ...fromB, term: 1, round: 1 });
    expect(core.ready().confirmedReads).toEqual([]);
    core.step({ kind: 'heartbeat-reply', ...fromB, term: 1, round: 2 });
    expect(core.ready().confirmedReads).toEqual([{ context: read(1), index: 1 }]);
  });

  it('aborts all reads when it steps down, and notifies the peers that sent them', () => {
    const core = leaderOfFive();
    core.readIndex(read(1));
    core.step({ kind: 'read-index', ...fromB, term: 1, contexts: [read(1, 'b')] });
    drain(core);
    core.setEligible(false);
    const ready = core.ready();
    expect(ready.abortedReads).toEqual([read(1)]);
    expect(ready.messages).toMatchObject([
      { kind: 'timeout-now', to: 'b' },
      { kind: 'read-index-reply', to: 'b', index: 0, term: 1 },
    ]);
  });

  it('rejects a context of another member or boot from its own host', () => {
    const core = servingLeader();
    expect(() => core.readIndex(read(1, 'b'))).toThrow('read b/1/1');
    expect(() => core.readIndex(read(1, 'a', 2))).toThrow('read a/2/1');
    expect(() => core.readIndex(read(-1))).toThrow('counter');
  });
});

describe('a ReadIndex request from a peer', () => {
  const request = { kind: 'read-index', ...fromB, term: 1, contexts: [read(1, 'b')] } as const;

  it('is answered without a round if the peer and the leader are a quorum', () => {
    const core = servingLeader();
    core.step(request);
    expect(drain(core)).toMatchObject([{ kind: 'read-index-reply', to: 'b', index: 1, contexts: [read(1, 'b')] }]);
  });

  it('confirms no other read', () => {
    const core = servingLeader();
    core.readIndex(read(1));
    drain(core);
    core.step(request);
    expect(core.ready().confirmedReads).toEqual([]);
  });

  it('waits for a round until an entry of this term is committed', () => {
    const core = coreWith();
    makeLeader(core);
    drain(core);
    core.step(request);
    expect(drain(core)).toEqual([]);
    core.step(ackFromB(1, 1));
    expect(drain(core).filter(({ kind }) => kind === 'heartbeat')).toHaveLength(2);
  });

  it('waits for a round if it comes from a learner', () => {
    const core = servingLeader();
    core.proposeMembershipChange([{ kind: 'add-learner', member: recordOf('d'), autoPromote: false }], {
      force: false,
    });
    drain(core);
    core.step({ ...request, from: 'd', contexts: [read(1, 'd')] });
    expect(drain(core).filter(({ kind }) => kind === 'read-index-reply')).toEqual([]);
    core.step({ kind: 'heartbeat-reply', ...fromC, term: 1, round: 1 });
    expect(drain(core)).toContainEqual(expect.objectContaining({ kind: 'read-index-reply', to: 'd', index: 1 }));
  });
});

describe('a subsequent read round', () => {
  let counter = 0;
  /** Starts a round, and returns the peers that it is sent to. */
  function askedBy(core: RaftCore): string[] {
    core.readIndex(read(++counter));
    return drain(core).flatMap(({ kind, to }) => (kind === 'heartbeat' ? [to] : []));
  }
  function respond(core: RaftCore, round: number, ...peers: readonly string[]): void {
    for (const from of peers) core.step({ kind: 'heartbeat-reply', ...fromB, from, term: 1, round });
  }
  /** c has confirmed round 1, and b has answered later. */
  function afterOneRound(): RaftCore {
    const core = servingLeader({ heartbeatTicks: 2 });
    expect(askedBy(core)).toEqual(['b', 'c']);
    respond(core, 1, 'c', 'b');
    return core;
  }

  it('goes only to the peers that confirmed the last one', () => {
    expect(askedBy(afterOneRound())).toEqual(['c']);
    const five = leaderOfFive();
    askedBy(five);
    respond(five, 1, 'e', 'c', 'b');
    expect(askedBy(five)).toEqual(['c', 'e']);
  });

  it('goes to all peers while another round is in flight', () => {
    const core = afterOneRound();
    askedBy(core);
    expect(askedBy(core)).toEqual(['b', 'c']);
  });

  it('is confirmed by the next heartbeat if its peer is silent, and then another peer is asked', () => {
    const core = afterOneRound();
    core.tick();
    askedBy(core);
    core.tick();
    expect(drain(core)).toMatchObject([
      { kind: 'heartbeat', to: 'b', round: 2 },
      { kind: 'heartbeat', to: 'c', round: 2 },
    ]);
    respond(core, 2, 'b');
    expect(core.ready().confirmedReads).toHaveLength(1);
    expect(askedBy(core)).toEqual(['b']);
  });

  it('goes to all peers after a heartbeat, to find the quickest again', () => {
    const core = afterOneRound();
    core.tick();
    core.tick();
    drain(core);
    expect(askedBy(core)).toEqual(['b', 'c']);
  });

  it('goes to all peers after the quickest one has restarted', () => {
    const core = afterOneRound();
    core.reportStart('c', 2);
    expect(askedBy(core)).toEqual(['b', 'c']);
  });
});

describe('reads on a follower', () => {
  it('are sent to the leader together, and answered with an index', () => {
    const core = follower();
    core.readIndex(read(1));
    core.readIndex(read(2));
    core.readIndex(read(2));
    expect(drain(core)).toMatchObject([{ kind: 'read-index', to: 'b', contexts: [read(1), read(2)] }]);
    core.step({ kind: 'read-index-reply', ...fromB, term: 1, contexts: [read(1), read(7)], index: 4 });
    core.step({ kind: 'read-index-reply', ...fromB, term: 1, contexts: [read(1)], index: 9 });
    core.step({ kind: 'read-index-reply', ...fromB, term: 1, contexts: [read(2)], index: 0 });
    const ready = core.ready();
    expect(ready.confirmedReads).toEqual([{ context: read(1), index: 4 }]);
    expect(ready.abortedReads).toEqual([read(2)]);
  });

  it('are aborted at once if no leader is known', () => {
    const core = coreWith();
    core.readIndex(read(1));
    expect(core.ready().abortedReads).toEqual([read(1)]);
  });

  it('are aborted at once beyond the limit', () => {
    const core = follower({ pendingReadsMax: 1 });
    core.readIndex(read(1));
    core.readIndex(read(2));
    expect(core.ready().abortedReads).toEqual([read(2)]);
  });

  it.each([
    ['another leader in a later term', { ...heartbeat, ...fromC, term: 2 }],
    ['a later term', { kind: 'heartbeat-reply', ...fromC, term: 2, round: 0 }],
  ] as const)('are aborted on seeing %s', (_what, message) => {
    const core = follower();
    core.readIndex(read(1));
    drain(core);
    core.step(message);
    expect(core.ready().abortedReads).toEqual([read(1)]);
    core.step({ kind: 'read-index-reply', ...fromB, term: 1, contexts: [read(1)], index: 4 });
    expect(core.ready().confirmedReads).toEqual([]);
  });

  it('are aborted when it loses touch and campaigns', () => {
    const core = follower();
    core.readIndex(read(1));
    while (core.role === 'follower') core.tick();
    expect(core.ready().abortedReads).toEqual([read(1)]);
  });

  it('are confirmed only by the leader', () => {
    const core = follower();
    core.readIndex(read(1));
    drain(core);
    core.step({ kind: 'read-index-reply', ...fromC, term: 1, contexts: [read(1)], index: 4 });
    expect([core.ready().confirmedReads, core.status().dropped.unexpected]).toEqual([[], 1]);
  });

  it('are resent when the request may be lost', () => {
    const core = follower({ electionTicksMin: 10, electionTicksMax: 100 });
    core.readIndex(read(1));
    drain(core);
    core.reportUnreachable('c');
    expect(core.hasReady()).toBe(false);
    core.reportUnreachable('b');
    expect(drain(core)).toMatchObject([{ kind: 'read-index', contexts: [read(1)] }]);
    for (let tick = 0; tick < 9; tick++) core.tick();
    core.step({ ...heartbeat, ...fromB, term: 1 });
    expect(drain(core).map((message) => message.kind)).toEqual(['heartbeat-reply']);
    core.tick();
    expect(drain(core)).toMatchObject([{ kind: 'read-index', contexts: [read(1)] }]);
  });

  it('are rejected by a member that does not lead', () => {
    const core = follower();
    core.step({ kind: 'read-index', ...fromC, term: 1, contexts: [read(1, 'c')] });
    expect(drain(core)).toMatchObject([{ kind: 'read-index-reply', to: 'c', index: 0, contexts: [read(1, 'c')] }]);
  });

  it('see all earlier acknowledged writes, across leader changes', () => {
    const net = new Network();
    net.elect('a');
    net.propose('a', 'x');
    net.settle();
    net.elect('b');
    const context = net.member('c').read();
    net.checkers.readAsked(context);
    net.settle();
    expect(net.member('c').confirmed).toMatchObject([{ context, index: 3 }]);
  });
});

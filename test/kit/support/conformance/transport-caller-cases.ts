import { expect, it } from 'vitest';
import type { LocalIdentity } from '../../../../src/core/transport/types.ts';
import { type Bench, settle } from '../transport/bench.ts';
import { identityOf, type Member, peerOf } from '../transport/member.ts';

/** Transport tests for members that are missing from the local log, or have another address there. */
export function callerCases(bench: Bench): void {
  strangerCases(bench);
  movedCases(bench);
}

function strangerCases(bench: Bench): void {
  it('accepts an unknown member and responds at its advertised address', async () => {
    const [a, d] = [await bench.member('a'), await bench.member('d')];
    a.join([]);
    d.join([a], located(d));
    await bench.connected(a, d);
    expect([d.beat(a, 1), a.beat(d, 2), a.forward(d, 3)]).toEqual([true, true, true]);
    await bench.rig.until('both', () => a.rounds(d).length + d.rounds(a).length + d.forwardedIds(a).length === 3);
    expect([a.unreachable, d.unreachable, d.removed]).toEqual([[], [], []]);
  });

  it('turns an unknown member into a peer without resetting streams', async () => {
    const [a, d] = [await bench.member('a'), await bench.member('d')];
    a.join([]);
    d.join([a], located(d));
    await bench.connected(a, d);
    a.peers([]);
    expect(a.isConnected(d)).toBe(true);
    a.peers([peerOf(d)]);
    a.beat(d, 1);
    d.beat(a, 2);
    await bench.rig.until('both', () => a.rounds(d).length + d.rounds(a).length === 2);
    expect([a.connected, d.connected, a.unreachable, d.unreachable]).toEqual([['d'], ['a'], [], []]);
    a.peers([]);
    expect(a.isConnected(d)).toBe(false);
  });

  it('drops an unknown member that leaves, and notifies one that was removed', async () => {
    const [a, d] = [await bench.member('a'), await bench.member('d')];
    a.join([]);
    d.join([a], located(d));
    await bench.connected(a, d);
    a.peers([], ['d']);
    await bench.rig.until('d told', () => d.removed.length > 0);
    expect([a.transport.status(), a.unreachable, a.ended]).toEqual([[], [], []]);
    const e = await bench.member('e');
    e.join([a], located(e));
    await bench.connected(a, e);
    await bench.rig.kill(e.transport);
    await bench.rig.until('nobody', () => a.transport.status().length === 0);
    expect(a.ended).toEqual([{ peer: 'e', boot: 1 }]);
  });

  it('limits unknown members, and accepts another once one has left', async () => {
    const a = await bench.member('a', { limits: { callersMax: 2 } });
    a.join([]);
    const [d, e, f] = [await bench.member('d'), await bench.member('e'), await bench.member('f')];
    for (const caller of [d, e]) {
      caller.join([a], located(caller));
      await bench.connected(a, caller);
    }
    f.join([a], located(f));
    await bench.rig.until('f refused', () => f.reasons(a).some((reason) => reason.startsWith('unknown-member: ')));
    await bench.rig.kill(d.transport);
    await bench.connected(a, f);
    expect(a.transport.status().map(({ memberId }) => memberId)).toEqual(['e', 'f']);
  });
}

function movedCases(bench: Bench): void {
  it('finds a moved peer at its advertised address', async () => {
    const [a, b] = [await bench.member('a'), await bench.member('b')];
    a.transport.setIdentity(identityOf(a), [{ ...peerOf(b), address: bench.rig.address('nobody', 1) }]);
    b.join([a], located(b));
    await bench.connected(a, b);
    a.beat(b, 1);
    await bench.rig.until('a batch', () => b.rounds(a).length === 1);
    expect(a.transport.status()).toMatchObject([{ memberId: 'b', address: b.address }]);
    expect(await settle(bench, a.probe(b))).toBe('open');
  });

  it("keeps trying a peer's configured address, whatever the peer advertises", async () => {
    const [a, b] = [await bench.member('a'), await bench.member('b')];
    b.join([a], { peerAddress: bench.rig.address('nobody', 1) });
    a.join([b]);
    await bench.connected(a, b);
    await bench.rig.kill(b.transport);
    await bench.rig.until('a few attempts', () => a.reasons(b).length >= 2);
    const next = await bench.member('b', { boot: 2, port: b.port });
    next.join([a], { peerAddress: bench.rig.address('nobody', 1) });
    await bench.connected(a, next);
    expect(a.transport.status()).toMatchObject([{ memberId: 'b', address: b.address }]);
  });
}

/** An identity that advertises the member's address. */
function located(member: Member): Partial<LocalIdentity> {
  return { peerAddress: member.address };
}

import { expect, it } from 'vitest';
import type { PeerRejectionReason } from '../../../../src/core/transport/peer-rejection.ts';
import type { PeerAddress } from '../../../../src/core/transport/types.ts';
import { type Bench, settle } from '../transport/bench.ts';
import { identityOf, type Member, peerOf } from '../transport/member.ts';

/** Transport tests for peer changes at runtime. */
export function peersCases(bench: Bench, isCertified: boolean): void {
  comeCases(bench);
  goCases(bench);
  removedCases(bench);
  unbelievedCases(bench, isCertified);
  changeCases(bench);
  dialCases(bench);
  edgeCases(bench);
}

function refusedAs(member: Member, reason: PeerRejectionReason): number {
  return member.transport.rejections().get(reason) ?? 0;
}

/** Two members, where a knows b by the record that `wrong` returns. */
async function knowing(bench: Bench, wrong: (b: Member) => PeerAddress): Promise<[Member, Member]> {
  const [a, b] = [await bench.member('a'), await bench.member('b')];
  a.transport.setIdentity(identityOf(a), [wrong(b)]);
  b.join([a]);
  return [a, b];
}

function comeCases(bench: Bench): void {
  it('dials and accepts a new peer without disturbing the others', async () => {
    const [a, b] = await bench.pair();
    const c = await bench.member('c');
    c.join([a, b]);
    await bench.rig.until('c refused', () => c.reasons(a).length > 0 && c.reasons(b).length > 0);
    expect(c.reasons(a)).toEqual([expect.stringMatching(/^unknown-member: /)]);
    a.peers([peerOf(b), peerOf(c)]);
    b.peers([peerOf(a), peerOf(c)]);
    await bench.connected(a, c);
    await bench.connected(b, c);
    expect([a.beat(c, 1), c.beat(b, 2), b.beat(a, 3)]).toEqual([true, true, true]);
    await bench.rig.until('all of it', () => c.rounds(a).length + b.rounds(c).length + a.rounds(b).length === 3);
    expect(a.transport.status().map(({ memberId }) => memberId)).toEqual(['b', 'c']);
    expect([a.connected.sort(), a.unreachable, a.ended, c.removed]).toEqual([['b', 'c'], [], [], []]);
  });

  it('resets nothing when the same peers are set repeatedly', async () => {
    const [a, b] = await bench.pair();
    for (let round = 1; round <= 20; round += 1) {
      a.beat(b, round);
      a.peers([peerOf(b)]);
      b.peers([peerOf(a)], ['x', 'y']);
      await bench.rig.pass(1);
    }
    await bench.rig.until('all of it', () => b.rounds(a).length === 20);
    expect(b.rounds(a)).toEqual(Array.from({ length: 20 }, (_, at) => at + 1));
    expect([a.connected, a.unreachable, a.ended, b.unreachable, b.ended]).toEqual([['b'], [], [], [], []]);
  });
}

function goCases(bench: Bench): void {
  it('drops the streams and queue of a former peer, and reports no more events for it', async () => {
    const [a, b] = await bench.pair();
    a.beat(b, 1);
    await bench.rig.until('the first', () => b.rounds(a).length === 1);
    expect([a.beat(b, 2), a.forward(b, 3)]).toEqual([true, true]);
    b.beat(a, 9);
    a.peers([]);
    expect([a.beat(b, 4), a.transport.status()]).toEqual([false, []]);
    await bench.rig.until('b told', () => b.reasons(a).some((reason) => reason.startsWith('unknown-member: ')));
    await bench.rig.pass(100);
    expect([b.rounds(a), b.forwardedIds(a), a.rounds(b)]).toEqual([[1], [], []]);
    expect([a.unreachable, a.ended, b.removed, b.connected]).toEqual([[], [], [], ['a']]);
    // It may return if the membership change is rolled back.
    a.peers([peerOf(b)]);
    await bench.connected(a, b);
    a.beat(b, 5);
    await bench.rig.until('the next', () => b.rounds(a).length === 2);
    expect(b.rounds(a)).toEqual([1, 5]);
  });

  it('aborts an in-flight snapshot to a former peer', async () => {
    const onSnapshot = async (incoming: { readonly body: AsyncIterable<Uint8Array> }): Promise<number> => {
      for await (const part of incoming.body) expect(part.length).toBeGreaterThan(0);
      return 1;
    };
    const [a, b] = await bench.pair({}, { onSnapshot });
    let go: () => void = () => {};
    const held = new Promise<void>((resolve) => (go = resolve));
    const body = (async function* () {
      yield new Uint8Array(1_000);
      await held;
    })();
    const sent = settle(bench, a.transport.sendSnapshot('b', 7, { index: 4, term: 2, hash: '0123456789abcdef' }, body));
    const failed = sent.catch((error: unknown) => error);
    await bench.rig.pass(30);
    a.peers([]);
    expect(await failed).toMatchObject({
      code: 'UNAVAILABLE',
      message: expect.stringContaining('the receiver is no longer a peer'),
    });
    go();
    await bench.rig.until('b told', () => b.unreachable.length > 0);
    expect(a.unreachable).toEqual([]);
  });

  it('remembers the boot number of a peer that was temporarily dropped', async () => {
    const [a, b] = await bench.pair({}, { boot: 5 });
    a.peers([]);
    await bench.rig.kill(b.transport);
    const copy = await bench.member('b', { boot: 4, port: b.port });
    copy.join([a]);
    a.peers([peerOf(copy)]);
    await bench.rig.until('the copy told', () => copy.reasons(a).some((reason) => reason.startsWith('old-copy: ')));
    expect([a.transport.bootOf('b'), a.isConnected(copy)]).toEqual([5, false]);
  });
}

function removedCases(bench: Bench): void {
  it('notifies a removed member once, whichever peer reports it, and keeps rejecting it', async () => {
    const [a, b, c] = [await bench.member('a'), await bench.member('b'), await bench.member('c')];
    a.join([b, c]);
    b.join([a, c]);
    c.join([a, b]);
    await bench.connected(a, c);
    await bench.connected(b, c);
    a.peers([peerOf(b)], ['c']);
    b.peers([peerOf(a)], ['c']);
    await bench.rig.until('c told', () => c.removed.length > 0);
    const by = c.removed[0]?.by ?? '';
    const text = `member "c" was removed from cluster cluster for good, says member ${by}`;
    expect([['a', 'b'].includes(by), c.removed]).toEqual([true, [{ by, text }]]);
    await bench.rig.until('refused again', () => refusedAs(a, 'removed') > 2 && refusedAs(b, 'removed') > 2);
    expect([c.removed.length, c.reasons(a), c.reasons(b)]).toEqual([
      1,
      [`removed: ${text.replace(`member ${by}`, 'member a')}`],
      [`removed: ${text.replace(`member ${by}`, 'member b')}`],
    ]);
    expect([a.unreachable, a.ended, a.isConnected(b), b.isConnected(a)]).toEqual([[], [], true, true]);
  });

  it('notifies a member that was removed while down when it restarts', async () => {
    const [a, c] = [await bench.member('a'), await bench.member('c', { boot: 2 })];
    a.join([c]);
    c.join([a]);
    await bench.connected(a, c);
    await bench.rig.kill(c.transport);
    a.peers([], ['c']);
    const next = await bench.member('c', { boot: 3, port: c.port });
    next.join([a]);
    await bench.rig.until('told', () => next.removed.length > 0);
    expect(next.removed[0]?.by).toBe('a');
  });
}

function unbelievedCases(bench: Bench, isCertified: boolean): void {
  const odd: readonly (readonly [string, (a: Member) => Partial<PeerAddress>])[] = [
    ['has another directory than is recorded', () => ({ directoryId: 'other' })],
    ['has a directory that is not recorded', () => ({ directoryId: '' })],
    ['is another than was meant', () => ({ memberId: 'z' })],
  ];
  const possible = odd.filter(([name]) => name !== 'is another than was meant' || !isCertified);
  it.each(possible)('ignores a removal notice from a peer that %s', async (_name, change) => {
    const [a, c] = [await bench.member('a'), await bench.member('c')];
    a.transport.setIdentity(identityOf(a), []);
    a.peers([], ['c']);
    c.transport.setIdentity(identityOf(c), [{ ...peerOf(a), ...change(a) }]);
    await bench.rig.until('refused a few times', () => {
      return refusedAs(a, 'removed') + refusedAs(a, 'wrong-addressee') > 2;
    });
    expect([c.removed, c.unreachable.length]).toEqual([[], 1]);
  });

  it('gets no removal notice from another cluster', async () => {
    const [a, c] = [await bench.member('a'), await bench.member('c')];
    a.transport.setIdentity({ ...identityOf(a), clusterId: 'other' }, []);
    a.peers([], ['c']);
    c.join([a]);
    await bench.rig.until('refused', () => refusedAs(a, 'wrong-cluster') > 2);
    expect([c.removed, refusedAs(a, 'removed')]).toEqual([[], 0]);
  });
}

function changeCases(bench: Bench): void {
  it("dials a peer's new address at once, and reports lost messages", async () => {
    const [a, b] = await bench.pair();
    expect(a.beat(b, 1)).toBe(true);
    a.peers([{ ...peerOf(b), address: bench.rig.address('nobody', 1) }]);
    expect([a.beat(b, 2), a.isConnected(b), a.unreachable]).toEqual([false, false, []]);
    await bench.rig.until('told twice', () => a.unreachable.length === 2);
    expect(a.reasons(b)[0]).toBe('changed: the peer has another address or directory');
    expect([b.rounds(a), a.ended]).toEqual([[], []]);
    // Incoming messages still arrive.
    expect(b.beat(a, 3)).toBe(true);
    await bench.rig.until('what b says', () => a.rounds(b).length === 1);
    await bench.rig.pass(700);
    const startMs = bench.rig.clock.monotonicMs();
    a.peers([peerOf(b)]);
    await bench.connected(a, b);
    // Far below the backoff that it had reached.
    expect(bench.rig.clock.monotonicMs() - startMs).toBeLessThan(240);
    a.beat(b, 4);
    await bench.rig.until('a batch', () => b.rounds(a).length > 0);
    expect([b.rounds(a), a.unreachable.length]).toEqual([[4], 2]);
  });

  it('ends incoming streams that do not match the now known directory id', async () => {
    const [a, b] = await knowing(bench, (one) => ({ ...peerOf(one), directoryId: '' }));
    await bench.connected(a, b);
    // The directory id is now known and matches, so the incoming stream stays open.
    a.peers([peerOf(b)]);
    await bench.connected(a, b);
    expect([b.unreachable, b.connected]).toEqual([[], ['a']]);
    a.peers([{ ...peerOf(b), directoryId: 'other' }]);
    const foreign = (reason: string): boolean => reason.startsWith('wrong-directory: ');
    await bench.rig.until('both told', () => b.reasons(a).some(foreign) && a.reasons(b).some(foreign));
    b.beat(a, 1);
    expect([a.isConnected(b), b.isConnected(a), a.rounds(b)]).toEqual([false, false, []]);
  });
}

function dialCases(bench: Bench): void {
  it('abandons an in-flight dial to a peer that was dropped or has moved', async () => {
    const [a, b] = [await bench.member('a'), await bench.member('b')];
    b.join([a]);
    a.join([b]);
    a.peers([]);
    await bench.rig.pass(60);
    expect([a.connected, a.unreachable, a.transport.status()]).toEqual([[], [], []]);
    // Added, dropped and re-added in one turn; then changed twice during the dial.
    a.peers([peerOf(b)]);
    a.peers([]);
    a.peers([peerOf(b)]);
    a.peers([{ ...peerOf(b), address: bench.rig.address('nobody', 1) }]);
    a.peers([peerOf(b)]);
    await bench.connected(a, b);
    expect([a.connected, a.unreachable, a.ended]).toEqual([['b'], [], []]);
  });

  it('allows changing the peers from within a callback', async () => {
    const [a, b] = await bench.pair();
    a.onEnded = () => a.transport.setPeers([], ['b']);
    await bench.rig.kill(b.transport);
    await bench.rig.until('told', () => a.ended.length > 0);
    await bench.rig.pass(50);
    // Whichever stream ended first, nothing more is reported for a former peer.
    expect([a.ended.length, a.transport.status(), a.unreachable]).toEqual([1, [], []]);
  });
}

function edgeCases(bench: Bench): void {
  it('rejects an invalid peer list and keeps the current one', async () => {
    const [a, b] = await bench.pair();
    expect(() => a.peers([peerOf(a)])).toThrow('this member among its peers');
    expect(() => a.peers([peerOf(b), peerOf(b)])).toThrow('peer b named twice');
    expect(() => a.peers([peerOf(b)], ['b'])).toThrow('member b, which was removed, among the peers');
    const c = await bench.member('c');
    expect(() => c.peers([peerOf(a)])).toThrow('gate of a member whose peers change');
    expect(a.isConnected(b)).toBe(true);
  });

  it('ignores peer changes while stopping', async () => {
    const [a, b] = await bench.pair();
    const stopped = a.transport.stop(200);
    a.peers([]);
    await settle(bench, stopped);
    a.peers([peerOf(b)]);
    await bench.rig.pass(50);
    expect(a.isConnected(b)).toBe(false);
  });
}

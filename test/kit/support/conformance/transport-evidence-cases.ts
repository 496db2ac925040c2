import { expect, it } from 'vitest';
import type { ProbeResult } from '../../../../src/core/transport/types.ts';
import { type Bench, settle } from '../transport/bench.ts';
import { identityOf, type Member, peerOf } from '../transport/member.ts';

/** Transport tests for evidence that a peer is down. */
export function evidenceCases(bench: Bench): void {
  endedCases(bench);
  notEndedCases(bench);
  probeCases(bench);
  probeEdgeCases(bench);
}

function probe(bench: Bench, from: Member, to: Member): Promise<ProbeResult> {
  return settle(bench, from.probe(to));
}

function endedCases(bench: Bench): void {
  it('reports ended streams once each time a peer dies', async () => {
    // Count both socket closures as one event, even if this process reads them slowly.
    const [a, b] = await bench.pair({ limits: { sameEndMsMax: 10_000 } }, { boot: 8 });
    await bench.rig.kill(b.transport);
    await bench.rig.until('a told', () => a.ended.length > 0);
    expect(await probe(bench, a, b)).toBe('refused');
    await bench.rig.pass(150);
    expect(a.ended).toEqual([{ peer: 'b', boot: 8 }]);
    const next = await bench.member('b', { boot: 9, port: b.port });
    next.join([a]);
    await bench.connected(a, next);
    expect(await probe(bench, a, next)).toBe('open');
    await bench.rig.kill(next.transport);
    await bench.rig.until('a told again', () => a.ended.length > 1);
    await bench.rig.pass(150);
    expect(a.ended).toEqual([
      { peer: 'b', boot: 8 },
      { peer: 'b', boot: 9 },
    ]);
  });

  it('reports an ended stream in either direction alone', async () => {
    const [a, b] = [await bench.member('a', { boot: 3 }), await bench.member('b', { boot: 4 })];
    const nowhere = (peer: Member): ReturnType<typeof peerOf> => {
      return { ...peerOf(peer), address: bench.rig.address('nobody', 1) };
    };
    // Only a dials, so the only stream is from a to b.
    b.transport.setIdentity(identityOf(b), [nowhere(a)]);
    a.join([b]);
    await bench.rig.until('a connected', () => a.isConnected(b));
    await bench.rig.kill(a.transport);
    await bench.rig.until('b told', () => b.ended.length > 0);
    expect(b.ended).toEqual([{ peer: 'a', boot: 3 }]);
    const next = await bench.member('a', { boot: 4, port: a.port });
    next.join([b]);
    await bench.rig.until('connected again', () => next.isConnected(b));
    await bench.rig.kill(b.transport);
    await bench.rig.until('a told', () => next.ended.length > 0);
    expect(next.ended).toEqual([{ peer: 'b', boot: 4 }]);
  });

  it('reports a graceful shutdown, after which probes are refused', async () => {
    const [a, b] = await bench.pair({ limits: { sameEndMsMax: 10_000 } });
    const stopped = settle(bench, b.transport.stop(100));
    await bench.rig.until('a told', () => a.ended.length > 0);
    await stopped;
    expect(await probe(bench, a, b)).toBe('refused');
    await bench.rig.pass(150);
    expect([a.ended, b.ended]).toEqual([[{ peer: 'b', boot: 1 }], []]);
  });
}

function notEndedCases(bench: Bench): void {
  it('does not report failed connection attempts as ended streams', async () => {
    const [a, b] = [await bench.member('a'), await bench.member('b')];
    a.join([b]);
    await bench.rig.until('refused a few times', () => (b.transport.rejections().get('not-ready') ?? 0) > 2);
    expect(a.ended).toEqual([]);
  });

  it('does not report streams that this member ends itself', async () => {
    const [a, b] = await bench.pair();
    a.peers([]);
    await bench.rig.until('b told', () => b.ended.length > 0);
    expect(await probe(bench, b, a)).toBe('open');
    a.peers([peerOf(b)]);
    await bench.connected(a, b);
    a.peers([{ ...peerOf(b), address: bench.rig.address('nobody', 1) }]);
    await bench.rig.until('b told', () => b.ended.length > 1);
    await settle(bench, a.transport.stop(50));
    expect(a.ended).toEqual([]);
  });
}

function probeCases(bench: Bench): void {
  it('probes a live peer as open, even one that it may not talk to', async () => {
    const [a, b] = await bench.pair();
    expect(await probe(bench, a, b)).toBe('open');
    b.peers([], ['a']);
    expect(await probe(bench, a, b)).toBe('open');
    expect([b.transport.rejections().get('malformed'), b.transport.rejections().get('no-first-batch')]).toEqual([
      undefined,
      undefined,
    ]);
  });

  it('probes a closed port as refused', async () => {
    const [a] = await bench.pair();
    const absent = { memberId: 'c', address: bench.rig.address('nobody', 1), directoryId: '' };
    a.peers([absent]);
    expect(await settle(bench, a.transport.probe('c'))).toBe('refused');
  });

  it("probes the peer's current address", async () => {
    const [a, b] = await bench.pair();
    const before = a.probe(b);
    a.peers([{ ...peerOf(b), address: bench.rig.address('nobody', 1) }]);
    const after = a.probe(b);
    expect(await settle(bench, Promise.all([before, after]))).toEqual(['open', 'refused']);
  });
}

function probeEdgeCases(bench: Bench): void {
  it('probes as silent for an unknown peer or while stopping, and ends in-flight probes on stop', async () => {
    const [a, b] = await bench.pair();
    expect(await settle(bench, a.transport.probe('x'))).toBe('silent');
    const under = a.probe(b);
    const stopped = a.transport.stop(0);
    expect(await settle(bench, a.transport.probe('b'))).toBe('silent');
    expect(['silent', 'open']).toContain(await settle(bench, under));
    await settle(bench, stopped);
  });
}

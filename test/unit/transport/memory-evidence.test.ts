// Failure detection and redialing on virtual time: partitioned and frozen peers, stream breaks, and backoff.
import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import type { Packet } from '../../kit/fakes/memory-network.ts';
import { DisconnectDeduplicator } from '../../../src/core/transport/peer.ts';
import type { ProbeResult } from '../../../src/core/transport/types.ts';
import { Bench, settle } from '../../kit/support/transport/bench.ts';
import { identityOf, type Member, peerOf } from '../../kit/support/transport/member.ts';
import { type MemoryRig, memoryRig } from '../../kit/support/transport/rigs.ts';

type NetworkOptions = Parameters<typeof memoryRig>[0];

async function pair(options: NetworkOptions = {}): Promise<[MemoryRig, Member, Member, Bench]> {
  const rig = memoryRig(options);
  const bench = new Bench(() => rig);
  bench.open();
  const [a, b] = await bench.pair();
  return [rig, a, b, bench];
}

/** The result of a probe and the milliseconds that it took. */
async function timed(rig: MemoryRig, bench: Bench, probe: Promise<ProbeResult>): Promise<[ProbeResult, number]> {
  const startMs = rig.clock.monotonicMs();
  const result = await settle(bench, probe);
  return [result, rig.clock.monotonicMs() - startMs];
}

describe('a probe on the in-memory network', () => {
  it('takes one round trip', async () => {
    const [rig, a, b, bench] = await pair({ delayMs: ({ kind }) => (kind === 'probe' ? 20 : 0) });
    const [open, openMs] = await timed(rig, bench, a.probe(b));
    expect([open, openMs >= 40 && openMs < 60]).toEqual(['open', true]);
    await rig.kill(b.transport);
    const [refused, refusedMs] = await timed(rig, bench, a.probe(b));
    expect([refused, refusedMs >= 40 && refusedMs < 60]).toEqual(['refused', true]);
  });

  it.each([
    ['to', 'a', 'b'],
    ['from', 'b', 'a'],
  ])('is silent while the link %s the peer is cut, whether it lives or not', async (_name, from, to) => {
    const [rig, a, b, bench] = await pair();
    rig.network.cut(from, to);
    expect(await timed(rig, bench, a.probe(b))).toEqual(['silent', expect.closeTo(100, -1)]);
    await rig.kill(b.transport);
    expect((await timed(rig, bench, a.probe(b)))[0]).toBe('silent');
    rig.network.heal(from, to);
    // Late responses to earlier probes are ignored.
    await rig.pass(5);
    expect((await timed(rig, bench, a.probe(b)))[0]).toBe('refused');
  });

  it('is shared by concurrent callers', async () => {
    let probes = 0;
    const [rig, a, b, bench] = await pair({
      delayMs: ({ kind, from }) => {
        if (kind === 'probe' && from === 'a') probes += 1;
        return kind === 'probe' ? 10 : 0;
      },
    });
    const first = [a.probe(b), a.probe(b)];
    await rig.pass(5);
    expect(await settle(bench, Promise.all([...first, a.probe(b)]))).toEqual(['open', 'open', 'open']);
    expect(probes).toBe(1);
    expect(await settle(bench, a.probe(b))).toBe('open');
    expect(probes).toBe(2);
  });

  it('ends with the stop of the transport', async () => {
    const [rig, a, b, bench] = await pair();
    rig.network.cut('a', 'b');
    const probing = a.probe(b);
    await settle(bench, a.transport.stop(0));
    const [result, ms] = await timed(rig, bench, probing);
    expect([result, ms < 50]).toEqual(['silent', true]);
  });

  it('waits for probeMsMax and no longer', async () => {
    for (const [delayMs, expected] of [
      [48, 'open'],
      [60, 'silent'],
    ] as const) {
      const [, a, b, bench] = await pair({ delayMs: ({ kind }) => (kind === 'probe' ? delayMs : 0) });
      expect(await settle(bench, a.probe(b))).toBe(expected);
    }
  });
});

describe('the end of streams', () => {
  it('in both directions is reported once, and again after each reconnect', async () => {
    const [rig, a, b, bench] = await pair();
    for (let round = 1; round <= 3; round += 1) {
      rig.network.breakStreams('a', 'b');
      await rig.until('told', () => a.ended.length === round && b.ended.length === round);
      await bench.connected(a, b);
      await rig.pass(50);
      expect([a.ended.length, b.ended.length]).toEqual([round, round]);
    }
  });

  it('is reported when only keepalive detects it', async () => {
    const [rig, a, b, bench] = await pair({ halfOpenMs: 500 });
    rig.network.cut('b', 'a');
    await rig.pass(499);
    expect(a.ended).toEqual([]);
    await rig.until('told', () => a.ended.length > 0);
    expect((await timed(rig, bench, a.probe(b)))[0]).toBe('silent');
    await rig.pass(300);
    expect(a.ended).toEqual([{ peer: 'b', boot: 1 }]);
  });
});

describe('DisconnectDeduplicator', () => {
  it.each([
    ['at once', 0, [true, false]],
    ['within the bound', 100, [true, false]],
    ['after it: the second stream may have died with its peer', 101, [true, true]],
  ])('decides whether to report a second end %s', (_name, afterMs, told) => {
    const clock = new ManualClock();
    const ends = new DisconnectDeduplicator(clock, 100);
    const first = ends.ended(3, 3);
    clock.advance(afterMs);
    expect([first, ends.ended(3, 3)]).toEqual(told);
  });

  it('reports only ends of the current boot, once per opened stream', () => {
    const ends = new DisconnectDeduplicator(new ManualClock(), 100);
    expect([ends.ended(2, 3), ends.ended(3, 3), ends.ended(3, 3)]).toEqual([false, true, false]);
    ends.opened();
    expect([ends.ended(3, 3), ends.ended(4, 4), ends.ended(4, 4)]).toEqual([true, true, false]);
  });
});

describe('redialing', () => {
  /** Records the times at which a dialed b, in ms. */
  function dials(): { readonly atMs: number[]; note: (rig: MemoryRig) => (packet: Packet) => number } {
    const atMs: number[] = [];
    const note = (rig: MemoryRig) => (packet: Packet) => {
      if (packet.kind === 'open' && packet.from === 'a') atMs.push(rig.clock.monotonicMs());
      return 0;
    };
    return { atMs, note };
  }

  async function notedPair(): Promise<[MemoryRig, Member, Member, Bench, number[]]> {
    const { atMs, note } = dials();
    let noted: (packet: Packet) => number = () => 0;
    const all = await pair({ delayMs: (packet) => noted(packet) });
    noted = note(all[0]);
    return [...all, atMs];
  }

  it('starts within 5 ms after a long-lived stream, then backs off', async () => {
    const waits: number[] = [];
    for (let round = 0; round < 10; round += 1) {
      const [rig, a, b, , atMs] = await notedPair();
      await rig.pass(500 + 7 * round);
      const startMs = rig.clock.monotonicMs();
      await rig.kill(b.transport);
      await rig.pass(2_000);
      waits.push((atMs[0] ?? Number.NaN) - startMs);
      const wholes = [20, 40, 80, 160, 320, 500];
      for (const [at, whole] of wholes.entries()) {
        const wait = (atMs[at + 1] ?? Number.NaN) - (atMs[at] ?? Number.NaN);
        expect([wait >= whole / 2, wait <= whole + 5]).toEqual([true, true]);
      }
      expect(a.unreachable).toHaveLength(2);
    }
    // The notification takes two milliseconds.
    expect(Math.max(...waits)).toBeLessThanOrEqual(5 + 2);
  });

  it('does not busy-loop if each stream lasts just long enough to reset the backoff', async () => {
    const [rig, a, b, , atMs] = await notedPair();
    for (let round = 0; round < 8; round += 1) {
      await rig.until('connected', () => a.isConnected(b));
      await rig.pass(500);
      rig.network.breakStreams('a', 'b');
      await rig.pass(1);
    }
    await rig.pass(100);
    expect(atMs.length).toBeLessThanOrEqual(8);
  });

  it('restarts a hanging attempt shortly after the peer connects', async () => {
    for (const [ageMs, waitMs, dialed] of [
      [90, 190, 1],
      [90, 215, 2],
      // It is given up soon anyway.
      [1_805, 190, 1],
    ] as const) {
      const { atMs, note } = dials();
      let noted: (packet: Packet) => number = () => 0;
      const rig = memoryRig({ delayMs: (packet) => noted(packet) });
      noted = note(rig);
      const bench = new Bench(() => rig);
      bench.open();
      const [a, b] = [await bench.member('a'), await bench.member('b')];
      // Packets from a to b are black-holed; b still reaches a.
      rig.network.cut('a', 'b');
      a.transport.setIdentity(identityOf(a), [peerOf(b)]);
      await rig.pass(ageMs);
      b.join([a]);
      await rig.pass(waitMs);
      expect(atMs.length).toBe(dialed);
      expect(a.unreachable).toEqual([]);
      rig.network.heal('a', 'b');
      await bench.connected(a, b);
    }
  });
});

// Features of the in-memory transport: cut links, replayed batches, manual delivery, deterministic runs.
import { describe, expect, it } from 'vitest';
import type { Packet } from '../../kit/fakes/memory-network.ts';
import { Bench } from '../../kit/support/transport/bench.ts';
import { identityOf, type Member, peerOf } from '../../kit/support/transport/member.ts';
import { type MemoryRig, memoryRig } from '../../kit/support/transport/rigs.ts';

/** Two connected members, and the network between them. */
async function pair(options: Parameters<typeof memoryRig>[0] = {}): Promise<[MemoryRig, Member, Member, Bench]> {
  const rig = memoryRig(options);
  const bench = new Bench(() => rig);
  bench.open();
  const [a, b] = await bench.pair();
  return [rig, a, b, bench];
}

describe('a cut link', () => {
  it('holds what is sent on it, in order, until it is healed; the other direction continues', async () => {
    const [rig, a, b] = await pair();
    rig.network.cut('a', 'b');
    for (const round of [1, 2, 3]) {
      a.beat(b, round);
      await rig.pass(5);
    }
    b.beat(a, 9);
    await rig.until('the other direction', () => a.rounds(b).length === 1);
    expect(b.rounds(a)).toEqual([]);
    expect(a.transport.status()[0]?.queuedBytes).toBeGreaterThan(0);
    rig.network.heal('a', 'b');
    await rig.until('what was held', () => b.rounds(a).length === 3);
    expect(b.rounds(a)).toEqual([1, 2, 3]);
    expect([a.unreachable, b.unreachable]).toEqual([[], []]);
  });

  it('that stays cut breaks its streams at both ends, and loses what was on them', async () => {
    const [rig, a, b] = await pair({ halfOpenMs: 500 });
    rig.network.cut('a', 'b');
    a.beat(b, 1);
    await rig.pass(499);
    expect([a.unreachable, b.unreachable]).toEqual([[], []]);
    await rig.pass(5);
    expect([a.reasons(b), b.reasons(a)]).toEqual([['keepalive timeout'], ['keepalive timeout']]);
    rig.network.heal('a', 'b');
    await rig.until('connected again', () => a.isConnected(b) && b.isConnected(a));
    a.beat(b, 2);
    await rig.until('a batch', () => b.rounds(a).length > 0);
    expect(b.rounds(a)).toEqual([2]);
  });

  it('hides the death of a process behind it until it is healed', async () => {
    const [rig, a, b] = await pair();
    rig.network.cut('b', 'a');
    await rig.kill(b.transport);
    await rig.pass(100);
    expect(a.isConnected(b)).toBe(true);
    rig.network.heal('b', 'a');
    await rig.until('a told', () => a.unreachable.length > 0);
  });
});

describe('replayed batches', () => {
  it('from an earlier boot are rejected or dropped, never delivered', async () => {
    const [rig, a, b, bench] = await pair({ archiveMax: 100 });
    a.beat(b, 1);
    b.beat(a, 2);
    await rig.until('both', () => a.rounds(b).length === 1 && b.rounds(a).length === 1);
    const archive = [...rig.network.archive];
    // Two batches per member: the opening one with only its identity, and a heartbeat.
    expect(archive).toHaveLength(4);
    await rig.kill(b.transport);
    const next = await bench.member('b', { boot: 2, port: b.port });
    next.join([a]);
    await bench.connected(a, next);
    for (const how of ['later', 'open'] as const) {
      for (const packet of archive) expect(rig.network.replay(packet, how)).toBe(true);
      await rig.pass(50);
    }
    expect([a.rounds(b), next.rounds(a)]).toEqual([[2], []]);
    expect(a.transport.bootOf('b')).toBe(2);
    expect(a.transport.rejections().get('late-boot')).toBeGreaterThan(0);
    expect(a.transport.rejections().get('old-copy')).toBeGreaterThan(0);
    expect(next.transport.rejections().get('earlier-life')).toBeGreaterThan(0);
    await bench.connected(a, next);
  });

  it('from the same boot are delivered twice, unlike on a real stream', async () => {
    const [rig, a, b] = await pair({ archiveMax: 1 });
    a.beat(b, 1);
    await rig.until('the batch', () => b.rounds(a).length === 1);
    const [packet] = rig.network.archive;
    expect(packet !== undefined && rig.network.replay(packet, 'later')).toBe(true);
    expect(b.rounds(a)).toEqual([1, 1]);
    expect(rig.network.archive).toHaveLength(1);
  });
});

describe('streams', () => {
  it('that break lose what is in flight, tell both ends, and are dialed again', async () => {
    const [rig, a, b] = await pair({ delayMs: () => 10 });
    a.beat(b, 1);
    await rig.pass(5);
    rig.network.breakStreams('a', 'b');
    await rig.until('told', () => a.unreachable.length > 0 && b.unreachable.length > 0);
    expect([a.reasons(b), b.reasons(a)]).toEqual([['connection reset'], ['connection reset']]);
    await rig.until('connected again', () => a.isConnected(b) && b.isConnected(a));
    await rig.pass(100);
    expect(b.rounds(a)).toEqual([]);
  });

  it('of different links are reordered by delays, but each keeps its own order', async () => {
    const delays = [30, 1, 20, 5];
    let asked = 0;
    const rig = memoryRig({
      delayMs: ({ from, kind }: Packet) => (kind === 'batch' && from === 'a' ? (delays[asked++ % 4] ?? 0) : 0),
    });
    const bench = new Bench(() => rig);
    bench.open();
    const [a, b, c] = [await bench.member('a'), await bench.member('b'), await bench.member('c')];
    for (const [one, others] of [
      [a, [c]],
      [b, [c]],
      [c, [a, b]],
    ] as const) {
      one.join(others);
    }
    await rig.until('connected', () => a.isConnected(c) && b.isConnected(c));
    for (let round = 1; round <= 8; round += 1) {
      a.beat(c, round);
      b.beat(c, round);
      await rig.pass(2);
    }
    await rig.until('all of it', () => c.rounds(a).length === 8);
    expect([c.rounds(a), c.rounds(b)]).toEqual([
      [1, 2, 3, 4, 5, 6, 7, 8],
      [1, 2, 3, 4, 5, 6, 7, 8],
    ]);
    const order = c.batches.filter((batch) => batch.messages.length > 0).map((batch) => batch.from);
    expect(order.slice(0, 8)).not.toEqual(order.slice(8));
  });

  it('lose single packets if a simulation asks for it', async () => {
    let batches = 0;
    const [rig, a, b] = await pair({ loses: ({ from, kind }) => from === 'a' && kind === 'batch' && ++batches === 3 });
    for (const round of [1, 2, 3]) {
      a.beat(b, round);
      await rig.pass(2);
    }
    expect(b.rounds(a)).toEqual([1, 3]);
  });
});

describe('manual delivery', () => {
  it('delivers only the chosen packets, in any order across streams', async () => {
    const rig = memoryRig({ manual: true });
    const bench = new Bench(() => rig);
    bench.open();
    const [a, b] = [await bench.member('a'), await bench.member('b')];
    a.join([b]);
    b.join([a]);
    await rig.pass(20);
    expect(rig.network.pending.map(({ from, kind }) => `${from} ${kind}`)).toEqual([
      'a open',
      'a open',
      'b open',
      'b open',
    ]);
    // Each stream's second item is its batch, since a stream preserves order.
    for (const index of [2, 2]) expect(rig.network.deliver(index)).toBe(true);
    expect(rig.network.pending.map(({ from, kind }) => `${from} ${kind}`)).toEqual(['a open', 'a open', 'a accept']);
    expect(b.isConnected(a)).toBe(false);
    expect(rig.network.deliver(2)).toBe(true);
    expect([b.isConnected(a), a.isConnected(b)]).toEqual([true, false]);
    while (rig.network.deliver());
    expect([b.isConnected(a), a.isConnected(b)]).toEqual([true, true]);
    expect(rig.network.deliver()).toBe(false);
  });
});

describe('a seed', () => {
  async function trace(): Promise<string[]> {
    const lines: string[] = [];
    const rig = memoryRig({
      delayMs: (packet) => {
        lines.push(`${rig.clock.monotonicMs()} ${packet.from}>${packet.to} ${packet.kind} ${packet.bytes.length}`);
        return packet.bytes.length % 7;
      },
      halfOpenMs: 50,
    });
    const bench = new Bench(() => rig);
    bench.open();
    const [a, b] = await bench.pair();
    for (let round = 1; round < 60; round += 1) {
      a.beat(b, round);
      b.forward(a, round, new Uint8Array(round));
      if (round === 20) rig.network.breakStreams('a', 'b');
      if (round === 30) rig.network.cut('b', 'a');
      if (round === 45) rig.network.heal('b', 'a');
      await rig.pass(7);
    }
    return lines;
  }

  it('determines the run', async () => {
    const first = await trace();
    expect(first.length).toBeGreaterThan(100);
    expect(await trace()).toEqual(first);
  });
});

describe('dialing a peer that is down', () => {
  it('backs off from 20 to 500 ms with jitter, and dials at once when the peer connects', async () => {
    const dialedMs: number[] = [];
    const rig = memoryRig({
      delayMs: ({ from, kind }) => {
        if (from === 'a' && kind === 'open') dialedMs.push(rig.clock.monotonicMs());
        return 0;
      },
    });
    const bench = new Bench(() => rig);
    bench.open();
    const a = await bench.member('a');
    const absent = { memberId: 'b', address: 'b:77', directoryId: '' };
    a.transport.setIdentity({ ...identityOf(a), clientAddress: '' }, [absent]);
    await rig.pass(5_000);
    const waits = dialedMs.slice(1).map((at, index) => at - (dialedMs[index] ?? 0));
    const wholes = [20, 40, 80, 160, 320, 500, 500, 500, 500];
    wholes.forEach((whole, at) => {
      expect(waits[at]).toBeGreaterThanOrEqual(whole / 2);
      // Allow a few milliseconds for the round trip of the failed attempt.
      expect(waits[at]).toBeLessThanOrEqual(whole + 5);
    });
    expect(new Set(waits.slice(5)).size).toBeGreaterThan(2);
    expect(a.unreachable).toEqual([{ peer: 'b', reason: 'connect refused b:77' }]);

    // Right after an attempt the backoff is long, but an incoming dial from the peer shortens it.
    const before = dialedMs.length;
    await rig.until('another attempt', () => dialedMs.length > before);
    await rig.pass(5);
    const b = await bench.member('b', { port: 77 });
    const startMs = rig.clock.monotonicMs();
    b.transport.setIdentity({ ...identityOf(b), clientAddress: '' }, [peerOf(a)]);
    await bench.connected(a, b);
    expect(rig.clock.monotonicMs() - startMs).toBeLessThan(10);
  });

  it('backs off from a peer that accepts and immediately closes', async () => {
    let dialed = 0;
    const rig = memoryRig({
      delayMs: ({ from, kind }) => {
        if (from === 'a' && kind === 'open') dialed += 1;
        return 0;
      },
    });
    const bench = new Bench(() => rig);
    bench.open();
    const [a, b] = await bench.pair();
    for (let ms = 0; ms < 4_000; ms += 1) {
      if (a.isConnected(b)) rig.network.breakStreams('a', 'b');
      await rig.pass(1);
    }
    // b dials too and wakes a each time, so up to twice the attempts of one; the waits of both double to 500 ms.
    expect(dialed).toBeLessThan(60);
    expect(dialed).toBeGreaterThan(5);
  });
});

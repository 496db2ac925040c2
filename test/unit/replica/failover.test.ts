import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { Failover } from '../../../src/core/replica/consensus/failover.ts';
import type { ProbeResult } from '../../../src/core/transport/types.ts';

class Bench {
  readonly clock = new ManualClock();
  readonly failover: Failover;
  /** The recorded events, with timestamps. */
  readonly seen: string[] = [];
  probes: ProbeResult[] = [];
  leader = 'a';
  connected = false;
  suspectable = true;
  campaigns = true;
  isCandidate = false;

  constructor(memberId = 'b', voters = ['a', 'b', 'c']) {
    this.failover = new Failover({
      memberId,
      voters: () => voters,
      clock: this.clock,
      random: new SeededRandom(1),
      probe: (peer) => {
        this.#saw(`probe ${peer}`);
        return Promise.resolve(this.probes.shift() ?? 'silent');
      },
      isConnected: () => this.connected,
      leader: () => this.leader,
      suspect: (campaigns) => {
        this.#saw(`suspect ${campaigns}`);
        if (this.suspectable) this.leader = '';
        return this.suspectable;
      },
      retry: () => {
        this.#saw('campaign');
        return this.campaigns;
      },
      isCandidate: () => this.isCandidate,
      onSuspected: (leader) => this.#saw(`suspected ${leader}`),
      onFatal: (error) => {
        throw error;
      },
    });
  }

  async run(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed++) {
      await nextTurn();
      this.clock.advance(1);
    }
  }

  times(what: string): number[] {
    return this.seen.filter((line) => line.endsWith(` ${what}`)).map((line) => Number(line.split(' ')[0]));
  }

  #saw(what: string): void {
    this.seen.push(`${this.clock.monotonicMs()} ${what}`);
  }
}

describe('Failover', () => {
  let bench: Bench;

  beforeEach(() => {
    bench = new Bench();
  });

  it.each(['refused', 'reset'] as const)('suspects a leader whose streams end and whose port is %s', async (result) => {
    bench.probes = [result];
    bench.failover.streamEnded('a');
    await bench.run(3);
    expect(bench.seen.slice(0, 3).map((line) => line.replace(/^\d+ /, ''))).toEqual([
      'probe a',
      'suspect false',
      'suspected a',
    ]);
    await bench.run(10);
    expect(bench.times('campaign').length).toBeGreaterThan(0);
  });

  it('asks for pre-votes at once, and again every 20 to 40 ms', async () => {
    bench.probes = ['refused'];
    bench.failover.streamEnded('a');
    await bench.run(200);
    const times = bench.times('campaign');
    expect(times[0]).toBeLessThanOrEqual(1);
    const gaps = times.slice(1).map((time, i) => time - (times[i] ?? 0));
    expect(gaps.length).toBeGreaterThan(3);
    for (const gap of gaps) expect([gap >= 20, gap <= 42]).toEqual([true, true]);
  });

  it('delays its campaign by rank if more than two voters remain', async () => {
    bench = new Bench('d', ['a', 'b', 'c', 'd', 'e']);
    bench.probes = ['refused'];
    bench.failover.streamEnded('a');
    await bench.run(60);
    const [first = 0] = bench.times('campaign');
    expect([first >= 30, first <= 37]).toEqual([true, true]);
  });

  it('waits for votes in flight before assuming a split vote', async () => {
    bench.probes = ['refused'];
    bench.isCandidate = true;
    bench.failover.streamEnded('a');
    await bench.run(400);
    const times = bench.times('campaign');
    expect((times[1] ?? 0) - (times[0] ?? 0)).toBeGreaterThanOrEqual(120);
    expect(times.length).toBeGreaterThan(1);
  });

  it('stops campaigning when the suspicion ends', async () => {
    bench.probes = ['refused'];
    bench.campaigns = false;
    bench.failover.streamEnded('a');
    await bench.run(200);
    expect(bench.times('campaign')).toHaveLength(1);
  });

  it('ignores a peer that is not the leader', async () => {
    bench.failover.streamEnded('c');
    await bench.run(100);
    expect(bench.seen).toEqual([]);
  });

  it.each(['open', 'silent'] as const)(
    'retries the probe a limited number of times while the port is %s',
    async (result) => {
      bench.probes = Array.from({ length: 40 }, () => result);
      bench.failover.streamEnded('a');
      await bench.run(2_000);
      expect(bench.times('probe a')).toHaveLength(12);
      expect(bench.times('suspect false')).toEqual([]);
    },
  );

  it('detects a port that starts refusing connections only later', async () => {
    bench.probes = ['open', 'silent', 'refused'];
    bench.failover.streamEnded('a');
    await bench.run(200);
    expect(bench.times('suspect false')).toHaveLength(1);
  });

  it('suspects a leader whose second stream ends a moment after its port has refused', async () => {
    bench.probes = ['refused', 'refused', 'refused', 'refused'];
    bench.connected = true;
    bench.failover.streamEnded('a');
    await bench.run(7);
    expect(bench.times('suspect false')).toEqual([]);
    bench.connected = false;
    await bench.run(7);
    expect(bench.times('suspect false')).toHaveLength(1);
  });

  it('does not suspect a leader that reconnected or was replaced during the probe', async () => {
    bench.probes = ['refused', 'refused'];
    bench.connected = true;
    bench.failover.streamEnded('a');
    await bench.run(100);
    bench.connected = false;
    bench.failover.streamEnded('a');
    bench.leader = 'c';
    await bench.run(100);
    expect(bench.times('suspect false')).toEqual([]);
  });

  it('stops probing when the leader reconnects or the member stops', async () => {
    bench.failover.streamEnded('a');
    await bench.run(5);
    bench.failover.connected('a');
    await bench.run(200);
    expect(bench.times('probe a')).toHaveLength(1);
    bench.failover.streamEnded('a');
    await bench.run(5);
    bench.failover.stop();
    await bench.run(200);
    expect(bench.times('probe a')).toHaveLength(2);
  });

  it('does not campaign if the core has suspected this leader before', async () => {
    bench.probes = ['refused'];
    bench.suspectable = false;
    bench.failover.streamEnded('a');
    await bench.run(100);
    expect(bench.times('campaign')).toEqual([]);
  });
});

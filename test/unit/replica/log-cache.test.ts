// Members of a MemoryCluster cache only 4 KiB of their log.
import { describe, expect, it } from 'vitest';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { othersOf, started } from './cluster-helpers.ts';

describe.each([false, true])('a follower behind the log cache (two threads: %s)', (twoThreads) => {
  async function lagging() {
    const cluster = new MemoryCluster({ segmentBytes: 64 * 1024, twoThreads });
    const leader = await started(cluster);
    const [follower = ''] = othersOf(cluster, leader);
    cluster.kill(follower);
    for (let n = 0; n < 50; n++) await cluster.outcome(cluster.register(leader, `i${n}`, 3_000));
    await cluster.run(500);
    /** Returns the kinds of all events. */
    const catchUp = async (): Promise<string[]> => {
      await cluster.start(follower);
      await cluster.leader();
      expect(new Set(await cluster.hashes()).size).toBe(1);
      expect(cluster.replica(follower).state.counts().instances).toBe(50);
      expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
      return cluster.members.flatMap(({ events }) => events.map(({ kind }) => kind));
    };
    return { cluster, leader, follower, catchUp };
  }

  it('catches up without a snapshot', async () => {
    expect(await (await lagging()).catchUp()).not.toContain('snapshot-installed');
  });

  it('catches up from a leader that has restarted', async () => {
    const { cluster, follower, catchUp } = await lagging();
    for (const id of othersOf(cluster, follower)) {
      cluster.crash(id);
      await cluster.start(id);
    }
    expect(await catchUp()).not.toContain('snapshot-installed');
  });

  it("gets a snapshot if the entries are corrupt on the leader's disk", async () => {
    const { cluster, leader, catchUp } = await lagging();
    const file = await cluster.member(leader).disk.open('log/0000000000000002.seg');
    await file.writeDurably(0, Buffer.alloc(4_096, 1));
    expect(await catchUp()).toEqual(expect.arrayContaining(['log-unreadable', 'snapshot-installed']));
  });
});

it('a follower receives committed entries only as fast as it applies them, unless applying has stalled', async () => {
  const cluster = new MemoryCluster({ segmentBytes: 128 * 1024, twoThreads: true });
  const leader = await started(cluster);
  const [follower = ''] = othersOf(cluster, leader);
  await cluster.run(2_000);
  cluster.freeze(follower, 'serving');
  cluster.network.cut(leader, follower);
  for (let n = 0; n < 120; n++) await cluster.outcome(cluster.register(leader, `i${n}`, 100_000));
  cluster.network.heal(leader, follower);
  const lag = (): number => {
    const { lastIndex, peers } = cluster.replica(leader).status();
    return lastIndex - (peers.find(({ memberId }) => memberId === follower)?.matchIndex ?? 0);
  };
  await cluster.until('the first entries', () => lag() < 115 || undefined);
  // As long as a slow flush.
  await cluster.run(8_000);
  expect(lag()).toBeGreaterThan(0);
  await cluster.until('the whole log', () => lag() === 0 || undefined, 40_000);
  cluster.thaw(follower);
  expect(new Set(await cluster.hashes()).size).toBe(1);
});

import { describe, expect, it } from 'vitest';
import { followerOf, othersOf, rejectionOf, started } from './cluster-helpers.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';

/** How long it takes until one of these leads, in virtual ms. */
async function untilOneLeads(cluster: MemoryCluster, ids: readonly string[], msMax: number = 10_000): Promise<number> {
  const startMs = cluster.clock.monotonicMs();
  const isLeader = (id: string): boolean => cluster.replica(id).status().role === 'leader';
  await cluster.until('another leader', () => (ids.some(isLeader) ? true : undefined), msMax);
  return cluster.clock.monotonicMs() - startMs;
}

describe('leadership', () => {
  it('is transferred on request from any member, to the named or the most up-to-date voter', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const to = followerOf(cluster, leader);
    const term = cluster.replica(leader).status().term;
    expect(await cluster.outcome(cluster.replica(to).admin.transferLeadership(to))).toBe(to);
    expect(await cluster.leader()).toBe(to);
    expect(cluster.replica(to).status().term).toBe(term + 1);
    const next = await cluster.outcome(cluster.replica(to).admin.transferLeadership(''));
    expect(next).not.toBe(to);
    expect(await cluster.leader()).toBe(next);
    await cluster.stop();
  });

  it('stays if the target does not take over within an election timeout', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const dead = followerOf(cluster, leader);
    cluster.kill(dead);
    expect(await rejectionOf(cluster, cluster.replica(leader).admin.transferLeadership(dead))).toBe('TRANSFER_FAILED');
    await cluster.outcome(cluster.register(leader, 'after'));
    await cluster.stop();
  });

  it('is transferred before a leader stops, without an election timeout', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const others = cluster.members.map(({ id }) => id).filter((id) => id !== leader);
    const startMs = cluster.clock.monotonicMs();
    const stopped = cluster.outcome(cluster.replica(leader).stop(5_000));
    await cluster.until('another leader', () =>
      others.some((id) => cluster.replica(id).status().role === 'leader') ? true : undefined,
    );
    expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(100);
    await stopped;
    cluster.member(leader).replica = undefined;
    await cluster.stop();
  });

  it('fails over within a tenth of an election timeout when the leader is killed', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const others = cluster.members.map(({ id }) => id).filter((id) => id !== leader);
    await cluster.run(1_000);
    const startMs = cluster.clock.monotonicMs();
    cluster.kill(leader);
    await cluster.until('another leader', () =>
      others.some((id) => cluster.replica(id).status().role === 'leader') ? true : undefined,
    );
    expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(100);
    await cluster.outcome(cluster.register(others[0] ?? '', 'after'));
    await cluster.stop();
  });

  it('moves when the disk of the leader hangs, and writes continue', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const follower = followerOf(cluster, leader);
    const release = await cluster.holdLog(leader);
    await cluster.outcome(cluster.register(follower, 'while-it-hangs'));
    const next = await cluster.until(
      'another leader',
      () => {
        const { leader: now } = cluster.replica(follower).status();
        return now !== '' && now !== leader ? now : undefined;
      },
      2_500,
    );
    await cluster.outcome(cluster.register(follower, 'behind-it'));
    release();
    expect(await cluster.leader()).toBe(next);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });

  it('is unaffected by a broken link between two members', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    await cluster.run(1_000);
    const term = cluster.replica(leader).status().term;
    const other = followerOf(cluster, leader);
    for (let i = 0; i < 5; i++) {
      cluster.network.breakStreams(leader, other);
      await cluster.run(300);
    }
    expect(cluster.replica(leader).status()).toMatchObject({ role: 'leader', term });
    await cluster.stop();
  });

  it('is unaffected by a follower whose disk hangs for five seconds', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const { term } = cluster.replica(leader).status();
    const release = await cluster.holdLog(followerOf(cluster, leader));
    for (let i = 0; i < 10; i++) {
      await cluster.outcome(cluster.register(leader, `one-${i}`), 100);
      await cluster.run(500);
    }
    expect(cluster.replica(leader).status()).toMatchObject({ role: 'leader', term });
    release();
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });
});

describe('a leader that fails', () => {
  it.each([
    ['stands still', (cluster: MemoryCluster, leader: string) => cluster.freeze(leader)],
    [
      'is cut off in both directions',
      (cluster: MemoryCluster, leader: string) => {
        for (const id of othersOf(cluster, leader)) cutBoth(cluster, id, leader);
      },
    ],
    [
      'is not heard any more',
      (cluster: MemoryCluster, leader: string) => {
        for (const id of othersOf(cluster, leader)) cluster.network.cut(leader, id);
      },
    ],
    [
      'hears nobody any more',
      (cluster: MemoryCluster, leader: string) => {
        for (const id of othersOf(cluster, leader)) cluster.network.cut(id, leader);
      },
    ],
  ] as const)('and %s is replaced after the election timeout, not sooner', async (_how, fail) => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    await cluster.run(1_000);
    fail(cluster, leader);
    const tookMs = await untilOneLeads(cluster, othersOf(cluster, leader), 4_000);
    expect(tookMs).toBeGreaterThan(300);
    await cluster.outcome(cluster.register(othersOf(cluster, leader)[0] ?? '', 'after'));
    for (const id of othersOf(cluster, leader)) healBoth(cluster, id, leader);
    cluster.kill(leader);
    await cluster.stop();
  });

  it('only by repeated stream resets stays the leader', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    await cluster.run(1_000);
    const { term } = cluster.replica(leader).status();
    for (let i = 0; i < 10; i++) {
      for (const id of othersOf(cluster, leader)) cluster.network.breakStreams(leader, id);
      await cluster.run(150);
    }
    expect(cluster.replica(leader).status()).toMatchObject({ role: 'leader', term });
    await cluster.stop();
  });

  it('by being killed is replaced even if not all followers notice', async () => {
    const cluster = new MemoryCluster({ ids: ['a', 'b', 'c', 'd', 'e'] });
    const leader = await started(cluster);
    await cluster.run(1_000);
    const [blind = '', ...others] = othersOf(cluster, leader);
    // This follower does not see the streams end, so it trusts the leader until its timeout.
    cutBoth(cluster, blind, leader);
    cluster.kill(leader);
    expect(await untilOneLeads(cluster, others)).toBeLessThan(500);
    await cluster.stop();
  });
});

function cutBoth(cluster: MemoryCluster, one: string, other: string): void {
  cluster.network.cut(one, other);
  cluster.network.cut(other, one);
}

function healBoth(cluster: MemoryCluster, one: string, other: string): void {
  cluster.network.heal(one, other);
  cluster.network.heal(other, one);
}

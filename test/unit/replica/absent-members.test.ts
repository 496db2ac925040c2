import { describe, expect, it } from 'vitest';
import { followerOf, othersOf, rejectionOf, started } from './cluster-helpers.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';

/** Cuts or heals the links between a member and these peers, in both directions. */
function apart(cluster: MemoryCluster, id: string, how: 'cut' | 'heal'): void {
  for (const other of othersOf(cluster, id)) {
    cluster.network[how](id, other);
    cluster.network[how](other, id);
  }
}

describe('admin operations while members are down', () => {
  it('rejects a removal that would leave no live majority, even right after a crash', async () => {
    for (const isLeader of [true, false]) {
      const cluster = new MemoryCluster();
      const first = await started(cluster);
      await cluster.run(2_000);
      const dead = isLeader ? first : followerOf(cluster, first);
      cluster.kill(dead);
      if (!isLeader) await cluster.run(100);
      const leader = await cluster.leader();
      const third = followerOf(cluster, leader);
      const order = { kind: 'remove', memberId: third } as const;
      expect(await rejectionOf(cluster, cluster.replica(leader).admin.changeMembership(order, false))).toContain(
        'QUORUM_AT_RISK',
      );
      expect(await rejectionOf(cluster, cluster.register(leader, 'x'))).toBe('no refusal');
    }
  });

  it('rejects a promotion that would leave no live majority, even if forced', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    await cluster.join('d', { learner: true });
    await cluster.until('a learner', () => (cluster.member('d').replica?.phase === 'serving' ? true : undefined));
    cluster.kill('d');
    cluster.kill(followerOf(cluster, leader));
    const order = { kind: 'promote', memberId: 'd' } as const;
    for (const force of [true, false]) {
      const rejection = await rejectionOf(cluster, cluster.replica(leader).admin.changeMembership(order, force));
      expect(rejection).toContain('QUORUM_AT_RISK');
    }
    expect(await rejectionOf(cluster, cluster.register(leader, 'x'))).toBe('no refusal');
  });

  it('does not transfer leadership to a dead member, and keeps accepting writes', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const [dead = '', third = ''] = othersOf(cluster, leader);
    cluster.kill(dead);
    const order = rejectionOf(cluster, cluster.replica(leader).admin.transferLeadership(dead));
    const beganMs = cluster.clock.monotonicMs();
    expect(await rejectionOf(cluster, cluster.register(leader, 'x'))).toBe('no refusal');
    expect(cluster.clock.monotonicMs() - beganMs).toBeLessThan(100);
    expect(await order).toContain('TRANSFER_FAILED');
    // Without a target, leadership goes to a live member.
    expect(await cluster.outcome(cluster.replica(leader).admin.transferLeadership(''))).toBe(third);
  });

  it('reports a removal only once it is committed', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    await cluster.join('d', { learner: true });
    await cluster.until('a learner', () => (cluster.member('d').replica?.phase === 'serving' ? true : undefined));
    await cluster.run(500);
    apart(cluster, leader, 'cut');
    const order = { kind: 'remove', memberId: 'd' } as const;
    const { admin } = cluster.replica(leader);
    const first = rejectionOf(cluster, admin.changeMembership(order, false));
    await cluster.run(20);
    expect(await rejectionOf(cluster, admin.changeMembership(order, false))).not.toBe('no refusal');
    expect(await first).not.toBe('no refusal');
  });
});

describe('a member that was removed', () => {
  it('fails pending calls that it can no longer complete', async () => {
    const cluster = new MemoryCluster({ ids: ['a', 'b', 'c', 'd'] });
    const leader = await started(cluster);
    const gone = followerOf(cluster, leader);
    const order = { kind: 'remove', memberId: gone } as const;
    await cluster.outcome(cluster.replica(leader).admin.changeMembership(order, false));
    const waited: number[] = [];
    let open = 0;
    const timed = async (call: Promise<unknown>): Promise<void> => {
      const beganMs = cluster.clock.monotonicMs();
      open++;
      await call.catch(() => undefined);
      open--;
      waited.push(cluster.clock.monotonicMs() - beganMs);
    };
    const calls: Promise<void>[] = [];
    while (cluster.member(gone).fatal.length === 0) {
      calls.push(timed(cluster.replica(gone).readBarrier()), timed(cluster.register(gone, `w${calls.length}`)));
      await cluster.run(100);
    }
    expect(open).toBe(0);
    expect(Math.max(...waited)).toBeLessThan(700);
  });
});

describe('a member that stops', () => {
  it('fails a forwarded write with OUTCOME_UNKNOWN', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const follower = followerOf(cluster, leader);
    cluster.network.cut(leader, follower);
    await cluster.run(5);
    const write = rejectionOf(cluster, cluster.execute(follower, { kind: 'grant-lease', ttlMs: 10_000 }, 'r1'));
    await cluster.run(10);
    await cluster.outcome(cluster.replica(follower).stop(100));
    expect(await write).toContain('OUTCOME_UNKNOWN');
  });
});

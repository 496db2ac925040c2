// Members that lose their data directory and start again as they were configured.
import { describe, expect, it } from 'vitest';
import { RollcallError } from '../../../src/domain/errors.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { followerOf, othersOf, started } from './cluster-helpers.ts';

/** Loses its directory, and starts again with the same configuration. */
async function loses(cluster: MemoryCluster, id: string): Promise<void> {
  cluster.kill(id);
  cluster.wipe(id);
  await cluster.start(id);
}

function votersOn(cluster: MemoryCluster, id: string): string {
  const { phase, admin } = cluster.replica(id);
  if (phase !== 'serving') return '';
  try {
    const { joint, members } = admin.membership();
    return joint ? '' : members.map(({ memberId, kind }) => `${memberId}:${kind}`).join(' ');
  } catch (error) {
    if (error instanceof RollcallError) return '';
    throw error;
  }
}

/** Runs until the member is a voter again, and returns its new id. */
async function untilBack(cluster: MemoryCluster, id: string, former: string = id): Promise<string> {
  return cluster.until(
    `${id} to vote again`,
    () => {
      const { memberId } = cluster.replica(id);
      const wanted = [...othersOf(cluster, id).map((one) => cluster.replica(one).memberId), memberId].sort();
      const isBack = votersOn(cluster, id) === wanted.map((one) => `${one}:voter`).join(' ');
      return isBack && memberId !== former ? memberId : undefined;
    },
    20_000,
  );
}

describe('a member that has lost its directory', () => {
  it('is rejected without `rejoin`', async () => {
    const cluster = new MemoryCluster();
    const lost = followerOf(cluster, await started(cluster));
    await loses(cluster, lost);
    await cluster.run(3_000);
    expect(String(cluster.member(lost).fatal[0])).toContain('`rejoin: true` in its configuration');
    await cluster.stop().catch(() => undefined);
  });

  it('rejoins with all data under a new id, which it keeps', async () => {
    const cluster = new MemoryCluster({ rejoins: true });
    const leader = await started(cluster);
    const lost = followerOf(cluster, leader);
    for (let i = 0; i < 20; i++) await cluster.outcome(cluster.register(leader, `one-${i}`));
    await loses(cluster, lost);
    const id = await untilBack(cluster, lost);
    expect(id).toMatch(new RegExp(`^${lost}\\.[0-9a-f]{8}$`));
    expect(cluster.replica(leader).admin.membership().removedIds).toEqual([lost]);
    expect(cluster.replica(lost).state.counts().instances).toBe(20);
    cluster.crash(lost);
    await cluster.run(300);
    await cluster.start(lost);
    await cluster.leader();
    expect(cluster.replica(lost).memberId).toBe(id);
    await cluster.outcome(cluster.register(lost, 'after'));
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
  });

  it('can rejoin repeatedly without reusing an id or leaving former members behind', async () => {
    const cluster = new MemoryCluster({ rejoins: true });
    const lost = followerOf(cluster, await started(cluster));
    await loses(cluster, lost);
    const first = await untilBack(cluster, lost);
    // Again before it has caught up, and as a learner.
    await loses(cluster, lost);
    const taken = () => cluster.member(lost).events.filter(({ kind }) => kind === 'joined').length === 2 || undefined;
    await cluster.until('the second time', taken);
    const second = cluster.replica(lost).memberId;
    await loses(cluster, lost);
    const third = await untilBack(cluster, lost, second);
    expect(new Set([lost, first, second, third]).size).toBe(4);
    expect(cluster.replica(lost).admin.membership().removedIds).toEqual([lost, first, second].sort());
    await cluster.stop();
  });

  it('comes back after a crash at any moment', async () => {
    for (const afterMs of [20, 2_000, 2_300, 4_000]) {
      const cluster = new MemoryCluster({ seed: afterMs + 1, rejoins: true });
      const lost = followerOf(cluster, await started(cluster));
      await loses(cluster, lost);
      await cluster.run(afterMs);
      cluster.crash(lost);
      await cluster.run(300);
      await cluster.start(lost);
      await untilBack(cluster, lost);
      await cluster.stop();
      expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
    }
  });

  it('rejoins together with another member while a majority remains', async () => {
    const cluster = new MemoryCluster({ ids: ['a', 'b', 'c', 'd', 'e'], rejoins: true });
    const leader = await started(cluster);
    const [one = '', other = ''] = othersOf(cluster, leader);
    for (const id of [one, other]) await loses(cluster, id);
    const ids = [await untilBack(cluster, one), await untilBack(cluster, other)];
    expect(ids.map((id) => id.slice(0, 2))).toEqual([`${one}.`, `${other}.`]);
    expect(cluster.replica(leader).admin.membership().removedIds).toEqual([one, other]);
    await cluster.stop();
  });

  it('serves nothing before it has caught up', async () => {
    const cluster = new MemoryCluster({ rejoins: true });
    const leader = await started(cluster);
    const lost = followerOf(cluster, leader);
    await cluster.outcome(cluster.register(leader, 'one'));
    await loses(cluster, lost);
    let isServing = false;
    await cluster.until('an answer', () => {
      const replica = cluster.replica(lost);
      try {
        replica.assertServing();
        isServing = true;
      } catch (error) {
        expect(error).toMatchObject({ reason: 'NOT_SERVING' });
      }
      if (isServing) expect(replica.state.counts().instances).toBe(1);
      return isServing || undefined;
    });
    await cluster.stop();
  });

  it('cannot rejoin after an operator has removed it', async () => {
    const cluster = new MemoryCluster({ rejoins: true });
    const leader = await started(cluster);
    const gone = followerOf(cluster, leader);
    cluster.kill(gone);
    await cluster.outcome(cluster.replica(leader).admin.changeMembership({ kind: 'remove', memberId: gone }, false));
    cluster.wipe(gone);
    await cluster.start(gone);
    await cluster.run(3_000);
    expect(String(cluster.member(gone).fatal[0])).toContain(`has formed without member ${gone}`);
    await cluster.stop().catch(() => undefined);
  });
});

describe('a cluster with automatic rejoin', () => {
  it('waits for an operator instead of bootstrapping if a majority lost their directories', async () => {
    const cluster = new MemoryCluster({ rejoins: true });
    const leader = await started(cluster);
    const { clusterId } = cluster.replica(leader);
    for (const id of othersOf(cluster, leader)) await loses(cluster, id);
    await cluster.run(20_000);
    expect(votersOn(cluster, leader)).toBe('a:voter b:voter c:voter');
    expect(cluster.members.map(({ replica }) => replica?.clusterId)).toContain(clusterId);
    for (const id of othersOf(cluster, leader)) {
      expect([cluster.replica(id).phase, cluster.replica(id).clusterId]).toEqual(['forming', '']);
      expect(cluster.replica(id).status().waitingFor).toContain(`since the directory of ${id} is lost`);
    }
    await cluster.stop();
  });

  it('bootstraps normally from empty directories with staggered starts', async () => {
    const cluster = new MemoryCluster({ rejoins: true });
    for (const id of ['c', 'a', 'b']) {
      await cluster.start(id);
      await cluster.run(5_000);
    }
    await cluster.leader();
    expect(cluster.members.map(({ replica }) => replica?.memberId)).toEqual(['a', 'b', 'c']);
    expect(new Set(cluster.members.map(({ replica }) => replica?.clusterId)).size).toBe(1);
    await cluster.stop();
  });

  it('bootstraps again if the last directories are lost while a member waits to rejoin', async () => {
    const cluster = new MemoryCluster({ rejoins: true });
    const leader = await started(cluster);
    const { clusterId } = cluster.replica(leader);
    for (const id of [...othersOf(cluster, leader), leader]) {
      await loses(cluster, id);
      await cluster.run(100);
    }
    await cluster.leader();
    expect(cluster.members.map(({ replica }) => replica?.memberId)).toEqual(['a', 'b', 'c']);
    expect(cluster.members.map((member) => member.replica?.clusterId)).not.toContain(clusterId);
    await cluster.stop();
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
  });

  it('admits an empty member that started before the others', async () => {
    const cluster = new MemoryCluster({ rejoins: true });
    const lost = followerOf(cluster, await started(cluster));
    for (const { id } of cluster.members) cluster.kill(id);
    cluster.wipe(lost);
    for (const id of [lost, ...othersOf(cluster, lost)]) {
      await cluster.start(id);
      await cluster.run(5_000);
    }
    expect(await untilBack(cluster, lost)).toContain(`${lost}.`);
    await cluster.stop();
  });
});

import { describe, expect, it } from 'vitest';
import { StorageError } from '../../../src/domain/errors.ts';
import type { LevelRange } from '../../../src/domain/feature-levels.ts';
import { followerOf, started } from './cluster-helpers.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';

const before: LevelRange = { min: 1, max: 1 };
const now: LevelRange = { min: 1, max: 2 };
/** Longer than the interval at which a leader checks the supported levels. */
const looksMs = 5_000;

/** The level as each running member has it. */
function levelsOf(cluster: MemoryCluster): string {
  const running = cluster.members.filter(({ replica }) => replica !== undefined);
  return running.map(({ id, replica }) => `${id}:${replica?.status().featureLevel}`).join(' ');
}

/** Stops the member gracefully, and starts another build on its directory. */
async function restartAs(cluster: MemoryCluster, id: string, levels: LevelRange): Promise<void> {
  await cluster.outcome(cluster.replica(id).stop(1_000));
  cluster.kill(id);
  cluster.member(id).levels = levels;
  await cluster.start(id);
}

async function allServe(cluster: MemoryCluster): Promise<string> {
  const leader = await cluster.leader();
  await cluster.until('all to serve', () =>
    cluster.members.every(({ replica }) => replica?.phase === 'serving') ? true : undefined,
  );
  return leader;
}

/** Expects that only this member has exited, and returns why. */
function endOf(cluster: MemoryCluster, id: string): string {
  const ended = cluster.members.filter(({ fatal }) => fatal.length > 0);
  expect(ended.map((member) => member.id)).toEqual([id]);
  const [error] = cluster.member(id).fatal;
  expect(error).toBeInstanceOf(StorageError);
  return error instanceof StorageError ? `${error.kind} ${error.message}` : '';
}

const tooOld =
  'the cluster writes feature level 2, this version supports level 1 alone: ' +
  'start a newer version, that of the other members';

describe('members of two versions', () => {
  it('share one log, and raise the level only after the last one is upgraded', async () => {
    const cluster = new MemoryCluster({ levels: before });
    await started(cluster);
    for (const [done, id] of ['a', 'b', 'c'].entries()) {
      await cluster.run(looksMs);
      expect(levelsOf(cluster)).toBe('a:1 b:1 c:1');
      await restartAs(cluster, id, now);
      const leader = await allServe(cluster);
      await cluster.outcome(cluster.register(leader, `one-${done}`));
      await cluster.outcome(cluster.register(followerOf(cluster, leader), `other-${done}`));
    }
    await cluster.until('the level to rise', () => (levelsOf(cluster) === 'a:2 b:2 c:2' ? true : undefined));
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(cluster.replica('a').state.counts().instances).toBe(6);
    await cluster.run(100);
    const told = cluster.members.map(({ events }) => events.filter(({ kind }) => kind === 'feature-level'));
    expect(told).toEqual(Array.from({ length: 3 }, () => [{ kind: 'feature-level', level: 2 }]));
    await cluster.stop();
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
  });

  it('can be downgraded while one still runs the older version', async () => {
    const cluster = new MemoryCluster({ levels: before });
    await started(cluster);
    for (const id of ['a', 'b']) {
      await restartAs(cluster, id, now);
      await cluster.outcome(cluster.register(await allServe(cluster), `up-${id}`));
    }
    await cluster.run(looksMs);
    for (const id of ['a', 'b']) {
      await restartAs(cluster, id, before);
      await cluster.outcome(cluster.register(await allServe(cluster), `down-${id}`));
    }
    await cluster.run(looksMs);
    expect(levelsOf(cluster)).toBe('a:1 b:1 c:1');
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(cluster.replica('c').state.counts().instances).toBe(4);
    await cluster.stop();
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
  });

  it('wait for learners and offline members before raising the level', async () => {
    const cluster = new MemoryCluster({ levels: before });
    await started(cluster);
    await cluster.join('d', { learner: true });
    await cluster.until('d to serve', () => (cluster.replica('d').phase === 'serving' ? true : undefined));
    for (const id of ['a', 'b', 'c']) {
      await restartAs(cluster, id, now);
      await allServe(cluster);
    }
    await cluster.run(looksMs);
    expect(levelsOf(cluster)).toBe('a:1 b:1 c:1 d:1');
    cluster.kill('d');
    await cluster.run(looksMs);
    expect(levelsOf(cluster)).toBe('a:1 b:1 c:1');
    cluster.member('d').levels = now;
    await cluster.start('d');
    await cluster.until('the level to rise', () => (levelsOf(cluster) === 'a:2 b:2 c:2 d:2' ? true : undefined));
    await cluster.stop();
  });
});

describe('the cause of a membership change', () => {
  const cause = { actor: 'anonymous', origin: '10.0.0.7:50000', reason: 'its disk fails' };
  const told = (cluster: MemoryCluster): unknown[] =>
    ['a', 'b', 'c'].map((id) => cluster.member(id).events.findLast(({ kind }) => kind === 'membership'));

  it.each([
    [before, {}],
    [now, cause],
  ])('is recorded only at a level that all members can read: %j', async (levels, known) => {
    const cluster = new MemoryCluster({ levels, ids: ['a', 'b', 'c', 'd'] });
    const leader = await started(cluster);
    await cluster.until('the level', () => (levelsOf(cluster).split(`:${levels.max}`).length === 5 ? true : undefined));
    const through = cluster.replica(leader === 'a' ? 'b' : 'a');
    await cluster.outcome(through.admin.changeMembership({ kind: 'remove', memberId: 'd' }, false, cause));
    await cluster.run(1_000);
    const event = { kind: 'membership', index: expect.any(Number) as number, voters: 'a b c', learners: '' };
    expect(told(cluster)).toEqual(Array.from({ length: 3 }, () => ({ ...event, ...known })));
    await cluster.stop();
  });
});

describe('a member too old for the feature level of the cluster', () => {
  it('fails at startup with both levels and advice, and works after an upgrade', async () => {
    const cluster = new MemoryCluster({ levels: now });
    await started(cluster);
    await cluster.until('the level to rise', () => (levelsOf(cluster) === 'a:2 b:2 c:2' ? true : undefined));
    await restartAs(cluster, 'c', before);
    await cluster.run(1_000);
    expect(endOf(cluster, 'c')).toBe(`refused state: ${tooOld}`);
    cluster.kill('c');
    cluster.member('c').fatal.length = 0;
    cluster.member('c').levels = now;
    await cluster.start('c');
    await allServe(cluster);
    await cluster.outcome(cluster.register('c', 'again'));
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });

  it('exits on receiving the new level, before accepting later entries', async () => {
    const cluster = new MemoryCluster({ levels: before });
    await started(cluster);
    for (const id of ['a', 'b', 'c']) {
      await restartAs(cluster, id, now);
      await allServe(cluster);
    }
    const leader = await cluster.leader();
    const lagging = followerOf(cluster, leader);
    // The member has reported support for the level, but never persists the entry that raises it.
    await cluster.holdLog(lagging);
    await cluster.until('the level to rise', () => (levelsOf(cluster).split(':2').length === 4 ? true : undefined));
    cluster.kill(lagging);
    cluster.member(lagging).levels = before;
    await cluster.start(lagging);
    await cluster.run(1_000);
    expect(endOf(cluster, lagging)).toBe(`refused log: ${tooOld}`);
  });

  it('cannot join, and is told why', async () => {
    const cluster = new MemoryCluster({ levels: now });
    const leader = await started(cluster);
    await cluster.until('the level to rise', () => (levelsOf(cluster) === 'a:2 b:2 c:2' ? true : undefined));
    await cluster.join('d', { sponsor: leader, levels: before });
    await cluster.run(1_000);
    const problem = 'the cluster writes feature level 2, its version supports level 1 alone';
    expect(endOf(cluster, 'd')).toBe(
      'refused identity: the cluster refused to add member d: ' +
        `member d cannot join: ${problem}: start a newer version, that of the other members`,
    );
    expect(
      cluster
        .replica(leader)
        .admin.membership()
        .members.map(({ memberId }) => memberId),
    ).toEqual(['a', 'b', 'c']);
  });
});

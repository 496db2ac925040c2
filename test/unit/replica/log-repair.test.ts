// A member with a corrupt log recovers the missing entries from its peers, and does not vote until then.
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import type { MemoryDisk } from '../../kit/fakes/memory-disk.ts';
import { followerOf, othersOf, started } from './cluster-helpers.ts';

const pageBytes = 4_096;

async function lastSegment(disk: MemoryDisk): Promise<string> {
  const names = (await disk.list('log')).filter((name) => name.endsWith('.seg'));
  const written = names.filter((name) => disk.contentOf(`log/${name}`).some((byte) => byte !== 0));
  return `log/${must(written.at(-1), 'written segment')}`;
}

/** Flips a bit in a page. A negative page number counts from the end. */
async function damageLog(disk: MemoryDisk, page: number): Promise<void> {
  const path = await lastSegment(disk);
  const pages = Math.ceil((disk.contentOf(path).findLastIndex((byte) => byte !== 0) + 1) / pageBytes);
  disk.flipBit(path, ((page + pages) % pages) * pageBytes + 100, 3);
}

const isRepaired = (cluster: MemoryCluster, id: string) => (): true | undefined =>
  cluster.member(id).events.some(({ kind }) => kind === 'state-restored') || undefined;

describe('a member with a corrupt log', () => {
  it.each([
    ['above what is flushed', -4],
    ['below it', 2],
  ])('%s recovers the entries and serves the same state as the others', async (_where, page) => {
    const cluster = new MemoryCluster();
    const follower = followerOf(cluster, await started(cluster));
    const [other = ''] = othersOf(cluster, follower);
    for (let i = 0; i < 55; i++) await cluster.outcome(cluster.register(other, `i-${i}`, 500));
    await cluster.until('a flush', () => cluster.replica(follower).status().flushedIndex > 55 || undefined);
    for (let i = 55; i < 60; i++) await cluster.outcome(cluster.register(other, `i-${i}`, 500));
    expect(cluster.replica(follower).status().flushedIndex).toBeLessThan(60);
    cluster.kill(follower);
    const { disk } = cluster.member(follower);
    await damageLog(disk, page);
    await cluster.start(follower);
    await cluster.until('its log is read', () => cluster.replica(follower).phase === 'serving' || undefined);
    expect(cluster.replica(follower).status().waitingFor).toMatch(/repair its damaged log: entries after \d+ may be/);
    expect(() => cluster.replica(follower).assertServing()).toThrow(/damaged log/);
    expect(await disk.exists('log-damaged')).toBe(true);
    await cluster.until('its log is repaired', isRepaired(cluster, follower));
    expect(await disk.exists('log-damaged')).toBe(false);
    await cluster.outcome(cluster.replica(follower).readBarrier());
    expect(cluster.replica(follower).state.counts().instances).toBe(60);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    // The next start finds a whole log.
    cluster.crash(follower);
    await cluster.start(follower);
    await cluster.outcome(cluster.register(other, 'last'));
    expect(cluster.member(follower).events.filter(({ kind }) => kind === 'log-damaged')).toHaveLength(1);
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
    await cluster.stop();
  });

  it('keeps the state at the base of its new log through a power loss', async () => {
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = new MemoryCluster({ seed });
      const follower = followerOf(cluster, await started(cluster));
      for (let i = 0; i < 20; i++) await cluster.outcome(cluster.register(follower, `i-${i}`));
      await cluster.until('a flush', () => cluster.replica(follower).status().flushedIndex > 20 || undefined);
      cluster.kill(follower);
      await damageLog(cluster.member(follower).disk, -1);
      await cluster.start(follower);
      await cluster.until('its log is read', () => cluster.replica(follower).phase === 'serving' || undefined);
      cluster.crash(follower);
      await cluster.start(follower);
      await cluster.until('its log is repaired', isRepaired(cluster, follower));
      expect(cluster.member(follower).events.map(({ kind }) => kind)).not.toContain('state-lost');
      await cluster.stop();
    }
  });

  it('does not help elect a leader that lacks entries it acknowledged', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const [damaged = '', behind = ''] = othersOf(cluster, leader);
    cluster.kill(behind);
    // On two disks, and acknowledged.
    await cluster.outcome(cluster.register(leader, 'acknowledged'));
    cluster.kill(leader);
    cluster.kill(damaged);
    await damageLog(cluster.member(damaged).disk, 0);
    await cluster.start(damaged);
    await cluster.start(behind);
    await cluster.run(20_000);
    expect([damaged, behind].map((id) => cluster.replica(id).status().leader)).toEqual(['', '']);
    // A restart does not forget it.
    cluster.crash(damaged);
    await cluster.start(damaged);
    await cluster.run(20_000);
    expect(cluster.replica(damaged).status()).toMatchObject({
      leader: '',
      waitingFor: expect.stringContaining('missing'),
    });
    await cluster.start(leader);
    await cluster.until('its log is repaired', isRepaired(cluster, damaged), 30_000);
    for (const id of [damaged, behind]) {
      await cluster.outcome(cluster.replica(id).readBarrier());
      expect(cluster.replica(id).state.counts().instances).toBe(1);
    }
    await cluster.stop();
  });

  it('fails to start as the only voter, and removes nothing', async () => {
    const cluster = new MemoryCluster({ ids: ['a'] });
    await started(cluster);
    for (let i = 0; i < 20; i++) await cluster.outcome(cluster.register('a', `i-${i}`));
    cluster.kill('a');
    const { disk } = cluster.member('a');
    await damageLog(disk, 10);
    const path = await lastSegment(disk);
    const before = disk.contentOf(path);
    await cluster.start('a');
    const [error] = await cluster.until('its end', () =>
      cluster.member('a').fatal.length > 0 ? cluster.member('a').fatal : undefined,
    );
    expect(String(error)).toContain(path);
    expect(String(error)).toContain('No other voter has what is missing');
    expect(disk.contentOf(path).equals(before)).toBe(true);
  });
});

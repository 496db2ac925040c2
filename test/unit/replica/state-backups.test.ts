// A backup contains everything acknowledged before the request, and is rejected if the member cannot vouch for it.
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { Flusher } from '../../../src/core/replica/serving/flusher.ts';
import { FullDisk } from '../../../src/core/replica/serving/full-disk.ts';
import type { BackupPart } from '../../../src/core/replica/types.ts';
import { type BackupHeader, readBackup } from '../../../src/core/storage/snapshots/backup-file.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { followerOf, rejectionOf, started } from './cluster-helpers.ts';

const version = '9.9.9';

async function* chunksOf(parts: readonly BackupPart[]): AsyncGenerator<Uint8Array, void, undefined> {
  for (const { data } of parts) yield data;
}

async function readAll(cluster: MemoryCluster, member: string, isStale = false): Promise<BackupPart[]> {
  const parts: BackupPart[] = [];
  const open = cluster.replica(member).backup(version, isStale);
  for (;;) {
    const next = await cluster.outcome(open.next());
    if (next.done === true) return parts;
    parts.push(next.value);
  }
}

async function contentOf(
  parts: readonly BackupPart[],
): Promise<{ head: BackupHeader; keys: string[]; checkpoint: unknown }> {
  let checkpoint: unknown;
  let head: BackupHeader | undefined;
  const keys: string[] = [];
  for await (const pairs of readBackup(chunksOf(parts), (found, state) => ([head, checkpoint] = [found, state.mark]))) {
    keys.push(...pairs.map(({ key }) => key));
  }
  return { head: must(head, 'head of a backup'), keys, checkpoint };
}

describe('a backup of a follower', () => {
  it('contains writes just acknowledged elsewhere, and records its origin', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const follower = followerOf(cluster, leader);
    for (let i = 0; i < 50; i++) await cluster.outcome(cluster.register(leader, `i-${i}`, 20_000));
    const parts = await readAll(cluster, follower);
    const { head, keys } = await contentOf(parts);
    expect(keys.filter((key) => /i-\d+$/.test(key)).length).toBeGreaterThanOrEqual(50);
    const { clusterId, state } = cluster.replica(follower);
    expect(head).toMatchObject({ clusterId, memberId: follower, version, featureLevel: state.featureLevel });
    expect(head.revision).toBe(state.position.revision);
    const bytes = parts.reduce((sum, { data }) => sum + data.length, 0);
    expect(parts[0]?.expectedBytes).toBeGreaterThan(bytes / 2);
    expect(parts[0]?.expectedBytes).toBeLessThan(bytes * 2);
    expect(parts.slice(1).filter(({ expectedBytes }) => expectedBytes !== 0)).toEqual([]);
    await cluster.stop();
  });

  it('is a consistent snapshot despite concurrent writes', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    for (let i = 0; i < 30; i++) await cluster.outcome(cluster.register(leader, `i-${i}`, 50_000));
    const { revision } = cluster.replica(leader).state.position;
    const open = cluster.replica(leader).backup(version);
    const parts = [must((await cluster.outcome(open.next())).value ?? undefined, 'first part')];
    for (let i = 0; i < 30; i++) await cluster.outcome(cluster.register(leader, `i-${i}`, 10));
    const read = () => cluster.outcome(open.next());
    for (let next = await read(); next.done !== true; next = await read()) parts.push(next.value);
    expect((await contentOf(parts)).head.revision).toBe(revision);
    expect(cluster.replica(leader).state.position.revision).toBe(revision + 30);
    await cluster.stop();
  });
});

describe('a backup in an emergency', () => {
  it('needs no leader if it may be stale', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const follower = followerOf(cluster, leader);
    await cluster.outcome(cluster.register(leader, 'saved'));
    await cluster.outcome(cluster.replica(follower).readBarrier());
    for (const { id } of cluster.members) if (id !== follower) cluster.crash(id);
    expect((await contentOf(await readAll(cluster, follower, true))).keys).toContain('c/default/s/saved');
    await cluster.stop();
  });

  it('does not wait for a stuck flush, whose later failure still stops the member', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    vi.spyOn(FullDisk.prototype, 'hasCapacity').mockResolvedValue(false);
    let fail: (error: Error) => void = () => undefined;
    vi.spyOn(Flusher.prototype, 'flushNow').mockReturnValueOnce(new Promise((_resolve, reject) => (fail = reject)));
    onTestFinished(() => void vi.restoreAllMocks());
    await cluster.outcome(cluster.register(leader, 'saved'));
    expect((await contentOf(await readAll(cluster, leader))).keys).toContain('c/default/s/saved');
    fail(new Error('EIO'));
    await cluster.run(100);
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([new Error('EIO')]);
    await cluster.stop();
  });

  it('includes the changes that a full disk cannot flush', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const replica = cluster.replica(leader);
    for (const id of ['b', 'd', 'f']) await cluster.outcome(cluster.register(leader, id));
    await readAll(cluster, leader);
    const hasRoom = vi.spyOn(FullDisk.prototype, 'hasCapacity').mockResolvedValue(false);
    onTestFinished(() => hasRoom.mockRestore());
    for (const id of ['g', 'a', 'd']) await cluster.outcome(cluster.register(leader, id, 500));
    const body = { kind: 'deregister', name: { namespace: 'default', service: 's', id: 'b' }, incarnation: 0 } as const;
    await cluster.outcome(replica.execute({ actor: 'test', origin: '', reason: '', requestId: '', body }));
    const unflushed = await contentOf(await readAll(cluster, leader));
    expect(replica.state.unflushedBytes).toBeGreaterThan(0);
    expect(unflushed.keys.filter((key) => key.startsWith('c/')).map((key) => key.at(-1))).toEqual(['a', 'd', 'f', 'g']);
    hasRoom.mockRestore();
    const { keys, checkpoint } = await contentOf(await readAll(cluster, leader));
    expect(unflushed).toMatchObject({ keys, checkpoint });
    await cluster.stop();
  });
});

describe('a member rejects a backup', () => {
  it('while two are running, until one completes or is cancelled', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const open = [1, 2].map(() => cluster.replica(leader).backup(version));
    for (const each of open) await cluster.outcome(each.next());
    await expect(cluster.outcome(cluster.replica(leader).backup(version).next())).rejects.toThrow(
      /making 2 backups, the maximum; wait for one, or ask another member/,
    );
    await cluster.outcome(must(open[0], 'backup').return());
    expect((await contentOf(await readAll(cluster, leader))).head.memberId).toBe(leader);
    await cluster.stop();
  });

  it('without a leader, since it may lack what others have acknowledged', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const follower = followerOf(cluster, leader);
    for (const { id } of cluster.members) if (id !== follower) cluster.crash(id);
    expect(await rejectionOf(cluster, cluster.replica(follower).backup(version).next())).toBe('NO_LEADER');
    await cluster.stop();
  });

  it('in progress when it stops', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    for (let i = 0; i < 30; i++) await cluster.outcome(cluster.register(leader, `i-${i}`, 50_000));
    const replica = cluster.replica(leader);
    const open = replica.backup(version);
    await cluster.outcome(open.next());
    await cluster.stop();
    expect(await rejectionOf(cluster, open.next())).toBe('NOT_SERVING');
  });
});

// Behaviour specific to running a member on two threads, either of which may stall alone.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import type { ConsensusEvents } from '../../../src/core/replica/consensus/consensus-port.ts';
import type { LocalConsensus } from '../../../src/core/replica/consensus/local-consensus.ts';
import { replicaTimes } from '../../../src/core/replica/times.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { behindThread } from '../../kit/fakes/behind-thread.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

async function started(cluster: MemoryCluster): Promise<{ leader: string; follower: string }> {
  await cluster.startAll();
  const leader = await cluster.leader();
  const follower = must(
    cluster.members.map(({ id }) => id).find((id) => id !== leader),
    'a follower',
  );
  return { leader, follower };
}

function fatal(cluster: MemoryCluster): unknown[] {
  return cluster.members.flatMap((member) => member.fatal);
}

describe('members on two threads', () => {
  it('bootstrap, serve writes and reads, and keep acknowledged writes across a full restart', async () => {
    const cluster = new MemoryCluster({ twoThreads: true });
    await started(cluster);
    for (const { id } of cluster.members) {
      expect(await cluster.outcome(cluster.register(id, `one-${id}`))).toMatchObject({ kind: 'registered' });
    }
    await cluster.stop();
    for (const { id } of cluster.members) cluster.kill(id);
    await cluster.startAll();
    await cluster.leader();
    for (const { id } of cluster.members) await cluster.outcome(cluster.replica(id).readBarrier());
    expect(cluster.members.map(({ id }) => cluster.replica(id).state.counts().instances)).toEqual([3, 3, 3]);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
    expect(fatal(cluster)).toEqual([]);
  });

  it('keep leadership through a short pause of the serving side', async () => {
    const cluster = new MemoryCluster({ twoThreads: true });
    const { leader, follower } = await started(cluster);
    const { term } = cluster.replica(follower).status();
    cluster.freeze(leader, 'serving');
    await cluster.run(1_900);
    cluster.thaw(leader);
    await cluster.outcome(cluster.register(follower, 'after'));
    expect(cluster.replica(follower).status()).toMatchObject({ leader, term });
    expect(cluster.member(leader).events.some(({ kind }) => kind === 'stalled')).toBe(true);
    await cluster.stop();
  });

  it('step down if the serving side stalls for too long, and can lead again afterwards', async () => {
    const cluster = new MemoryCluster({ twoThreads: true });
    const { leader, follower } = await started(cluster);
    cluster.freeze(leader, 'serving');
    const next = await cluster.until('another leader', () => {
      const { leader: now } = cluster.replica(follower).status();
      return now !== '' && now !== leader ? now : undefined;
    });
    await cluster.outcome(cluster.register(follower, 'meanwhile'));
    cluster.thaw(leader);
    await cluster.outcome(cluster.replica(leader).readBarrier());
    expect(cluster.replica(leader).state.counts().instances).toBe(1);
    await cluster.run(500);
    expect(await cluster.outcome(cluster.replica(next).admin.transferLeadership(leader))).toBe(leader);
    expect(await cluster.leader()).toBe(leader);
    await cluster.stop();
    expect(fatal(cluster)).toEqual([]);
  });

  it.each(['serving', 'consensus', 'both'] as const)('expire no lease because of a pause of %s', async (side) => {
    const cluster = new MemoryCluster({ twoThreads: true });
    const { leader, follower } = await started(cluster);
    await cluster.outcome(cluster.execute(follower, { kind: 'grant-lease', ttlMs: 1_000 }));
    await cluster.run(900);
    cluster.freeze(leader, side);
    // This renewal is in flight when the leader stalls. It must count, whichever side it is queued on.
    const renewed = cluster.replica(follower).renew([1]);
    await cluster.run(side === 'serving' ? 1_500 : 450);
    cluster.thaw(leader);
    await cluster.outcome(renewed);
    await cluster.run(300);
    await cluster.outcome(cluster.replica(follower).readBarrier());
    expect(cluster.replica(follower).state.lease(1)).toBeDefined();
    expect(cluster.replica(follower).status().leader).toBe(leader);
    await cluster.until('the lease to end', () =>
      cluster.replica(follower).state.lease(1) === undefined ? true : undefined,
    );
    await cluster.stop();
    expect(fatal(cluster)).toEqual([]);
  });

  it('report no leader and stop in time if the consensus side hangs', async () => {
    const cluster = new MemoryCluster({ twoThreads: true });
    const { leader } = await started(cluster);
    cluster.freeze(leader, 'consensus');
    await cluster.run(1_000);
    expect(cluster.replica(leader).status()).toMatchObject({ role: 'leader', leader });
    await cluster.run(2_000);
    expect(cluster.replica(leader).status()).toMatchObject({ role: 'follower', leader: '' });
    await expect(cluster.outcome(cluster.replica(leader).stop(500))).rejects.toThrow('does not answer within 500 ms');
  });

  it('bring a member back by a snapshot', async () => {
    const options = { twoThreads: true, logKeepBytes: 64 * 1024, segmentBytes: 256 * 1024 };
    const cluster = new MemoryCluster(options);
    const { leader, follower } = await started(cluster);
    cluster.kill(follower);
    for (let i = 0; i < 60; i++) await cluster.outcome(cluster.register(leader, `large-${i}`, 10_000));
    await cluster.until('a compaction', () =>
      cluster.member(leader).events.some(({ kind }) => kind === 'compacted') ? true : undefined,
    );
    await cluster.start(follower);
    await cluster.until(
      'the snapshot',
      () => (cluster.member(follower).replaced.length > 1 ? true : undefined),
      30_000,
    );
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.outcome(cluster.register(follower, 'after'));
    await cluster.stop();
    expect(fatal(cluster)).toEqual([]);
  });

  it('keep the log that follows a snapshot, so that its receiver catches up while writes continue', async () => {
    const options = { twoThreads: true, logKeepBytes: 64 * 1024, segmentBytes: 64 * 1024 };
    const cluster = new MemoryCluster(options);
    const { leader, follower } = await started(cluster);
    const write = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) await cluster.outcome(cluster.register(leader, `large-${i}`, 10_000));
      await cluster.run(200);
    };
    const { events } = cluster.member(follower);
    const received = () => events.filter(({ kind }) => kind === 'snapshot-receiving').length;
    cluster.kill(follower);
    await write(60);
    await cluster.start(follower);
    await cluster.until('a snapshot on its way', () => received() > 0 || undefined);
    cluster.freeze(follower, 'serving');
    await write(30);
    cluster.thaw(follower);
    await write(30);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(received()).toBe(1);
    await cluster.stop();
  });

  it('exit on a disk failure of the consensus side, and name the file', async () => {
    const cluster = new MemoryCluster({ twoThreads: true });
    const { follower } = await started(cluster);
    const { disk, fatal: told } = cluster.member(follower);
    const segments = (await disk.list('log')).filter((name) => name.endsWith('.seg'));
    for (const name of segments) disk.failNext('write', `log/${name}`, 'ENOSPC');
    cluster.register(follower, 'one').catch(() => undefined);
    await cluster.until('the failure', () => (told.length > 0 ? true : undefined));
    expect(told).toMatchObject([{ name: 'StorageError', kind: 'io', file: expect.stringMatching(/^log\/.*\.seg$/) }]);
  });
});

it('both sides release a snapshot that the other rejects unread', async () => {
  const reject = () => Promise.reject(new Error('refused'));
  let inner: ConsensusEvents | undefined;
  const local = { attach: (events: ConsensusEvents) => (inner = events), sendSnapshot: reject };
  const clock = new ManualClock();
  const port = behindThread(local as unknown as LocalConsensus, clock, clock, replicaTimes(50, 2, 10, 20));
  port.attach({ onSnapshot: reject } as unknown as ConsensusEvents);
  const left: string[] = [];
  const bodyOf = (name: string) => ({
    [Symbol.asyncIterator]: () => ({ next: reject, return: () => (left.push(name), reject()) }),
  });
  const base = { index: 7, term: 1, hash: '' };
  const sent = port.sendSnapshot('b', 1, base, bodyOf('sent'));
  const incoming = { from: 'b', fromBoot: 1, term: 1, snapshot: base, body: bodyOf('received') };
  const received = must(inner, 'attached events').onSnapshot(incoming);
  const outcomes = Promise.allSettled([sent, received]);
  for (let i = 0; i < 10; i++) {
    clock.advance(1);
    await nextTurn();
  }
  expect(await outcomes).toMatchObject([{ reason: { message: 'refused' } }, { reason: { message: 'refused' } }]);
  expect(left).toEqual(['sent', 'received']);
});

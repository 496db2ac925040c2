// Full disks: leadership, accepted writes, and automatic recovery once there is free space.
import { beforeEach, describe, expect, it } from 'vitest';
import type { CommandBody } from '../../../src/core/state-machine/types.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { othersOf, rejectionOf, started } from './cluster-helpers.ts';

const mib = 1_024 * 1_024;
/** Disk sizes above the recovery threshold, and between it and the low-space threshold. */
const ample = 1_024 * mib;
const between = 150 * mib;
const scarce = 60 * mib;
const reserveBytes = 16 * mib;

const name = { namespace: 'default', service: 's', id: 'first' };

/** The disk capacity of each member. */
const sizes = new Map<string, number>();

beforeEach(() => sizes.clear());

async function startedCluster(): Promise<{ cluster: MemoryCluster; leader: string }> {
  const cluster = new MemoryCluster({ segmentBytes: 64 * 1_024, diskBytes: (id) => sizes.get(id) ?? ample });
  const leader = await started(cluster);
  await cluster.outcome(cluster.register(leader, name.id));
  await cluster.until('a reserve on each disk', () => {
    return cluster.members.every(({ disk }) => disk.syncedOf('reserve')?.sizeBytes === reserveBytes) ? true : undefined;
  });
  return { cluster, leader };
}

function setAll(cluster: MemoryCluster, bytes: number): void {
  for (const { id } of cluster.members) sizes.set(id, bytes);
}

function isLimited(cluster: MemoryCluster): boolean {
  return cluster.members.some(({ replica }) => replica?.status().writesLimited === true);
}

async function end(cluster: MemoryCluster): Promise<void> {
  expect(new Set(await cluster.hashes()).size).toBe(1);
  expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
  await cluster.stop();
}

describe('a disk that is nearly full', () => {
  it('moves leadership to another member, which accepts all writes', async () => {
    const { cluster, leader } = await startedCluster();
    sizes.set(leader, scarce);
    await cluster.until('another leader', () =>
      cluster.members.some(({ id, replica }) => id !== leader && replica?.status().role === 'leader')
        ? true
        : undefined,
    );
    await cluster.run(5_000);
    const next = await cluster.leader();
    expect([next === leader, isLimited(cluster)]).toEqual([false, false]);
    expect(await rejectionOf(cluster, cluster.register(leader, 'second'))).toBe('no refusal');
    await end(cluster);
  });

  it('on a majority limits writes until free space passes the recovery threshold', async () => {
    const { cluster, leader } = await startedCluster();
    const [one = '', other = ''] = othersOf(cluster, leader);
    sizes.set(one, scarce);
    await cluster.run(5_000);
    expect(isLimited(cluster)).toBe(false);
    sizes.set(other, scarce);
    await cluster.until('limited writes', () => (isLimited(cluster) ? true : undefined));
    expect(await cluster.leader()).toBe(leader);
    const refused = cluster.outcome(cluster.register(one, 'second'));
    await expect(refused).rejects.toThrow(new RegExp(`(${one}|${other}) has 4\\d MiB, .* has 4\\d MiB; free space`));
    sizes.set(other, between);
    await cluster.run(5_000);
    expect(isLimited(cluster)).toBe(true);
    sizes.set(other, ample);
    await cluster.until('all writes', () => (isLimited(cluster) ? undefined : true));
    expect(await rejectionOf(cluster, cluster.register(one, 'second'))).toBe('no refusal');
    await end(cluster);
  });

  it('on all members still allows reads, and writes that need no space', async () => {
    const { cluster, leader } = await startedCluster();
    const lease = await cluster.outcome(cluster.execute(leader, { kind: 'grant-lease', ttlMs: 600_000 }));
    const leaseId = 'leaseId' in lease ? lease.leaseId : 0;
    setAll(cluster, scarce);
    await cluster.until('limited writes', () => (isLimited(cluster) ? true : undefined));
    expect(await cluster.leader()).toBe(leader);
    const refused: readonly CommandBody[] = [
      { kind: 'grant-lease', ttlMs: 60_000 },
      { kind: 'open-session', ttlMs: 60_000 },
    ];
    for (const body of refused) expect(await rejectionOf(cluster, cluster.execute(leader, body))).toBe('OVERLOADED');
    expect(await rejectionOf(cluster, cluster.register(leader, 'second'))).toBe('OVERLOADED');
    expect(await cluster.outcome(cluster.replica(leader).renew([leaseId]))).toEqual([
      { leaseId, status: 'renewed', ttlMs: 600_000 },
    ]);
    const taken: readonly CommandBody[] = [
      { kind: 'deregister', name, incarnation: 0 },
      { kind: 'revoke-lease', leaseId },
    ];
    for (const body of taken) expect(await rejectionOf(cluster, cluster.execute(leader, body))).toBe('no refusal');
    for (const { id } of cluster.members) await cluster.outcome(cluster.replica(id).readBarrier());
    await end(cluster);
  });
});

describe('a completely full disk', () => {
  it('stalls its member until there is space, while the others continue', async () => {
    const { cluster, leader } = await startedCluster();
    const [full = ''] = othersOf(cluster, leader);
    const { disk } = cluster.member(full);
    // Not even the reserve is left: others have taken that, too.
    sizes.set(full, 0);
    await cluster.until('the end of the reserve', () => (disk.syncedOf('reserve') === undefined ? true : undefined));
    await cluster.run(1_000);
    const { flushedIndex } = cluster.replica(full).status();
    for (let i = 0; i < 100; i++) await cluster.outcome(cluster.register(leader, `more-${i}`, 2_000));
    await cluster.run(1_000);
    const stuck = cluster.replica(full).status();
    expect([stuck.flushedIndex, stuck.durableIndex < cluster.replica(leader).status().commit]).toEqual([
      flushedIndex,
      true,
    ]);
    sizes.set(full, ample);
    await cluster.until('its log and its reserve', () => {
      const { durableIndex, flushedIndex: flushed } = cluster.replica(full).status();
      const isWhole = durableIndex === cluster.replica(leader).status().commit && flushed === durableIndex;
      return isWhole && disk.syncedOf('reserve')?.sizeBytes === reserveBytes ? true : undefined;
    });
    await end(cluster);
  });

  it.each(['before', 'during'])('delays a snapshot until there is space, if it fills %s the transfer', async (when) => {
    const hasBegun = (id: string): boolean =>
      when === 'before' || cluster.member(id).events.some(({ kind }) => kind === 'snapshot-receiving');
    const cluster = new MemoryCluster({
      logKeepBytes: 64 * 1_024,
      segmentBytes: 256 * 1_024,
      diskBytes: (id) => (hasBegun(id) ? (sizes.get(id) ?? ample) : ample),
    });
    const leader = await started(cluster);
    const [full = ''] = othersOf(cluster, leader);
    cluster.crash(full);
    for (let i = 0; i < 300; i++) await cluster.outcome(cluster.register(leader, `i-${i}`, 2_000));
    await cluster.until('a dropped log prefix', () =>
      cluster.replica(leader).status().firstKeptIndex > 50 ? true : undefined,
    );
    sizes.set(full, 2 * mib);
    await cluster.start(full);
    await cluster.until('a snapshot that failed', () =>
      cluster.member(leader).events.find((event) => event.kind === 'snapshot-failed' && /full/.test(event.reason)),
    );
    sizes.set(full, ample);
    await cluster.until('the snapshot to serve', () =>
      cluster.member(full).events.find(({ kind }) => kind === 'snapshot-installed'),
    );
    expect(cluster.member(full).fatal).toEqual([]);
    await end(cluster);
  });
});

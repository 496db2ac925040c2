// A member whose disk has lost the state, or a part of it, gets it back by itself.
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import type { MemoryStateMedium } from '../../kit/fakes/memory-state-medium.ts';
import { followerOf, othersOf, rejectionOf, started } from './cluster-helpers.ts';

const shortLog = { logKeepBytes: 4 * 1024, segmentBytes: 64 * 1024 };

async function mediumOf(cluster: MemoryCluster, id: string): Promise<MemoryStateMedium> {
  const { disk, engine } = cluster.member(id);
  const media = (await disk.list('state')).flatMap((name) => engine.medium(`state/${name}`) ?? []);
  return must(media.at(-1), 'stored state');
}

/** Registers, waits until that is flushed, and kills the member. */
async function killed(cluster: MemoryCluster, id: string, instances: number): Promise<MemoryStateMedium> {
  for (let i = 0; i < instances; i++) await cluster.outcome(cluster.register(id, `i-${i}`, 100));
  await cluster.until('a flush', () => cluster.replica(id).status().flushedIndex > instances || undefined);
  cluster.kill(id);
  return mediumOf(cluster, id);
}

const isBack = (cluster: MemoryCluster, id: string) => (): true | undefined =>
  cluster.member(id).events.some(({ kind }) => kind === 'state-restored') || undefined;

const damages: readonly (readonly [string, (medium: MemoryStateMedium) => void])[] = [
  ['a lost record', (medium) => medium.loseRecords([must(medium.sorted(Buffer.alloc(0)).at(-2), 'record').key])],
  ['a flipped bit', (medium) => medium.flipBit(must(medium.sorted(Buffer.alloc(0)).at(-2), 'record').key, 30)],
  ['a lost CURRENT', (medium) => medium.loseCurrent()],
];

describe.each(damages)('a member with %s', (_name, damage) => {
  it('serves nothing until it has the state of the leader, then matches the others', async () => {
    const cluster = new MemoryCluster(shortLog);
    const follower = followerOf(cluster, await started(cluster));
    damage(await killed(cluster, follower, 300));
    await cluster.start(follower);
    await cluster.until('its log is read', () => cluster.replica(follower).phase === 'serving' || undefined);
    expect(await rejectionOf(cluster, cluster.replica(follower).readBarrier())).toBe('NOT_SERVING');
    expect(() => cluster.replica(follower).assertServing()).toThrow(
      /waits for its state, which the disk has lost; ask another/,
    );
    expect(cluster.replica(follower).status().waitingFor).toBe('its state, which the disk has lost');
    const [other = ''] = othersOf(cluster, follower);
    await cluster.outcome(cluster.register(other, 'meanwhile'));
    await cluster.until('its state is back', isBack(cluster, follower));
    await cluster.outcome(cluster.replica(follower).readBarrier());
    expect(cluster.replica(follower).state.counts().instances).toBe(301);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);

    // The repaired state is on its disk: after a restart the member may lead.
    cluster.crash(follower);
    await cluster.start(follower);
    await cluster.outcome(
      cluster
        .replica(other)
        .admin.transferLeadership(follower)
        .catch(() => undefined),
    );
    await cluster.outcome(cluster.register(follower, 'after'));
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });

  it('rebuilds the state from a complete log as the only voter', async () => {
    const cluster = new MemoryCluster({ ids: ['a'] });
    await started(cluster);
    damage(await killed(cluster, 'a', 20));
    await cluster.start('a');
    await cluster.leader();
    await cluster.outcome(cluster.replica('a').readBarrier());
    expect(cluster.replica('a').state.counts().instances).toBe(20);
    await cluster.stop();
  });

  it('fails to start, and removes nothing, if the data cannot be recovered', async () => {
    const cluster = new MemoryCluster({ ids: ['a'], ...shortLog });
    await started(cluster);
    damage(await killed(cluster, 'a', 300));
    const before = await cluster.member('a').disk.list('state');
    await cluster.start('a');
    await cluster.until('it ends', () => cluster.member('a').fatal.length > 0 || undefined);
    expect(cluster.member('a').fatal).toMatchObject([{ kind: 'damaged' }]);
    expect(await cluster.member('a').disk.list('state')).toEqual(before);
  });
});

describe('a member whose state differs from the majority', () => {
  /** A cluster with 300 instances and a follower whose state has diverged. */
  async function odd(): Promise<{ cluster: MemoryCluster; follower: string; lie: { index: number } }> {
    const lie = { index: Number.POSITIVE_INFINITY };
    const wrong = { member: '' };
    const cluster = new MemoryCluster({
      ...shortLog,
      createState: (id) => new LyingState(() => id === wrong.member && lie.index),
    });
    const leader = await started(cluster);
    const follower = followerOf(cluster, leader);
    for (let i = 0; i < 300; i++) await cluster.outcome(cluster.register(leader, `i-${i}`, 100));
    wrong.member = follower;
    lie.index = cluster.replica(follower).state.position.index;
    await cluster.outcome(cluster.register(leader, 'one-more'));
    await cluster.until('it fences itself', () => cluster.replica(follower).status().fenced || undefined);
    return { cluster, follower, lie };
  }

  it('serves again once it has the state of the leader', async () => {
    const { cluster, follower, lie } = await odd();
    expect(await rejectionOf(cluster, cluster.replica(follower).readBarrier())).toBe('MEMBER_FENCED');
    lie.index = Number.POSITIVE_INFINITY;
    await cluster.until('it serves', () => !cluster.replica(follower).status().fenced || undefined);
    await cluster.outcome(cluster.replica(follower).readBarrier());
    expect(cluster.replica(follower).state.counts().instances).toBe(301);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });

  it('serves only after its fence marker is removed from disk', async () => {
    const { cluster, follower, lie } = await odd();
    lie.index = Number.POSITIVE_INFINITY;
    const removal = cluster.member(follower).disk.holdNext('remove', 'fenced');
    await cluster.outcome(removal.reached);
    await cluster.run(100);
    expect(isBack(cluster, follower)()).toBeUndefined();
    expect(await rejectionOf(cluster, cluster.replica(follower).readBarrier())).toBe('MEMBER_FENCED');
    removal.release();
    await cluster.until('it serves', isBack(cluster, follower));
    await cluster.outcome(cluster.replica(follower).readBarrier());
    await cluster.stop();
  });

  it('stays fenced if the fault recurs, and serves nothing after a restart until it has recovered', async () => {
    const { cluster, follower, lie } = await odd();
    await cluster.run(20_000);
    expect(cluster.replica(follower).status().fenced).toBe(true);
    lie.index = Number.POSITIVE_INFINITY;
    cluster.crash(follower);
    await cluster.start(follower);
    await cluster.until('its log is read', () => cluster.replica(follower).phase === 'serving' || undefined);
    expect(() => cluster.replica(follower).assertServing()).toThrow(
      /waits for the state of the leader, since its own differs/,
    );
    await cluster.outcome(cluster.register(followerOf(cluster, follower), 'last'));
    await cluster.until('it serves', () => cluster.replica(follower).status().waitingFor === '' || undefined);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });
});

it('a learner whose state differs from the voters fences itself, and then takes the state of the leader', async () => {
  let from = Number.POSITIVE_INFINITY;
  const cluster = new MemoryCluster({ createState: (id) => new LyingState(() => id === 'd' && from) });
  const leader = await started(cluster);
  await cluster.join('d', { learner: true });
  await cluster.until('it serves', () => cluster.replica('d').phase === 'serving' || undefined);
  from = cluster.replica(leader).state.position.index;
  await cluster.outcome(cluster.register(leader, 'one'));
  await cluster.until('its fence', () => cluster.replica('d').status().fenced || undefined);
  expect(await rejectionOf(cluster, cluster.replica('d').readBarrier())).toBe('MEMBER_FENCED');
  from = Number.POSITIVE_INFINITY;
  await cluster.until('it serves again', () => !cluster.replica('d').status().fenced || undefined);
  expect(new Set(await cluster.hashes()).size).toBe(1);
  await cluster.stop();
});

/** A state that reports a wrong hash from some index on. */
class LyingState extends RegistryState {
  readonly #from: () => number | false;
  constructor(from: () => number | false) {
    super();
    this.#from = from;
  }
  override stateHash(): string {
    const from = this.#from();
    return from !== false && this.position.index > from ? 'f'.repeat(32) : super.stateHash();
  }
}

/** A follower that has started again, and waits for the state that its disk has lost. */
async function startedWithoutState(): Promise<{ readonly cluster: MemoryCluster; readonly follower: string }> {
  const cluster = new MemoryCluster(shortLog);
  const follower = followerOf(cluster, await started(cluster));
  (await killed(cluster, follower, 300)).loseCurrent();
  await cluster.start(follower);
  await cluster.until('its log is read', () => cluster.replica(follower).phase === 'serving' || undefined);
  return { cluster, follower };
}

it('a member that restores its state keeps log entries that are not yet durable', async () => {
  const { cluster, follower } = await startedWithoutState();
  const release = await cluster.holdLog(follower);
  const [other = ''] = othersOf(cluster, follower);
  await cluster.outcome(cluster.register(other, 'before'));
  await cluster.until('its state', isBack(cluster, follower));
  for (let i = 0; i < 100; i++) await cluster.outcome(cluster.register(other, `after-${i}`, 100));
  await cluster.run(1_000);
  release();
  await cluster.outcome(cluster.replica(follower).readBarrier());
  expect(new Set(await cluster.hashes()).size).toBe(1);
  expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
  await cluster.stop();
});

it('a member exits if its disk fails during a restore, and recovers at the next start', async () => {
  const { cluster, follower } = await startedWithoutState();
  cluster.member(follower).disk.failNext('sync', 'state/CURRENT-STATE.new', 'EIO');
  const { fatal } = cluster.member(follower);
  await cluster.until('its end', () => fatal.length > 0 || undefined);
  expect(String(fatal)).toContain('state/CURRENT-STATE.new: EIO');
  cluster.kill(follower);
  await cluster.start(follower);
  await cluster.until('its state is back', isBack(cluster, follower));
  expect(new Set(await cluster.hashes()).size).toBe(1);
  await cluster.stop();
});

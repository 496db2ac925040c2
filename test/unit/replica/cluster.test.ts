import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { unknownAgeMs } from '../../../src/core/replica/serving/freshness.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { othersOf, rejectionOf, started } from './cluster-helpers.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';

describe('a cluster of replicas', () => {
  it('bootstraps, elects a leader, and replicates writes sent to any member', async () => {
    const cluster = new MemoryCluster();
    await started(cluster);
    const clusterIds = new Set(cluster.members.map(({ replica }) => replica?.status().clusterId));
    expect(clusterIds.size).toBe(1);
    for (const [i, { id }] of cluster.members.entries()) {
      const result = await cluster.outcome(cluster.register(id, `one-${id}`));
      expect(result).toMatchObject({ kind: 'registered', revision: i + 1, incarnation: i + 1 });
    }
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
  });

  it('runs as a single member', async () => {
    const cluster = new MemoryCluster({ ids: ['a'] });
    await started(cluster);
    await cluster.outcome(cluster.register('a', 'one'));
    await cluster.outcome(cluster.replica('a').readBarrier());
    expect(cluster.replica('a').state.counts().instances).toBe(1);
    await cluster.stop();
  });

  it('names the unreachable initial member that it waits for, and bootstraps once that responds', async () => {
    const cluster = new MemoryCluster();
    await cluster.start('a');
    await cluster.start('b');
    await cluster.run(2_000);
    const waitingFor = expect.stringMatching(/^an answer from c \(.+\)$/) as string;
    expect(cluster.replica('a').status()).toMatchObject({ phase: 'forming', waitingFor });
    expect(await rejectionOf(cluster, cluster.register('a', 'one'))).toBe('NOT_SERVING');
    await cluster.start('c');
    await cluster.leader();
    await cluster.stop();
  });

  it('reports the starting phase and free disk space while loading its data', async () => {
    const cluster = new MemoryCluster();
    await started(cluster);
    cluster.crash('a');
    const reading = cluster.member('a').disk.holdNext('list', 'log');
    await cluster.start('a');
    await reading.reached;
    const status = cluster.replica('a').status();
    expect(status).toMatchObject({ phase: 'starting', waitingFor: 'its data directory to be read' });
    expect(status.diskFreeBytes).toBeGreaterThan(0);
    reading.release();
    await cluster.until('it serves', () => (cluster.replica('a').phase === 'serving' ? true : undefined));
    await cluster.stop();
  });

  it('serves linearizable reads on every member', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    for (let i = 0; i < 20; i++) {
      await cluster.outcome(cluster.register(leader, `i${i}`));
      const reader = must(othersOf(cluster, leader)[i % 2], 'a follower');
      await cluster.outcome(cluster.replica(reader).readBarrier());
      expect(cluster.replica(reader).state.view('default', 's', `i${i}`)).toBeDefined();
    }
    await cluster.stop();
  });

  it('fails over without losing acknowledged writes, and lets the old leader return', async () => {
    const cluster = new MemoryCluster();
    const first = await started(cluster);
    await cluster.outcome(cluster.register(first, 'before'));
    cluster.crash(first);
    const survivor = must(othersOf(cluster, first)[0], 'a survivor');
    const second = await cluster.leader();
    expect(second).not.toBe(first);
    await cluster.outcome(cluster.register(survivor, 'after'));
    await cluster.start(first);
    await cluster.until('the old leader to catch up', () =>
      cluster.replica(first).state.counts().instances === 2 ? true : undefined,
    );
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });

  it('keeps acknowledged writes when all members lose power at random moments', async () => {
    for (let seed = 1; seed <= 6; seed++) {
      const cluster = new MemoryCluster({ seed });
      await started(cluster);
      const acknowledged: string[] = [];
      for (let round = 0; round < 3; round++) {
        for (let i = 0; i < 15; i++) {
          const id = `r${round}-${i}`;
          const member = must(cluster.members[i % 3], 'a member').id;
          cluster.register(member, id, 300).then(
            () => acknowledged.push(id),
            () => undefined,
          );
          await cluster.run(5 * cluster.random.below('gap', 4));
        }
        const before = [...acknowledged];
        for (const { id } of cluster.members) cluster.crash(id);
        await started(cluster);
        const reader = must(cluster.members[round], 'a member').id;
        await cluster.outcome(cluster.replica(reader).readBarrier());
        for (const id of before) expect(cluster.replica(reader).state.view('default', 's', id)).toBeDefined();
        expect(new Set(await cluster.hashes()).size).toBe(1);
      }
      expect(acknowledged.length).toBeGreaterThan(20);
      expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
      await cluster.stop();
    }
  });

  it('fails writes and reads within two election timeouts if there is no quorum, and never hangs', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    for (const id of othersOf(cluster, leader)) cluster.crash(id);
    const startMs = cluster.clock.monotonicMs();
    const replica = cluster.replica(leader);
    const reasons = await Promise.all([
      rejectionOf(cluster, cluster.register(leader, 'one')),
      rejectionOf(cluster, replica.readBarrier()),
    ]);
    expect(cluster.clock.monotonicMs() - startMs).toBeLessThanOrEqual(2 * replica.electionTimeoutMs);
    expect(reasons).toEqual(['OUTCOME_UNKNOWN', 'NO_LEADER']);
    expect(await rejectionOf(cluster, cluster.register(leader, 'two'))).toBe('NO_LEADER');
    expect(await cluster.outcome(replica.renew([1]))).toEqual([{ leaseId: 1, status: 'unavailable', ttlMs: 0 }]);
  });

  it('acknowledges nothing on a partitioned leader, and discards its uncommitted entries', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    for (const id of othersOf(cluster, leader)) {
      cluster.network.cut(leader, id);
      cluster.network.cut(id, leader);
    }
    const lost = rejectionOf(cluster, cluster.register(leader, 'lost'));
    await cluster.run(3_000);
    expect(await lost).toBe('OUTCOME_UNKNOWN');
    const majority = must(othersOf(cluster, leader)[0], 'a member of the majority');
    await cluster.outcome(cluster.register(majority, 'kept'));
    for (const id of othersOf(cluster, leader)) {
      cluster.network.heal(leader, id);
      cluster.network.heal(id, leader);
    }
    await cluster.until('the old leader to catch up', () =>
      cluster.replica(leader).state.view('default', 's', 'kept') === undefined ? undefined : true,
    );
    expect(cluster.replica(leader).state.view('default', 's', 'lost')).toBeUndefined();
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });

  it('catches up a member behind the compacted log by snapshot, and notifies its watchers', async () => {
    const cluster = new MemoryCluster({ logKeepBytes: 64 * 1024, segmentBytes: 256 * 1024 });
    const leader = await started(cluster);
    const behind = must(othersOf(cluster, leader)[0], 'a follower');
    cluster.crash(behind);
    for (let i = 0; i < 300; i++) await cluster.outcome(cluster.register(leader, `i${i}`, 2_000));
    await cluster.until('a dropped log prefix', () =>
      cluster.replica(leader).status().firstKeptIndex > 50 ? true : undefined,
    );
    await cluster.start(behind);
    await cluster.until('the snapshot to serve', () =>
      cluster.member(behind).events.some(({ kind }) => kind === 'snapshot-installed') ? true : undefined,
    );
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(cluster.replica(behind).state.counts().instances).toBe(300);
    expect(cluster.member(behind).replaced.length).toBeGreaterThan(1);
    // It continues from there, also over a restart.
    await cluster.outcome(cluster.register(behind, 'more'));
    await cluster.run(500);
    cluster.crash(behind);
    await cluster.start(behind);
    await cluster.leader();
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
    await cluster.stop();
  });

  it('fences the member whose state differs from the majority, even if it leads', async () => {
    let corrupt = '';
    const cluster = new MemoryCluster({ createState: (id) => new FlippedState(() => corrupt === id) });
    const leader = await started(cluster);
    await cluster.outcome(cluster.register(leader, 'one'));
    corrupt = leader;
    await cluster.outcome(cluster.register(leader, 'two'));
    await cluster.until('the odd member to fence itself', () =>
      cluster.replica(leader).status().fenced ? true : undefined,
    );
    expect(await rejectionOf(cluster, cluster.register(leader, 'three'))).toBe('MEMBER_FENCED');
    expect(await rejectionOf(cluster, cluster.replica(leader).readBarrier())).toBe('MEMBER_FENCED');
    const sound = must(othersOf(cluster, leader)[0], 'a sound member');
    await cluster.until('another leader', () => {
      const { leader: now } = cluster.replica(sound).status();
      return now !== '' && now !== leader ? now : undefined;
    });
    await cluster.outcome(cluster.register(sound, 'three'));
    expect(othersOf(cluster, leader).map((id) => cluster.replica(id).status().fenced)).toEqual([false, false]);
  });

  it('stops the writes if no majority agrees on the state', async () => {
    const cluster = new MemoryCluster({ createState: (id) => new FlippedState(() => true, id) });
    const leader = await started(cluster);
    await cluster.run(5_000);
    expect(await rejectionOf(cluster, cluster.register(leader, 'one'))).toBe('MEMBER_FENCED');
    await cluster.outcome(cluster.replica(leader).readBarrier());
  });

  it('renews leases through any member, and expires them without renewals', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const follower = must(othersOf(cluster, leader)[0], 'a follower');
    const granted = await cluster.outcome(cluster.execute(follower, { kind: 'grant-lease', ttlMs: 1_000 }));
    expect(granted).toMatchObject({ kind: 'lease-granted', leaseId: 1 });
    for (let i = 0; i < 5; i++) {
      await cluster.run(500);
      const renewed = await cluster.outcome(cluster.replica(follower).renew([1]));
      expect(renewed).toEqual([{ leaseId: 1, status: 'renewed', ttlMs: 1_000 }]);
    }
    const startMs = cluster.clock.monotonicMs();
    await cluster.until('the lease to end', () =>
      cluster.replica(follower).state.lease(1) === undefined ? true : undefined,
    );
    const lateMs = cluster.clock.monotonicMs() - startMs - 1_000;
    expect(lateMs).toBeGreaterThanOrEqual(0);
    expect(lateMs).toBeLessThanOrEqual(cluster.replica(leader).electionTimeoutMs + 2_000);
    expect(await cluster.outcome(cluster.replica(leader).renew([1]))).toMatchObject([{ status: 'unknown' }]);
    await cluster.stop();
  });

  it('gives every lease its full TTL after a leader change', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    await cluster.outcome(cluster.execute(leader, { kind: 'grant-lease', ttlMs: 3_000 }));
    await cluster.run(2_500);
    cluster.crash(leader);
    await cluster.leader();
    const electedMs = cluster.clock.monotonicMs();
    const survivor = must(othersOf(cluster, leader)[0], 'a survivor');
    await cluster.until('the lease to end', () =>
      cluster.replica(survivor).state.lease(1) === undefined ? true : undefined,
    );
    expect(cluster.clock.monotonicMs() - electedMs).toBeGreaterThanOrEqual(2_800);
    expect(cluster.clock.monotonicMs() - electedMs).toBeLessThanOrEqual(3_000 + 1_000 + 2_000);
  });

  it('keeps the leases of services that still run while all members are off for an hour', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    await cluster.outcome(cluster.execute(leader, { kind: 'grant-lease', ttlMs: 3_000 }));
    await cluster.outcome(cluster.execute(leader, { kind: 'grant-lease', ttlMs: 3_000 }));
    const ids = [leader, ...othersOf(cluster, leader)];
    for (const id of ids) cluster.crash(id);
    cluster.clock.advance(3_600_000);
    for (const id of ids) await cluster.start(id);
    const next = await cluster.leader();
    await cluster.run(500);
    for (let i = 0; i < 3; i += 1) {
      expect(await cluster.outcome(cluster.replica(next).renew([1]))).toMatchObject([{ status: 'renewed' }]);
      await cluster.run(2_000);
    }
    expect(cluster.replica(next).state.lease(2)).toBeUndefined();
    await cluster.stop();
  });

  it('reports an unknown age for a restarted member until it hears from a leader', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const behind = must(othersOf(cluster, leader)[0], 'follower');
    await cluster.outcome(cluster.register(leader, 'one'));
    await cluster.run(1_000);
    cluster.crash(behind);
    await cluster.run(60_000);
    await cluster.outcome(cluster.register(leader, 'two'));
    const rest = othersOf(cluster, behind);
    for (const id of rest) cluster.crash(id);
    await cluster.start(behind);
    await cluster.run(2_000);
    const replica = cluster.replica(behind);
    replica.assertServing();
    expect(replica.state.view('default', 's', 'two')).toBeUndefined();
    expect(replica.ageMs()).toBe(unknownAgeMs);
    // With a leader it knows again.
    for (const id of rest) await cluster.start(id);
    await cluster.leader();
    await cluster.run(1_000);
    expect(replica.ageMs()).toBeLessThan(300);
    await cluster.stop();
  });

  it('reports the maximum age of stale reads', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    await cluster.run(1_000);
    for (const { id } of cluster.members) expect(cluster.replica(id).ageMs()).toBeLessThan(300);
    const alone = must(othersOf(cluster, leader)[0], 'a follower');
    for (const id of othersOf(cluster, alone)) cluster.network.cut(id, alone);
    const before = cluster.replica(alone).ageMs();
    await cluster.run(1_000);
    expect(cluster.replica(alone).ageMs()).toBeGreaterThanOrEqual(before + 1_000);
    expect(cluster.replica(leader).ageMs()).toBeLessThan(300);
  });

  it('exits without acknowledging anything after a disk write fails', async () => {
    const cluster = new MemoryCluster({ ids: ['a'] });
    await started(cluster);
    await cluster.outcome(cluster.register('a', 'one'));
    await cluster.run(500);
    const { disk, fatal } = cluster.member('a');
    const segment = must(
      (await disk.list('log')).find((name) => name.endsWith('.seg')),
      'a segment',
    );
    disk.failNext('write', `log/${segment}`, 'EIO');
    let acknowledged = false;
    cluster.register('a', 'two').then(
      () => {
        acknowledged = true;
      },
      () => undefined,
    );
    await cluster.run(5_000);
    expect(acknowledged).toBe(false);
    expect(fatal).toHaveLength(1);
  });

  it('never goes back in term, boot or revision over restarts', async () => {
    const cluster = new MemoryCluster();
    await started(cluster);
    let last = { term: 0, boot: 0, revision: 0 };
    for (let i = 0; i < 4; i++) {
      await cluster.outcome(cluster.register('a', `i${i}`));
      const { term, boot, revision } = cluster.replica('a').status();
      expect(term).toBeGreaterThanOrEqual(last.term);
      expect(boot).toBeGreaterThan(last.boot);
      expect(revision).toBeGreaterThan(last.revision);
      last = { term, boot, revision };
      cluster.crash('a');
      await cluster.start('a');
      await cluster.leader();
    }
    await cluster.stop();
  });

  it('rejects a directory that was emptied: it would have forgotten its votes', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const emptied = must(othersOf(cluster, leader)[0], 'a follower');
    cluster.crash(emptied);
    const fresh = new MemoryCluster({ ids: [emptied] }).member(emptied);
    const member = cluster.member(emptied);
    member.disk = fresh.disk;
    member.engine = fresh.engine;
    await cluster.start(emptied);
    const error = await cluster.until('a refusal', () => member.fatal[0]);
    expect(String(error)).toMatch(/knows member . with directory [0-9a-f]{32}/);
  });

  it('rejects a stale directory copy from the same boot while the same leader is in office', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const id = must(othersOf(cluster, leader)[0], 'a follower');
    const member = cluster.member(id);
    await cluster.outcome(cluster.register(leader, 'before'));
    await cluster.hashes();
    const copied = { disk: member.disk.fork(), engine: member.engine };
    await cluster.outcome(cluster.register(leader, 'after'));
    await cluster.hashes();
    const before = cluster.replica(id).status();
    cluster.kill(id);
    const own = { disk: member.disk, engine: member.engine };
    member.disk = copied.disk;
    member.engine = own.engine.restarted(copied.disk);
    await cluster.start(id);
    await cluster.until('a refusal', () =>
      cluster
        .member(leader)
        .events.find((event) => event.kind === 'unreachable' && event.peer === id && /old-copy/.test(event.reason)),
    );
    await cluster.run(5_000);
    expect(cluster.replica(id).status().lastIndex).toBeLessThan(before.lastIndex);
    expect(cluster.replica(leader).status()).toMatchObject({ role: 'leader', term: before.term });
    cluster.kill(id);
    Object.assign(member, { disk: own.disk, engine: own.engine.restarted(own.disk) });
    await cluster.start(id);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });

  it('rejects a directory copy that reuses the current boot number, even with all acknowledged entries', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const id = must(othersOf(cluster, leader)[0], 'a follower');
    const member = cluster.member(id);
    await cluster.outcome(cluster.register(leader, 'one'));
    await cluster.hashes();
    const copy = member.disk.fork();
    cluster.kill(id);
    await cluster.start(id);
    for (const other of othersOf(cluster, id)) {
      await cluster.until(`its second start, heard by ${other}`, () =>
        cluster
          .replica(other)
          .status()
          .peers.find((peer) => peer.memberId === id && peer.boot === 2 && peer.connected),
      );
    }
    cluster.kill(id);
    const own = { disk: member.disk, engine: member.engine };
    Object.assign(member, { disk: copy, engine: own.engine.restarted(copy) });
    await cluster.start(id);
    const told = /old-copy: .*another start with that number/;
    for (const other of othersOf(cluster, id)) {
      await cluster.until(`a refusal by ${other}`, () =>
        cluster
          .member(other)
          .events.find((event) => event.kind === 'unreachable' && event.peer === id && told.test(event.reason)),
      );
    }
    await cluster.run(5_000);
    expect(cluster.replica(id).status()).toMatchObject({ boot: 2, leader: '' });
    cluster.kill(id);
    Object.assign(member, { disk: own.disk, engine: own.engine.restarted(own.disk) });
    await cluster.start(id);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(cluster.replica(id).status().boot).toBe(3);
    await cluster.stop();
  });
});

/** A state whose hash becomes wrong at some point, as after a bit flip in memory. */
class FlippedState extends RegistryState {
  readonly #isFlipped: () => boolean;
  readonly #mark: string;

  constructor(isFlipped: () => boolean, mark: string = 'f') {
    super();
    this.#isFlipped = isFlipped;
    this.#mark = mark;
  }

  override stateHash(): string {
    const hash = super.stateHash();
    if (!this.#isFlipped()) return hash;
    // If the hash already starts with the marker, use another digit so that it differs.
    return `${hash.startsWith(this.#mark) ? '0' : this.#mark}${hash.slice(1)}`;
  }
}

import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { othersOf, started } from './cluster-helpers.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';

/** Tracks the outcome of a call; '' while it is pending. */
function watched(call: Promise<unknown>): () => string {
  let outcome = '';
  call.then(
    (value) => {
      outcome = `ok ${JSON.stringify(value)}`;
    },
    (error: unknown) => {
      outcome = error instanceof RollcallError ? error.reason : String(error);
    },
  );
  return () => outcome;
}

describe('a serving member', () => {
  it('survives a read over a link to the leader that has just broken', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const reader = must(othersOf(cluster, leader)[0], 'a follower');
    cluster.crash(leader);
    await cluster.run(10);
    await cluster.outcome(cluster.replica(reader).readBarrier(), 2_100);
    expect(cluster.replica(reader).status().leader).not.toBe(leader);
    await cluster.stop();
  });

  it('settles all pending calls when it stops', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const follower = must(othersOf(cluster, leader)[0], 'a follower');
    for (const id of othersOf(cluster, leader)) cluster.network.cut(id, leader);
    const outcomes = [leader, follower].flatMap((id) => [
      watched(cluster.register(id, `of-${id}`)),
      watched(cluster.replica(id).readBarrier()),
      watched(cluster.replica(id).waitForRevision(99)),
      watched(cluster.replica(id).renew([1])),
    ]);
    await cluster.run(15);
    outcomes.push(watched(cluster.register(leader, 'late')));
    for (const id of [leader, follower]) await cluster.outcome(cluster.replica(id).stop(500), 600);
    await cluster.run(5);
    const unavailable = 'ok [{"leaseId":1,"status":"unavailable","ttlMs":0}]';
    const each = ['OUTCOME_UNKNOWN', 'NOT_SERVING', 'NOT_SERVING', unavailable];
    expect(outcomes.map((outcome) => outcome())).toEqual([...each, ...each, 'OUTCOME_UNKNOWN']);
  });

  it('stops within its grace period on a hung disk, even if stopped twice', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const release = await cluster.holdLog(leader);
    const write = watched(cluster.register(leader, 'one'));
    await cluster.run(20);
    const first = watched(cluster.replica(leader).stop(300));
    const second = watched(cluster.replica(leader).stop(300));
    await cluster.run(310);
    expect(first()).toContain('does not answer within 300 ms');
    expect(second()).toBe(first());
    expect(write()).not.toBe('');
    // Its port is free for the next start.
    expect(cluster.network.find(leader, 1)).toBeUndefined();
    release();
  });

  it('aborts loading when it is stopped, and has all records at the next start', async () => {
    let onRecord = (): void => undefined;
    class Counted extends RegistryState {
      override addLoaded(key: string, value: Uint8Array): void {
        super.addLoaded(key, value);
        onRecord();
      }
    }
    const cluster = new MemoryCluster({ ids: ['a'], createState: () => new Counted() });
    await started(cluster);
    for (const id of ['one', 'two', 'three']) await cluster.outcome(cluster.register('a', id));
    const { revision } = cluster.replica('a').status();
    await cluster.outcome(cluster.replica('a').stop(500));
    cluster.kill('a');
    const stops: (() => string)[] = [];
    onRecord = () => void stops.push(watched(cluster.replica('a').stop(500)));
    await cluster.start('a');
    await cluster.run(100);
    expect(stops.map((outcome) => outcome())).toEqual(['ok undefined']);

    onRecord = () => undefined;
    cluster.kill('a');
    await started(cluster);
    expect(cluster.replica('a').status().revision).toBe(revision);
    expect(cluster.member('a').fatal).toEqual([]);
    expect(cluster.member('a').events.map(({ kind }) => kind)).not.toContain('state-lost');
    await cluster.stop();
  });

  it('stops during bootstrap or recovery without leaving anything open', async () => {
    const cluster = new MemoryCluster();
    await cluster.start('a');
    await cluster.run(500);
    await cluster.outcome(cluster.replica('a').stop(2_000), 2_000);
    expect(cluster.member('a').fatal).toEqual([]);
    expect(cluster.network.find('a', 1)).toBeUndefined();
    await cluster.start('a');
    await cluster.start('b');
    await cluster.start('c');
    await cluster.leader();
    await cluster.stop();
    await cluster.run(50);
    // Stopped in the first step of its second start.
    await cluster.start('a');
    await cluster.outcome(cluster.replica('a').stop(2_000), 2_000);
    expect(cluster.network.find('a', 1)).toBeUndefined();
    await cluster.startAll();
    await cluster.leader();
    await cluster.stop();
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
  });

  it('does not confirm a renewal with responses buffered during a stall', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    await cluster.outcome(cluster.execute(leader, { kind: 'grant-lease', ttlMs: 1_000 }));
    const renewal = watched(cluster.replica(leader).renew([1]));
    // The round is sent. Its responses are buffered while the process is stalled and the others elect a leader.
    cluster.clock.advance(1);
    cluster.freeze(leader);
    await cluster.run(6_000);
    expect(renewal()).toBe('');
    const survivor = must(othersOf(cluster, leader)[0], 'a survivor');
    expect(cluster.replica(survivor).state.lease(1)).toBeUndefined();
    cluster.thaw(leader);
    await cluster.until('the outcome of the renewal', () => (renewal() === '' ? undefined : true));
    expect(renewal()).toContain('unavailable');
    await cluster.stop();
  });

  it('includes a stall in the reported age, despite buffered responses', async () => {
    const cluster = new MemoryCluster();
    const leader = await started(cluster);
    const follower = must(othersOf(cluster, leader)[0], 'a follower');
    await cluster.run(500);
    cluster.freeze(follower);
    await cluster.run(3_000);
    cluster.thaw(follower);
    cluster.clock.advance(0);
    expect(cluster.replica(follower).ageMs()).toBeGreaterThanOrEqual(3_000);
    await cluster.run(500);
    expect(cluster.replica(follower).ageMs()).toBeLessThan(300);
    await cluster.stop();
  });

  it('installs a snapshot while its log is slow and applied entries are unflushed', async () => {
    const cluster = new MemoryCluster({ logKeepBytes: 64 * 1024, segmentBytes: 256 * 1024 });
    const leader = await started(cluster);
    const behind = must(othersOf(cluster, leader)[0], 'a follower');
    for (const id of othersOf(cluster, behind)) cluster.network.cut(id, behind);
    // The member has committed but unflushed changes when the snapshot arrives.
    for (let i = 0; i < 300; i++) await cluster.outcome(cluster.register(leader, `i${i}`, 2_000));
    await cluster.until('a dropped log prefix', () =>
      cluster.replica(leader).status().firstKeptIndex > 50 ? true : undefined,
    );
    const release = await cluster.holdLog(behind);
    for (const id of othersOf(cluster, behind)) cluster.network.heal(id, behind);
    await cluster.run(1_500);
    release();
    await cluster.until('the snapshot to serve', () =>
      cluster.member(behind).events.some(({ kind }) => kind === 'snapshot-installed') ? true : undefined,
    );
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
    await cluster.stop();
  });
});

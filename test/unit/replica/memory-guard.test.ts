import { describe, expect, it } from 'vitest';
import { MemoryGuard, type MemoryGuardOptions, memoryReport } from '../../../src/core/replica/serving/memory-guard.ts';
import { retainedBytesMax, retentionTableName } from '../../../src/core/state-machine/tables/retention-table.ts';
import { MemoryCluster, type MemoryClusterOptions } from '../../kit/doubles/memory-cluster.ts';
import { othersOf, rejectionOf, started } from './cluster-helpers.ts';

const mib = 1024 * 1024;
let next = 0;

async function budgeted(budgetMib: number = 384, options: MemoryClusterOptions = {}) {
  const used = new Map<string, number>();
  const unlimited = new Set<string>();
  const cluster = new MemoryCluster({
    ...options,
    memory: (id) => ({
      budgetBytes: unlimited.has(id) ? Infinity : budgetMib * mib,
      usedBytes: 0,
      measure(this: { usedBytes: number }) {
        this.usedBytes = (used.get(id) ?? 0) * mib;
      },
    }),
  });
  const leader = await started(cluster);
  const [one = '', other = ''] = othersOf(cluster, leader);
  /** Sets a member's memory, and returns the outcome of a registration through a follower. */
  const registerAt = async (id: string, usedMib: number): Promise<string> => {
    const isFirst = used.size === 0;
    used.set(id, usedMib);
    await cluster.run(4_500);
    return rejectionOf(cluster, cluster.register(one, isFirst ? 'x' : `x${next++}`));
  };
  const events = (id: string): string[] =>
    cluster.member(id).events.flatMap(({ kind }) => (kind.startsWith('memory-') ? kind : []));
  return { cluster, leader, one, other, registerAt, events, unlimited };
}

describe('the memory budget', () => {
  it('warns, then rejects growth, and recovers below a margin', async () => {
    const { cluster, leader, one, registerAt, events } = await budgeted();
    expect([await registerAt(leader, 326), events(leader)]).toEqual(['no refusal', []]);
    expect([await registerAt(leader, 351), events(leader)]).toEqual(['no refusal', ['memory-nearly-full']]);
    expect(await registerAt(leader, 352)).toBe('OVERLOADED');
    await expect(cluster.outcome(cluster.register(one, 'y'))).rejects.toThrow(`used up on member ${leader};`);
    expect(cluster.replica(leader).status()).toMatchObject({ memoryLimited: true, memoryUsedBytes: 352 * mib });
    expect(await registerAt(leader, 344)).toBe('OVERLOADED');
    expect(await registerAt(leader, 343)).toBe('no refusal');
    await registerAt(leader, 200);
    expect(events(leader)).toEqual(['memory-nearly-full', 'memory-limited', 'memory-unlimited', 'memory-recovered']);
  });

  it('keeps renewing leases and accepting removals', async () => {
    const { cluster, leader, one, registerAt } = await budgeted();
    await registerAt(leader, 0);
    const lease = await cluster.outcome(cluster.execute(one, { kind: 'grant-lease', ttlMs: 60_000 }));
    const leaseId = 'leaseId' in lease ? lease.leaseId : 0;
    expect(await registerAt(leader, 384)).toBe('OVERLOADED');
    expect(await cluster.outcome(cluster.replica(one).renew([leaseId]))).toMatchObject([{ status: 'renewed' }]);
    const name = { namespace: 'default', service: 's', id: 'x' };
    await cluster.outcome(cluster.execute(one, { kind: 'deregister', name, incarnation: 0 }));
    await cluster.outcome(cluster.execute(one, { kind: 'revoke-lease', leaseId }));
    expect(cluster.replica(leader).state.counts()).toMatchObject({ instances: 0, leases: 0 });
  });

  it('rejects growth if one voter is full, even while that voter restarts', async () => {
    const { cluster, other, registerAt, events } = await budgeted();
    expect([await registerAt(other, 384), events(other)]).toEqual(['OVERLOADED', ['memory-nearly-full']]);
    cluster.crash(other);
    await cluster.run(30_000);
    expect(await registerAt(other, 384)).toBe('OVERLOADED');
    await cluster.run(30_000);
    expect(await registerAt(other, 384)).toBe('no refusal');
    await cluster.start(other);
    expect(await registerAt(other, 384)).toBe('OVERLOADED');
    expect(await registerAt(other, 100)).toBe('no refusal');
  });

  it('accepts no more than a voter can hold that has stopped applying', async () => {
    const { cluster, leader, other, registerAt } = await budgeted();
    await registerAt(other, 350);
    cluster.freeze(other);
    let accepted = 0;
    for (let i = 0; i < 30; i++) {
      if ((await rejectionOf(cluster, cluster.register(leader, `large-${i}`, 100_000))) !== 'OVERLOADED') accepted++;
      await cluster.run(200);
    }
    // Each instance is stored twice, with its history, and 2 MiB are free.
    expect(accepted).toBe(9);
    cluster.thaw(other);
    expect(await registerAt(other, 100)).toBe('no refusal');
  });

  it('remembers the capacity of a leader that has failed', async () => {
    const { cluster, leader, registerAt } = await budgeted();
    await registerAt(leader, 384);
    cluster.crash(leader);
    await cluster.run(10_000);
    expect(await registerAt(leader, 384)).toBe('OVERLOADED');
  });

  it('forgets the capacity of a voter that returns without a budget', async () => {
    const { cluster, other, registerAt, unlimited } = await budgeted();
    expect(await registerAt(other, 384)).toBe('OVERLOADED');
    cluster.crash(other);
    unlimited.add(other);
    await cluster.start(other);
    expect(await registerAt(other, 384)).toBe('no refusal');
  });

  it.each(['holdsTwoStates', 'isRestoring'])('keeps its capacity while it loads a state (%s)', (condition) => {
    const memory = { budgetBytes: 384 * mib, usedBytes: 100 * mib, measure: () => undefined };
    const capacities: number[] = [];
    let isLoading = true;
    const guard = new MemoryGuard({
      memberId: 'b',
      tickMs: 1_000,
      memory,
      consensus: { status: () => ({ core: { leader: 'a' }, peers: [{ memberId: 'a', levels: { max: 10 } }] }) },
      registry: () => ({ storedBytes: 0, counts: () => ({ services: 0 }) }),
      report: (_: string, report: { capacityBytes: number }) => capacities.push(report.capacityBytes / mib),
      holdsTwoStates: () => false,
      isRestoring: () => false,
      [condition]: () => isLoading,
    } as unknown as MemoryGuardOptions);
    guard.tick(0);
    isLoading = false;
    guard.tick(1);
    isLoading = true;
    memory.usedBytes = 300 * mib;
    guard.tick(2);
    expect(capacities).toEqual([252, 252]);
  });

  it('reads the empty report of feature level 9 as full', () => {
    expect(memoryReport.decode(new Uint8Array())).toEqual({ shortage: 'full', capacityBytes: 0 });
  });

  it('limits the pending writes to the free memory', async () => {
    const { cluster, leader, registerAt } = await budgeted();
    const burst = async (): Promise<number> => {
      const writes = Array.from({ length: 40 }, (_, i) => cluster.register(leader, `large-${i}`, 100_000 + next++));
      const outcomes = await cluster.outcome(Promise.allSettled(writes));
      return outcomes.filter(({ status }) => status === 'fulfilled').length;
    };
    await registerAt(leader, 100);
    expect(await burst()).toBe(40);
    await registerAt(leader, 340);
    expect(await burst()).toBe(21);
  });

  it('shrinks the histories while a voter is short of memory, and lets them grow again later', async () => {
    const { cluster, leader, other, registerAt } = await budgeted();
    const limitMib = () => retainedBytesMax(cluster.replica(leader).state.table(retentionTableName)) / mib;
    await registerAt(other, 310);
    expect(limitMib()).toBe(64);
    expect([await registerAt(other, 311), limitMib()]).toEqual(['no refusal', 4]);
    await registerAt(other, 100);
    await cluster.run(61_000);
    expect(limitMib()).toBe(8);
    await cluster.run(182_000);
    expect(cluster.replica(leader).state.table(retentionTableName).size.bytes).toBe(0);
    expect(new Set(await cluster.hashes()).size).toBe(1);
  });

  it('lets request ids expire in a full cluster that accepts no write', async () => {
    const { cluster, leader, registerAt } = await budgeted();
    const removal = { kind: 'revoke-lease', leaseId: 1 } as const;
    await cluster.outcome(
      Promise.all(Array.from({ length: 5_000 }, (_, i) => cluster.execute(leader, removal, `${i}`))),
    );
    await registerAt(leader, 384);
    expect(cluster.replica(leader).state.storedBytes).toBeGreaterThan(100_000);
    await cluster.run(62_000);
    expect(cluster.replica(leader).state.storedBytes).toBeLessThan(1_000);
  });

  it('leaves the histories alone at feature level 9', async () => {
    const { cluster, leader, other, registerAt } = await budgeted(384, { levels: { min: 1, max: 9 } });
    expect(await registerAt(other, 330)).toBe('no refusal');
    expect(await registerAt(leader, 384)).toBe('OVERLOADED');
    expect(cluster.replica(leader).state.table(retentionTableName).size.bytes).toBe(0);
  });

  it('sends no report to a leader of an older version', async () => {
    const { one, other, registerAt } = await budgeted(384, { levels: { min: 1, max: 8 } });
    await registerAt(one, 384);
    expect(await registerAt(other, 384)).toBe('no refusal');
  });

  it.each([8_192, 2 ** 34, Infinity])('reserves at most 128 MiB of a budget of %d MiB', async (budgetMib) => {
    const { leader, registerAt } = await budgeted(budgetMib);
    expect(await registerAt(leader, 8_192 - 129)).toBe('no refusal');
  });
});

import { describe, expect, it } from 'vitest';
import { MemoryCluster, type MemoryClusterOptions } from '../../kit/doubles/memory-cluster.ts';
import { othersOf, refusalOf, started } from './cluster-helpers.ts';

const mib = 1024 * 1024;

async function budgeted(budgetMib: number = 384, options: MemoryClusterOptions = {}) {
  const used = new Map<string, number>();
  const cluster = new MemoryCluster({
    ...options,
    memory: (id) => ({
      budgetBytes: budgetMib * mib,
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
    used.set(id, usedMib);
    await cluster.run(4_500);
    return refusalOf(cluster, cluster.register(one, 'x'));
  };
  const events = (id: string): string[] =>
    cluster.member(id).events.flatMap(({ kind }) => (kind.startsWith('memory-') ? kind : []));
  return { cluster, leader, one, other, registerAt, events };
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

  it('applies everything on one full follower, and rejects growth for a full majority', async () => {
    const { cluster, one, other, registerAt, events } = await budgeted();
    expect([await registerAt(one, 384), events(one)]).toEqual(['no refusal', ['memory-nearly-full']]);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(await registerAt(other, 384)).toBe('OVERLOADED');
    expect(await registerAt(other, 100)).toBe('no refusal');
  });

  it('sends no report to a leader of an older version', async () => {
    const { one, other, registerAt } = await budgeted(384, { levels: { min: 1, max: 8 } });
    await registerAt(one, 384);
    expect(await registerAt(other, 384)).toBe('no refusal');
  });

  it.each([8_192, Infinity])('reserves at most 128 MiB of a budget of %d MiB', async (budgetMib) => {
    const { leader, registerAt } = await budgeted(budgetMib);
    expect(await registerAt(leader, 8_192 - 129)).toBe('no refusal');
  });
});

// The leader rejects writes that grow a full registry; otherwise all members would run out of memory at the same entry.
import { expect, it } from 'vitest';
import { growthLimits } from '../../../src/core/replica/rejections.ts';
import type { Registry } from '../../../src/core/state-machine/interfaces.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { encodePolicyCommand } from '../../../src/core/state-machine/tables/policy-table.ts';
import type { CommandBody } from '../../../src/core/state-machine/types.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { followerOf, rejectionOf, started } from './cluster-helpers.ts';

it('a full registry rejects growth on every member, but accepts routes and removals', async () => {
  const stateBytesMax = 64 * 1024;
  const cluster = new MemoryCluster({ stateBytesMax });
  const leader = await started(cluster);
  const follower = followerOf(cluster, leader);
  let registered = 0;
  const isTaken = async (): Promise<boolean> =>
    (await rejectionOf(cluster, cluster.register(follower, `i-${registered}`, 1_000))) === 'no refusal';
  while (registered < 100 && (await isTaken())) registered++;
  const bytes = cluster.replica(leader).state.storedBytes;
  expect([registered > 10, bytes >= stateBytesMax, bytes < stateBytesMax + 10_000]).toEqual([true, true, true]);
  expect(await rejectionOf(cluster, cluster.register(leader, 'further'))).toBe('OVERLOADED');
  await expect(cluster.outcome(cluster.register(leader, 'further'))).rejects.toThrow(/storage.stateBytesMax is 65536/);
  const policy = { kind: 'route', shares: [{ version: 'bad', percent: 0 }], reviewAfterMs: 1_000 } as const;
  const command = encodePolicyCommand({ kind: 'set-if', namespace: 'default', service: 's', policy, revision: 0 });
  const rollback = cluster.execute(follower, { kind: 'change-table', table: 'policies', command });
  expect(await rejectionOf(cluster, rollback)).toBe('no refusal');
  const name = { namespace: 'default', service: 's', id: 'i-0' };
  await cluster.outcome(cluster.execute(follower, { kind: 'deregister', name, incarnation: 0 }));
  expect(cluster.replica(leader).state.counts().instances).toBe(registered - 1);
  await cluster.stop();
});

/** Members whose states say that they have this many leases or services. */
function clusterOf(said: { leases?: number; services?: number }): MemoryCluster {
  class FullState extends RegistryState {
    override counts(): ReturnType<Registry['counts']> {
      return { ...super.counts(), ...said };
    }

    /** The namespace `default` has all of these services. */
    override namespaces(...query: Parameters<Registry['namespaces']>): ReturnType<Registry['namespaces']> {
      const page = super.namespaces(...query);
      const filled = page.namespaces.map((each) =>
        each.namespace === 'default' ? { ...each, services: said.services ?? each.services } : each,
      );
      return { ...page, namespaces: filled };
    }

    /** The identity `token:small` has none of these leases. */
    override leasesOf(owner: string): number {
      return super.leasesOf(owner) + (owner === 'token:small' ? 0 : (said.leases ?? 0));
    }
  }
  return new MemoryCluster({ createState: () => new FullState() });
}

it('a registry with leasesMax leases grants further ones only to small users, and accepts everything else', async () => {
  const said = { leases: 0 };
  const cluster = clusterOf(said);
  const leader = await started(cluster);
  const name = { namespace: 'default', service: 's', id: 'i' };
  const instance = { name, spec: new Uint8Array(1), ifAbsent: false, ifIncarnation: 0 };
  const lifetime = { kind: 'ttl', ttlMs: 60_000 } as const;
  const granting: readonly CommandBody[] = [
    { kind: 'grant-lease', ttlMs: 60_000 },
    { kind: 'open-session', ttlMs: 60_000 },
    { kind: 'register', ...instance, lifetime },
    { kind: 'batch-register', items: [{ ...instance, keepEqual: false }], lifetime },
  ];
  const outcomes = async (member: string): Promise<string[]> => {
    const found: string[] = [];
    for (const body of granting) found.push(await rejectionOf(cluster, cluster.execute(member, body)));
    return found;
  };
  for (const member of [leader, followerOf(cluster, leader)]) {
    said.leases = growthLimits.leasesMax - 1;
    expect(await outcomes(member)).toEqual(granting.map(() => 'no refusal'));
    said.leases = growthLimits.leasesMax;
    expect(await outcomes(member)).toEqual(granting.map(() => 'OVERLOADED'));
    expect(await rejectionOf(cluster, cluster.register(member, 'persistent'))).toBe('no refusal');
    const body = { kind: 'grant-lease', ttlMs: 60_000 } as const;
    const small = cluster
      .replica(member)
      .execute({ actor: 'token:small', origin: '', reason: '', requestId: '', body });
    expect(await rejectionOf(cluster, small)).toBe('no refusal');
  }
  expect(cluster.replica(leader).state.leasesOf('token:small')).toBe(2);
  await cluster.stop();
});

it('a registry with servicesMax services rejects instances of a new service', async () => {
  const said = { services: growthLimits.servicesMax - 1 };
  const cluster = clusterOf(said);
  const leader = await started(cluster);
  const register = (service: string, namespace: string = 'default'): Promise<string> => {
    const name = { namespace, service, id: 'i' };
    const instance = { name, spec: new Uint8Array(1), ifAbsent: false, ifIncarnation: 0, keepEqual: false };
    const body = { kind: 'batch-register', items: [instance], lifetime: { kind: 'persistent' } } as const;
    return rejectionOf(cluster, cluster.execute(leader, body));
  };
  expect(await register('last')).toBe('no refusal');
  said.services = growthLimits.servicesMax;
  expect(await register('last')).toBe('no refusal');
  expect(await register('further')).toBe('OVERLOADED');
  expect(await register('further', 'def')).toBe('no refusal');
  said.services = 1.1 * growthLimits.servicesMax;
  expect(await register('last', 'def')).toBe('OVERLOADED');
  await cluster.stop();
});

import { describe, expect, it } from 'vitest';
import { Admission } from '../../../src/registry/api/admission.ts';
import { ReplicatedRegistryApi } from '../../../src/registry/api/registry/registry-api.ts';
import { clusterOfDouble, noSessions, ReplicaDouble } from '../../kit/doubles/replica-double.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';

const caller = { actor: 'anonymous', origin: '127.0.0.1:9' };
const fresh = { consistency: 'linearizable', minRevision: 0 } as const;
const page = { ...fresh, prefix: '', pageSize: 0, pageToken: '' };

function setUp(): { readonly replica: ReplicaDouble; readonly api: ReplicatedRegistryApi } {
  const replica = new ReplicaDouble();
  const api = new ReplicatedRegistryApi({
    replica,
    hub: replica.hub,
    admission: new Admission(),
    sessions: noSessions,
    access: permissiveAccess(),
  });
  return { replica, api };
}

describe('GetLease', () => {
  it('describes a lease or session, and rejects an unknown one', async () => {
    const { replica, api } = setUp();
    const { leaseId } = await api.grantLease({ ttlMs: 5_000, requestId: '' }, caller);
    replica.driver.apply({ kind: 'open-session', ttlMs: 6_000 });
    expect(await api.getLease({ leaseId, ...fresh }, caller)).toMatchObject({
      header: { member: 'a', consistency: 'linearizable' },
      ttlMs: 5_000,
      instances: 0,
      isSession: false,
    });
    const session = await api.getLease({ leaseId: leaseId + 1, ...fresh, consistency: 'stale' }, caller);
    expect(session).toMatchObject({ ttlMs: 6_000, isSession: true, header: { consistency: 'stale', ageMs: 12 } });
    await api.revokeLease({ leaseId, requestId: '', reason: '' }, caller);
    const gone = api.getLease({ leaseId, ...fresh }, caller);
    await expect(gone).rejects.toMatchObject({ reason: 'UNKNOWN_LEASE', field: 'lease_id' });
  });
});

describe('RenewLease', () => {
  it('returns the TTL, and rejects a lease that is unknown or from another cluster', async () => {
    const { api } = setUp();
    const { leaseId } = await api.grantLease({ ttlMs: 5_000, requestId: '' }, caller);
    expect(await api.renewLease({ leaseId, clusterId: '' }, caller)).toBe(5_000);
    expect(await api.renewLease({ leaseId, clusterId: clusterOfDouble }, caller)).toBe(5_000);
    for (const request of [
      { leaseId: leaseId + 1, clusterId: '' },
      { leaseId, clusterId: 'f'.repeat(32) },
    ]) {
      await expect(api.renewLease(request, caller)).rejects.toMatchObject({ reason: 'UNKNOWN_LEASE' });
    }
  });

  it('returns a retryable error if no leader confirms in time', async () => {
    const { replica, api } = setUp();
    replica.renew = (leaseIds) =>
      Promise.resolve(leaseIds.map((leaseId) => ({ leaseId, status: 'unavailable', ttlMs: 0 })));
    const late = api.renewLease({ leaseId: 1, clusterId: '' }, caller);
    await expect(late).rejects.toMatchObject({ reason: 'NO_LEADER', code: 'UNAVAILABLE', retryable: true });
  });
});

describe('ListNamespaces', () => {
  it('gives the namespaces that have instances, page by page in order', async () => {
    const { replica, api } = setUp();
    const put = (namespace: string, service: string): void => {
      const name = { namespace, service, id: 'i' };
      const rest = { lifetime: { kind: 'persistent' }, ifAbsent: false, ifIncarnation: 0 } as const;
      replica.driver.apply({ kind: 'register', name, spec: new Uint8Array(0), ...rest });
    };
    put('shop', 'cart');
    put('shop', 'web');
    put('ops', 'log');
    put('shop-2', 'cart');
    put('gone', 'x');
    replica.driver.apply({ kind: 'deregister', name: { namespace: 'gone', service: 'x', id: 'i' }, incarnation: 0 });
    const seen: string[] = [];
    let pageToken = '';
    do {
      const response = await api.listNamespaces({ ...page, pageSize: 2, pageToken }, caller);
      expect(response.namespaces.length).toBeLessThanOrEqual(2);
      expect(response.firstRevision).toBe(6);
      seen.push(...response.namespaces.map(({ namespace, services }) => `${namespace} ${services}`));
      pageToken = response.nextPageToken;
    } while (pageToken !== '');
    expect(seen).toEqual(['ops 1', 'shop 2', 'shop-2 1']);
    const shops = await api.listNamespaces({ ...page, prefix: 'shop' }, caller);
    expect(shops.namespaces.map(({ namespace }) => namespace)).toEqual(['shop', 'shop-2']);
  });
});

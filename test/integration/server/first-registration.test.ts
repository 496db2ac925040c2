// What a new user sends first: a service, a port and a time to live, from each kind of client.
import { describe, expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { RegistryCaller } from '../../kit/support/grpc/registry-caller.ts';

const cluster = await startCluster();
const client = cluster.client();
const caller = new RegistryCaller(cluster.servers);

describe('a registration of service, port and time to live', () => {
  it('is completed with defaults, which the response includes', async () => {
    const instance = { service: 'first', endpoints: [{ port: 8_080 }] };
    const registered = await client.register({ instance, lifetime: { ttlMs: 60_000 } });
    const endpoints = [{ name: 'main', protocol: 'tcp', address: '127.0.0.1', port: 8_080 }];
    expect(registered).toMatchObject({ id: '127.0.0.1:8080', endpoints, ttlMs: 60_000 });
    const found = await client.discover({ service: 'first' });
    expect(found.instances).toMatchObject([{ id: '127.0.0.1:8080', endpoints }]);
  });

  it('returns the original response when retried with the same request id', async () => {
    const request = {
      instance: { service: 'again', endpoints: [{ port: 8_081 }] },
      ttlMs: 60_000,
      requestId: 'again-1',
    };
    const first = await caller.register(request);
    const again = await caller.register(request);
    expect(again).toMatchObject({ incarnation: first.incarnation, leaseId: first.leaseId, replaced: false });
    expect(again.instance).toEqual(first.instance);
    expect(again.instance?.id).toBe('127.0.0.1:8081');
  });
});

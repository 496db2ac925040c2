// The session guarantees with three real members, while connections and other programs fail.
import { describe, expect, it } from 'vitest';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { startProxy } from '../../kit/support/client/proxy.ts';
import { eventsOf, instanceOf, open } from '../../kit/support/client/sessions.ts';

/** For sessions that must expire. */
const shortTtlMs = 6_000;
const cluster = await startCluster({ size: 3 });
const client = (options?: ClientOptions) => cluster.client(options);

async function found(service: string): Promise<string[]> {
  const { instances } = await client().discover({ service });
  return instances.map(({ id }) => id);
}

describe('a session with real members', () => {
  it.each(['a', 'b', 'c'])('registers, updates and deregisters through member %s', async (id) => {
    const { session } = open(client({ servers: cluster.addressOf(id) }));
    const service = `calls-${id}`;
    const events = await eventsOf(client(), service);
    const first = await session.register(instanceOf(service, '1'));
    expect(first).toMatchObject({ replaced: false, header: { member: id, revision: first.incarnation } });
    expect(await session.update(instanceOf(service, '1', { weight: 5 }))).toMatchObject({ changed: true });
    expect(await session.update(instanceOf(service, '1', { weight: 5 }))).toMatchObject({ changed: false });
    expect(await session.register(instanceOf(service, '1'))).toMatchObject({ replaced: true });
    const bad = instanceOf(service, 'bad', { endpoints: [] });
    await expect(
      Promise.all([session.register(bad), session.register(instanceOf(service, '2'))]),
    ).rejects.toMatchObject({
      reason: 'INVALID_FIELD',
      field: 'instance.endpoints',
    });
    expect(await session.deregister({ service, id: '1' }, { reason: 'done' })).toMatchObject({ existed: true });
    await expect(session.update(instanceOf(service, '1'))).rejects.toMatchObject({ reason: 'UNKNOWN_INSTANCE' });
    await session.close();
    await until(() => events.length >= 6, 'all events');
    expect(events).toEqual(['put 1', 'put 1', 'put 1', 'put 2', 'deregistered 1', 'deregistered 2']);
  });

  it('applies each write exactly once across stream failures', async () => {
    const service = 'once';
    const proxy = await startProxy(cluster.member('a').client);
    const { session, told } = open(client({ servers: proxy.address }));
    await session.register(instanceOf(service, 'first'));
    const events = await eventsOf(client(), service);
    const calls: Promise<unknown>[] = [];
    for (let i = 0; i < 150; i++) {
      calls.push(session.register(instanceOf(service, String(i))));
      if (i % 10 === 0) proxy.cut();
      await sleep(3);
    }
    await Promise.all(calls);
    await session.register(instanceOf(service, 'last'));
    await until(() => events.includes('put last'), 'all events');
    // One put each: nothing was registered twice, nothing removed.
    expect(new Set(events).size).toBe(151);
    expect(events).toHaveLength(151);
    expect([session.size, told]).toEqual([152, { lost: [], restored: [] }]);
  });

  it('deregisters after the TTL, not when a stream or connection breaks', async () => {
    const service = 'broken';
    const proxy = await startProxy(cluster.member('b').client);
    const cutOff = open(client({ servers: proxy.address }), { ttlMs: shortTtlMs, restore: false });
    const abandoned = open(client(), { ttlMs: shortTtlMs });
    const closing = client();
    const closed = open(closing, { ttlMs: shortTtlMs });
    await cutOff.session.register(instanceOf(service, 'cut-off'));
    await abandoned.session.register(instanceOf(service, 'abandoned'));
    await closed.session.register(instanceOf(service, 'closed'));
    const events = await eventsOf(client(), service);
    proxy.disconnect();
    abandoned.session.abandon();
    closing.close();
    await cluster.clock.advanceUntil(() => expect(events).toHaveLength(3));
    expect(events.toSorted()).toEqual(['lease-expired abandoned', 'lease-expired closed', 'lease-expired cut-off']);
    expect(cutOff.session.state).toBe('uncertain');
    proxy.reconnect();
    await cluster.clock.advanceUntil(() => expect(cutOff.session.state).toBe('ended'), 250);
  });

  it('restores its instances after a long partition, except those taken over by another process', async () => {
    const service = 'restored';
    const proxy = await startProxy(cluster.member('c').client);
    const { session, told } = open(client({ servers: proxy.address }), { ttlMs: shortTtlMs });
    await Promise.all(['1', '2', '3'].map((id) => session.register(instanceOf(service, id))));
    const { sessionId } = session;
    const events = await eventsOf(client(), service);
    proxy.disconnect();
    await cluster.clock.advanceUntil(() => expect(events).toHaveLength(3));
    const rival = open(client());
    const { incarnation } = await rival.session.register(instanceOf(service, '2'));
    proxy.reconnect();
    await cluster.clock.advanceUntil(() => expect(told.restored).not.toEqual([]), 100);
    expect(told.restored).toEqual([{ instances: 2, lost: 1 }]);
    const lostKey = { namespace: 'default', service, id: '2' };
    expect(told.lost).toEqual([{ key: lostKey, cause: 'superseded', incarnation }]);
    expect([session.state, session.size, session.sessionId === sessionId]).toEqual(['live', 2, false]);
    expect(await found(service)).toEqual(['1', '2', '3']);
    await session.close();
    expect(await found(service)).toEqual(['2']);
  });

  it('reports takeovers and removals by others, including those made while disconnected', async () => {
    const service = 'lost';
    const proxy = await startProxy(cluster.member('a').client);
    const { session, told } = open(client({ servers: proxy.address }));
    await Promise.all(['1', '2', '3', '4'].map((id) => session.register(instanceOf(service, id))));
    const rival = open(client()).session;
    const operator = client();
    await rival.register(instanceOf(service, '1'));
    await operator.deregister({ service, id: '2' });
    await until(() => told.lost.length === 2, 'both losses');
    proxy.disconnect();
    await rival.register(instanceOf(service, '3'));
    await operator.deregister({ service, id: '4' });
    proxy.reconnect();
    await until(() => told.lost.length === 4, 'all losses');
    const causes = told.lost.map(({ key, cause }) => `${key.id} ${cause}`);
    expect(causes.sort()).toEqual(['1 superseded', '2 deregistered', '3 superseded', '4 deregistered']);
    expect([session.size, session.state]).toEqual([0, 'live']);
    // Only an explicit registration reclaims the id.
    expect(await session.register(instanceOf(service, '1'))).toMatchObject({ replaced: true });
  });

  it('opens 250 sessions over few connections, and closes them', async () => {
    const service = 'many';
    const proxy = await startProxy(cluster.member('a').client);
    const from = client({ servers: proxy.address });
    // A session on a slow member may have two streams for a moment: there is room for 300.
    const sessions = Array.from({ length: 250 }, () => open(from).session);
    await Promise.all(sessions.map((session, i) => session.register(instanceOf(service, String(i)))));
    expect(proxy.connections()).toBe(3);
    expect(await found(service)).toHaveLength(250);
    await Promise.all(sessions.map((session) => session.close()));
    expect(await found(service)).toEqual([]);
    await until(() => proxy.connections() === 0, 'the connections end');
  });
});

describe('the rest of the client with real members', () => {
  it('registers a batch at one revision, and reads it with filters, pages and a snapshot', async () => {
    const service = 'batch';
    const from = client();
    const instances = Array.from({ length: 1_000 }, (_, i) =>
      instanceOf(service, `i${i}`, { tags: i % 10 === 0 ? ['canary'] : [], version: `1.${i % 3}.0` }),
    );
    const { header, results } = await from.batchRegister({ instances, lifetime: { persistent: true } });
    expect(new Set(results.map(({ status, incarnation }) => `${status} ${incarnation}`))).toEqual(
      new Set([`registered ${header.revision}`]),
    );
    const kept = await from.batchRegister({
      instances: instances.slice(0, 10).map((instance) => ({ ...instance, keepEqual: true })),
      lifetime: { persistent: true },
    });
    expect(kept.results.every(({ status }) => status === 'kept')).toBe(true);
    const refused = from.batchRegister({
      instances: [instanceOf(service, 'new'), { ...instanceOf(service, 'i1'), ifAbsent: true }],
      lifetime: { ttlMs: 5_000 },
    });
    await expect(refused).rejects.toMatchObject({ reason: 'ALREADY_REGISTERED' });
    const filter = { tags: ['canary'], versionRange: '^1.1' } as const;
    const matching = instances.filter(({ tags, version }) => tags?.length === 1 && version !== '1.0.0').length;
    expect((await from.discover({ service, filter, pageSize: 7 })).instances).toHaveLength(matching);
    const cut = await from.discoverStream({ service });
    // The sessions of other tests may have ended since.
    expect(cut.instances).toHaveLength(1_000);
    expect(cut.revision).toBeGreaterThanOrEqual(header.revision);
    expect((await from.discoverStream({ service, filter })).instances).toHaveLength(matching);
    expect((await from.discoverStream({ servicePrefix: 'bat' })).instances).toHaveLength(1_000);
  });
});

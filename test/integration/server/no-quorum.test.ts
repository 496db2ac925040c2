// One of three real members is left. Calls that need a quorum fail with advice; the others are served.
import type { ServiceError } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { fastElections, startCluster } from '../../kit/cluster/test-cluster.ts';
import { eventually, until } from '../../kit/fixtures/waiting.ts';
import { must } from '../../../src/base/assert.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { detailsOf, failureOf } from '../../kit/doubles/grpc-harness.ts';
import { despiteElections, instanceOf, RegistryCaller } from '../../kit/support/grpc/registry-caller.ts';

const stale = rollcall.v1.Consistency.CONSISTENCY_STALE;

const cluster = await startCluster({ size: 3, configuration: fastElections });
const leader = await cluster.leader();
const [left = '', other = ''] = cluster.members.map(({ id }) => id).filter((id) => id !== leader);
const caller = new RegistryCaller(cluster.addressOf(left));
const { leaseId } = await despiteElections(() =>
  caller.register({ instance: instanceOf('left', 'before'), ttlMs: 3_600_000, requestId: 'before' }),
);
for (const id of [other, leader]) await cluster.kill(id, 'SIGTERM');
// The leader hands over as it stops, and its successor steps down after an election timeout.
await cluster.clock.advance(3_000);
await until(async () => (await cluster.statusOf(left))?.leaderId === '');

const key = { service: 'left', id: 'before' };
const instance = instanceOf('left', 'new');

describe('a member without a quorum', () => {
  it.concurrent.each<readonly [name: string, call: () => Promise<unknown>]>([
    ['Register', () => caller.register({ instance, persistent: true })],
    ['BatchRegister', () => caller.batchRegister({ items: [{ instance }], persistent: true })],
    ['Session', () => caller.openSession(10_000)],
    ['Update', () => caller.update({ instance: instanceOf('left', 'before', { version: '2' }), incarnation: 1 })],
    ['Deregister', () => caller.deregister({ key })],
    ['GrantLease', () => caller.grantLease({ ttlMs: 10_000 })],
    ['RevokeLease', () => caller.revokeLease({ leaseId })],
    ['Discover', () => caller.discover({ service: 'left' })],
    ['ListServices', () => caller.listServices({})],
  ])('%s fails with a retry delay', async (_name, call) => {
    const error: ServiceError = await failureOf(call());
    const { errorInfo, retryInfo } = detailsOf(error);
    expect(errorInfo?.reason).toBe('NO_LEADER');
    const { seconds = 0, nanos = 0 } = retryInfo?.retryDelay ?? {};
    expect(Number(seconds) * 1_000 + Number(nanos) / 1e6).toBeGreaterThan(0);
  });

  it('reports renewals as unavailable, and ends a watch that needs newer state', async () => {
    const { KEEP_ALIVE_STATUS_UNAVAILABLE: unavailable } = rollcall.v1.KeepAliveStatus;
    expect(await caller.keepAlive([leaseId])).toMatchObject([{ leaseId, status: unavailable }]);
    const reader = caller.watch().create({ watchId: 1, service: 'left' });
    expect(await reader.sent(1, 1)).toEqual(['ended NO_LEADER']);
    reader.cancel();
  });

  it('serves stale reads with their age', async () => {
    const found = await caller.discover({ service: 'left', consistency: stale });
    expect(found.instances.map(({ spec }) => spec?.id)).toEqual(['before']);
    expect(found.header?.ageMs).toBeGreaterThan(0);
    const { services } = await caller.listServices({ consistency: stale });
    expect(services.map(({ service }) => service)).toEqual(['left']);
    const reader = caller.watch().create({ watchId: 1, service: 'left', consistency: stale });
    expect(await reader.sent(1, 1)).toEqual(['snapshot +before']);
    reader.cancel();
  });

  it('reports itself unhealthy, with the reason', async () => {
    const health = await fetch(`${cluster.httpOf(left)}/healthz`);
    expect([health.status, await health.json()]).toMatchObject([503, { reason: 'no-leader', leader: '' }]);
    const notServing = Buffer.from([0x08, 2]);
    expect(await caller.raw.unary('/grpc.health.v1.Health/Check', Buffer.alloc(0))).toEqual(notServing);
    const away = cluster.members.flatMap(({ id }) => (id === left ? [] : [id])).join(' ');
    await expect.poll(() => cluster.logOf(left)).toContain('"msg":"does not serve: no leader is known');
    await expect.poll(() => cluster.logOf(left)).toContain(`"unreachable":"${away}"`);
    const status = must(await cluster.statusOf(left, 10_000), 'status');
    expect(status.members.map(({ reachable }) => reachable).filter(Boolean)).toEqual([true]);
  });

  it('recovers when a peer returns, with no data lost and no rejected write applied', async () => {
    const reader = caller.watch().create({ watchId: 1, service: 'left', consistency: stale });
    await reader.sent(1, 1);
    cluster.start(other);
    await cluster.leader();
    const found = await eventually(() => caller.discover({ service: 'left' }));
    expect(found.instances.map(({ spec }) => spec?.id)).toEqual(['before']);
    await despiteElections(() => caller.register({ instance, persistent: true, requestId: 'new' }));
    expect(await reader.sent(1, 2)).toEqual(['snapshot +before', 'delta +new']);
    expect(reader.breaks(1)).toEqual([]);
    reader.cancel();
  });
});

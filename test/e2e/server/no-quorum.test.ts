// One of three real members is left. Calls that need a quorum fail with advice; the others are served.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ServiceError } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { must } from '../../../src/base/assert.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { detailsOf, failureOf } from '../../kit/doubles/grpc-harness.ts';
import { despiteElections, instanceOf, RegistryCaller } from './registry-caller.ts';

const stale = rollcall.v1.Consistency.CONSISTENCY_STALE;

let directory: string;
let cluster: Cluster;
let caller: RegistryCaller;
let left: string;
let leaseId: number;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-no-quorum-'));
  cluster = new Cluster({ directory, members: await planMembers(3) });
  cluster.startAll();
  const leader = await cluster.leader(50_000);
  const plan = must(
    cluster.members.find(({ id }) => id !== leader),
    'a follower',
  );
  left = plan.id;
  caller = new RegistryCaller(`127.0.0.1:${plan.client}`);
  const response = await despiteElections(() =>
    caller.register({ instance: instanceOf('left', 'before'), ttlMs: 3_600_000, requestId: 'before' }),
  );
  leaseId = response.leaseId;
  await Promise.all(cluster.members.filter(({ id }) => id !== left).map(({ id }) => cluster.kill(id, 'SIGKILL')));
  await until(async () => {
    const status = await cluster.statusOf(left);
    return status?.leaderId === '' ? true : undefined;
  }, 'a member that knows no leader');
});

afterAll(async () => {
  caller.close();
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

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
    const { http } = must(
      cluster.members.find(({ id }) => id === left),
      'member',
    );
    const health = await fetch(`http://127.0.0.1:${http}/healthz`);
    expect([health.status, await health.json()]).toMatchObject([503, { reason: 'no-leader', leader: '' }]);
    const notServing = Buffer.from([0x08, 2]);
    expect(await caller.raw.unary('/grpc.health.v1.Health/Check', Buffer.alloc(0))).toEqual(notServing);
    const away = cluster.members.flatMap(({ id }) => (id === left ? [] : [id])).join(' ');
    await until(() => {
      const log = readFileSync(cluster.logFileOf(left), 'utf8');
      const isTold =
        log.includes('"msg":"does not serve: no leader is known') && log.includes(`"unreachable":"${away}"`);
      return Promise.resolve(isTold ? true : undefined);
    }, 'a line in its log');
    const status = must(await cluster.statusOf(left, 10_000), 'status');
    expect(status.members.map(({ reachable }) => reachable).filter(Boolean)).toEqual([true]);
  });

  it('recovers when a peer returns, with no data lost and no rejected write applied', async () => {
    const reader = caller.watch().create({ watchId: 1, service: 'left', consistency: stale });
    await reader.sent(1, 1);
    const back = must(
      cluster.members.find(({ id }) => id !== left),
      'member',
    );
    cluster.start(back.id);
    await cluster.leader(50_000);
    const found = await until(() =>
      caller.discover({ service: 'left' }).catch(() => undefined), 'a linearizable answer');
    expect(found.instances.map(({ spec }) => spec?.id)).toEqual(['before']);
    await despiteElections(() => caller.register({ instance, persistent: true, requestId: 'new' }));
    expect(await reader.sent(1, 2)).toEqual(['snapshot +before', 'delta +new']);
    expect(reader.breaks(1)).toEqual([]);
    reader.cancel();
  });
});

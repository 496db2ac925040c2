import { beforeEach, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { checkLimitations } from '../../../src/frontends/consul/consul-health.ts';
import { MemberChecks } from '../../../src/frontends/consul/registrations/member-checks.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { neededFeature } from '../../../src/registry/api/needed-feature.ts';
import { remarks } from '../../../src/registry/health/probe.ts';
import { failures } from '../../../src/registry/probe/failures.ts';
import { callable, checks, entries, put, register, tcp, ttl } from '../../kit/doubles/consul-checks.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';

let cluster: ConsulCluster;
const name = { namespace: 'default', service: 'web', id: 'web@10.0.0.1' };
const oneMinute = { DeregisterCriticalServiceAfter: '1m' };
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const viewIn = (of: ConsulCluster): Uint8Array =>
  must(of.replica(of.follower).state.view('default', 'web', name.id), 'web');
const specIn = (of: ConsulCluster) => rollcall.v1.InstanceView.decode(viewIn(of)).spec ?? {};
const scheduled = () => new MemberChecks(cluster.replica(cluster.follower)).of(viewIn(cluster));

async function registerNatively(fields: rollcall.v1.InstanceSpec.$Properties): Promise<void> {
  const spec = rollcall.v1.InstanceSpec.encode(fields).finish();
  const body = {
    kind: 'register',
    name,
    spec,
    lifetime: { kind: 'persistent' },
    ifAbsent: false,
    ifIncarnation: 0,
  } as const;
  await cluster.outcome(cluster.execute(cluster.follower, body));
  await cluster.run(500);
}

beforeEach(async () => {
  cluster = await ConsulCluster.started();
});

describe('each check', () => {
  it('has its own status and removal timer', async () => {
    await register(cluster, { Checks: [tcp('live', 1, oneMinute), tcp('ready', 2)] });
    await cluster.run(5_000);
    cluster.closedPorts.add(2);
    await cluster.run(80_000);
    expect(await checks(cluster)).toEqual({ serfHealth: 'passing', live: 'passing', ready: 'critical' });
    expect(callable(cluster)).toEqual([]);
    cluster.closedPorts.clear();
    await cluster.run(5_000);
    expect(callable(cluster)).toEqual([name.id]);
    cluster.closedPorts.add(1);
    await cluster.run(75_000);
    expect(await entries(cluster)).toEqual([]);
  });

  it('has its own TTL', async () => {
    await register(cluster, { Checks: [ttl('renewed', '3s'), ttl('silent', '3s'), ttl('daily', '25h')] });
    for (const _ of range(6)) {
      await put(cluster, 'agent/check/pass/renewed');
      await cluster.run(1_000);
    }
    expect(await cluster.json('health/state/critical')).toMatchObject([{ CheckID: 'silent', Output: 'TTL expired' }]);
    expect(scheduled()?.map(({ check }) => check.silenceMs)).toEqual([3_000, 3_000, 25 * 3_600_000]);
    await put(cluster, 'agent/check/pass/silent');
    expect(await entries(cluster, 'web?passing')).toHaveLength(1);
  });

  it('has its own interval, and writes nothing while its result is unchanged', async () => {
    const service = { Checks: [tcp('fast', 1), tcp('slow', 2, { Interval: '1h' })] };
    cluster.closedPorts.add(1);
    await register(cluster, service);
    await cluster.run(6_000);
    expect(await checks(cluster)).toMatchObject({ fast: 'critical', slow: 'passing' });
    const before = Buffer.from(viewIn(cluster));
    cluster.probes.length = 0;
    await register(cluster, service);
    await cluster.run(3_000);
    expect(new Set(cluster.probes.map(({ port }) => port))).toEqual(new Set([1]));
    expect(Buffer.from(viewIn(cluster))).toEqual(before);
  });

  it('shows its latest result, and is removed by default only if its program is gone', async () => {
    await register(cluster, { Check: tcp('role', 1) });
    for (const [result, status, output, removeAfterMs] of [
      [failures.status, 'critical', 'bad status', undefined],
      [failures.refused, 'critical', 'refuses', 72 * 3_600_000],
      [remarks.tooManyRequests, 'warning', '429', undefined],
    ] as const) {
      cluster.results.set(1, result);
      await cluster.run(6_000);
      expect((await checks(cluster))['role']).toBe(status);
      expect((await checks(cluster, 'Output'))['role']).toContain(output);
      expect(scheduled()).toMatchObject([{ removeAfterMs }]);
    }
    expect(callable(cluster)).toEqual([name.id]);
  });

  it('counts FailuresBeforeCritical in whole intervals', async () => {
    await register(cluster, { Check: tcp('port', 1, { Interval: '5s', FailuresBeforeCritical: 5 }) });
    await cluster.run(12_000);
    cluster.closedPorts.add(1);
    await cluster.run(17_000);
    expect(callable(cluster)).toEqual([name.id]);
    await cluster.run(20_000);
    expect(callable(cluster)).toEqual([]);
  });

  it('keeps failing when a native client registers the instance again', async () => {
    await register(cluster, { Check: ttl('beat', '1s') });
    await cluster.run(3_000);
    await registerNatively(specIn(cluster));
    expect(callable(cluster)).toEqual([]);
  });

  it('accepts long outputs, and shortens them', async () => {
    await register(cluster, { Checks: range(11).map((i) => ttl(`c${i}`, '1h')) });
    for (const i of range(11))
      await put(cluster, `agent/check/update/c${i}`, { Status: 'critical', Output: 'x'.repeat(50_000) });
    expect(await checks(cluster, 'Output')).toMatchObject({ c0: 'x'.repeat(2_048), c10: 'x'.repeat(4_096) });
  });
});

it('removes no instance while most of its service times out, nor while it recovers', async () => {
  for (const Port of [1, 2, 3]) {
    await register(cluster, {
      ID: `web-${Port}`,
      Port,
      Check: tcp(`c${Port}`, Port, { ...oneMinute, Interval: '5s' }),
    });
    cluster.results.set(Port, failures.timeout);
  }
  await cluster.run(80_000);
  cluster.results.delete(1);
  cluster.results.delete(2);
  await cluster.run(20_000);
  expect(await entries(cluster)).toHaveLength(3);
  await cluster.run(60_000);
  expect(await entries(cluster)).toHaveLength(2);
});

it('keeps the old format at feature level 8, and converts it on a write after the upgrade', async () => {
  const old = await ConsulCluster.started({ level: 8 });
  await register(old, { Checks: [tcp('port', 1, oneMinute), ttl('beat', '1h')] });
  expect(JSON.parse(specIn(old).consul ?? '')).toEqual({
    id: 'web',
    node: { name: '10.0.0.1', address: '10.0.0.1' },
    agent: true,
    isAtNode: true,
    checks: [
      { id: 'port', name: "Service 'web' check", type: 'tcp', interval: '1s' },
      { id: 'beat', name: 'beat', type: 'ttl', status: 'passing' },
    ],
  });
  const many = rollcall.v1.InstanceSpec.encode({ ...specIn(old), moreChecks: range(16).map(() => ({ kind: 1 })) });
  const update = { kind: 'update', name, spec: many.finish(), incarnation: 1 } as const;
  expect([8, 9].map((level) => neededFeature(update, level)?.field)).toEqual(['instance.more_checks', undefined]);
  await registerNatively(specIn(old));
  await cluster.run(6_000);
  expect(callable(cluster)).toEqual([name.id]);
  cluster.closedPorts.add(1);
  await cluster.run(6_000);
  await put(cluster, 'agent/check/pass/beat');
  expect(scheduled()).toMatchObject([{ failure: failures.refused, removeAfterMs: 60_000 }, { failure: 0 }]);
  cluster.closedPorts.clear();
  await cluster.run(6_000);
  expect(callable(cluster)).toEqual([name.id]);
});

it('leaves a registration of feature level 8 unchanged until its node fails', async () => {
  const old = await ConsulCluster.started({ level: 8 });
  await register(old, { Checks: [ttl('beat', '1h')] });
  await registerNatively(specIn(old));
  await put(cluster, 'agent/check/register', ttl('disk', '1h'));
  await cluster.run(1_000);
  expect(specIn(cluster).consul).toBe(specIn(old).consul);
  await put(cluster, 'agent/check/fail/disk');
  await cluster.run(1_000);
  expect(callable(cluster)).toEqual([]);
});

describe('a definition', () => {
  it('reaches the probe with its timeout, credentials and Host header', async () => {
    const Header = { Host: ['x.example:81'], Connection: ['close'] };
    await register(cluster, {
      Check: { HTTP: 'http://u:p%40ss@0.0.0.0:8012/', Header, Interval: '1s', Timeout: '5s' },
    });
    await cluster.run(5_000);
    const headers = [['Authorization', `Basic ${btoa('u:p@ss')}`]];
    expect(cluster.probes[0]).toMatchObject({
      address: '10.0.0.1',
      port: 8_012,
      timeoutMs: 5_000,
      authority: 'x.example:81',
      headers,
      redirects: 'follow',
    });
    expect(specIn(cluster).consul).not.toMatch(/Basic|p%40ss/);
  });

  it.each([
    [{ TCP: '10.0.0.9:80' }, 'Members connect to 10.0.0.1 instead of 10.0.0.9'],
    [{ HTTP: 'http://127.0.0.1:81' }, 'instead of 127.0.0.1'],
    [{ HTTP: 'https://10.0.0.1' }, 'do not verify the certificate'],
    [{ Args: ['true'], Status: 'passing' }, 'Members run no script checks'],
    [{ TCP: ':80', Timeout: '5m' }, 'Timeout is lowered to 60s'],
  ])('says what members do not honour: %j', async (check, output) => {
    await register(cluster, { Check: { Interval: '1s', ...check } });
    expect((await checks(cluster, 'Output'))['service:web']).toContain(output);
    const notes = (isVisible: boolean) => [
      ...checkLimitations(cluster.replica(cluster.follower), () => isVisible).values(),
    ];
    expect([notes(true), notes(false)]).toEqual([[expect.stringContaining(output)], []]);
    await put(cluster, 'agent/check/deregister/service:web');
    expect(notes(true)).toEqual([]);
  });

  it.each([
    ['a scheme', { Address: 'https://10.0.0.1' }],
    ['a port', { Address: '10.0.0.1:8080' }],
    ['32 KB of Meta', { Meta: Object.fromEntries(range(64).map((i) => [`k${i}`, 'v'.repeat(512)])) }],
    ['70 tags', { Tags: range(70).map(String) }],
  ])('is returned unchanged with %s', async (_, Service) => {
    await register(cluster, { ...Service, Check: {} });
    expect(await entries(cluster, 'web?passing')).toMatchObject([{ Service }]);
    expect(callable(cluster)).toEqual([name.id]);
  });

  it('may have 64 checks that members run', async () => {
    const Checks = range(65).map((i) => ttl(`c${i}`, i === 64 ? '1s' : '1h'));
    const { status, text } = await cluster.call('PUT agent/service/register', { Name: 'web', Checks });
    expect(`${status} ${text}`).toMatch(/^400 .* at most 64 checks/);
    await register(cluster, { Checks: Checks.slice(1) });
    await cluster.run(3_000);
    expect(await cluster.json('health/state/critical')).toMatchObject([{ CheckID: 'c64' }]);
  });

  it('exchanges version and zone with native clients through Meta', async () => {
    await register(cluster, { Meta: { version: 'v2', zone: 'a' } });
    expect(specIn(cluster)).toMatchObject({ version: 'v2', locality: { zone: 'a' } });
    await registerNatively({
      ...name,
      endpoints: specIn(cluster).endpoints ?? [],
      version: 'v3',
      locality: { zone: 'b' },
    });
    expect((await entries(cluster))[0]?.Service.Meta).toEqual({ version: 'v3', zone: 'b' });
  });
});

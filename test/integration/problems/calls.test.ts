import { expect, it } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import { monitoredCluster } from './monitored-cluster.ts';

const { INSTANCE_STATUS_DOWN: down } = rollcall.v1.InstanceStatus;
const usual = { 'web-1': {}, 'web-2': {}, 'web-3': {} };
const route = { service: 'web', route: { shares: [{ version: 'v2', percent: 10 }], reviewAfterMs: 3_600_000 } };

it.each([
  ['instances-slow: instance web-4 of web is slow', { ms: 3_000 }, 30],
  ['instances-fail-calls: instance web-4 of web fails calls', { errors: 10 }, 20],
  ['instances-busy: instance web-4 of web gets far more calls than its peers', { calls: 400 }, 100],
])('%s, until it is drained', async (expected, load, seconds) => {
  const { call, list, open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3 web-4');
  skipHours(1);
  await pass(seconds, { ...usual, 'web-4': load });
  for (const at of 'abc') expect(open({ at })).toEqual([expected]);
  await call('Drain', { service: 'web', selector: { id: 'web-4' } });
  await pass(45, usual);
  expect([open(), list().problems.length]).toEqual([[], 1]);
  await call('Deregister', { key: { service: 'web', id: 'web-4' } });
  await call('Undrain', { service: 'web', selector: { id: 'web-4' } });
  skipHours(25);
  await pass(10);
  expect(list()).toMatchObject({ problems: [], gaps: [] });
});

it('asks who calls a service that was never registered', async () => {
  const { list, pass } = await monitoredCluster();
  await pass(20, { '': { errors: 20, version: '' } });
  expect(list().problems).toMatchObject([
    { kind: 'service-down', next: expect.stringContaining('`rollcall map web`') },
  ]);
});

it('lists failed calls to an instance that has left only if they go on', async () => {
  const { list, open, pass, register } = await monitoredCluster();
  await register('web-1 web-2 web-3');
  await pass(10, { ...usual, 'web-4': { errors: 20 } });
  await pass(100, { ...usual, 'web-5': { errors: 20 } });
  expect(open()).toEqual([
    'calls-fail: web fails 25% of its calls',
    'instances-still-called: instance web-5 of web has left, but still gets calls',
  ]);
  expect(list().problems).toHaveLength(2);
});

it('lists an instance whose calls hang, but none that callers have a reason to leave out', async () => {
  const { open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3 web-4 web-3-copy');
  await register('web-5', { tags: ['standby'] });
  await register('web-6', { locality: { zone: 'far' } });
  await register('web-7', { weight: 0 });
  skipHours(1);
  await pass(45, usual);
  expect(open()).toEqual(['instances-idle: instance web-4 of web completes no calls']);
});

it('does not hide the failure of a whole service behind the silence of one host', async () => {
  const { call, list, pass, register } = await monitoredCluster();
  await register('web-1 web-2 web-3 web-4');
  await pass(60, { ...usual, 'web-4': { calls: 10, errors: 10 } });
  const value = Buffer.from('2100-01-01T00:00:00Z');
  await call('ConfigPut', { namespace: 'rollcall-silences', key: 'host/10.0.0.4', value });
  expect(list().problems).toMatchObject([{ kind: 'instances-fail-calls', silence: { key: 'host/10.0.0.4' } }]);
  const half = { calls: 50, errors: 25 };
  await pass(120, { 'web-1': half, 'web-2': half, 'web-3': half, 'web-4': { calls: 1, errors: 1 } });
  expect(list().problems).toMatchObject([{ kind: 'calls-fail', severity: 'critical', silence: undefined }]);
});

it('keeps a failing instance listed while callers avoid it', async () => {
  const { list, pass, register } = await monitoredCluster();
  await register('web-1 web-2 web-3 web-4');
  await pass(20, { ...usual, 'web-4': { errors: 20 } });
  for (let probes = 0; probes < 4; probes++) {
    await pass(25, usual);
    await pass(5, { ...usual, 'web-4': { calls: 1, errors: 1 } });
  }
  expect(list().problems).toMatchObject([{ kind: 'instances-fail-calls', endedMs: 0, recurrences: 0 }]);
});

it('does not advise draining the last instance', async () => {
  const { call, list, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3');
  skipHours(1);
  await pass(10, usual);
  for (const id of ['web-1', 'web-2']) await call('Drain', { service: 'web', selector: { id } });
  await pass(30, { 'web-3': { calls: 60, errors: 30, ms: 500 } });
  expect(new Set(list().problems.map(({ subject }) => subject?.instance))).toEqual(new Set(['']));
});

it('names the slow instances if they are the majority', async () => {
  const { open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3');
  skipHours(1);
  await pass(30, { 'web-1': {}, 'web-2': { ms: 700 }, 'web-3': { ms: 700 } });
  expect(open()).toEqual(['instances-slow: 2 instances of web are slow']);
});

it('a service whose calls fail stays down when a member takes the reports with it', async () => {
  const { cluster, open, pass } = await monitoredCluster();
  await pass(20, { '': { errors: 20, version: '' } });
  cluster.isolate(cluster.follower);
  await pass(30);
  expect(open({ at: cluster.firstLeader })).toContain('service-down: web has no healthy instance');
});

it('lists a dead instance of a quiet service', async () => {
  const { list, pass, register } = await monitoredCluster();
  await register('web-1 web-2');
  await pass(5, { 'web-1': {}, 'web-2': { calls: 2, errors: 2 } });
  for (const seconds of [5, 10]) await pass(seconds, { 'web-1': { calls: 2 }, 'web-2': { calls: 1, errors: 1 } });
  expect(list().problems).toMatchObject([{ kind: 'instances-fail-calls', subject: { instance: 'web-2' } }]);
});

it('names a caller, its filter and a setting only to those who may read them', async () => {
  const { call, cluster, follow, list, pass, register } = await monitoredCluster();
  await cluster.enforce({ team: ['read service default/web'] });
  await register('web-1', { version: '1.0.0' });
  await call('ConfigPut', { key: 'web/pool', value: Buffer.from('1') });
  follow({ filter: { versionRange: '^2.0.0' } });
  await pass(20, { 'web-1': { version: '1.0.0' }, '': { errors: 20, version: '', reason: 'noInstance' } });
  const [all] = list().problems;
  expect(all?.title).toBe('checkout finds no instance of web that matches ^2.0.0');
  expect(all?.evidence).toMatch(/\(no instance \d+\)$/);
  expect(all?.changes).toMatchObject([{ text: 'setting web/pool changed, by root' }]);
  const { problems } = list({ actor: 'token:team' });
  expect(problems).toMatchObject([{ severity: 'critical', key: all?.key }]);
  expect(JSON.stringify(problems)).not.toMatch(/checkout|pool/);
});

it('lists denied calls against their usual share, also under a new leader', async () => {
  const { call, cluster, list, pass, register } = await monitoredCluster();
  await register('web-1');
  const denied = (rejected: number) => ({ 'web-1': { rejected, reason: 'denied' as const } });
  await pass(90, denied(4));
  expect(list().problems).toEqual([]);
  await call('TransferLeadership', { toMemberId: cluster.follower });
  await pass(180, denied(15));
  expect(list().problems).toMatchObject([{ kind: 'calls-rejected', severity: 'critical', endedMs: 0, recurrences: 0 }]);
  await pass(60, denied(4));
  expect(list().problems[0]?.endedMs).toBeGreaterThan(0);
});

it('keeps an instance that rejects all calls listed until one succeeds there', async () => {
  const { open, pass, register } = await monitoredCluster();
  await register('web-1 web-2 web-3 web-4');
  await pass(20, { ...usual, 'web-4': { rejected: 20 } });
  for (let i = 0; i < 6; i++)
    await pass(25, usual).then(() => pass(5, { ...usual, 'web-4': { calls: 1, rejected: 1 } }));
  expect(open()).toEqual(['instances-reject-calls: instance web-4 of web rejects calls']);
});

it('a quiet service has not recovered until a call succeeds, and the only host is no cause', async () => {
  const { open, pass, register } = await monitoredCluster();
  await register('web-1');
  await register('db-1 cart-1', { status: down });
  for (const errors of [5, 1, 1, 1]) {
    await pass(5, { 'web-1': { calls: errors, errors } });
    await pass(20);
  }
  expect(
    open()
      .map((each) => each.replace(/:.*/, ''))
      .sort(),
  ).toEqual(['calls-fail', 'service-down', 'service-down']);
});

it('blames a version, or the whole service', async () => {
  const { open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1');
  await register('web-2', { version: 'v2' });
  skipHours(1);
  await pass(30, { 'web-1': {} });
  await pass(60, { 'web-1': {}, 'web-2': { version: 'v2', errors: 3, ms: 500 } });
  expect(open()).toEqual([
    'calls-fail: version v2 of web fails 15% of its calls',
    'calls-slow: version v2 of web is slow',
  ]);
  await pass(80, { 'web-1': { errors: 2, ms: 400 } });
  expect(open().sort()).toEqual(['calls-fail: web fails 10% of its calls', 'calls-slow: web has become slow']);
});

it('says that a failing service has just been scaled down', async () => {
  const { call, list, pass, register } = await monitoredCluster();
  await register('web-1 web-2');
  await call('Deregister', { key: { service: 'web', id: 'web-2' } });
  await pass(20, { 'web-1': { errors: 10 } });
  expect(list().problems).toMatchObject([{ changes: [{ text: 'an instance was deregistered' }] }]);
});

it('gives a new version a minute to become quick', async () => {
  const { list, pass, register, skipHours } = await monitoredCluster();
  await register('web-1');
  skipHours(1);
  await register('web-2', { version: 'v2' });
  await pass(25, { 'web-1': {}, 'web-2': { version: 'v2', ms: 500 } });
  await pass(60, { 'web-1': {}, 'web-2': { version: 'v2' } });
  expect(list().problems).toEqual([]);
});

it('blames a version that rejects its calls, also after it has replaced the others', async () => {
  const { call, list, open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1');
  await pass(60, { 'web-1': { rejected: 8, ms: 200 } });
  await register('web-2', { version: 'v2' });
  skipHours(1);
  const broken = { 'web-2': { version: 'v2', rejected: 20, ms: 1 } };
  await pass(40, { 'web-1': { rejected: 8, ms: 200 }, ...broken });
  const expected = ['calls-rejected: version v2 of web rejects 100% of its calls'];
  expect(open()).toEqual(expected);
  expect(list().problems).toMatchObject([{ next: expect.stringContaining('--version v2') }]);
  await call('Deregister', { key: { service: 'web', id: 'web-1' } });
  await pass(10, broken);
  expect(list().problems[0]?.next).not.toContain('drain');
  await pass(90, broken);
  expect(list().problems).toMatchObject([{ severity: 'critical', title: 'web rejects 100% of its calls' }]);
  await pass(40, { 'web-2': { version: 'v2' } });
  expect(open()).toEqual([]);
});

const far = { locality: { zone: 'far' } };

it.each([
  { name: 'its weight', isListed: true },
  { name: 'a route, in another zone', percent: 10, fields: far, isListed: true },
  { name: 'a route of 0%', percent: 0 },
  { name: 'a route that gives it few calls', percent: 1 },
  { name: 'its weight, in another zone', fields: far },
  { name: 'a weight of 0', fields: { weight: 0 } },
  { name: 'callers with a filter', percent: 10, query: { filter: { versionRange: '1.x' } } },
  { name: 'callers of one protocol', percent: 10, query: { protocol: 'http' } },
  { name: 'callers with a subset', query: { limit: 3 } },
])('judges a sole canary without calls by $name', async ({ fields, isListed, percent, query }) => {
  const { call, follow, open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3');
  await register('web-4', { version: 'v2', ...fields });
  skipHours(1);
  if (percent !== undefined) await call('SetPolicy', { ...route, route: { shares: [{ version: 'v2', percent }] } });
  follow(query);
  await pass(70, usual);
  const idle = open().filter((each) => !each.startsWith('callers-stale'));
  expect(idle).toEqual(isListed ? ['instances-idle: version v2: instance web-4 of web completes no calls'] : []);
});

it('lists an instance outside the subset of its callers only as a notice', async () => {
  const { follow, list, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3 web-4');
  skipHours(1);
  follow({ limit: 3 });
  await pass(45, usual);
  expect(list().problems.filter(({ kind }) => kind === 'instances-idle')).toMatchObject([{ severity: 'notice' }]);
});

it('lists a slow instance that callers pass over', async () => {
  const { open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3 web-4');
  skipHours(1);
  for (let i = 0; i < 6; i++) await pass(5, usual).then(() => pass(5, { ...usual, 'web-4': { calls: 1, ms: 500 } }));
  expect(open()).toEqual(['instances-slow: instance web-4 of web is slow']);
});

it('keeps a failing version listed while callers avoid its only instance', async () => {
  const { open, pass, register } = await monitoredCluster();
  await register('web-1');
  await register('web-2', { version: 'v2' });
  const failing = (calls: number) => ({ 'web-1': {}, 'web-2': { calls, errors: calls, version: 'v2' } });
  await pass(20, failing(2));
  for (let i = 0; i < 4; i++) {
    await pass(30, { 'web-1': {} });
    expect(open()).toEqual(['calls-fail: version v2 of web fails 100% of its calls']);
    await pass(5, failing(1));
  }
});

it('keeps the worst figures of a problem that has ended', async () => {
  const { list, pass, register } = await monitoredCluster();
  await register('web-1');
  await pass(70, { 'web-1': { errors: 20 } });
  await pass(90, { 'web-1': {} });
  expect(list().problems).toMatchObject([{ title: 'web fails 100% of its calls', severity: 'critical' }]);
  expect(list().problems[0]?.endedMs).toBeGreaterThan(0);
});

import { expect, it } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import { monitoredCluster } from './monitored-cluster.ts';

const { INSTANCE_STATUS_DOWN: down, INSTANCE_STATUS_STARTING: starting } = rollcall.v1.InstanceStatus;
const usual = { 'web-1': {}, 'web-2': {}, 'web-3': {} };
const route = { service: 'web', route: { shares: [{ version: 'v2', percent: 10 }], reviewAfterMs: 3_600_000 } };

it('lists programs that crash under `rollcall run`, but none that stop', async () => {
  const { call, open, pass, register } = await monitoredCluster();
  const exit = async (id: string, code: number): Promise<void> => {
    await register(id, {}, 60_000);
    await call('Deregister', { key: { service: id.split('-')[0], id }, reason: `its command exited with ${code}` });
  };
  await register('web-1');
  for (let i = 0; i < 3; i++) await Promise.all([exit('web-2', 137), exit('web-3', 143), exit('job-4', 0)]);
  await exit('db-5', 1);
  await pass(20);
  expect(open()).toEqual(['service-down: db has no healthy instance', 'instances-flap: instance web-2 of web flaps']);
});

it('lists a route that leaves most instances without calls', async () => {
  const { call, open, pass, register } = await monitoredCluster();
  await register('web-1');
  await call('SetPolicy', { service: 'web', route: { shares: [{ version: 'v1', percent: 100 }] } });
  await register('web-2', { version: 'v2' });
  await pass(45);
  expect(open()).toEqual([]);
  await register('web-3', { version: 'v2' });
  await pass(45);
  expect(open()).toEqual(['route-outdated: the route of web gives all calls to 1 of 3 instances']);
});

it('a service stays down when its failing instance is removed', async () => {
  const { call, open, pass, register } = await monitoredCluster();
  await register('db-1 web-1', { status: down });
  await call('Deregister', { key: { service: 'db', id: 'db-1' }, reason: 'its check has failed for too long' });
  await pass(20);
  expect(open().sort()).toEqual([
    'service-down: db has no healthy instance',
    'service-down: web has no healthy instance',
  ]);
});

it('one program that restarts under new ids flaps, and has lost no instances', async () => {
  const { open, pass, register, skipHours } = await monitoredCluster();
  for (const id of ['web-1', 'web-2', 'web-3']) {
    await register(id, {}, 20_000);
    await pass(15);
  }
  await register('web-4');
  await pass(20);
  expect(open()).toEqual(['instances-flap: instance web-3 of web flaps']);
  skipHours(0.1);
  await pass(10);
  expect(open()).toEqual([]);
});

it('gives a new instance time to pass its check', async () => {
  const { cluster, open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1');
  skipHours(1);
  cluster.closedPorts.add(80);
  await register('web-2', { check: { kind: rollcall.v1.CheckKind.CHECK_KIND_TCP } });
  await pass(60);
  expect(open()).toEqual([]);
  await pass(80);
  expect(open()).toEqual(['instances-down: instance web-2 of web is down']);
});

it.each([
  ['all versions reject alike', { rejected: 19 }, { rejected: 20 }],
  ['a difference may be chance', { rejected: 4 }, { calls: 2, rejected: 1 }],
  ['a difference is small', { calls: 900 }, { calls: 900, rejected: 170 }],
])('rejections are no problem if %s', async (_, old, canary) => {
  const { list, pass, register } = await monitoredCluster();
  await register('web-1');
  await register('web-2', { version: 'v2' });
  await pass(70, { 'web-1': old, 'web-2': { version: 'v2', ...canary } });
  expect(list().problems).toEqual([]);
});

it.each([0, 1])('a failed job is no problem once a run has succeeded %i hours later', async (hours) => {
  const { call, open, pass, register, skipHours } = await monitoredCluster();
  const run = async (id: string, code: number): Promise<void> => {
    await register(id, {}, 60_000);
    await call('Deregister', { key: { service: 'job', id }, reason: `its command exited with ${code}` });
    await pass(20);
  };
  await run('job-1', 1);
  skipHours(hours);
  await pass(10);
  expect(open()).toEqual(['service-down: job has no healthy instance']);
  await run('job-2', 0);
  expect(open()).toEqual([]);
});

it('names at most 100 instances of a problem, and counts all', async () => {
  const { list, pass, register } = await monitoredCluster();
  await register('web-0');
  for (const [from, to, parts] of [
    [1, 1, 0],
    [2, 100, 100],
    [101, 101, 100],
  ] as const) {
    for (let host = from; host <= to; host++) await register(`web-${host}`, { status: down });
    await pass(20);
    expect(list().problems).toMatchObject([{ instances: to, parts: { length: parts } }]);
  }
});

it('names a dead zone once, and keeps its hosts until they are replaced', async () => {
  const { list, open, pass, register } = await monitoredCluster();
  await register('web-1 web-2 cart-1 cart-2', { locality: { zone: 'a' } });
  await register('web-3 web-4 cart-3', { locality: { zone: 'b' } }, 1_000);
  await register('cart-4', { locality: { zone: 'b' }, status: down });
  await pass(20);
  expect(open()).toEqual(['instances-down: zone b: 4 instances of cart, web are down']);
  expect(
    list()
      .problems[0]?.parts.map(({ instance }) => instance)
      .sort(),
  ).toEqual(['cart-3', 'cart-4', 'web-3', 'web-4']);
  expect(
    list()
      .lostHosts.map(({ host }) => host)
      .sort(),
  ).toEqual(['10.0.0.3', '10.0.0.4']);
  await register('web-5 web-6 cart-3 cart-4');
  await pass(10);
  expect([open(), list().lostHosts]).toEqual([[], []]);
});

it('lists a program that deregisters soon after each start, unless `rollcall run` calls that planned', async () => {
  const { call, open, pass, register } = await monitoredCluster();
  for (let i = 0; i < 3; i++) {
    await register('web-1 job-1', {}, 600_000);
    await pass(5);
    await call('Deregister', { key: { service: 'web', id: 'web-1' } });
    await call('Deregister', { key: { service: 'job', id: 'job-1' }, reason: 'its command exited with 0' });
    await pass(10);
  }
  expect(open()).toEqual(['instances-flap: instance web-1 of web flaps']);
  await pass(300);
  expect(open()).toEqual([]);
});

it('takes repeated registrations for a flap only if they change nothing', async () => {
  const { open, pass, register } = await monitoredCluster();
  for (const weight of [10, 20, 30, 40, 50, 60]) {
    await register('web-1', { weight }, 600_000);
    await register('web-2', {}, 600_000);
  }
  await pass(70);
  expect(open()).toEqual(['instances-flap: instance web-2 of web flaps']);
});

it('lists services that are down, expired or removed, and instances that flap or are stuck', async () => {
  const { call, open, pass, register, skipHours } = await monitoredCluster();
  await register('cart-1', { status: starting });
  skipHours(1);
  await register('db-2', { status: down });
  await register('pay-3 pay-4', {}, 1_000);
  await register('mail-5 web-6');
  await call('Deregister', { key: { service: 'mail', id: 'mail-5' } });
  for (const status of [down, 0, down, 0, down, 0]) await register('web-6', { status });
  await pass(70);
  expect(open().sort()).toEqual([
    'instances-flap: instance web-6 of web flaps',
    'instances-stuck: instance cart-1 of cart is stuck',
    'mass-expiry: pay has lost 2 of 2 instances to expiry',
    'service-down: db has no healthy instance',
    'service-removed: the last instance of mail was deregistered',
  ]);
  await register('cart-1 db-2 mail-5');
  skipHours(1);
  await pass(10);
  expect(open()).toEqual(['mass-expiry: pay has lost 2 of 2 instances to expiry']);
  await register('pay-3 pay-4');
  await pass(10);
  expect(open()).toEqual([]);
});

it('lists unfinished work until it is finished', async () => {
  const { call, open, pass, register, skipHours } = await monitoredCluster();
  const drain = { service: 'web', selector: { id: 'web-2' } };
  const keys = [
    { key: 'web/timeout/.next', flags: 50 },
    { namespace: 'rollcall-sync', key: 'old' },
  ];
  await register('web-1 web-2');
  await call('SetPolicy', route);
  await call('Drain', drain);
  for (const key of keys) await call('ConfigPut', { ...key, value: Buffer.from('{"kind":"consul"}') });
  skipHours(25);
  await pass(40);
  expect(open().sort()).toEqual([
    'drain-forgotten: instance web-2 of web is still drained',
    'release-forgotten: the setting web/timeout is still released to 50%',
    'route-overdue: the route of web is overdue, and still in force',
    'route-unserved: the route of web gives 10% to version v2, which has no callable instance',
    'sync-stopped: the sync old is not running',
  ]);
  await call('SetPolicy', { service: 'web', route: {} });
  await call('Undrain', drain);
  for (const key of keys) await call('ConfigDelete', key);
  await pass(10);
  expect(open()).toEqual([]);
});

it('a canary, a deployment and a change of leader are no problem', async () => {
  const { call, list, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2');
  await register('web-3', {}, 20_000);
  skipHours(1);
  await call('SetPolicy', route);
  await pass(10, usual);
  // web-3 is killed after its replacement has started.
  await register('web-4', { version: 'v2' });
  await pass(30, { 'web-1': {}, 'web-2': {}, 'web-4': { version: 'v2', calls: 4 } });
  await call('TransferLeadership', {});
  await call('Drain', { service: 'web', selector: { id: 'web-2' } });
  await register('web-2', { status: down });
  await register('web-5', { status: starting });
  await pass(30, { 'web-1': {} });
  expect(list()).toMatchObject({ problems: [], gaps: [] });
});

it('a reader of one namespace learns nothing about another', async () => {
  const { cluster, list, open, pass, register } = await monitoredCluster();
  await cluster.enforce({ team: ['read service default/*'] });
  await register('web-1');
  await register('web-2', { status: down });
  await register('hidden-1', { namespace: 'other' });
  await register('hidden-2', { namespace: 'other' }, 1_000);
  await pass(20);
  expect(open()).toContain('instances-down: host 10.0.0.2: 2 instances of web, other/hidden are down');
  const team = { actor: 'token:team' };
  expect(open(team)).toEqual(['instances-down: instance web-2 of web is down']);
  expect(list(team)).toMatchObject({ lostHosts: [], trend: [], services: [{ service: 'web' }] });
  expect(() => list({ ...team, target: 'other/hidden' })).toThrow('no right');
});

it('blames a host that responds only for three services with the same symptom', async () => {
  const { cluster, open, pass, register } = await monitoredCluster();
  const check = { kind: rollcall.v1.CheckKind.CHECK_KIND_TCP, intervalMs: 1_000 };
  await register('web-1 cart-1 mail-1');
  await register('mail-2', { status: down });
  await register('web-2 cart-2', { check });
  cluster.closedPorts.add(80);
  await pass(25);
  expect(open().filter((each) => each.includes('host'))).toEqual([]);
  await register('pay-1');
  await register('pay-2', { check });
  await pass(25);
  expect(open()).toEqual([
    'instances-down: host 10.0.0.2: 3 instances of cart, pay, web are down',
    'instances-down: instance mail-2 of mail is down',
  ]);
});

it('gives a new instance time to pass its check, also beside one that is only a little older', async () => {
  const { cluster, list, open, pass, register } = await monitoredCluster();
  await register('web-1');
  await pass(50);
  cluster.closedPorts.add(80);
  await register('web-2', { check: { kind: rollcall.v1.CheckKind.CHECK_KIND_TCP, intervalMs: 1_000 } });
  await pass(110);
  expect(list().problems).toEqual([]);
  await pass(30);
  expect(open()).toEqual(['instances-down: instance web-2 of web is down']);
});

it('says that other versions get the calls of a route only if fail-open cannot keep them', async () => {
  const { call, list, pass, register } = await monitoredCluster();
  const problem = () => JSON.stringify(list().problems.find(({ kind }) => kind === 'route-unserved'));
  await register('web-1');
  await call('SetPolicy', route);
  await pass(40);
  expect(problem()).toContain('the other versions get those calls');
  await register('web-2', { version: 'v2', status: down });
  await pass(130);
  expect(problem()).toContain('fail-open can keep those calls');
});

it('names the setting before an outage, to its readers, and keeps each outage for a day', async () => {
  const { call, cluster, list, pass, register, skipHours } = await monitoredCluster();
  await cluster.enforce({ team: ['read service default/web'] });
  for (const key of ['web/pool', 'web/port']) {
    await call('ConfigPut', { key, value: Buffer.from('0') });
    await register('web-1', {}, 5_000);
    await pass(40);
    await register('web-1');
    await pass(20);
    skipHours(8);
    await pass(10);
  }
  const target = 'default/web';
  expect(list({ target }).problems).toMatchObject(
    ['port', 'pool'].map((key) => ({
      kind: 'service-down',
      changes: [{ text: `setting web/${key} changed, by root` }],
    })),
  );
  expect(list({ actor: 'token:team', target }).problems).toMatchObject([{ changes: [] }, { changes: [] }]);
  const apis = cluster.services.get(cluster.follower);
  const request = { namespace: 'default', service: 'web', id: '', minRevision: 0, pageSize: 0, beforeRevision: 0 };
  const timeline = (actor: string) =>
    apis?.registry.listChanges({ ...request, consistency: 'stale', timeline: true }, { actor, origin: '' });
  expect((await timeline('root'))?.serviceChanges).toHaveLength(2);
  expect((await timeline('token:team'))?.serviceChanges).toEqual([]);
  skipHours(9);
  await pass(10);
  expect(list({ target }).problems).toHaveLength(1);
});

it('marks a problem of several services as silenced once all of them are, until the silence ends', async () => {
  const { call, cluster, list, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 cart-1 web-2 cart-2', { locality: { zone: 'a' } });
  await register('web-3 web-4 cart-3 cart-4', { locality: { zone: 'b' }, status: down });
  skipHours(1);
  await pass(30);
  const value = Buffer.from(new Date(cluster.clock.wallMs() + 3_600_000).toISOString());
  const silence = async (key: string) => {
    await call('ConfigPut', { namespace: 'rollcall-silences', key, value, reason: 'known' });
    await pass(5);
    const [first] = list().problems;
    return [first?.affected.flatMap(({ service, silenced }) => (silenced ? service : [])), first?.silence?.reason];
  };
  expect(await silence('service/default/cart/calls-slow')).toEqual([[], undefined]);
  expect(await silence('service/default/web')).toEqual([['default/web'], undefined]);
  expect(await silence('zone/b')).toEqual([['default/cart', 'default/web'], 'known']);
  skipHours(1);
  expect(await silence('zone/a')).toEqual([[], undefined]);
});

it('keeps the first change of a problem that spreads, and says when it only ages out', async () => {
  const { call, list, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3');
  await register('web-4', {}, 5_000);
  await register('web-5', {}, 45_000);
  for (const keys of [['pool'], ['a', 'b', 'c', 'd']]) {
    for (const key of keys) await call('ConfigPut', { key: `web/${key}`, value: Buffer.from('0') });
    await pass(40);
  }
  expect(list().problems.map(({ changes }) => changes.at(-1)?.text)).toEqual(['setting web/pool changed, by root']);
  skipHours(0.25);
  await pass(15);
  expect(list().problems).toMatchObject([{ kind: 'instances-down', agedOut: true }]);
});

it('lets a lost instance that returns replace no other, and names the one that was lost last', async () => {
  const { list, open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3');
  skipHours(1);
  await register('web-4 web-5', {}, 5_000);
  await pass(30);
  await register('web-5');
  await pass(30);
  expect(open()).toEqual(['instances-down: instance web-4 of web is down']);
  await register('web-6', {}, 30_000);
  await pass(20);
  expect(open()).toEqual([]);
  await pass(30);
  expect(list().problems[0]).toMatchObject({ endedMs: 0, subject: { instance: 'web-6' } });
});

it('keeps a loss while another instance returns and dies again, or is replaced ahead of its end', async () => {
  const { list, pass, register, skipHours } = await monitoredCluster();
  const down = () =>
    list().problems.flatMap(({ endedMs, parts, subject }) =>
      endedMs > 0 ? [] : [subject, ...parts].flatMap((each) => each?.instance || []),
    );
  await register('web-1 web-2 web-3');
  skipHours(1);
  await register('web-4 web-5', {}, 5_000);
  await register('web-7', {}, 180_000);
  await pass(30);
  await register('web-5', {}, 60_000);
  await pass(90);
  expect(down()).toEqual(['web-4', 'web-5']);
  await register('web-5');
  await pass(55);
  await register('web-6');
  await pass(30);
  expect(down()).toEqual(['web-4']);
});

it('keeps an outage until an instance is callable, and tells the end of each step of its recovery', async () => {
  const { list, open, pass, register, skipHours } = await monitoredCluster();
  await register('web-1 web-2 web-3', {}, 5_000);
  await register('cart-1', { status: down });
  await pass(30);
  await register('cart-1 web-1 web-2 web-3', { status: starting });
  await pass(30);
  expect(
    open()
      .map((each) => each.replace(/:.*/, ''))
      .sort(),
  ).toEqual(['mass-expiry', 'service-down']);
  await register('cart-1 web-1');
  await register('web-2 web-3', {}, 5_000);
  await pass(30);
  skipHours(0.05);
  await register('web-4');
  await pass(30);
  expect(open()).toHaveLength(1);
  const { computedMs } = list();
  await register('web-5');
  await pass(30);
  expect(open()).toEqual([]);
  expect(list().ends.filter(({ endedMs }) => endedMs > computedMs)).toMatchObject([{ service: 'default/web' }]);
});

it('keeps an outage while its successors die or leave before they are ready', async () => {
  const { call, list, open, pass, register } = await monitoredCluster();
  await register('web-3', { status: down });
  await register('cart-1', {}, 5_000);
  await register('pay-4');
  await pass(30);
  await register('web-3 pay-5', { status: starting }, 20_000);
  await register('cart-2', { status: starting });
  await pass(10);
  await call('Deregister', { key: { service: 'cart', id: 'cart-2' } });
  await pass(60);
  expect(open().sort()).toEqual(['cart', 'web'].map((name) => `service-down: ${name} has no healthy instance`));
  expect(list().ends).toEqual([]);
});

it.each(['web-3', 'web-4'])('keeps a loss until its successor %s is ready, also after a failed start', async (id) => {
  const { open, pass, register } = await monitoredCluster();
  await register('web-1 web-2');
  await register('web-3', {}, 5_000);
  await pass(30);
  await register(id, { status: starting }, 20_000);
  for (const seconds of [15, 30]) {
    await pass(seconds);
    expect(open()).toEqual(['instances-down: instance web-3 of web is down']);
  }
  await register(id);
  await pass(15);
  expect(open()).toEqual([]);
});

import { describe, expect, it } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import { ConsulCluster, kv } from '../../kit/doubles/consul-cluster.ts';

const register = 'PUT agent/service/register';
const web = { Name: 'web', Port: 80, Check: { TTL: '10m', Status: 'passing' } };
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

describe.each([8, 9])('a write at feature level %i', (level) => {
  it.each([
    { first: ['PUT kv/k', 'first'], second: ['PUT kv/k', 'second'], read: 'kv/k?raw' },
    {
      first: [register, { ...web, Tags: ['first'] }],
      second: [register, { ...web, Tags: ['second'] }],
      read: 'catalog/service/web',
    },
  ] as const)('is applied once if the leader fails before it responds: $read', async ({ first, read, second }) => {
    const cluster = await ConsulCluster.started({ level });
    const at = cluster.firstLeader;
    const { lastIndex } = cluster.replica(at).status();
    const pending = cluster.send(first[0], first[1], { at });
    while (cluster.replica(at).status().lastIndex === lastIndex) {
      cluster.clock.advance(1);
      await new Promise(setImmediate);
    }
    // The entry reaches the followers, but the leader never hears of it.
    for (const { id } of cluster.members) cluster.network.cut(id, at);
    await cluster.run(4_000);
    expect((await cluster.call(`GET ${read}`)).text).toContain('first');
    await cluster.call(second[0], second[1]);
    cluster.thaw(at);
    expect((await cluster.outcome(pending)).status).toBe(200);
    expect((await cluster.call(`GET ${read}`)).text).toContain('second');
  });

  it.each([
    ['PUT kv/t/k', 'DELETE kv/t/?recurse', 'kv/t/k', /^$/],
    ['PUT agent/service/deregister/web', register, 'catalog/service/web', /"web"/],
    ['PUT agent/check/fail/service:web', 'PUT agent/check/pass/service:web', 'health/checks/web', /"passing"/],
  ])('takes effect at a follower that has missed %s', async (first, second, read, wanted) => {
    const cluster = await ConsulCluster.started({ level });
    await cluster.call(register, web);
    const heal = cluster.isolate(cluster.follower);
    await cluster.call(first, '', { at: cluster.firstLeader });
    const pending = cluster.send(second, web);
    await cluster.run(50);
    heal();
    expect((await cluster.outcome(pending)).status).toBe(200);
    expect((await cluster.call(`GET ${read}`)).text).toMatch(wanted);
  });

  it('fails without a quorum, even if it would change nothing', async () => {
    const cluster = await ConsulCluster.started({ level });
    await cluster.call(register, web);
    cluster.isolate(cluster.follower);
    const both = Promise.all([cluster.send(register, web), cluster.send('DELETE kv/none/?recurse')]);
    expect(await cluster.outcome(both, 30_000)).toMatchObject([{ status: 500 }, { status: 500 }]);
  });

  it('keeps concurrent changes of one instance through different members', async () => {
    const cluster = await ConsulCluster.started({ level });
    await cluster.call(register, web);
    const add = (at: string) =>
      cluster.send('PUT agent/check/register', { Name: at, ServiceID: 'web', TTL: '1m' }, { at });
    await cluster.outcome(Promise.all(['a', 'b', 'c'].map(add)));
    expect(await cluster.json('health/checks/web')).toHaveLength(4);
  });

  it.each([{ Address: '10.0.0.8' }, { Name: 'api' }])(
    'keeps one of two concurrent uses of an id: %o',
    async (other) => {
      const cluster = await ConsulCluster.started({ level });
      const first = { ...web, ID: 'one' };
      const both = [
        cluster.send(register, first, { at: 'a' }),
        cluster.send(register, { ...first, ...other }, { at: 'b' }),
      ];
      expect(await cluster.outcome(Promise.all(both))).toMatchObject([{ status: 200 }, { status: 200 }]);
      expect(await cluster.json('health/state/passing?consistent&filter=ServiceID==one')).toHaveLength(1);
      expect((await cluster.call('PUT agent/service/deregister/one')).status).toBe(200);
    },
  );

  it('stops an oversized transaction at the first operation over the limit', async () => {
    const cluster = await ConsulCluster.started({ level });
    for (const i of range(30))
      await cluster.call(
        'PUT txn',
        range(100).map((j) => kv('set', `${i % 3}/${i}-${j}`)),
      );
    for (const [operations, OpIndex] of [
      [range(3).map((i) => kv('delete-tree', `${i}/`)), 1],
      [[...range(127).map(() => kv('get-tree', '0/')), kv('set', 'x')], 1],
      [range(128).map(() => kv('get-tree', '0/')), 1],
      [range(128).map(() => kv('delete-tree', '0/')), 5],
    ] as const) {
      const { status, text } = await cluster.call('PUT txn', operations);
      expect([status, JSON.parse(text)]).toMatchObject([409, { Errors: [{ OpIndex }] }]);
    }
    expect((await cluster.call('PUT txn', [kv('delete-tree', '0/')])).status).toBe(200);
    expect((await cluster.call('DELETE kv/1/?recurse')).text).toBe('true');
    expect(await cluster.json('kv/?keys&separator=/')).toEqual(['2/']);
  });
});

describe('catalog/register', () => {
  const node = { Node: 'rds', Address: '10.0.0.9', Service: { Service: 'rds', Port: 80 } };

  it('writes node, service and checks in one revision', async () => {
    const cluster = await ConsulCluster.started();
    const revision = () => cluster.replica(cluster.follower).state.position.revision;
    const before = revision();
    await cluster.call('PUT catalog/register', {
      ...node,
      Checks: [{ Name: 'disk' }, { Name: 'up', ServiceID: 'rds' }],
    });
    expect(revision()).toBe(before + 1);
    expect(await cluster.json('health/node/rds')).toMatchObject([{ CheckID: 'disk' }, { ServiceID: 'rds' }]);
  });

  it("shows a node check's new output in the next consistent read of a service", async () => {
    const cluster = await ConsulCluster.started();
    for (const Output of ['first', 'second']) {
      await cluster.call('PUT catalog/register', { ...node, Check: { Name: 'disk', Status: 'passing', Output } });
      expect(await cluster.json('health/service/rds?consistent')).toMatchObject([{ Checks: [{ Output }] }]);
    }
  });

  it.each([900, 5_000])('writes nothing if it rejects %i checks', async (count) => {
    const cluster = await ConsulCluster.started();
    const Checks = range(count).map((i) => ({ Name: `check-${i}`, ServiceID: 'rds' }));
    expect((await cluster.call('PUT catalog/register', { ...node, Checks })).status).toBe(400);
    expect(await cluster.json('catalog/node/rds')).toBeNull();
  });
});

it('drains and removes a node that is too large for one command', async () => {
  const cluster = await ConsulCluster.started();
  const Meta = { large: 'x'.repeat(4_000) };
  await cluster.outcome(
    Promise.all(range(300).map((i) => cluster.send(register, { ...web, ID: `${i}`, Port: i + 1, Meta }))),
  );
  const Checks = range(300).map((i) => ({ Name: `check-${i}`, ServiceID: `${i}` }));
  const tooLarge = await cluster.call('PUT catalog/register', { Node: '10.0.0.1', Address: '10.0.0.1', Checks });
  expect(tooLarge.status).toBe(413);
  expect(await cluster.json('health/service/web?passing')).toHaveLength(300);
  const racing = [
    cluster.send(register, web, { at: cluster.firstLeader }),
    cluster.send('PUT agent/maintenance?enable=true'),
  ];
  await cluster.outcome(Promise.all(racing));
  expect(await cluster.json('health/service/web?passing')).toEqual([]);
  await cluster.call('PUT catalog/deregister', { Node: '10.0.0.1' });
  expect(await cluster.json('catalog/node/10.0.0.1')).toBeNull();
  expect(new Set(await cluster.hashes()).size).toBe(1);
});

it('deregisters both registrations that a race in an earlier version has left with one id', async () => {
  const cluster = await ConsulCluster.started();
  await cluster.call(register, web);
  const [view] = cluster.replica(cluster.follower).state.views('default', 'web', '', 1, Infinity).views;
  const name = { namespace: 'default', service: 'web', id: 'other' };
  const spec = { ...rollcall.v1.InstanceView.decode(view ?? new Uint8Array()).spec, id: name.id };
  const items = [{ kind: 'put', name, ifRevision: 0, spec: rollcall.v1.InstanceSpec.encode(spec).finish() }] as const;
  await cluster.outcome(cluster.execute(cluster.follower, { kind: 'change-instances', items }));
  expect(await cluster.json('catalog/service/web?consistent')).toHaveLength(2);
  expect((await cluster.call('PUT agent/service/deregister/web')).status).toBe(200);
  expect(await cluster.json('catalog/service/web?consistent')).toEqual([]);
});

it('treats an index above 2^53 as outdated', async () => {
  const cluster = await ConsulCluster.started();
  expect((await cluster.call('PUT kv/k?cas=9999999999999999', 'v')).text).toBe('false');
  expect((await cluster.call('PUT txn', '[{"KV":{"Verb":"cas","Key":"k","Index":9999999999999999}}]')).status).toBe(
    409,
  );
});

it('rejects values that cannot be encoded, and names the field', async () => {
  const cluster = await ConsulCluster.started();
  const deep = `${'{"a":'.repeat(80_000)}1${'}'.repeat(80_000)}`;
  const Check = { HTTP: 'http://a/', Interval: '1s', Header: { X: [{ toString: 'y' }] } };
  for (const [line, body, field] of [
    [register, `{"Name":"web","Proxy":${deep}}`, 'Proxy'],
    [register, { ...web, Check }, 'Header.X'],
  ] as const) {
    const { status, text } = await cluster.call(line, body);
    expect([status, text]).toEqual([400, expect.stringContaining(field)]);
  }
  await cluster.call(register, { ...web, Meta: { toString: 'y' } });
  expect(await cluster.json('health/service/web?filter=Service.Meta==y')).toEqual([]);
});

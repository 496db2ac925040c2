import { beforeEach, expect, it } from 'vitest';
import { agentLimits } from '../../../src/agent/limits.ts';
import { agentHeaders, nodeLimits } from '../../../src/frontends/consul/agent-protocol.ts';
import { type ServiceEntry, worstOf } from '../../../src/frontends/consul/shapes.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { MemoryAgent } from '../../kit/doubles/memory-agent.ts';

const register = 'agent/service/register';
const web = { Name: 'web', Port: 80, Check: { TTL: '10m', Status: 'passing' } };
let cluster: ConsulCluster;
let one: MemoryAgent;

beforeEach(async () => {
  cluster = await ConsulCluster.started();
  one = await new MemoryAgent(cluster, 'one', '10.0.1.1').start();
});

async function health(service = 'web'): Promise<readonly string[]> {
  await cluster.run(500);
  const entries = (await cluster.json(`health/service/${service}`)) as ServiceEntry[];
  return entries.map(({ Checks, Node, Service }) => `${Node.Node}:${Service.Port} ${worstOf(Checks)}`).sort();
}

it('keeps the ids of two nodes apart', async () => {
  const two = await new MemoryAgent(cluster, 'two', '10.0.1.2').start();
  await one.put(register, web);
  for (const path of ['service/deregister/web', 'check/fail/service:web', 'service/maintenance/web?enable=true']) {
    await two.call(`PUT agent/${path}`);
    await cluster.call(`PUT agent/${path}`);
  }
  await two.put(register, web);
  await two.put('agent/check/warn/service:web');
  expect(await health()).toEqual(['one:80 passing', 'two:80 warning']);
  expect(JSON.parse((await two.call('GET agent/self')).text)).toMatchObject({
    Config: { NodeName: 'two', Server: false },
    Member: { Name: 'two', Addr: '10.0.1.2' },
  });
  expect(await cluster.json('agent/members')).toMatchObject(['a', 'b', 'c', 'one', 'two'].map((Name) => ({ Name })));
});

it('reports the output of a check together with its late registration', async () => {
  const two = new MemoryAgent(cluster, 'two', '10.0.1.2');
  two.file = { service: { name: 'web', port: 80, check: { ttl: '1s' } } };
  two.failAll('refusing');
  await two.start();
  await cluster.run(2_500);
  two.faults.clear();
  await cluster.run(4_000);
  expect(await cluster.json('health/checks/web')).toMatchObject([{ Output: 'TTL expired' }]);
});

it('resumes its lease after a restart without a write, and loses it after 30 s of silence', async () => {
  await one.put(register, web);
  await one.put('session/create');
  await one.put('agent/check/pass/service:web?note=fine');
  await cluster.run(1_000);
  const { revision } = cluster.replica('a').state.position;
  await one.stop();
  await cluster.run(15_000);
  await one.start();
  await cluster.run(40_000);
  expect(cluster.replica('a').state.position.revision).toBe(revision);
  expect(await cluster.json('session/node/one')).toHaveLength(1);
  await one.stop();
  await cluster.run(33_000);
  expect(await health()).toEqual(['one:80 critical']);
  expect(await cluster.json('session/list')).toEqual([]);
  await one.start();
  expect(await health()).toEqual(['one:80 passing']);
  expect(cluster.probes).toEqual([]);
});

it('does not restore a TTL result that expired while the agent was down', async () => {
  await one.put(register, { ...web, Check: { TTL: '20s', Status: 'passing' } });
  await one.stop();
  await cluster.run(33_000);
  await one.start();
  expect(await health()).toEqual(['one:80 critical']);
});

it('reserves a node name for the holder of its lease', async () => {
  await one.put(register, web);
  const twin = await new MemoryAgent(cluster, 'one', '10.0.1.2').start();
  await expect(twin.put(register, { ...web, Port: 81 })).rejects.toThrow('reserved by the agent at 10.0.1.1');
  const headers = { [agentHeaders.node]: 'one', [agentHeaders.address]: '10.0.1.1', [agentHeaders.key]: 'other' };
  expect(await cluster.call('PUT agent/service/deregister/web', '', { headers })).toMatchObject({ status: 409 });
  await expect(one.put('agent/check/fail/serfHealth')).rejects.toThrow('Unknown check');
  expect(await health()).toEqual(['one:80 passing']);
  await one.stop();
  await cluster.run(35_000);
  await twin.put(register, { ...web, Port: 81 });
  expect(await health()).toEqual(['one:81 passing']);
});

it('registers a lost node again, with its tokens, checks and maintenance', async () => {
  await cluster.enforce({ node: ['register service default/consul-nodes'], web: ['register service default/web'] });
  one.token = 'node';
  await one.put(register, web, 'web');
  await one.put(register, { Name: 'db', Port: 1 });
  await one.put('agent/service/maintenance/db?enable=true');
  await one.put('agent/check/register', { Name: 'disk', TTL: '1h', Status: 'passing' });
  await cluster.call('PUT catalog/deregister', { Node: 'one' });
  await cluster.run(11_000);
  await one.put('agent/check/pass/disk');
  expect(await health()).toEqual(['one:80 critical']);
  await one.put('agent/check/pass/service:web', undefined, 'web');
  expect([await health(), await health('db'), one.warnings]).toEqual([['one:80 passing'], ['one:1 critical'], []]);
});

it("uses each caller's own permissions", async () => {
  await cluster.enforce({ web: ['register service default/web'], db: ['register service default/db'] });
  await one.put(register, web, 'web');
  one.file = { service: { name: 'db' } };
  const requests = [
    [register, web],
    ['agent/check/fail/service:web'],
    ['agent/service/deregister/web'],
    ['agent/leave'],
    ['agent/force-leave/one'],
    ['agent/reload'],
  ] as const;
  for (const [path, body] of requests) {
    for (const token of ['db', '']) await expect(one.put(path, body, token)).rejects.toThrow(/^403/);
  }
  expect([await health(), await health('db')]).toEqual([['one:80 passing'], []]);
  const two = Object.assign(new MemoryAgent(cluster, 'two', '10.0.1.2'), { token: 'db' });
  expect((await two.start()).warnings).toEqual([expect.stringContaining('consul-nodes')]);
});

it('fails and then deregisters a service whose token has lost its permission', async () => {
  await cluster.enforce({ node: ['register service default/consul-nodes'], web: ['register service default/web'] });
  one.token = 'node';
  await one.put(
    register,
    { ...web, Check: { TTL: '5s', Status: 'passing', DeregisterCriticalServiceAfter: '1m' } },
    'web',
  );
  await cluster.changeAccess({ kind: 'put-role', name: 'web', rules: [], identities: [] });
  for (let i = 0; i < 4; i++) {
    await expect(one.put('agent/check/pass/service:web', undefined, 'web')).rejects.toThrow(/^403/);
    await cluster.run(2_000);
  }
  expect(await health()).toEqual(['one:80 critical']);
  await cluster.run(70_000);
  expect(await health()).toEqual([]);
});

it('accepts heartbeats and deregistrations from the owner of a service during an outage', async () => {
  await one.put(register, web);
  await one.put(register, { Name: 'db' });
  one.failAll('refusing');
  await one.put('agent/check/warn/service:web');
  await one.put('agent/service/deregister/db');
  await expect(one.put('agent/service/deregister/web', undefined, 'other')).rejects.toThrow('No cluster leader');
  await expect(one.put(register, { Name: 'db' }, 'other')).rejects.toThrow('No cluster leader');
  one.faults.clear();
  await cluster.run(3_000);
  expect([await health(), await health('db')]).toEqual([['one:80 warning'], []]);
});

it('adopts the registrations and the maintenance of its address', async () => {
  await cluster.call(`PUT ${register}`, web, { from: '10.0.1.2' });
  await cluster.call(`PUT ${register}`, web, { from: '10.0.1.3' });
  await cluster.call('PUT agent/maintenance?enable=true', '', { from: '10.0.1.2' });
  const two = await new MemoryAgent(cluster, 'two', '10.0.1.2').start();
  expect(await health()).toEqual(['10.0.1.3:80 passing', 'two:80 critical']);
  await two.put('agent/maintenance?enable=false');
  await two.put('agent/check/warn/service:web');
  expect(await health()).toEqual(['10.0.1.3:80 passing', 'two:80 warning']);
  expect(await cluster.json('catalog/node/10.0.1.2')).toBeNull();
  expect(await cluster.json('agent/services', { from: '10.0.1.2' })).toHaveProperty('web');
});

it('reloads its files, keeps statuses and requested registrations, and survives an invalid file', async () => {
  await one.put(register, { Name: 'api', Port: 2 });
  one.file = { services: [{ name: 'web', port: 80, check: { ttl: '1h' } }, { name: 'db' }] };
  await one.put('agent/reload');
  await one.put('agent/check/pass/service:web');
  one.file = { service: { name: 'web', port: 81, check: { ttl: '2h' } }, node_meta: { rack: 'r1' } };
  await one.put('agent/reload');
  one.file = { service: { port: 82 } };
  await expect(one.put('agent/reload')).rejects.toThrow('a.json: service "": Missing service name');
  one.file = { services: Array.from({ length: 1_000 }, (_, i) => ({ name: `s${i}` })) };
  await expect(one.put('agent/reload')).rejects.toThrow('1000');
  expect(one.acceptedReloads).toBe(2);
  expect([await health(), await health('db'), await health('api')]).toEqual([
    ['one:81 passing'],
    [],
    ['one:2 passing'],
  ]);
  expect(await cluster.json('catalog/node/one')).toMatchObject({ Node: { Meta: { rack: 'r1' } } });
});

it('reverts a change through the catalog, except for tags that may be overridden', async () => {
  const Service = { Service: 'web', ID: 'web', Port: 80, EnableTagOverride: true, Tags: ['primary'] };
  const change = async (Port: number): Promise<unknown> => {
    await cluster.run(500);
    await cluster.call('PUT catalog/register', { Node: 'one', Address: '10.0.1.1', Service: { ...Service, Port } });
    await cluster.run(11_000);
    return cluster.json('catalog/service/web');
  };
  await one.put(register, { ...web, EnableTagOverride: true });
  expect(await change(80)).toMatchObject([{ ServiceTags: ['primary'] }]);
  expect(await change(81)).toMatchObject([{ ServicePort: 80 }]);
});

it('removes its node when it leaves', async () => {
  await one.put(register, web);
  await one.put('agent/leave');
  await cluster.run(11_000);
  expect([one.hasLeft, await cluster.json('catalog/node/one')]).toEqual([true, null]);
});

it('leaves on a signal only if its files say so, and returns with its services', async () => {
  await cluster.enforce({ node: ['register service default/consul-nodes'] });
  one.token = 'node';
  await one.put(register, web);
  await one.put('session/create');
  await one.stop('SIGTERM');
  expect(await health()).toEqual(['one:80 passing']);
  one.file = { leave_on_terminate: true };
  await one.start();
  await one.stop('SIGINT');
  expect(await health()).toEqual(['one:80 passing']);
  await one.start();
  await one.stop('SIGTERM');
  expect([await health(), await cluster.json('catalog/node/one')]).toEqual([[], null]);
  expect(await cluster.json('session/list')).toEqual([]);
  await one.start();
  await one.put('agent/check/pass/service:web');
  expect([await health(), one.warnings]).toEqual([['one:80 passing'], []]);
});

it('makes an adopted service uncallable when the agent leaves, but keeps it registered', async () => {
  await cluster.call(`PUT ${register}`, web, { from: '10.0.1.2' });
  const two = Object.assign(new MemoryAgent(cluster, 'two', '10.0.1.2'), { file: { skip_leave_on_interrupt: false } });
  await two.start();
  await two.stop('SIGINT');
  expect(await health()).toEqual(['two:80 critical']);
  await two.start();
  expect(await health()).toEqual(['two:80 passing']);
});

it('stops in time if no member responds to its leave', async () => {
  one.file = { leave_on_terminate: true };
  await one.put('agent/reload');
  one.failAll('silent');
  await one.stop('SIGTERM');
  expect(one.warnings).toEqual([expect.stringContaining('cannot leave')]);
});

it('removes another node by force-leave', async () => {
  const two = await new MemoryAgent(cluster, 'two', '10.0.1.2').start();
  await two.put(register, web);
  await two.stop();
  await expect(one.put('agent/force-leave/')).rejects.toThrow('400 Missing node name');
  expect(await one.put('agent/force-leave/two?prune')).toBe('');
  expect([await health(), await cluster.json('catalog/node/two')]).toEqual([[], null]);
});

it('removes its former node when it gets a new name, but not that of a copy on another machine', async () => {
  await one.put(register, { Name: 'web', Port: 80 });
  await one.stop();
  const { key, saved } = one;
  await Object.assign(new MemoryAgent(cluster, 'renamed', '10.0.1.1'), { saved }).start();
  expect([await health(), await cluster.json('catalog/node/one')]).toEqual([['renamed:80 passing'], null]);
  await Object.assign(new MemoryAgent(cluster, 'copy', '10.0.1.2'), { key, saved }).start();
  expect(await health()).toEqual(['copy:80 passing', 'renamed:80 passing']);
});

it('never shows its own node as missing', async () => {
  for (const path of ['catalog/node/one', 'catalog/node-services/one?pretty']) {
    await cluster.call('PUT catalog/deregister', { Node: 'one' });
    expect(JSON.parse((await one.call(`GET ${path}`)).text)).toMatchObject({ Node: { Node: 'one' } });
  }
  expect(await one.call('GET catalog/node/other')).toMatchObject({ status: 200, text: 'null' });
});

it('starts and accepts changes on a full disk, and saves them later', async () => {
  await one.stop();
  one.isDiskFull = true;
  await one.start();
  await one.put(register, web);
  expect([await health(), one.saved?.services]).toEqual([['one:80 passing'], []]);
  one.isDiskFull = false;
  await cluster.run(11_000);
  expect([one.saved?.services, one.warnings]).toMatchObject([[{ id: 'web' }], [expect.stringContaining('ENOSPC')]]);
});

it.each([
  { http: 'localhost:80/health' },
  { tcp: 'localhost' },
  { grpc: 'x' },
  { http: 'http://x/', header: { 'a b': ['c'] } },
])('marks only the check with the invalid target %j as critical', async (target) => {
  const check = { interval: '1s', status: 'passing', ...target };
  one.file = {
    services: [
      { name: 'web', port: 80, check },
      { name: 'db', port: 1 },
    ],
  };
  await one.put('agent/reload');
  expect([await health(), await health('db')]).toEqual([['one:80 critical'], ['one:1 passing']]);
  expect(await cluster.json('health/checks/web')).toMatchObject([{ Output: expect.stringContaining('Invalid check') }]);
  expect(one.warnings).toEqual([expect.stringContaining('check "service:web" stays critical')]);
  await expect(one.put(register, { Name: 'api', Check: check })).rejects.toThrow('400 Invalid check');
});

it('keeps its lease when its node has the maximum number of checks', async () => {
  const add = (i: number): Promise<string> =>
    one.put('agent/check/register', {
      Name: `c${i}`,
      Notes: 'n'.repeat(i < 4 ? 9_000 : 0),
      TTL: '5s',
      Status: 'passing',
    });
  const fill = async (): Promise<void> => {
    for (let i = 0; i < nodeLimits.checksMax; i++) await add(i);
  };
  await expect(fill()).rejects.toThrow(/^400 .* of a node have 40 KiB together, which its other \d+ checks use up/);
  await cluster.run(21_000);
  expect(one.warnings).toEqual([]);
});

it("obeys Consul's restrictions on its port", async () => {
  one.file = { http_config: { allow_write_http_from: ['127.0.0.1/32', '10.1.2.3/16'], block_endpoints: ['/v1/kv'] } };
  await one.put('agent/reload');
  for (const line of ['PUT kv/a', 'GET kv/a', 'GET %6bv/a', 'DELETE x/../kv/a']) {
    expect(await one.call(line)).toMatchObject({ status: 403, text: expect.stringContaining('Endpoint is blocked') });
  }
  one.from = '10.0.0.9';
  for (const line of [`PUT ${register}`, 'POST txn', 'DELETE session/x', 'PUT agent/reload']) {
    expect(await one.call(line, web)).toMatchObject({
      status: 403,
      text: expect.stringContaining('Access is restricted'),
    });
  }
  expect(await one.call('GET agent/services')).toMatchObject({ status: 200, text: '{}' });
  one.from = '::ffff:10.1.9.9';
  await one.put(register, web);
});

it('rejects scripts in requests, oversized requests, other namespaces and websites', async () => {
  for (const key of ['Args', 'script_args']) {
    const Check = { Name: 'c', [key]: ['true'], Interval: '1s' };
    await expect(one.put(register, { ...web, Check })).rejects.toThrow('Scripts are disabled');
    await expect(one.put('agent/check/%72egister', Check)).rejects.toThrow('Scripts are disabled');
  }
  await expect(one.put(register, 'x'.repeat(agentLimits.definitionBytesMax))).rejects.toThrow(/^413/);
  await expect(one.put('txn', 'x'.repeat(agentLimits.requestBytesMax))).rejects.toThrow(/^413/);
  await expect(one.put(`${register}?ns=shop`, web)).rejects.toThrow('Invalid ns');
  await expect(one.put('agent/rollcall/sync', {})).rejects.toThrow('only for agents');
  for (const headers of [{ origin: 'http://a.example' }, { host: 'a.example:8500', 'accept-language': 'en' }]) {
    expect(await one.call(`PUT ${register}`, web, 'root', headers)).toMatchObject({ status: 403 });
  }
  expect(await health()).toEqual([]);
});

it('holds and reports the maximum number of services and checks', async () => {
  const check = { ttl: '40s', status: 'passing' };
  one.file = {
    services: Array.from({ length: nodeLimits.servicesMax }, (_, i) => ({
      name: 'web',
      id: `w${i}`,
      port: i + 1,
      check,
    })),
  };
  await one.put('agent/reload');
  await expect(one.put(register, { Name: 'db' })).rejects.toThrow('at most 1000 services');
  await expect(one.put('agent/check/register', { Name: 'c', TTL: '1s' })).rejects.toThrow('at most 1000 checks');
  await one.stop();
  await cluster.run(41_000);
  await one.start();
  expect(await cluster.json('health/state/critical')).toHaveLength(nodeLimits.checksMax);
  expect(one.warnings).toEqual([]);
});

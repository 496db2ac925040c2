import { beforeEach, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { hashOfToken } from '../../../src/domain/security/token-text.ts';
import type { ServiceEntry } from '../../../src/frontends/consul/shapes.ts';
import { checks } from '../../kit/doubles/consul-checks.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { MemoryAgent } from '../../kit/doubles/memory-agent.ts';

const register = 'agent/service/register';
const health = 'agent/health/service/name/web';
const web = { Name: 'web', Port: 80, Tags: ['a'], Meta: { version: '2' }, Check: { TTL: '1h', Status: 'passing' } };
let cluster: ConsulCluster;
let agent: MemoryAgent;

beforeEach(async () => {
  cluster = await ConsulCluster.started();
  agent = await new MemoryAgent(cluster, 'one', '10.0.1.1').start();
});

/** Fails unless the response comes before a load balancer would give up. */
async function read(path: string, token?: string): Promise<readonly [status: number, body: unknown]> {
  const { status, text } = await cluster.outcome(agent.send(`GET ${path}`, undefined, token), 1_000);
  const withoutIndexes = (key: string, value: unknown): unknown => (key.endsWith('Index') ? undefined : value);
  return [status, /^[[{]/.test(text) ? JSON.parse(text, withoutIndexes) : text];
}

const statusOf = async (path: string, token?: string): Promise<number> => (await read(path, token))[0];

function loseQuorum(): () => void {
  const heals = cluster.members.map(({ id }) => cluster.isolate(id));
  return () => heals.forEach((heal) => heal());
}

it.each(['silent', 'refusing'] as const)(
  'serves the same responses about its node as the members when all members are %s',
  async (fault) => {
    await agent.put(register, web);
    await agent.put(register, { Name: 'db', ID: 'db/1', Address: '10.0.0.5', Port: 1, Check: { AliasService: 'web' } });
    await agent.put('agent/service/maintenance/db/1?enable=true');
    await agent.put('agent/check/register', { Name: 'disk', Notes: 'n', TTL: '1h', Status: 'passing' });
    await agent.put('agent/check/warn/service:web?note=slow');
    const paths = [
      'services',
      'checks',
      'services?filter=Port==80',
      'checks?filter=Status==critical',
      'services?filter=(',
      'service/web',
      'service/db/1',
      'health/service/name/web?format=text',
    ];
    const readAll = async (): Promise<unknown[]> => {
      const found: unknown[] = [];
      for (const path of paths) found.push(await read(`agent/${path}`));
      const [status, entry] = await read('agent/health/service/id/db/1');
      const { Checks, ...others } = entry as ServiceEntry;
      return [...found, status, others, Checks.map(({ CheckID, Status }) => `${CheckID} ${Status}`).sort()];
    };
    const expected = await readAll();
    agent.failAll(fault);
    expect(await readAll()).toEqual(expected);
    expect(await agent.call('GET agent/health/service/name/other')).toMatchObject({ status: 500 });
  },
);

it('reports what its checks find, also without a quorum and after a restart', async () => {
  await agent.put(register, { ...web, Check: { TTL: '15s', Status: 'passing' } });
  loseQuorum();
  await cluster.run(16_000);
  expect(await statusOf(health)).toBe(503);
  await agent.put('agent/check/pass/service:web');
  expect(await statusOf(health)).toBe(200);
  await agent.stop();
  agent.failAll('refusing');
  await agent.start();
  expect(await statusOf(health)).toBe(200);
});

it('keeps a drained service out of rotation', async () => {
  await agent.put(register, web);
  const { traffic } = must(cluster.services.get(cluster.follower), 'a member');
  const drain = {
    namespace: 'default',
    service: 'web',
    selector: { kind: 'id', value: 'web@10.0.1.1' },
    reason: '',
    ttlMs: 0,
  } as const;
  await cluster.outcome(traffic.drain(drain, { actor: 'root', origin: '' }));
  await cluster.run(11_000);
  agent.failAll('refusing');
  expect(await statusOf(health)).toBe(503);
});

it('shows each token only what it may read, until the token expires', async () => {
  await cluster.enforce({ web: ['read service default/web'], new: ['read service default/web'] });
  await cluster.changeAccess({ kind: 'revoke-token', name: 'web' });
  const expiresMs = cluster.clock.wallMs() + 60_000;
  await cluster.changeAccess({
    kind: 'put-token',
    name: 'web',
    hash: hashOfToken('web'),
    createdMs: 0,
    createdBy: '',
    expiresMs,
  });
  for (const Name of ['web', 'db']) await agent.put(register, { ...web, Name });
  await agent.put('agent/check/register', { Name: 'disk', TTL: '1h', Status: 'passing' });
  const paths = ['agent/services', 'agent/checks', 'health/service/web?stale'];
  const expected: unknown[] = [];
  for (const path of paths) expected.push(await read(path, 'web'));
  agent.failAll('refusing');
  for (const [i, path] of paths.entries()) expect(await read(path, 'web')).toEqual(expected[i]);
  const denied = [
    ['GET agent/service/db', 'web'],
    [`GET ${health}`, 'new'],
    [`GET ${health}`, ''],
    ['PUT agent/service/deregister/web', 'web'],
  ] as const;
  for (const [line, token] of denied) expect(await agent.call(line, undefined, token)).toMatchObject({ status: 500 });
  expect(await statusOf(health, 'web')).toBe(200);
  await cluster.run(60_000);
  for (const path of paths) expect(await statusOf(path, 'web')).toBe(500);
});

it('accepts registrations and maintenance without a quorum, and completes them later', async () => {
  await cluster.enforce({ web: ['register service default/web'] });
  await agent.put(register, { ...web, ID: 'old' }, 'web');
  await agent.put(register, { Name: 'db' });
  const heal = loseQuorum();
  await agent.put('agent/service/deregister/old', undefined, 'web');
  await agent.put(register, web, 'web');
  await agent.put('agent/check/register', { Name: 'more', ServiceID: 'web', TTL: '1h' }, 'web');
  await agent.put('agent/check/warn/more', undefined, 'web');
  await agent.put('agent/service/maintenance/web?enable=true', undefined, 'web');
  await expect(agent.put('agent/maintenance?enable=true', undefined, 'web')).rejects.toThrow(/^500/);
  await expect(agent.put(register, { Name: 'db', Port: 1 }, 'web')).rejects.toThrow(/^500/);
  await expect(agent.put(register, { ...web, Port: 70_000 }, 'web')).rejects.toThrow('400 Invalid service Port');
  await agent.put('agent/maintenance?enable=true');
  await agent.stop();
  await agent.start();
  heal();
  await cluster.run(12_000);
  expect(await checks(cluster)).toEqual({
    serfHealth: 'passing',
    'service:web': 'passing',
    more: 'warning',
    '_service_maintenance:web': 'critical',
    _node_maintenance: 'critical',
  });
});

it('without roles, serves a program that starts during the outage', async () => {
  agent.failAll('refusing');
  await agent.put(register, web, '');
  expect(await statusOf(health, '')).toBe(200);
  agent.file = { service: { name: 'db', check: { ttl: '1h' } } };
  await agent.put('agent/reload', undefined, '');
  await agent.put('agent/check/pass/service:db', undefined, '');
  expect(await statusOf('agent/health/service/id/db', '')).toBe(200);
  agent.faults.clear();
  await cluster.run(3_000);
  for (const name of ['web', 'db']) expect(await cluster.json(`health/service/${name}?passing`)).toHaveLength(1);
});

it('lets no TTL expire while its heartbeat waits for a member', async () => {
  await agent.put(register, { ...web, Check: { TTL: '2s', Status: 'passing' } });
  agent.failAll('silent');
  const heartbeat = agent.send('PUT agent/check/pass/service:web');
  await cluster.run(3_000);
  expect(await statusOf(health)).toBe(200);
  expect(await cluster.outcome(heartbeat, 30_000)).toMatchObject({ status: 200 });
});

it('ends the maintenance of a service that deregisters and returns during the outage', async () => {
  await agent.put(register, web);
  await agent.put('agent/service/maintenance/web?enable=true');
  agent.failAll('refusing');
  await agent.put('agent/service/deregister/web');
  await agent.put(register, web);
  agent.faults.clear();
  await cluster.run(3_000);
  expect(await checks(cluster)).toEqual({ serfHealth: 'passing', 'service:web': 'passing' });
});

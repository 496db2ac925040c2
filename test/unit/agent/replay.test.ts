import { beforeEach, describe, expect, it, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { CallerPermissions } from '../../../src/frontends/consul/nodes/agent-sync.ts';
import type { ServiceEntry } from '../../../src/frontends/consul/shapes.ts';
import { Access, type AccessOptions } from '../../../src/registry/auth/access.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { MemoryAgent } from '../../kit/doubles/memory-agent.ts';

// What becomes of the changes that an agent accepts without members.

type Request = readonly [path: string, body?: object];

const register = 'agent/service/register';
const web = { Name: 'web', Port: 1, Check: { CheckID: 'alive', TTL: '100h', Status: 'warning' } };
const unchanged = ['web/web:1 alive=warning'];
let cluster: ConsulCluster;
let agent: MemoryAgent;

async function start(level?: number): Promise<void> {
  cluster = await ConsulCluster.started(level === undefined ? {} : { level });
  const rules = ['read service default/web*', 'register service default/web*'];
  await cluster.enforce({ web: rules, next: rules });
  agent = await new MemoryAgent(cluster, 'one', '10.0.1.1').start();
  await agent.put(register, web, 'web');
  await agent.call('GET agent/services', undefined, 'next');
  await cluster.run(1_000);
}

function linesOf(entries: unknown): string[] {
  return (entries as ServiceEntry[]).map(({ Checks, Service }) => {
    const checks = Checks.filter(({ CheckID }) => CheckID !== 'serfHealth').map((c) => `${c.CheckID}=${c.Status}`);
    return [`${Service.Service}/${Service.ID}:${Service.Port}`, ...checks.sort()].join(' ');
  });
}

async function atMembers(): Promise<string[]> {
  return [...linesOf(await cluster.json('health/service/web')), ...linesOf(await cluster.json('health/service/web2'))];
}

async function reconnect(): Promise<void> {
  agent.faults.clear();
  await cluster.run(12_000);
}

const revoke = (): Promise<void> => cluster.changeAccess({ kind: 'revoke-token', name: 'web' });
const removeRole = (): Promise<void> =>
  cluster.changeAccess({ kind: 'put-role', name: 'web', rules: [], identities: [] });
const narrowRole = (): Promise<void> =>
  cluster.changeAccess({
    kind: 'put-role',
    name: 'web',
    rules: [{ verbs: ['read', 'register'], kind: 'service', name: 'default/db' }],
    identities: ['token:web'],
  });

describe.each([
  ['a revoked token', revoke, undefined],
  ['a token without its role', removeRole, undefined],
  ['a token whose role names another service', narrowRole, undefined],
  ['a revoked token below feature level 10', revoke, 9],
])('%s changes nothing in an outage', (_, withdraw, level) => {
  it.for<readonly [string, ...Request[]]>([
    ['by a heartbeat', ['agent/check/pass/alive']],
    ['by removing a check', ['agent/check/deregister/alive']],
    ['by a deregistration', ['agent/service/deregister/web']],
    ['by maintenance', ['agent/service/maintenance/web?enable=true']],
    ['by a new check', ['agent/check/register', { Name: 'more', ServiceID: 'web', TTL: '1h' }]],
    ['by a new service', [register, { Name: 'web', ID: 'w2', Port: 2 }]],
    ['by replacing checks', [`${register}?replace-existing-checks`, { Name: 'web', Port: 2 }]],
    ['by taking an id', [register, { ...web, Name: 'web2', ID: 'web' }]],
    ['by several requests', ['agent/check/pass/alive'], ['agent/service/deregister/web'], [register, web]],
  ])('%s', async ([, ...requests]) => {
    await start(level);
    agent.failAll('refusing');
    await withdraw();
    for (const [path, body] of requests) await agent.put(path, body, 'web');
    await agent.stop().then(() => agent.start());
    const { revision } = cluster.replica('a').state.position;
    await reconnect();
    expect(await atMembers()).toEqual(unchanged);
    expect(cluster.replica('a').state.position.revision).toBe(revision);
    expect(agent.warnings).toContainEqual(expect.stringContaining('undid a change'));
    await agent.put('agent/reload');
    agent.failAll('refusing');
    expect(linesOf(JSON.parse((await agent.call('GET agent/health/service/name/web')).text))).toEqual(unchanged);
    expect([agent.saved?.services.length, agent.saved?.pending]).toEqual([1, []]);
  });
});

describe('an agent', () => {
  beforeEach(() => start());

  it("keeps a valid token's changes before and after those of a revoked one", async () => {
    agent.failAll('refusing');
    await revoke();
    await agent.put('agent/check/fail/alive', undefined, 'next');
    await agent.put('agent/check/pass/alive', undefined, 'web');
    await agent.put('agent/service/deregister/web', undefined, 'web');
    await agent.put(register, { Name: 'web2', Port: 2 }, 'web');
    await agent.put(register, { Name: 'web2', Port: 3 }, 'next');
    await reconnect();
    expect(await atMembers()).toEqual(['web/web:1 alive=critical', 'web2/web2:3']);
  });

  it.for([
    ['agent/check/pass/alive', ['web/web:1 alive=passing']],
    ['agent/check/deregister/alive', ['web/web:1']],
    ['agent/service/deregister/web', []],
  ] as const)('commits %s only once the members no longer limit its token', async ([path, changed]) => {
    agent.failAll('refusing');
    await agent.put(path, undefined, 'web');
    agent.limitedToken = 'web';
    await reconnect();
    expect(await atMembers()).toEqual(unchanged);
    agent.limitedToken = undefined;
    await cluster.run(12_000);
    expect(await atMembers()).toEqual(changed);
  });

  it('commits the status of a redefined check only once the members no longer limit its token', async () => {
    agent.failAll('refusing');
    await agent.put('agent/service/deregister/web', undefined, 'web');
    await agent.put(register, { ...web, Check: { ...web.Check, Status: 'passing' } }, 'web');
    agent.limitedToken = 'web';
    await reconnect();
    expect(await atMembers()).toEqual(unchanged);
    agent.limitedToken = undefined;
    await cluster.run(12_000);
    expect(await atMembers()).toEqual(['web/web:1 alive=passing']);
  });

  it('reports an expired TTL while the members limit its token', async () => {
    await agent.put(register, { ...web, Check: { ...web.Check, TTL: '1m' } }, 'web');
    agent.failAll('refusing');
    await agent.put('agent/check/pass/alive', undefined, 'web');
    agent.limitedToken = 'web';
    await reconnect();
    expect(await atMembers()).toEqual(unchanged);
    await cluster.run(70_000);
    expect(await atMembers()).toEqual(['web/web:1 alive=critical']);
  });

  const fatal = { Name: 'fatal', ServiceID: 'web', TTL: '100h', DeregisterCriticalServiceAfter: '1m' };

  it.for<readonly [string, Request]>([
    ['a new check', ['agent/check/register', { ...fatal, Name: 'more' }]],
    ['a heartbeat', ['agent/check/fail/fatal']],
  ])('removes no service for %s of a revoked token, however long the outage lasts', async ([, [path, body]]) => {
    await agent.put('agent/check/register', { ...fatal, Status: 'passing' }, 'web');
    agent.failAll('refusing');
    await revoke();
    await agent.put(path, body, 'web');
    await cluster.run(75_000);
    await reconnect();
    await cluster.run(12_000);
    expect(await atMembers()).toEqual([expect.stringMatching(/^web\/web:1 alive=\w+ fatal=\w+$/)]);
  });

  it('removes a service that has failed in an outage, at once if the members have never had it', async () => {
    agent.failAll('refusing');
    await agent.put('agent/check/register', fatal, 'web');
    await agent.put(register, { Name: 'web2', Check: { ...fatal, CheckID: 'other' } }, 'web');
    await cluster.run(75_000);
    expect(agent.saved?.services.map(({ id }) => id)).not.toContain('web2');
    await reconnect();
    await cluster.run(12_000);
    expect([await atMembers(), agent.saved?.services, agent.saved?.pending]).toEqual([[], [], []]);
  });

  it('fails a reload only for definitions from files', async () => {
    await revoke();
    await cluster.call('PUT catalog/deregister', { Node: 'one', ServiceID: 'web' });
    await agent.put('agent/reload');
    expect(agent.warnings).toEqual([expect.stringContaining('the members reject service "web"')]);
    agent.file = { service: { name: 'db', token: 'next' } };
    await expect(agent.put('agent/reload')).rejects.toThrow(/^500 The files are loaded, but: [^\n]*"db"[^\n]*$/);
  });

  it('keeps nothing of services that come and go in an outage', async () => {
    agent.failAll('refusing');
    for (let i = 0; i < 20; i++) {
      await agent.put(register, { Name: 'web', ID: `w${i}`, Check: { TTL: '1h' } }, 'web');
      await agent.put(`agent/check/pass/service:w${i}`, undefined, 'web');
      await agent.put(`agent/service/maintenance/w${i}?enable=true`, undefined, 'web');
      await agent.put(`agent/service/deregister/w${i}`, undefined, 'web');
    }
    expect(agent.saved).toMatchObject({ services: [{ id: 'web' }], maintenance: [], pending: [] });
  });

  it('reports a different permissions revision for each configuration and cluster', async () => {
    const { clusterId, state } = cluster.replica('a');
    await cluster.changeAccess({ kind: 'enforce', enforcement: 'off' });
    const revisionOf = (given: Partial<AccessOptions>, id = clusterId): number => {
      const unused = { permissions: {}, wallMs: () => 0, onRejected: () => undefined, onChanged: () => undefined };
      const access = new Access({ ...unused, state: () => state, administrators: [], ...given } as AccessOptions);
      return new CallerPermissions(access, { clusterId: id, state }).revision;
    };
    const revisions = [
      revisionOf({}),
      revisionOf({ administrators: ['anonymous'] }),
      revisionOf({ administrators: ['token:web'] }),
      revisionOf({ administrators: ['jwt:corp:ann'] }),
      revisionOf({ administrators: ['jwt:corp:ann', 'jwt:corp:bob'] }),
      revisionOf({ alwaysEnforces: true }),
      revisionOf({}, 'restored'),
    ];
    expect([new Set(revisions).size, revisionOf({})]).toEqual([revisions.length, revisions[0]]);
    expect(revisionOf({ administrators: ['jwt:corp:bob', 'jwt:corp:ann'] })).toBe(revisions[4]);
  });

  it('refreshes permissions periodically', async () => {
    // The members withdraw a permission in a way that the revision does not cover.
    for (const { id } of cluster.members) {
      const access = must(cluster.services.get(id), 'a member').access.rules;
      const may = access.may.bind(access);
      vi.spyOn(access, 'may').mockImplementation((who, ...rest) => who.actor !== 'token:next' && may(who, ...rest));
    }
    await cluster.run(320_000);
    agent.failAll('refusing');
    await expect(agent.put('agent/service/deregister/web', undefined, 'next')).rejects.toThrow(/^500/);
    await agent.put('agent/service/deregister/web', undefined, 'web');
  });
});

import { describe, expect, it } from 'vitest';
import type { ServiceEntry } from '../../../src/frontends/consul/shapes.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { MemoryAgent } from '../../kit/doubles/memory-agent.ts';

// Teams `a` and `b` use one id at one agent. Everybody may read everything, and `both` may change both teams' services.

const register = 'agent/service/register';
const byId = 'agent/health/service/id/web';
let cluster: ConsulCluster;
let agent: MemoryAgent;

async function start(level?: number): Promise<void> {
  cluster = await ConsulCluster.started(level === undefined ? {} : { level });
  const [read, a, b] = ['read service default/*', 'register service default/a*', 'register service default/b*'];
  await cluster.enforce({ a: [read, a], b: [read, b], both: [read, a, b], reader: [read] });
  agent = await new MemoryAgent(cluster, 'one', '10.0.1.1').start();
}

async function registerBoth(): Promise<void> {
  await start();
  await agent.put(register, { Name: 'a', ID: 'web', Check: { TTL: '1h', Status: 'passing' } }, 'a');
  await agent.put(register, { Name: 'b', ID: 'web', Check: { TTL: '1h', Status: 'warning' } }, 'b');
  await cluster.run(1_000);
}

/** The statuses of the checks of each instance. */
async function statuses(...services: readonly string[]): Promise<string[]> {
  await cluster.run(1_000);
  const lines: string[] = [];
  for (const name of services) {
    for (const { Checks } of (await cluster.json(`health/service/${name}`)) as ServiceEntry[])
      lines.push([name, ...Checks.filter(({ ServiceID }) => ServiceID !== '').map(({ Status }) => Status)].join(' '));
  }
  return lines;
}

const statusOf = async (path: string, token: string): Promise<number> =>
  (await agent.call(`GET ${path}`, undefined, token)).status;

describe('two definitions with one id in the files', () => {
  const define = (name: string, token: string, status: string): object => ({
    name,
    token,
    id: 'api',
    check: { ttl: '1h', status },
  });

  async function reloadWith(first: string, second: string): Promise<void> {
    agent.file = { services: [define('a', first, 'passing')] };
    await agent.put('agent/reload');
    agent.file = { services: [define('a', first, 'passing'), define('b', second, 'warning')] };
    await agent.put('agent/reload');
  }

  it.for(['b', 'both'])('both stay if the second has the token %s', async (token) => {
    await start();
    await reloadWith('a', token);
    expect(await statuses('a', 'b')).toEqual(['a passing', 'b warning']);
    await agent.stop().then(() => agent.start());
    await agent.put('agent/reload');
    expect([await statuses('a', 'b'), agent.warnings]).toEqual([['a passing', 'b warning'], []]);
  });

  it('collapse to the last one if they have the same token', async () => {
    await start();
    await reloadWith('both', 'both');
    expect(await statuses('a', 'b')).toEqual(['b warning']);
    expect(agent.warnings).toContain('service "api" is defined twice; the last definition is used');
  });

  it('below feature level 10, collapse to the last one only if its token may change the first', async () => {
    await start(9);
    await expect(reloadWith('a', 'b')).rejects.toThrow('the members reject service "api"');
    expect(await statuses('a', 'b')).toEqual(['a passing']);
    await reloadWith('a', 'both');
    await agent.put('agent/reload');
    expect(await statuses('a', 'b')).toEqual(['b warning']);
  });
});

it('rejects a write by an id that may mean several registrations, also without members', async () => {
  await registerBoth();
  const requests = [
    ['agent/check/fail/service:web'],
    ['agent/check/deregister/service:web'],
    ['agent/check/register', { Name: 'more', ServiceID: 'web', TTL: '1h' }],
    ['agent/service/maintenance/web?enable=true'],
    ['agent/service/deregister/web'],
  ] as const;
  for (const isAway of [false, true]) {
    if (isAway) agent.failAll('refusing');
    for (const [path, body] of requests)
      await expect(agent.put(path, body, 'both')).rejects.toThrow(
        /^400 Ambiguous ID .* Send the token that registered/,
      );
  }
  agent.faults.clear();
  await agent.put('agent/reload');
  expect(await statuses('a', 'b')).toEqual(['a passing', 'b warning']);
  await agent.put('agent/service/deregister/web', undefined, 'a');
  await agent.put('agent/check/fail/service:web', undefined, 'both');
  expect(await statuses('a', 'b')).toEqual(['b critical']);
});

it.for([false, true])("a read by id never switches to another team's service (outage: %s)", async (isAway) => {
  await registerBoth();
  await agent.put(register, { Name: 'b-proxy', Check: { AliasService: 'web' } }, 'b');
  for (const token of ['reader', 'both']) {
    for (const path of [byId, 'agent/service/web']) expect(await statusOf(path, token)).toBe(400);
  }
  if (isAway) agent.failAll('refusing');
  expect([await statusOf(byId, 'a'), await statusOf(byId, 'b'), await statusOf(byId, 'reader')]).toEqual([
    200, 429, 400,
  ]);
  await agent.put('agent/service/deregister/web', undefined, 'b');
  await agent.stop().then(() => agent.start());
  expect([await statusOf(byId, 'a'), await statusOf(byId, 'b')]).toEqual([200, 404]);
  agent.failAll('refusing');
  expect(await statusOf('agent/health/service/id/b-proxy', 'b')).toBe(503);
});

it('a token that may change both registrations reads the one that it created', async () => {
  await start();
  await agent.put(register, { Name: 'b', ID: 'web', Check: { TTL: '1h', Status: 'warning' } }, 'both');
  await agent.put(register, { Name: 'a', ID: 'web' }, 'a');
  expect([await statusOf(byId, 'both'), await statusOf(byId, 'a')]).toEqual([429, 200]);
});

it("an alias stays bound to its own team's service", async () => {
  await registerBoth();
  const proxy = { Name: 'b-proxy', Check: { AliasService: 'web' } };
  await agent.put(register, proxy, 'b');
  expect(await statuses('b-proxy')).toEqual(['b-proxy warning']);
  await agent.put('agent/service/deregister/web', undefined, 'b');
  expect(await statuses('b-proxy')).toEqual(['b-proxy critical']);
  await agent.put(register, proxy, 'b');
  expect(await statuses('b-proxy')).toEqual(['b-proxy critical']);
  await agent.put(register, { Name: 'b', ID: 'web' }, 'b');
  expect(await statuses('b-proxy')).toEqual(['b-proxy passing']);
});

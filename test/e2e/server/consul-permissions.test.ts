// Service permissions in the Consul API, on a real member. access.test.ts covers keys and sessions.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';

let directory: string;
let cluster: Cluster;
/** The text of each token, by its name. The root has none. */
const tokens = new Map<string, string>();

async function call(name: string, method: string, path: string, body?: unknown): Promise<readonly [number, string]> {
  const sent = body === undefined ? {} : { body: JSON.stringify(body) };
  const headers = { 'x-consul-token': tokens.get(name) ?? '' };
  const response = await fetch(`http://127.0.0.1:${cluster.members[0]?.web}/v1/${path}`, { method, headers, ...sent });
  return [response.status, await response.text()];
}

const statusOf = async (...args: Parameters<typeof call>): Promise<number> => (await call(...args))[0];

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-consul-rights-'));
  const configuration = 'auth: {administrators: [anonymous]}\n';
  cluster = new Cluster({ directory, members: await planMembers(1, true), configuration });
  cluster.startAll();
  await cluster.leader(60_000);
  const root = new RollcallClient({ servers: cluster.clientAddresses });
  await until(async () => (await root.status()).featureLevel >= 8 || undefined, 'the feature level');
  for (const name of ['web', 'none']) tokens.set(name, (await root.access.createToken({ name, ttlMs: 60_000 })).token);
  const rules = [{ service: 'web', verbs: ['read', 'register'] }] as const;
  await root.access.putRole({ name: 'web', rules, identities: ['token:web'] });
  await root.access.enforce('on');
  await root.listServices();
  root.close();
});

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

it('each Consul API path checks the permissions for its services', async () => {
  const db = { Name: 'db', ID: 'secret', Port: 1, Check: { TTL: '60s' } };
  const onNode = { Node: 'n1', Address: '10.0.0.1', SkipNodeUpdate: true, Service: db };
  const node = { Node: 'n2', Address: '10.0.0.2' };
  expect(await statusOf('root', 'PUT', 'agent/service/register', db)).toBe(200);
  expect(await statusOf('root', 'PUT', 'catalog/register', node)).toBe(200);
  // By a caller that may read and register `web`, and nothing else.
  const refused: readonly (readonly [method: string, path: string, body?: unknown])[] = [
    ['PUT', 'agent/service/register', db],
    ['PUT', 'agent/service/deregister/secret'],
    ['PUT', 'agent/service/maintenance/secret?enable=true'],
    ['PUT', 'agent/maintenance?enable=true'],
    ['PUT', 'agent/check/register', { Name: 'more', TTL: '60s' }],
    ['PUT', 'agent/check/deregister/service:secret'],
    ['PUT', 'agent/check/pass/service:secret'],
    ['PUT', 'agent/check/warn/service:secret'],
    ['PUT', 'agent/check/fail/service:secret'],
    ['PUT', 'agent/check/update/service:secret', { Status: 'critical' }],
    ['PUT', 'catalog/register', onNode],
    ['PUT', 'catalog/register', node],
    ['PUT', 'catalog/deregister', node],
    ['GET', 'catalog/service/db'],
    ['GET', 'health/service/db'],
    ['GET', 'health/checks/db'],
  ];
  for (const [method, path, body] of refused) {
    expect([path, await statusOf('web', method, path, body)]).toEqual([path, 403]);
  }
  const lists = ['agent/services', 'agent/checks', 'catalog/services', 'catalog/nodes', 'health/state/any'];
  for (const path of [...lists, 'catalog/node/a', 'catalog/node-services/a', 'health/node/a']) {
    const [status, text] = await call('web', 'GET', path);
    expect([path, status, /"db"|secret|n2/.test(text)]).toEqual([path, 200, false]);
    expect([path, (await call('none', 'GET', path))[0]]).toEqual([path, 403]);
  }
  const more = { Name: 'more', ServiceID: 'secret', TTL: '60s' };
  expect(await statusOf('web', 'PUT', 'agent/check/register', more)).toBe(404);
  for (const path of ['agent/service/secret', 'agent/health/service/id/secret', 'agent/health/service/name/db']) {
    expect([path, await statusOf('web', 'GET', path)]).toEqual([path, 404]);
  }
  for (const path of ['agent/self', 'agent/members', 'status/peers', 'catalog/connect/db', 'health/connect/db']) {
    expect([path, await statusOf('none', 'GET', path)]).toEqual([path, 403]);
  }
  // These are public in Consul too, and application health checks rely on that.
  for (const path of ['status/leader', 'catalog/datacenters']) {
    expect([path, await statusOf('none', 'GET', path)]).toEqual([path, 200]);
  }
  expect(await statusOf('root', 'PUT', 'agent/service/deregister/secret')).toBe(200);
  expect(await statusOf('root', 'PUT', 'catalog/deregister', node)).toBe(200);
});

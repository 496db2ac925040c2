// Service permissions in the Consul API, on a real member. access.test.ts covers keys and sessions.
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { consulApi } from './consul-api.ts';

const cluster = await startCluster();
const root = cluster.client();
/** The text of each token, by its name. The root has none. */
const tokens = new Map<string, string>();
for (const name of ['web', 'none']) tokens.set(name, (await root.access.createToken({ name })).token);
const rules = [{ service: 'web', verbs: ['read', 'register'] }] as const;
await root.access.putRole({ name: 'web', rules, identities: ['token:web'] });
await root.access.enforce('on');
await root.listServices();

const call = (name: string, method: string, path: string, body?: unknown) =>
  consulApi(cluster, tokens.get(name) ?? '').call(method, path, body);
const statusOf = async (...args: Parameters<typeof call>): Promise<number> => (await call(...args)).status;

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
    const { status, text } = await call('web', 'GET', path);
    expect([path, status, /"db"|secret|n2/.test(text)]).toEqual([path, 200, false]);
    expect([path, await statusOf('none', 'GET', path)]).toEqual([path, 403]);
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

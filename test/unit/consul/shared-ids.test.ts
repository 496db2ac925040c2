// Teams `a` and `b` use one id on one node, without an agent. `both` may change both teams' services.
import { beforeEach, expect, it } from 'vitest';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';

const health = 'GET agent/health/service/id/web';
const reads = [health, 'GET agent/service/web'];
const ambiguous = { status: 400, text: expect.stringMatching(/^Ambiguous \w+ ID/) as unknown };
let cluster: ConsulCluster;

async function status(as: string, line: string, body?: unknown): Promise<number> {
  return (await cluster.call(line, body, { as })).status;
}

async function register(team: string, Status: string): Promise<void> {
  const service = { Name: team, ID: 'web', Check: { TTL: '1h', Status } };
  expect(await status(team, 'PUT agent/service/register', service)).toBe(200);
}

beforeEach(async () => {
  cluster = await ConsulCluster.started();
  const all = ['read service default/*', 'configure key default/*'];
  const [a, b] = ['register service default/a', 'register service default/b'];
  const readerOfB = ['read service default/b'];
  await cluster.enforce({ a: [...all, a], b: [...all, b], both: [...all, a, b], reader: all, readerOfB });
  await register('a', 'passing');
  await register('b', 'warning');
});

it("a read by id means the caller's own service, else the only one that it may read", async () => {
  expect(await status('a', health)).toBe(200);
  for (const as of ['b', 'readerOfB']) expect(await status(as, health)).toBe(429);
  for (const as of ['reader', 'both']) {
    for (const line of reads) expect(await cluster.call(line, undefined, { as })).toMatchObject(ambiguous);
  }
});

it("a read by id does not switch to another team's service", async () => {
  await status('b', 'PUT agent/service/deregister/web');
  await status('a', 'PUT agent/check/pass/service:web?note=changed');
  for (const line of reads) {
    expect([await status('b', line), await status('a', line), await status('reader', line)]).toEqual([404, 200, 200]);
  }
  await register('b', 'warning');
  expect(await status('b', health)).toBe(429);
});

it("a read by id prefers a service to the node's record", async () => {
  await cluster.call('PUT agent/check/register', { Name: 'disk', TTL: '1h', Status: 'passing' });
  await cluster.call('PUT agent/service/register', { Name: 'c', ID: '10.0.0.1', Check: { TTL: '1h' } });
  expect((await cluster.call('GET agent/health/service/id/10.0.0.1')).status).toBe(503);
});

it('a session is not bound to an arbitrary check', async () => {
  const session = { Checks: ['service:web'] };
  expect(await status('b', 'PUT session/create', session)).toBe(200);
  for (const as of ['reader', 'both'])
    expect(await cluster.call('PUT session/create', session, { as })).toMatchObject(ambiguous);
});

it('a check in the catalog goes to the service that it names, or that has it', async () => {
  const line = 'PUT catalog/register';
  const request = (more: object): object => ({
    Node: '10.0.0.1',
    Address: '10.0.0.1',
    SkipNodeUpdate: true,
    Check: { Name: 'monitor', ServiceID: 'web', Status: 'critical', ...more },
  });
  expect(await cluster.call(line, request({}), { as: 'both' })).toMatchObject(ambiguous);
  expect(await status('reader', line, request({}))).toBe(403);
  expect(await status('both', line, request({ ServiceName: 'b', Status: 'passing' }))).toBe(200);
  expect(await status('both', line, request({}))).toBe(200);
  expect([await status('a', health), await status('b', health)]).toEqual([200, 503]);
});

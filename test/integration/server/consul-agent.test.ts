// Registrations through Consul's interface, on the port `listen.web` of a real member.
import { describe, expect, it } from 'vitest';
import { planCluster, startCluster } from '../../kit/cluster/test-cluster.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { consulApi } from './consul-api.ts';

const cluster = await startCluster();
const client = cluster.client();
const api = consulApi(cluster);
const { call, put } = api;
const get = async (path: string): Promise<unknown> => (await api.get(path)).body;
const done = { status: 200, body: '' };
const containing = (text: string): string => expect.stringContaining(text) as string;

async function statusesOf(path: string): Promise<readonly string[]> {
  const entries = (await get(path)) as { Checks: { CheckID: string; Status: string }[] }[];
  return entries.flatMap(({ Checks: checks }) => checks.map((check) => `${check.CheckID} ${check.Status}`));
}

async function callable(service: string): Promise<readonly string[]> {
  const { endpoints } = await client.resolve(service);
  return endpoints.map(({ address, id, port }) => `${id} ${address}:${port}`);
}

describe('a service registered through the Consul API', () => {
  it('is callable while its owner reports it as passing', async () => {
    const stock = {
      Name: 'Stock',
      ID: 'stock/1',
      Address: '127.0.0.1',
      Port: 81,
      Meta: { a: 'b' },
      Check: { TTL: '60s' },
    };
    expect(await put('agent/service/register', stock)).toMatchObject(done);
    expect(await statusesOf('health/service/stock')).toEqual(['serfHealth passing', 'service:stock/1 critical']);
    expect([await get('health/service/stock?passing'), await callable('stock')]).toEqual([[], []]);
    expect(await put('agent/check/pass/service:stock%2F1?note=fine')).toMatchObject(done);
    const entry = { Service: { ID: 'stock/1', Service: 'Stock', Address: '127.0.0.1', Port: 81, Meta: { a: 'b' } } };
    expect(await get('health/service/Stock?passing=1')).toMatchObject([entry]);
    expect(await callable('stock')).toEqual(['stock%2f1@127.0.0.1 127.0.0.1:81']);
    // The program starts again, and registers as before.
    expect(await put('agent/service/register', stock)).toMatchObject(done);
    expect(await callable('stock')).toHaveLength(1);
    expect(await put('agent/check/update/service:stock/1', { Status: 'critical', Output: 'no disk' })).toMatchObject(
      done,
    );
    expect(await get('agent/checks')).toMatchObject({ 'service:stock/1': { Status: 'critical', Output: 'no disk' } });
    expect(await callable('stock')).toEqual([]);
    expect(await put('agent/service/deregister/stock/1')).toMatchObject(done);
    expect(await put('agent/service/deregister/stock/1')).toMatchObject({ status: 404 });
    expect(await get('health/service/stock')).toEqual([]);
  });

  it('is callable once the HTTP check of its own address passes', async () => {
    let status = 503;
    const seen = new Set<string>();
    const port = await serveHttp((request, response) => {
      seen.add(`${request.method} ${request.headers.host} ${String(request.headers['x-key'])} ${request.url}`);
      response.writeHead(status).end();
    });
    const url = `http://localhost:${port}/health?a=b`;
    const check = { HTTP: url, Method: 'HEAD', Header: { 'X-Key': ['1'] }, Interval: '1s' };
    await put('agent/service/register', { Name: 'app', Address: '127.0.0.1', Port: 9, Check: check });
    await cluster.clock.advanceUntil(() => expect(seen.size).toBeGreaterThan(0), 250);
    expect(await callable('app')).toEqual([]);
    status = 200;
    await cluster.clock.advanceUntil(
      async () => expect(await callable('app')).toEqual(['app@127.0.0.1 127.0.0.1:9']),
      250,
    );
    expect([...seen]).toEqual([`HEAD localhost:${port} 1 /health?a=b`]);
    expect(await statusesOf('health/service/app')).toEqual(['serfHealth passing', 'service:app passing']);
    expect(await put('agent/service/deregister/app')).toMatchObject(done);
  });

  it('is not callable until all its checks pass, even if its TTL check does', async () => {
    const checks = [
      { CheckID: 'own', TTL: '60s' },
      { CheckID: 'refused', TCP: '127.0.0.1:9', Interval: '1s' },
    ];
    await put('agent/service/register', { Name: 'late', Address: '127.0.0.1', Port: 9, Checks: checks });
    expect(await put('agent/check/pass/own')).toMatchObject(done);
    expect(await statusesOf('health/service/late')).toEqual(['serfHealth passing', 'own passing', 'refused critical']);
    expect(await callable('late')).toEqual([]);
    expect(await put('agent/service/deregister/late')).toMatchObject(done);
  });

  it('has one instance per address, and moves with its id on the same machine', async () => {
    const web = { name: 'web', id: 'web', port: 80, check: { ttl: '60s', status: 'passing' } };
    for (const address of ['10.0.0.1', '10.0.0.2']) await put('catalog/register', onNode(address, { ...web, address }));
    expect(await callable('web')).toEqual(
      expect.arrayContaining(['web@10.0.0.1 10.0.0.1:80', 'web@10.0.0.2 10.0.0.2:80']),
    );
    expect(await put('agent/service/deregister/web')).toMatchObject({
      status: 404,
      body: containing('Unknown service ID'),
    });
    await put('agent/service/register', { ...web, name: 'site', address: '127.0.0.1' });
    await put('agent/service/register', { ...web, name: 'shop', address: '127.0.0.1' });
    expect(await get('agent/services')).toMatchObject({ web: { Service: 'shop' } });
    expect(await get('health/service/site')).toEqual([]);
    expect(await put('agent/service/deregister/web')).toMatchObject(done);
    expect(await callable('web')).toHaveLength(2);
  });

  it('goes into maintenance, with a reason, and comes back', async () => {
    await put('agent/service/register', { Name: 'mail', Port: 25, Check: { TTL: '60s', Status: 'passing' } });
    await put('agent/service/maintenance/mail?enable=true&reason=new%20disk');
    expect(await get('health/state/critical')).toMatchObject([{ ServiceID: 'mail', Notes: 'new disk' }]);
    expect(await callable('mail')).toEqual([]);
    expect(await call('GET', 'agent/health/service/id/mail')).toMatchObject({ status: 503 });
    await put('agent/service/maintenance/mail?enable=false');
    expect(await callable('mail')).toEqual(['mail@127.0.0.1 127.0.0.1:25']);
    expect(await call('GET', 'agent/health/service/name/mail?format=text')).toMatchObject({
      status: 200,
      body: 'passing',
    });
  });

  it('is listed but not callable if it has no port', async () => {
    expect(await put('agent/service/register', { Name: 'Night_Job', Address: '127.0.0.1' })).toMatchObject(done);
    const service = { Service: 'Night_Job', Address: '127.0.0.1', Port: 0 };
    expect(await get('health/service/Night_Job?passing')).toMatchObject([{ Service: service }]);
    expect(await callable('night_job')).toEqual([]);
    expect(await client.discover({ service: 'night_job' })).toMatchObject({
      instances: [{ endpoints: [{ address: '127.0.0.1', port: 0 }] }],
    });
    expect(await get('../sd/prometheus?service=night_job')).toEqual([]);
    const check = { TCP: '127.0.0.1:0', Interval: '1s' };
    expect(await put('agent/service/register', { Name: 'job', Check: check })).toMatchObject({
      status: 400,
      body: containing('Invalid check: port: is 0'),
    });
  });

  it('is hidden while a later registration has the same address and port', async () => {
    const ids = async (): Promise<readonly string[]> => (await callable('moved')).map((one) => one.split(' ')[0] ?? '');
    const moved = { Name: 'moved', Address: '127.0.0.1', Port: 4, Check: { TTL: '60s', Status: 'passing' } };
    for (const ID of ['first', 'second']) await put('agent/service/register', { ...moved, ID });
    expect(await ids()).toEqual(['second@127.0.0.1']);
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 4 }];
    const instance = { service: 'moved', id: 'native', endpoints, status: 'draining' } as const;
    await client.register({ instance, lifetime: { persistent: true } });
    expect(await ids()).toEqual([]);
    const { instances } = await client.explain('moved');
    expect(instances.map((each) => each.instance.callable)).toEqual([false, false, false]);
    await client.deregister({ service: 'moved', id: 'native' });
    expect(await ids()).toEqual(['second@127.0.0.1']);
  });

  it('mirrors another service on its machine through an alias check', async () => {
    const follower = { Name: 'proxy', Port: 2, Check: { AliasService: 'main' } };
    expect(await put('agent/service/register', follower)).toMatchObject(done);
    expect(await callable('proxy')).toEqual([]);
    await put('agent/service/register', { Name: 'main', Port: 3, Check: { TTL: '60s', Status: 'passing' } });
    expect(await callable('proxy')).toEqual(['proxy@127.0.0.1 127.0.0.1:2']);
    await put('agent/check/fail/service:main');
    expect(await callable('proxy')).toEqual([]);
    await put('agent/check/pass/service:main');
    expect(await put('agent/service/register', follower)).toMatchObject(done);
    expect(await callable('proxy')).toHaveLength(1);
    await put('agent/service/deregister/main');
    expect(await callable('proxy')).toEqual([]);
  });

  it('shows that its script check is not run, until its owner reports', async () => {
    const script = { Args: ['true'], Interval: '10s' };
    expect(await put('agent/service/register', { Name: 'job', Port: 1, Check: script })).toMatchObject(done);
    const check = { Type: 'script', Status: 'critical', Output: containing('Members run no script checks') };
    expect(await get('health/checks/job')).toMatchObject([check]);
    expect(await callable('job')).toEqual([]);
    expect(await put('agent/check/pass/service:job')).toMatchObject(done);
    expect(await callable('job')).toHaveLength(1);
  });

  it('is rejected with the field and reason if it is invalid', async () => {
    const wrong = (body: unknown, text: string): Promise<void> =>
      expect(put('agent/service/register', body)).resolves.toMatchObject({ status: 400, body: containing(text) });
    await wrong('{', 'decode failed');
    await wrong([], 'must be an object');
    await wrong({}, 'service name');
    await wrong({ Name: 'a b', Port: 1 }, 'Invalid service Name');
    await wrong({ Name: 'a', Port: -1 }, 'Port must be');
    await wrong({ Name: 'a', Port: '80' }, 'Port must be a whole number');
    await wrong({ Name: 'a', Port: 1, Tags: [1] }, 'Tags must be');
    await wrong({ Name: 'a', Port: 1, Check: { TTL: 'soon' } }, 'Check.TTL: invalid duration');
    await wrong({ Name: 'a', Port: 1, Check: { HTTP: 'ftp://a', Interval: '1s' } }, 'URL');
    await wrong({ Name: 'a', Port: 1, Check: { HTTP: 'http://a' } }, 'Interval');
    await wrong({ Name: 'a', Port: 1, Check: { TTL: '1s', Status: 'fine' } }, 'passing');
    expect(await put('agent/check/pass/nothing')).toMatchObject({ status: 404, body: containing('Unknown check ID') });
    expect(await call('GET', 'agent/service/register')).toMatchObject({ status: 405 });
    expect(await call('GET', 'catalog/node/nothing')).toMatchObject({ status: 200, body: null });
  });

  it('accepts calls while the member is starting, since many clients do not retry', async () => {
    const starting = await planCluster();
    const early = consulApi(starting);
    // Only a refused connection is retried.
    const firstStatus = async (path: string, body: object) => (await eventually(() => early.put(path, body))).status;
    starting.startAll();
    const statuses = await Promise.all([
      firstStatus('agent/service/register', { Name: 'early', Port: 80 }),
      firstStatus('catalog/register', { Node: 'other', Address: '127.0.0.2' }),
      firstStatus('kv/early', {}),
      firstStatus('session/create', {}),
    ]);
    expect(statuses).toEqual([200, 200, 200, 200]);
    expect((await early.get('catalog/node/a')).body).toMatchObject({ Services: { early: { Port: 80 } } });
  });
});

function onNode(name: string, service: object): object {
  return { Node: name, Address: name, SkipNodeUpdate: true, Service: service };
}

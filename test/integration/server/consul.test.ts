// Consul's interface on the port `listen.web` of a real member.
import { beforeAll, describe, expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { consulApi } from './consul-api.ts';

const cluster = await startCluster();
const client = cluster.client();
const api = consulApi(cluster);
const { get } = api;
const persistent = { persistent: true } as const;
const containing = (text: string): string => expect.stringContaining(text) as string;

async function register(service: string, id: string, tags: readonly string[] = []): Promise<void> {
  const endpoints = [{ name: 'main', protocol: 'http', address: `10.0.0.${id.length}`, port: 80 }];
  await client.register({ instance: { service, id, endpoints, tags, metadata: { id } }, lifetime: persistent });
}

async function idsOf(path: string): Promise<readonly string[]> {
  const { body } = await get(path);
  return (body as { Service: { ID: string } }[]).map(({ Service: { ID: id } }) => id);
}

beforeAll(async () => {
  await register('web', 'a', ['v1']);
  await register('web', 'bb', ['v1', 'V2']);
  await register('db', 'c');
});

describe('the Consul API', () => {
  it('finds services with their tags, and instances with their checks', async () => {
    expect(await get('catalog/services')).toMatchObject({ status: 200, body: { db: [], web: ['V2', 'v1'] } });
    expect(await get('catalog/service/db')).toMatchObject({
      body: [
        { ServiceID: 'c', ServiceName: 'db', ServiceAddress: '10.0.0.1', ServicePort: 80, ServiceMeta: { id: 'c' } },
      ],
    });
    const node = { Node: '10.0.0.2', Address: '10.0.0.2', Datacenter: 'dc1' };
    const service = { ID: 'bb', Service: 'web', Tags: ['v1', 'V2'], Address: '10.0.0.2', Port: 80 };
    const checks = [{ CheckID: 'service:bb', ServiceID: 'bb', Status: 'passing' }];
    expect((await get('health/service/web?tag=v2')).body).toMatchObject([
      { Node: node, Service: service, Checks: checks },
    ]);
    expect(await idsOf('health/service/web?tag=v1')).toEqual(['a', 'bb']);
    expect(await idsOf('health/service/web?filter=Service.Meta.id==a')).toEqual(['a']);
    expect((await get('health/service/nothing')).body).toEqual([]);
    expect((await get('health/state/any')).body).toHaveLength(4);
    expect((await get('health/state/critical')).body).toEqual([]);
  });

  it('omits drained instances with ?passing, and otherwise shows the reason', async () => {
    await client.drain('web', { selector: { id: 'a' }, reason: 'new disk' });
    expect(await idsOf('health/service/web?passing')).toEqual(['bb']);
    expect(await idsOf('health/service/web?passing=false')).toEqual(['a', 'bb']);
    const drained = { CheckID: '_service_maintenance:a', Status: 'critical', Notes: 'new disk' };
    expect((await get('health/state/critical')).body).toMatchObject([drained]);
  });

  it('wakes a blocking query only when its own service changes', async () => {
    const { index } = await get('health/service/db');
    const [db, other] = [
      get(`health/service/db?index=${index}&wait=60s`),
      get(`catalog/service/new?index=${index}&wait=1s`),
    ];
    await register('web', 'ccc');
    expect(await other).toMatchObject({ status: 200, index, body: [] });
    await register('db', 'dddd');
    const response = await db;
    expect(response.body).toHaveLength(2);
    expect(Number(response.index)).toBeGreaterThan(Number(index));
    const all = get(`catalog/services?index=${response.index}&wait=60s`);
    await register('mail', 'e');
    expect((await all).body).toMatchObject({ mail: [] });
  });

  it('reads, writes, compare-and-sets and blocks on keys', async () => {
    const put = async (path: string, body: string | Buffer) => (await api.put(`kv/${path}`, body)).text;
    expect(await get('kv/app/none')).toMatchObject({ status: 404, body: '' });
    await client.config.put('app/.schema', '{}');
    await client.config.put('app/secret', 'hunter2', { secret: true });
    expect(await put('app/one?cas=0', 'first')).toBe('true');
    expect(await put('app/one?cas=0', 'again')).toBe('false');
    const row = { Key: 'app/one', Flags: 0, Value: Buffer.from('first').toString('base64') };
    const one = await get('kv/app/one');
    expect(one).toMatchObject({ status: 200, body: [{ ...row, ModifyIndex: Number(one.index) }] });
    const changed = get(`kv/app/one?index=${one.index}&wait=60s`);
    expect(await put('app/two?flags=42', '')).toBe('true');
    expect(await put(`app/one?cas=${one.index}`, Buffer.from([0, 255]))).toBe('true');
    expect((await changed).body).toMatchObject([{ Key: 'app/one', Value: 'AP8=' }]);
    expect(await put(`app/one?cas=${one.index}`, 'late')).toBe('false');
    expect((await get('kv/app/?recurse')).body).toMatchObject([
      { Key: 'app/one' },
      { Key: 'app/secret' },
      { Key: 'app/two', Flags: 42, Value: null },
    ]);
    expect((await get('kv/?keys&separator=/')).body).toEqual(['app/']);
    const raw = await fetch(`${cluster.webOf()}/v1/kv/app/one?raw`);
    expect([...new Uint8Array(await raw.arrayBuffer())]).toEqual([0, 255]);
    // A key stays secret when a client that is unaware of secrets writes it.
    expect(await put('app/secret', 'other')).toBe('true');
    expect(await client.config.get('app/secret')).toMatchObject({ entry: { secret: true } });
    const gone = await api.call('DELETE', 'kv/app/?recurse');
    expect([gone.text, (await get('kv/app/?recurse')).status]).toEqual(['true', 404]);
    expect(await client.config.get('app/.schema')).toMatchObject({ entry: { text: '{}' } });
  });

  it('blocks on a service or key that does not exist yet', async () => {
    const indexes = await Promise.all(['health/service/later', 'kv/later', 'kv/later/?recurse'].map(get));
    const [service, key, keys] = indexes.map(({ index }) => `index=${index}&wait=60s`);
    const asked = [get(`health/service/later?${service}`), get(`kv/later?${key}`), get(`kv/later/?recurse&${keys}`)];
    // If the queries did not block, they would return before this one.
    await get('status/leader');
    await register('later', 'f');
    await client.config.put('later', '1');
    await client.config.put('later/one', '2');
    for (const { body, status } of await Promise.all(asked)) {
      expect([status, body]).toEqual([200, [expect.anything()]]);
    }
  });

  it('reports unsupported and invalid requests', async () => {
    expect(await api.put('acl/token', {})).toMatchObject({ status: 501, text: containing('does not answer PUT') });
    expect(await get('session/nothing')).toMatchObject({ status: 404 });
    expect(await get('kv/')).toMatchObject({ status: 400, body: 'Missing key name' });
    expect(await get('health/service/web?dc=dc9')).toMatchObject({ status: 500, body: 'No path to datacenter' });
    expect(await get('health/service/web?passing=maybe')).toMatchObject({ status: 400 });
    expect(await get('health/service/web?filter=Nope==1')).toMatchObject({ status: 500 });
    expect(await get('health/service/%ZZ')).toMatchObject({ status: 400 });
    expect(await get('health/service/a%20b%2F%00')).toMatchObject({ status: 200, body: [] });
    expect(await get('health/service/web?ns=A%00')).toMatchObject({ status: 400, body: containing('ns') });
    const send = async (method: string, path: string, body?: string): Promise<readonly [number, string]> => {
      const { status, text } = await api.call(method, `kv/${path}`, body);
      return [status, text];
    };
    const long = 'k'.repeat(2_049);
    for (const key of ['a%00b', long]) {
      for (const query of ['', '?recurse']) {
        expect(await get(`kv/${key}${query}`)).toMatchObject({ status: 400 });
        expect(await send('DELETE', `${key}${query}`)).toEqual([400, expect.anything()]);
      }
      expect(await send('PUT', key, '1')).toEqual([400, expect.anything()]);
    }
    expect(await send('DELETE', '')).toEqual([400, 'Missing key name']);
    expect(await send('PUT', 'large', 'v'.repeat(512 * 1024 + 1))).toEqual([413, containing('524288')]);
    expect(await send('PUT', 'large?flags=-1', '1')).toEqual([500, 'Invalid flags']);
    expect(await get('kv/large')).toMatchObject({ status: 404 });
    expect(await get('status/leader')).toMatchObject({ status: 200, body: '127.0.0.1:8300' });
    expect((await get('agent/self')).body).toMatchObject({ Config: { Datacenter: 'dc1', NodeName: 'a' } });
  });
});

it('uses the cluster name as its only datacenter', async () => {
  const named = consulApi(await startCluster({ configuration: 'clusterName: eu-west' }));
  expect((await named.get('catalog/datacenters')).body).toEqual(['eu-west']);
  expect((await named.get('health/service/consul?dc=eu-west')).body).toMatchObject([
    { Node: { Datacenter: 'eu-west' } },
  ]);
  expect((await named.get('catalog/services?dc=dc1')).status).toBe(500);
});

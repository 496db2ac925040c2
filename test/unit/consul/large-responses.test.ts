import { expect, it } from 'vitest';
import { ConsulCluster, FakeSocket, kv, textOf } from '../../kit/doubles/consul-cluster.ts';

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const memoryOf = (cluster: ConsulCluster) =>
  cluster.services.get(cluster.follower)?.quotas.all.get('consul_response_bytes')?.used;

async function withServices(): Promise<ConsulCluster> {
  const cluster = await ConsulCluster.started({ msPerStep: 1 });
  const register = (i: number) => cluster.send('PUT agent/service/register', { Name: 'web', ID: `${i}`, Port: i + 1 });
  await cluster.outcome(Promise.all(range(100).map(register)));
  return cluster;
}

async function withLargeKeys(): Promise<ConsulCluster> {
  const cluster = await ConsulCluster.started({ retainedBytesMax: 1_600_000 });
  await cluster.call(
    'PUT txn',
    range(5).map((i) => kv('set', `${i}`, 'x'.repeat(100_000))),
  );
  return cluster;
}

it('serves a small request while large filters run', async () => {
  const cluster = await withServices();
  for (const path of [
    'health/service/web?filter=Service.Port==0',
    'health/state/any?filter=Name==none',
    'catalog/services?filter=ServicePort==0',
    'catalog/node/10.0.0.1?filter=Port==0',
    'agent/services?filter=Port==0',
  ]) {
    const large = cluster.send(`GET ${path}`);
    await cluster.run(20);
    const first = await cluster.outcome(Promise.race([large, cluster.send('GET kv/none')]));
    expect([path, first.status]).toEqual([path, 404]);
    expect((await cluster.outcome(large)).status).toBe(200);
  }
});

it('indents a streamed response like any other JSON', async () => {
  const cluster = await withServices();
  for (const path of ['health/service/web', 'health/service/none', 'catalog/node/10.0.0.1']) {
    const { text } = await cluster.call(`GET ${path}?pretty`);
    expect(text).toBe(`${JSON.stringify(await cluster.json(path), undefined, 4)}\n`);
  }
});

it('finishes a shared response after its first client has left, and then frees it', async () => {
  const cluster = await withServices();
  const socket = new FakeSocket();
  void cluster.send('GET health/service/web', '', { socket });
  const second = cluster.send('GET health/service/web');
  await cluster.run(30);
  socket.destroy();
  expect(JSON.parse((await cluster.outcome(second)).text)).toHaveLength(100);
  await cluster.run(1_000);
  expect(memoryOf(cluster)).toBe(0);
});

it('lists keys as of one revision, although a transaction commits between its slices', async () => {
  const cluster = await ConsulCluster.started({ msPerStep: 1 });
  const keys = range(100).map((i) => `k/${100 + i}`);
  await cluster.call(
    'PUT txn',
    keys.map((key) => kv('set', key, 'old')),
  );
  const pending = cluster.send('GET kv/k/?recurse');
  await cluster.run(20);
  const after = ['k/0', ...keys.slice(1, -1), 'k/2'];
  await cluster.call('PUT txn', [kv('delete-tree', 'k/'), ...after.map((key) => kv('set', key, 'new'))]);
  expect(JSON.parse((await cluster.outcome(pending)).text)).toMatchObject(
    after.map((Key) => ({ Key, Value: btoa('new') })),
  );
});

it('limits the memory of unread responses, and reclaims it from the largest user', async () => {
  const cluster = await withLargeKeys();
  const sockets = range(3).map(() => new FakeSocket());
  for (const socket of sockets) {
    const { body } = await cluster.outcome(cluster.open('GET kv/?recurse', '', { socket }));
    await (body as AsyncGenerator<string>).next();
  }
  expect((await cluster.call('GET kv/?recurse')).status).toBe(429);
  expect(await cluster.json('kv/?keys')).toHaveLength(5);
  expect(await cluster.json('kv/?recurse', { as: '' })).toHaveLength(5);
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, false, false]);
  for (const socket of sockets) socket.destroy();
  await cluster.outcome(cluster.open('HEAD kv/?recurse'));
  expect(memoryOf(cluster)).toBe(0);
});

it('closes the connection if the token is revoked while a response is sent', async () => {
  const cluster = await withLargeKeys();
  await cluster.enforce({ app: ['read key default/*'] });
  const socket = new FakeSocket();
  const page = await cluster.outcome(cluster.open('GET kv/?recurse', '', { as: 'app', socket }));
  await cluster.changeAccess({ kind: 'revoke-token', name: 'app' });
  expect([(await textOf(page)).match(/"Key"/g)?.length, socket.destroyed]).toEqual([1, true]);
});

import { describe, expect, it, vi } from 'vitest';
import { hashOfToken } from '../../../src/domain/security/token-text.ts';
import { ConsulCluster, FakeSocket, kv, type RequestOptions } from '../../kit/doubles/consul-cluster.ts';

const paths = ['kv/db?', 'kv/?recurse', 'session/list?', 'health/service/web?', 'health/state/any?', 'catalog/nodes?'];
const app = ['read key default/db', 'read service default/web'];

/** Starts a query that waits for the next change. `status` stays 0 until it responds. */
async function blocked(cluster: ConsulCluster, path: string, options?: RequestOptions) {
  const { index } = await cluster.call(`GET ${path}`);
  const response = { status: 0, text: '' };
  void cluster.send(`GET ${path}&index=${index}`, undefined, options).then((all) => Object.assign(response, all));
  await cluster.run(20);
  return response;
}

async function allBlocked(cluster: ConsulCluster, query: string, options?: RequestOptions) {
  const responses: { status: number }[] = [];
  for (const path of paths) responses.push(await blocked(cluster, path + query, options));
  return () => [...new Set(responses.map(({ status }) => status))];
}

describe('a blocking query', () => {
  it.each(['revoke-token', 'delete-role'] as const)('ends with 403 after %s', async (kind) => {
    const cluster = await ConsulCluster.started();
    await cluster.enforce({ app });
    const statuses = await allBlocked(cluster, '', { as: 'app' });
    expect(statuses()).toEqual([0]);
    await cluster.changeAccess({ kind, name: 'app' });
    await cluster.run(1_000);
    expect(statuses()).toEqual([403]);
  });

  it('ends with 403 when its token expires', async () => {
    const cluster = await ConsulCluster.started();
    await cluster.enforce({ app });
    const expiresMs = cluster.clock.wallMs() + 2_000;
    await cluster.changeAccess({
      kind: 'renew-token',
      name: 'app',
      hash: hashOfToken('short'),
      createdMs: 0,
      createdBy: '',
      expiresMs,
    });
    const statuses = await allBlocked(cluster, '', { as: 'short' });
    expect(statuses()).toEqual([0]);
    await cluster.run(3_000);
    expect(statuses()).toEqual([403]);
  });

  it('does not return a secret that is written right after the revocation', async () => {
    const cluster = await ConsulCluster.started();
    await cluster.enforce({ app });
    const response = await blocked(cluster, 'kv/db?raw', { as: 'app' });
    await cluster.changeAccess({ kind: 'revoke-token', name: 'app' });
    await cluster.call('PUT kv/db', 'new password');
    await cluster.run(20);
    expect(response.status).toBe(403);
  });

  it('reveals nothing about keys that its caller may not read', async () => {
    const cluster = await ConsulCluster.started();
    await cluster.enforce({ app });
    expect((await allBlocked(cluster, '', { as: '' }))()).toEqual([403]);
    const list = await blocked(cluster, 'kv/?recurse', { as: 'app' });
    await cluster.call('PUT kv/other', 'x');
    await cluster.run(100);
    expect(list.status).toBe(0);
  });

  it.each(['follower', 'firstLeader'] as const)('fails at an isolated %s unless it is stale', async (role) => {
    const cluster = await ConsulCluster.started();
    const at = cluster[role];
    const other = await allBlocked(cluster, '', { at: at === 'c' ? 'b' : 'c' });
    const fresh = await allBlocked(cluster, '', { at });
    const consistent = await allBlocked(cluster, '&consistent', { at });
    const stale = await allBlocked(cluster, '&stale', { at });
    cluster.isolate(at);
    await cluster.run(9_000);
    expect([fresh(), consistent(), stale(), other()]).toEqual([[500], [500], [0], [0]]);
  });

  it('notifies an isolated lock holder before another session gets the lock', async () => {
    const cluster = await ConsulCluster.started();
    const session = async () => (JSON.parse((await cluster.call('PUT session/create')).text) as { ID: string }).ID;
    const [holder, next] = [await session(), await session()];
    await cluster.call(`PUT kv/lock?acquire=${holder}`);
    const monitor = await blocked(cluster, 'kv/lock?consistent');
    cluster.isolate(cluster.follower);
    const options = { at: cluster.firstLeader };
    await cluster.call(`PUT session/destroy/${holder}`, '', options);
    while ((await cluster.call(`PUT kv/lock?acquire=${next}`, '', options)).text === 'false') await cluster.run(500);
    expect(monitor.status).toBe(500);
    expect(await cluster.json('kv/lock', options)).toMatchObject([{ Session: next }]);
  });

  it('confirms a consistent response when it times out', async () => {
    const cluster = await ConsulCluster.started();
    const response = await blocked(cluster, 'kv/lock?consistent&wait=1s');
    cluster.isolate(cluster.follower);
    await cluster.run(4_000);
    expect(response.status).toBe(500);
  });

  it('is evicted at the limit for a caller with fewer queries, and never blocks plain reads', async () => {
    const cluster = await ConsulCluster.started({ waitingMax: 3 });
    const socket = new FakeSocket();
    const all = [];
    for (let i = 0; i < 4; i++) all.push(await blocked(cluster, 'kv/k?', { as: '' }));
    all.push(await blocked(cluster, 'kv/k?', { as: '', from: '10.0.0.2', socket }));
    expect(all.map(({ status }) => status)).toEqual([429, 0, 0, 429, 0]);
    expect((await cluster.call('GET health/service/a', '', { as: '' })).status).toBe(200);
    socket.destroy();
    await cluster.run(10);
    const quota = cluster.services.get(cluster.follower)?.quotas.all.get('consul_blocking_queries');
    expect([quota?.used, quota?.rejections, all[4]?.text]).toEqual([2, 2, '']);
  });
});

describe('blocking queries of keys', () => {
  it('read each change once, and wake only for their own keys', async () => {
    const cluster = await ConsulCluster.started();
    await cluster.call('PUT txn', [kv('set', 'a'), kv('set', 'b/1'), kv('set', 'c')]);
    const all = [];
    for (const path of ['a?', 'b/?recurse', 'c?', 'd?']) all.push(await blocked(cluster, `kv/${path}`));
    const { state } = cluster.replica(cluster.follower);
    const { revision } = state.position;
    const reads = vi.spyOn(state.table('config'), 'changes');
    await cluster.call('PUT txn', [kv('delete', 'a'), kv('delete', 'b/1'), kv('set', 'd')]);
    await cluster.run(20);
    expect(all.map(({ status }) => status)).toEqual([404, 404, 0, 200]);
    expect(reads.mock.calls).toEqual([[undefined, revision, revision + 1]]);
  });

  it('wait for a key that is older than the history', async () => {
    const cluster = await ConsulCluster.started();
    await cluster.call('PUT kv/old', '1');
    await cluster.call('PUT kv/other', '1');
    await cluster.hashes();
    const { state } = cluster.replica(cluster.follower);
    vi.spyOn(state.table('config'), 'floor', 'get').mockReturnValue(state.position.revision);
    const response = await blocked(cluster, 'kv/old?raw');
    await cluster.call('PUT kv/other', '2');
    expect(response.status).toBe(0);
    await cluster.call('PUT kv/old', '2');
    await cluster.run(20);
    expect(response).toMatchObject({ status: 200, text: '2' });
  });
});

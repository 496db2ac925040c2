import { expect, it } from 'vitest';
import { keyBytesMax } from '../../../src/domain/settings/key-names.ts';
import { ConsulCluster, kv } from '../../kit/doubles/consul-cluster.ts';

const keys = ['Domain Admins', 'a\\b?#%', 'café', 'k'.repeat(keyBytesMax), 'é'.repeat(keyBytesMax / 2), '鍵/🔑'];

it('stores, locks, lists and deletes keys with spaces, any letters and the largest length', async () => {
  const cluster = await ConsulCluster.started();
  const { ID: session } = JSON.parse((await cluster.call('PUT session/create', {})).text) as { ID: string };
  for (const key of keys) {
    const path = `kv/${encodeURIComponent(key)}`;
    expect((await cluster.call('PUT txn', [kv('set', key, 'first')])).status).toBe(200);
    expect((await cluster.call(`PUT ${path}?acquire=${session}`, 'second')).text).toBe('true');
    expect(await cluster.json(path)).toMatchObject([{ Key: key, Value: btoa('second'), Session: session }]);
  }
  await cluster.call(`PUT session/destroy/${session}`);
  expect(await cluster.json('kv/?keys')).toEqual(keys);
  expect(await cluster.json('kv/a\\?keys')).toEqual(['a\\b?#%']);
  await cluster.call('DELETE kv/?recurse');
  expect((await cluster.call('GET kv/?keys')).status).toBe(404);
});

it('returns the maximum number of rows with the longest keys through a follower', async () => {
  const cluster = await ConsulCluster.started();
  const value = 'v'.repeat(1_000);
  const all = Array.from({ length: 1_000 }, (_, i) => kv('set', `big/${i}`.padEnd(keyBytesMax, '.'), value));
  while (all.length > 0) await cluster.call('PUT txn', all.splice(0, 128));
  const { text } = await cluster.call('PUT txn', [kv('get-tree', 'big/'), kv('delete-tree', 'big/')]);
  expect(JSON.parse(text)).toHaveProperty('Results.length', 1_000);
});

it('rejects longer keys, control characters and lone surrogates', async () => {
  const cluster = await ConsulCluster.started();
  for (const key of [`${'é'.repeat(keyBytesMax / 2)}k`, 'a\0', 'a\n', '\ud83d']) {
    const response = await cluster.call('PUT txn', [kv('set', key)]);
    expect(response).toMatchObject({ status: 400, text: expect.stringMatching(/2048 are allowed|control char/) });
  }
});

it('keeps the new keys out of the log while older members could not read them', async () => {
  const cluster = await ConsulCluster.started({ level: 8 });
  for (const steps of [[kv('set', 'k'.repeat(513))], [kv('delete', 'é')], [kv('set', 'a'), kv('get', 'a b')]]) {
    expect((await cluster.call('PUT txn', steps)).text).toContain('needs feature level 9');
  }
  expect((await cluster.call(`PUT kv/${'k'.repeat(512)}`, 'v')).text).toBe('true');
});

// Secret keys, roles and their audit log, on each interface of a real member.
import { describe, expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

const cluster = await startCluster({ configuration: 'audit: { file: audit.jsonl }' });
const client = cluster.client();
const { scratch } = cluster;

async function http(path: string, method: string = 'GET', message?: unknown): Promise<void> {
  const body =
    message === undefined ? {} : { body: JSON.stringify(message), headers: { 'content-type': 'application/json' } };
  const response = await fetch(`${cluster.webOf()}${path}`, { method, ...body });
  if (!response.ok) throw new Error(await response.text());
}

function audited(): Record<string, unknown>[] {
  const lines = scratch.read('audit.jsonl').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line) as Record<string, unknown>);
}

describe('a secret key', () => {
  const value = btoa('new');
  let keys = 0;
  it.each<[string, boolean, (key: string, version: number) => Promise<unknown>]>([
    ['a put of the library', true, (key) => client.config.put(key, 'new')],
    ['a conditional put of the library', true, (key, ifVersion) => client.config.put(key, 'new', { ifVersion })],
    [
      'a transaction of the library',
      true,
      (key, version) => client.config.txn({ compare: { [key]: version }, then: [{ put: key, value: 'new' }] }),
    ],
    ['a rollback', true, (key) => client.config.rollback(key)],
    ['a put by HTTP', true, (key) => http('/api/v1/config/put', 'POST', { key, value })],
    ['a transaction by HTTP', true, (key) => http('/api/v1/config/txn', 'POST', { then: [{ key, value }] })],
    [
      'a conditional transaction by HTTP',
      true,
      (key, version) => http('/api/v1/config/txn', 'POST', { compare: [{ key, version }], then: [{ key, value }] }),
    ],
    [
      'a release that is created only if absent, and its promotion',
      true,
      async (key) => {
        const next = `${key}/.next`;
        await http('/api/v1/config/txn', 'POST', { compare: [{ key: next }], then: [{ key: next, value }] });
        await cluster.must(`config promote ${key}`);
      },
    ],
    ["a put by Consul's API", true, (key) => http(`/v1/kv/${key}`, 'PUT', 'new')],
    ['`secret: false`', false, (key) => client.config.put(key, 'new', { secret: false })],
    ['`"secret": false` by HTTP', false, (key) => http('/api/v1/config/put', 'POST', { key, value, secret: false })],
    [
      '`"secret": false` in a transaction by HTTP',
      false,
      (key) => http('/api/v1/config/txn', 'POST', { then: [{ key, value, secret: false }] }),
    ],
    ['--no-secret', false, (key) => cluster.must(`config set ${key} new --no-secret`)],
    [
      'a conditional put by HTTP',
      true,
      (key, ifVersion) => http('/api/v1/config/put', 'POST', { key, value, ifVersion }),
    ],
  ])('after %s is secret: %s', async (_name, secret, write) => {
    const key = `mark/${keys++}`;
    await client.config.put(key, 'plain');
    const { version } = await client.config.put(key, 'hidden', { secret: true });
    await write(key, version);
    expect((await client.config.get(key)).entry).toMatchObject({ secret, version: version + 1 });
  });
});

describe('the audit log', () => {
  const watch = async (prefix: string): Promise<void> => {
    for await (const _ of client.config.watch({ prefix })) return;
  };
  let keys = 0;
  it.each<[string, string, (key: string) => Promise<unknown>]>([
    ['config get --reveal', 'ConfigGet', (key) => cluster.must(`config get ${key} --reveal`)],
    ['a list', 'ConfigList', (prefix) => client.config.list({ prefix })],
    ['a history', 'ConfigHistory', (key) => client.config.history(key)],
    ['a watch', 'ConfigWatch', watch],
    ['HTTP', 'ConfigGet', (key) => http(`/api/v1/config/get?key=${key}`)],
    ["Consul's get", 'ConfigGet', (key) => http(`/v1/kv/${key}?raw`)],
    ["Consul's list", 'ConfigList', (key) => http(`/v1/kv/${key}?recurse`)],
    [
      "Consul's transaction",
      'ConfigTxn',
      (Key) => http('/v1/txn', 'PUT', [{ KV: { Verb: 'get', Key } }, { KV: { Verb: 'delete', Key } }]),
    ],
  ])('names a secret that is read by %s', async (_name, method, read) => {
    const key = `read/${keys++}/password`;
    await client.config.put(key, 'hidden', { secret: true });
    await client.config.put(`${key}-hint`, 'plain');
    await client.config.list({ prefix: key, keysOnly: true });
    await read(key);
    const reads = () => audited().filter(({ secrets }) => String(secrets).includes(key));
    await expect.poll(reads).toMatchObject([{ actor: 'anonymous', method, secrets: [`default/${key}`] }]);
    expect(scratch.read('audit.jsonl')).not.toContain('hidden');
  });

  it('records a backup, what a role grants, and when a token expires', async () => {
    await cluster.must(`snapshot save ${scratch.file('backup.rollcall')}`);
    await cluster.must('role set sre --allow admin=* --allow read,configure=key:default/a/* --for cert:sre');
    await cluster.must('token create ci --days 0');
    await expect
      .poll(() => audited().slice(-3))
      .toMatchObject([
        { method: 'Backup', secrets: ['*'] },
        {
          method: 'PutRole',
          target: 'sre',
          rules: ['admin=*', 'read,configure=key:default/a/*'],
          identities: ['cert:sre'],
        },
        { method: 'CreateToken', target: 'ci', message: 'never expires' },
      ]);
  });
});

it.each(['jwt:https://issuer.test:*', 'jwt:*:alice', 'cert:web-*', 'token:*'])(
  'a role accepts %s, with a warning',
  async (identity) => {
    const { exitCode, stderr } = await cluster.cli(`role set wild --allow read=* --for ${identity}`);
    expect([exitCode, stderr]).toEqual([0, expect.stringContaining('an identity has no wildcard')]);
    expect((await client.access.roles()).roles.find(({ name }) => name === 'wild')?.identities).toEqual([identity]);
  },
);

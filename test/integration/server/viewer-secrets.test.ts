// Which rules show the values of secrets, on each interface of a real member.
import { describe, expect, it } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

const cluster = await startCluster();
const admin = cluster.client();
const denied = { code: 'PERMISSION_DENIED', message: expect.stringContaining('read=key:default/web/*') };
await admin.config.put('web/password', 'hunter2', { secret: true });
await admin.config.put('web/timeout', '30s');
await cluster.must('role enforce on');
let callers = 0;

interface Caller {
  readonly client: RollcallClient;
  cli(command: string, stdin?: string): Promise<{ readonly exitCode: number; readonly text: string }>;
  http(path: string, init?: RequestInit): Promise<readonly [status: number, body: string]>;
}

async function callerWith(...rules: readonly string[]): Promise<Caller> {
  const name = `caller-${++callers}`;
  const token = (await cluster.must(`token create ${name}`)).trim();
  await cluster.must(`role set ${name} --for token:${name} ${rules.map((rule) => `--allow ${rule}`).join(' ')}`);
  const file = cluster.scratch.write(name, token);
  return {
    client: cluster.client({ token }),
    cli: async (command, stdin) => {
      const { exitCode, stderr, stdout } = await cluster.cli(`${command} --token-file ${file}`, stdin);
      return { exitCode, text: stdout + stderr };
    },
    http: async (path, init) => {
      const response = await fetch(cluster.webOf() + path, { ...init, headers: { authorization: `Bearer ${token}` } });
      return [response.status, await response.text()];
    },
  };
}

it.each([
  [['read=key:*'], false],
  [['read=key:default/*'], false],
  [['read=key:*', 'read=*', 'register=staging/*'], false],
  [['read=key:*', 'read=key:default/shop/*', 'configure=key:default/shop/*'], false],
  [['read=key:default/web/*'], true],
  [['read=key:*', 'read=key:default/web/password'], true],
  [['read,configure=key:*'], true],
  [['read=key:default/*', 'register=web'], true],
  [['read=key:*', 'register=*'], true],
])('the rules %j give a program a secret: %s', async (rules, isShown) => {
  const { client } = await callerWith(...rules);
  const view = client.config.view({ prefix: 'web/', parse: ({ password }) => password });
  if (isShown) expect((await view).get()).toBe('hunter2');
  else await expect(view).rejects.toMatchObject(denied);
});

describe('a viewer', async () => {
  const viewer = await callerWith('read=*', 'read=key:*', 'configure=key:default/note');

  it.each([
    '/api/v1/config/get?key=web/password',
    '/api/v1/config/list?prefix=web/',
    '/api/v1/config/history?key=web/password',
    '/v1/kv/web/password',
    '/v1/kv/web/password?raw',
    '/v1/kv/web?recurse',
  ])('is rejected at %s, and gets no empty value', async (path) => {
    expect(await viewer.http(path)).toEqual([403, expect.not.stringMatching(/hunter2|aHVudGVyMg/)]);
  });

  it('gets plain keys, names, and withheld values on request', async () => {
    expect(await viewer.http('/v1/kv/web/timeout?raw')).toEqual([200, '30s']);
    expect(await viewer.http('/v1/kv/web?keys')).toEqual([200, expect.stringContaining('web/password')]);
    const [, body] = await viewer.http('/api/v1/config/list?prefix=web/&allowWithheld=true');
    expect(JSON.parse(body)).toMatchObject({ entries: [{ value: '', withheld: true }, { value: btoa('30s') }] });
  });

  it.each(['get', 'get-tree'])("changes nothing by a transaction of Consul's API with %s", async (Verb) => {
    const read = { KV: { Verb, Key: 'web/password' } };
    for (const steps of [[read], [{ KV: { Verb: 'set', Key: 'note', Value: btoa('x') } }, read]]) {
      const [status] = await viewer.http('/v1/txn', { method: 'PUT', body: JSON.stringify(steps) });
      expect(status).toBe(403);
    }
    expect((await admin.config.get('note')).entry).toBeUndefined();
  });

  it.each([
    ['config list', 0],
    ['config list --output json', 0],
    ['config history web/password', 0],
    ['config export', 0],
    ['dump', 0],
    ['dump --reveal', 0],
    ['config list --reveal', 4],
    ['config export --reveal', 4],
    ['config get web/password --reveal', 4],
  ])('sees no secret with `%s`, which exits with %i', async (command, exitCode) => {
    const result = await viewer.cli(command);
    expect(result).toEqual({ exitCode, text: expect.not.stringContaining('hunter2') });
    expect(result.text).toContain(exitCode === 0 ? 'secret' : 'read=key:default/web/*');
  });

  it('previews files, and cannot test a guess of a secret', async () => {
    expect(await viewer.cli('apply -f - --diff', 'settings: { web/timeout: 30s }')).toMatchObject({ exitCode: 0 });
    const preview = (value: string) =>
      viewer.cli('apply -f - --diff', `settings: { web/password: { $value: ${value}, $secret: true } }`);
    const right = await preview('hunter2');
    expect(right).toEqual({ exitCode: 9, text: expect.stringContaining('you may not see its secret value') });
    expect(await preview('wrong')).toEqual(right);
  });

  it('keeps the values of a view when a key becomes secret, and gets no earlier version', async () => {
    const { header } = await admin.config.put('shop/token', 'first');
    const rejection = Promise.withResolvers<unknown>();
    const view = await viewer.client.config.view({
      prefix: 'shop/',
      parse: ({ token }) => token,
      onDenied: rejection.resolve,
    });
    await admin.config.put('shop/token', 'second', { secret: true });
    expect(await rejection.promise).toMatchObject({ code: 'PERMISSION_DENIED' });
    expect(view.get()).toBe('first');
    const { entries } = await viewer.client.config.history('shop/token', { allowWithheld: true });
    expect(entries).toMatchObject([{ withheld: true }, { withheld: true, text: '', modifyRevision: header.revision }]);
  });
});

it('an import prints no value of a release whose key the writer may not read', async () => {
  const writer = await callerWith('read,configure=key:default/web/password/.next');
  const imported = await writer.cli('config import -', 'web/password/.next: hunter3');
  expect(imported).toEqual({ exitCode: 0, text: expect.not.stringContaining('hunter3') });
  expect((await admin.config.get('web/password/.next')).entry).toMatchObject({ text: 'hunter3', secret: true });
});

it('`register` for a service includes its restart lock, and no other', async () => {
  const { client } = await callerWith('register=web*');
  await (await client.lock('restart/web-2')).unlock();
  for (const name of ['restart/shop', 'restart/web/x', 'web'])
    await expect(client.lock(name)).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  await expect(client.lock('restart/web', { namespace: 'other' })).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
});

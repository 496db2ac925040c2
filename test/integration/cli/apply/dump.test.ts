// The state of one cluster, applied to an empty one.
import { beforeAll, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { runCli } from '../../../../src/cli/program.ts';
import { startCluster, type TestCluster } from '../../../kit/cluster/test-cluster.ts';
import { Captured, testIo } from '../../../kit/fixtures/run-cli.ts';
import { succeeded } from './observations.ts';

const [origin, empty] = await Promise.all([startCluster(), startCluster()]);
const client = origin.client();
const texts = [
  ...'1.10 on No y 007 0o7 1e3 1_000 1:30 null ~ True 2024-01-01 .inf << ='.split(' '),
  ...' a |a: b|a:|# a|*a|- a|---|“a”|\u00a0a|é😀|$value|"|a\u2028b|a, b'.split('|'),
];
const values = [
  ...texts,
  '',
  'a\nb',
  'a\nb\n',
  'a\n\n',
  '\n',
  ' a\n  b\n',
  'a\r\nb\r\n',
  'a\n\n\tb\n',
  'a\n---\nb\n',
  '\ufeffa',
];

beforeAll(async () => {
  const namespace = 'only-settings';
  for (const [i, value] of values.entries()) await client.config.put(`v/${i}`, value, { namespace });
  for (const key of [...texts, 'v', 'v/', 'k'.repeat(2_048)]) await client.config.put(key, 'x', { namespace });
  await client.config.put('binary', Uint8Array.of(0, 255, 10), { namespace, flags: 7 });
  for (const key of ['a', 'b', 'c']) await client.config.put(`large/${key}`, 'x'.repeat(512 * 1024), { namespace });
  await client.config.put('typed/n', 'no number', { namespace });
  await client.config.put('typed/.schema', '{"properties":{"n":{"type":"integer"}}}', { namespace });
  const endpoints = [{ name: 'm', protocol: 'http', address: '::1', port: 1 }];
  const metadata = Object.fromEntries(texts.map((text) => [text, text]));
  const check = { kind: 'ttl', intervalMs: 3_600_000 } as const;
  const instance = { service: '007', id: '1.10', version: '1.10', zone: 'no', weight: 0, status: 'down' } as const;
  const lifetime = { persistent: true } as const;
  await client.register({ instance: { ...instance, endpoints, metadata, tags: texts, check }, lifetime });
  const headers = [{ name: 'X-Key', value: 'hunter2' }];
  await client.register({ instance: { service: 'keyed', endpoints, check: { kind: 'http', headers } }, lifetime });
  await origin.must(`remote add eu --servers ${empty.servers}`);
  await empty.must(`remote add eu --servers ${origin.servers}`);
  for (const line of [
    'register leased --id a --ttl 1h --endpoint m=tcp://10.0.0.9:1',
    'register synced --id a --persistent --endpoint m=tcp://10.0.0.9:1 --meta rollcall-sync=eureka',
    'config set password hunter2 --secret',
    'config set released 1',
    'config release released 2 --share 10',
    'policy web --warm-up 90s --zones off --namespace only-policies',
    'fail-open * off',
    'fallback web eu --at-least 3',
    'secure web --trust ca --client-certificate own --name web.example.com',
    'callers pay --mode open --allow web,billing/invoices,spiffe://other/a',
    'callers ext --mode open --identity spiffe://other/ns/a/sa/ext --allow web',
    'role set web --allow register,read=web --allow read=key:default/web/* --allow configure=lock:default/a --for cert:web',
    'role set wild --allow read=role:* --for cert:*',
    'role enforce trial',
  ])
    await origin.must(line);
  const shares = ['1.10', '1.1', '2', 'on'].map((version) => ({ version, percent: 10 }));
  await client.setPolicy('web', { route: { shares, reviewAfterMs: 1_234_567 } });
});

async function stateOf(cluster: TestCluster): Promise<unknown> {
  const reader = cluster.client();
  const { entries } = await reader.config.list({ namespace: 'only-settings' });
  const { instances } = await reader.discover({ service: '007' });
  const { policies } = await reader.listPolicies();
  const ruleOf = async (service: string) =>
    (await reader.access.identities.callers({ namespace: 'default', service })).rules;
  const rules = [await ruleOf('pay'), await ruleOf('ext')];
  const unlike = /^(?:.*(?:[rR]evision|[tT]imeMs)|incarnation|reason|clusterId|condition)$/;
  const state = {
    settings: entries.map(({ flags, key, value }) => [key, flags, Buffer.from(value).toString('base64')]),
    policies: policies.map(({ route, ...rest }) => ({
      ...rest,
      route: route && [route.reviewAfterMs, route.shares.map((share) => JSON.stringify(share)).sort()],
    })),
    others: [instances, rules, await reader.access.roles()],
  };
  return JSON.parse(JSON.stringify(state, (key, value: unknown) => (unlike.test(key) ? undefined : value)));
}

it('gives the same state, and no difference', async () => {
  const stdout = await origin.must('dump');
  expect(await origin.must('apply -f - --diff', stdout)).toBe('');
  await empty.must('apply -f - --source all --prune', stdout);
  expect(await stateOf(empty)).toEqual(await stateOf(origin));
  expect(await empty.must('apply -f - --source all --prune --diff', stdout)).toBe('');
  expect(await empty.must('dump')).toBe(stdout);
  const json = await origin.must('dump --output json');
  await empty.must('apply -f - --source all --prune --diff', json);
});

it('writes YAML that versions 1.1 and 1.2 read like its JSON', async () => {
  const { documents } = JSON.parse(await origin.must('dump --output json')) as { documents: unknown };
  const stdout = await origin.must('dump');
  for (const version of ['1.1', '1.2'] as const)
    expect(parseAllDocuments(stdout, { version }).map((document) => document.toJS() as unknown)).toEqual(documents);
});

it('leaves out secrets and the instances of others, and says so', async () => {
  const { stderr, stdout } = await succeeded(origin.cli('dump --namespace default'));
  expect(stdout).not.toMatch(/hunter2|\bleased|synced|\.next|roles|only-/);
  for (const name of ['password', 'keyed/', 'leased/a', 'synced/a', 'released/.next'])
    expect(stderr).toContain(`default/${name}`);
  const revealed = await origin.must('dump --namespace default --reveal');
  expect(revealed.match(/hunter2/g)).toHaveLength(2);
  await origin.must('apply -f - --diff', revealed);
});

it('is suggested by `export`', async () => {
  expect(await origin.cli('export')).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('`rollcall dump`') });
});

it('writes no control character to a terminal', async () => {
  await client.config.put('a', 'b\u009b2J\u202e', { namespace: 'terminal' });
  const stdout = Object.assign(new Captured(), { isTTY: true });
  await runCli(['dump', '-n', 'terminal', '--server', origin.servers], testIo({ stdout }));
  expect(stdout.text).toContain('b\ufffd2J\ufffd');
});

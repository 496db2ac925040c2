// `rollcall apply` and `dump` while permissions are enforced.
import { beforeAll, expect, it } from 'vitest';
import { appliedLimits } from '../../../../src/domain/applied.ts';
import { startCluster } from '../../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../../kit/fixtures/cleanup.ts';
import { revisionOf, succeeded } from './observations.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const client = cluster.client();
const apply = (text: string, flags = '') => cluster.cli(`apply -f - ${flags}`, text);
const as = { shop: '', bank: '', reader: '', ops: '', own: '' };
const team = (name: string): string =>
  `- { name: ${name}, allow: ["read,register,operate=${name}/*", "read,configure=key:${name}/*"], for: [token:${name}] }`;
const objects = (namespace: string, value = '1'): string => `namespace: ${namespace}
instances: [{ service: db, id: a, endpoints: [m=tcp://10.0.0.9:1] }]
policies: [{ service: db, warmUp: 1m }]
settings: { a: ${value} }`;

beforeAll(async () => {
  for (const name of ['shop', 'bank', 'reader', 'ops', 'own'] as const) {
    as[name] = `--token-file ${scratch.write(name, (await client.access.createToken({ name })).token)}`;
  }
  const reader = '- { name: reader, allow: [read=*, read=key:*], for: [token:reader] }';
  await cluster.must('apply -f -', `enforcement: on\nroles:\n${team('shop')}\n${team('bank')}\n${reader}`);
  await cluster.must(
    'role set only-own --allow read=own/* --allow read=key:own/* --allow read=lock:own/* --for token:own',
  );
});

it("needs only a team's namespace, and only `read` for a difference", async () => {
  const flags = '--namespace shop --source git --prune';
  await cluster.must(`apply -f - ${flags} ${as.shop}`, objects('shop'));
  await cluster.must(`apply -f - ${flags} ${as.reader} --diff`, objects('shop'));
  const diff = await apply('settings: { a: 1 }', `${flags} ${as.reader} --diff`);
  expect([diff.exitCode, diff.stderr]).toEqual([9, expect.stringContaining('2 would be removed')]);
  await cluster.must('apply -f -', objects('bank'));
  const stdout = await cluster.must(`dump ${as.shop}`);
  expect(stdout.match(/^\w+:.*/gm)).toEqual(['namespace: shop', 'instances:', 'policies:', 'settings:']);
  expect((await succeeded(cluster.cli(`apply -f - ${flags} ${as.shop}`, 'settings: { a: 1 }'))).stderr).toContain(
    '2 removed',
  );
});

it('lets a caller in auth.administrators remove its own role', async () => {
  const identity = (await cluster.must('whoami')).split(/\s/)[0] ?? '';
  await cluster.must('apply -f - --source own', `roles: [{ name: own, allow: [admin=*], for: [${identity}] }]`);
  expect((await succeeded(cluster.cli('apply -f - --source own --prune --allow-empty', 'roles: []'))).stderr).toContain(
    '1 removed',
  );
});

it.each([
  ['shop', 'namespace: bank\nsettings: { b: 1 }', 'read=key:bank/b'],
  ['shop', 'policies: [{ service: db, callers: { mode: open } }]', 'admin=shop/db'],
  ['shop', 'roles: [{ name: a, allow: [], for: [] }]', 'admin=*'],
  ['reader', 'settings: { b: 1 }', 'configure=key:shop/first, configure=key:shop/b'],
] as const)('changes nothing if %s may not apply %j', async (name, text, rule) => {
  const before = await revisionOf(client);
  const { exitCode, stderr } = await apply(`settings: { first: 1 }\n---\n${text}`, `--namespace shop ${as[name]}`);
  expect([exitCode, stderr, await revisionOf(client)]).toEqual([4, expect.stringContaining(rule), before]);
});

it('gives a record the permissions of its object', async () => {
  await cluster.must('apply -f - --source platform', `${objects('bank')}\nroles: [{ name: x, allow: [], for: [] }]`);
  const { sources } = cluster.client({ tokenFile: scratch.file('shop') }).config;
  const { records } = await client.config.sources.appliedBy('default/platform');
  expect(records).toHaveLength(4);
  expect([await sources.appliedBy('default/platform'), await sources.appliedTo(records)]).toEqual([
    { records: [], unreadable: expect.any(Array) },
    [],
  ]);
  const { unreadable } = await sources.appliedBy('default/platform');
  expect(unreadable.map(({ identity, permission }) => identity + permission).sort()).toEqual([
    'read=*',
    'read=key:*',
    'read=role:*',
  ]);
  for (const record of records) {
    await expect(sources.setApplied('default/other', [record])).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
  }
});

it("goes on if another team has recorded an object under the source's name", async () => {
  const flags = '--namespace shop --source squatted --prune';
  await cluster.must(`apply -f - ${flags} ${as.bank}`, 'namespace: bank\nsettings: { gone: 1, stays: 1 }');
  await cluster.must('config delete gone --namespace bank');
  await cluster.must('role set shop-reads --allow read=key:* --for token:shop');
  const { stderr, stdout } = await succeeded(
    cluster.cli(`apply -f - ${flags} --force ${as.shop}`, 'settings: { own: 1 }'),
  );
  expect(stdout + stderr).toContain('token:bank has applied it, and you may not change it');
  await cluster.must('role delete shop-reads');
});

it('lets only an administrator record the TLS policy of a service that has a rule for callers', async () => {
  await cluster.must('callers pay --namespace shop --mode open');
  const { sources } = cluster.client({ tokenFile: scratch.file('shop') }).config;
  const record = (name: string) =>
    sources.setApplied('default/platform', [{ kind: 'secure', namespace: 'shop', name, digest: '' }]);
  await record('db');
  await expect(record('pay')).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
});

it('leaves out of a dump the checks whose headers the caller cannot see', async () => {
  const instance = '{ service: api, id: a, endpoints: [m=http://127.0.0.1:1], check: http }';
  await cluster.must('apply -f -', `namespace: hidden\ninstances: [${instance}]`);
  // The result of its check would raise the revision during a later test.
  cleanUp(() => client.deregister({ namespace: 'hidden', service: 'api', id: 'a' }));
  const { stderr, stdout } = await succeeded(cluster.cli(`dump --namespace hidden ${as.reader}`));
  expect([stdout, stderr]).toEqual([expect.not.stringContaining('api'), expect.stringContaining('hidden/api/a')]);
});

it('leaves the roles of the Helm chart alone', async () => {
  const role = (rule: string): string => `roles: [{ name: helm-sync, allow: [${rule}], for: [cert:rollcall-sync] }]`;
  await cluster.must('apply -f - --source chart', role('read=a'));
  expect(await cluster.must('dump')).not.toContain('helm-sync');
  expect((await apply(role('read=b'), '--source chart')).exitCode).toBe(6);
  await cluster.must('apply -f - --source chart --prune --allow-empty', 'roles: []');
  expect(await cluster.must('role list')).toContain('helm-sync');
});

it('shows a dropped role that somebody has changed as a difference', async () => {
  await cluster.must('apply -f - --source drift', 'roles: [{ name: contractor, allow: [read=a], for: [cert:c] }]');
  await cluster.must('role set contractor --allow admin=* --for cert:c');
  expect((await apply('roles: []', '--source drift --prune --allow-empty --diff')).exitCode).toBe(9);
});

it.each([
  ['{ : iVBORw== }', 'envsubst'],
  ['{ $value: "", $secret: true }', 'empty secret'],
  ['{ $value: *Hunter2 , $secret: true }', 'alias'],
  ['{ $value: !Hunter2 , $secret: true }', 'tag'],
])('rejects the value %s without printing it', async (value, cause) => {
  const { exitCode, stderr } = await apply(`settings: { icon: ${value} }`);
  expect([exitCode, stderr.includes('Hunter2'), stderr]).toEqual([2, false, expect.stringContaining(cause)]);
});

it('does not prune the objects of a team that has chosen the same name', async () => {
  await cluster.must(`apply -f - --source main --prune ${as.bank}`, 'namespace: bank\nsettings: { mine: 1 }');
  const { exitCode, stdout } = await cluster.cli('apply -f - --source main --prune', 'settings: { platform: 1 }');
  expect(exitCode).toBe(6);
  expect(stdout).toContain('kept     setting bank/mine: token:bank has applied it');
  expect((await client.config.get('mine', { namespace: 'bank' })).entry?.text).toBe('1');
});

it('limits the sources of one object', async () => {
  for (let i = 0; i < appliedLimits.sourcesOfObjectMax; i++)
    await cluster.must(`apply -f - --source s${i}`, 'settings: { k: 1 }');
  const { exitCode, stderr } = await apply('settings: { k: 1 }', '--source more');
  expect([exitCode, stderr]).toEqual([2, expect.stringContaining('has 8 sources, the limit')]);
});

it('does not lock out its caller, but lets it move to another role', async () => {
  const role = (name: string, identity: string): string =>
    `roles: [{ name: ${name}, allow: [admin=*], for: [${identity}] }]`;
  const flags = `--source access --prune --force ${as.ops}`;
  await cluster.must('apply -f - --source access', role('ops', 'token:ops'));
  const before = await revisionOf(client);
  for (const text of [role('ops', 'token:other'), role('admins', 'token:other'), 'enforcement: on']) {
    const { exitCode, stderr } = await apply(text, flags);
    expect([exitCode, stderr]).toEqual([6, expect.stringContaining('this would lock you out')]);
  }
  expect(await revisionOf(client)).toBe(before);
  await cluster.must(`apply -f - ${flags}`, `${role('ops', 'token:other')}\n---\n${role('z', 'token:ops')}`);
  expect((await succeeded(cluster.cli(`apply -f - ${flags}`, role('y', 'token:ops')))).stderr).toContain('2 removed');
});

it.each(['services', 'history', 'drains', 'config list', 'config export', 'locks', 'dump'])(
  '%s says if the caller may not read all of a namespace',
  async (command) => {
    const notesIn = async (namespace: string) =>
      (await succeeded(cluster.cli(`${command} -n ${namespace} ${as.own}`))).stderr;
    expect(await notesIn('bank')).toContain('may not read');
    expect(await notesIn('own')).not.toContain('may not read');
  },
);

// What `rollcall apply` changes, prunes and leaves alone. Each test has a namespace of its own.
import { symlinkSync } from 'node:fs';
import { expect, it } from 'vitest';
import { startCluster } from '../../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../../kit/fixtures/cleanup.ts';
import { revisionOf, succeeded } from './observations.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const client = cluster.client();
const apply = (text: string, flags = '') => cluster.cli(`apply -f - ${flags}`, text);
const valueOf = async (namespace: string, key: string) => (await client.config.get(key, { namespace })).entry?.text;
const pruning = (namespace: string, source = 'git'): string => `--namespace ${namespace} --source ${source} --prune`;
const instance = (id: string, rest = ''): string =>
  `{ service: db, id: ${id}, endpoints: [m=tcp://127.0.0.1:1]${rest} }`;
const base = 'settings: { base: x }';

it('shows a difference, applies it, and then makes no revision', async () => {
  const first = `instances: [${instance('a')}]\nsettings: { a: "1\\n2", b: x }\npolicies: [{ service: db, zones: off }]`;
  await cluster.must(`apply -f - ${pruning('one')}`, first);
  const second = `instances: [${instance('a', ', weight: 5')}]\nsettings: { a: "1\\n3", c: "" }`;
  const before = await revisionOf(client);
  const diff = await apply(second, `${pruning('one')} --diff`);
  expect([diff.exitCode, await revisionOf(client)]).toEqual([9, before]);
  expect(diff.stdout).toMatchInlineSnapshot(`
    "~ setting one/a
          1
        - 2
        + 3
    + setting one/c
        + (empty)
    - setting one/b
        - x
    ~ instance one/db/a
          endpoints:
            - m=tcp://127.0.0.1:1
        + weight: 5
    - zones one/db
        - zones: "off"
    "
  `);
  const applied = await succeeded(apply(second, pruning('one')));
  expect(applied.stderr).toBe('1 created, 2 changed, 2 removed, 0 unchanged\n');
  expect([await valueOf('one', 'a'), await valueOf('one', 'b')]).toEqual(['1\n3', undefined]);
  const after = await revisionOf(client);
  expect(await cluster.must(`apply -f - ${pruning('one')}`, second)).toBe('');
  await cluster.must(`apply -f - ${pruning('one')} --diff`, second);
  expect(await revisionOf(client)).toBe(after);
  await cluster.must(`apply -f - ${pruning('one')} --allow-empty`, 'instances: []');
  expect(await client.config.sources.appliedBy('one/git')).toEqual({ records: [], unreadable: [] });
  expect((await client.config.list({ namespace: 'one' })).entries).toEqual([]);
});

it('reads a folder as a checkout has it', async () => {
  const files = {
    'repo/a.yaml': 'settings: { a: 1 }',
    'repo/deep/er/b.YML': 'settings: { b: 2 }',
    'shared/c.json': '{"settings": {"c": 3}}',
    ...Object.fromEntries(
      ['README.md', '.hidden.yaml', '.git/x.yaml', 'a.yaml~', 'a.yaml.orig', '#a.yaml#'].map((name) => [
        `repo/${name}`,
        '[',
      ]),
    ),
  };
  for (const [name, text] of Object.entries(files)) scratch.write(name, text);
  const links = { shared: '../shared', 'deep/loop': '..', 'same.yaml': 'a.yaml', '.#a.yaml': 'editor@host' };
  for (const [name, target] of Object.entries(links)) symlinkSync(target, scratch.file(`repo/${name}`));
  const applyAll = `apply -f ${scratch.file('repo')} ${pruning('folder')}`;
  expect(await cluster.must(`check ${scratch.file('repo')}`)).toContain('ok: 3 settings');
  expect((await succeeded(cluster.cli(applyAll))).stderr).toContain('3 created');

  scratch.write('shared/c.json', '');
  expect((await cluster.cli(applyAll)).stderr).toMatch(/c\.json: is empty/);
  scratch.write('shared/c.json', 'settings: { a: 1 }');
  expect((await cluster.cli(`check ${scratch.file('repo')}`)).stdout).toMatch(/c\.json:1: .* declared at .*a\.yaml:1/);
  symlinkSync('../submodule', scratch.file('repo/missing'));
  expect((await cluster.cli(applyAll)).stderr).toMatch(/repo\/missing does not exist/);
  expect(await valueOf('folder', 'c')).toBe('3');
});

it('prunes only what the source has applied, as it has applied it', async () => {
  const text = `settings: { base: x, edited: 1, secret: 1, gone: 1 }\ninstances: [${instance('a')}]`;
  for (const namespace of ['prune', 'staging']) await cluster.must(`apply -f - ${pruning(namespace)}`, text);
  for (const line of ['set manual 1', 'set edited 2', 'set secret 1 --secret', 'delete gone'])
    await cluster.must(`config ${line} --namespace prune`);
  await cluster.must('register db --id a --ttl 1h --endpoint m=tcp://127.0.0.1:1 --namespace prune');
  const { exitCode, stderr, stdout } = await apply(base, pruning('prune'));
  expect([exitCode, stderr]).toEqual([6, expect.stringContaining('next: setting prune/edited: it has changed')]);
  expect(await apply(base, pruning('prune'))).toMatchObject({ exitCode: 6 });
  expect(stdout.match(/^\w+ +\w+ [\w/]+/gm)?.sort()).toEqual([
    'kept     instance prune/db/a',
    'kept     setting prune/edited',
    'kept     setting prune/secret',
  ]);
  expect(await cluster.must(`apply -f - ${pruning('prune')} --force`, base)).toBe('removed  setting prune/edited\n');
  const { entries } = await client.config.list({ namespace: 'prune' });
  expect(entries.map(({ key }) => key)).toEqual(['base', 'manual', 'secret']);
  expect(await valueOf('staging', 'edited')).toBe('1');
});

it('moves an object between sources in any order of their runs', async () => {
  const [a, b] = [pruning('move', 'a'), pruning('move', 'b')];
  await cluster.must(`apply -f - ${a}`, 'settings: { a: 1, moved: 1 }');
  const conflict = await apply('settings: { b: 1, moved: 2 }', b);
  expect([conflict.exitCode, conflict.stdout]).toEqual([6, expect.stringContaining('the source move/a has applied')]);
  await cluster.must(`apply -f - ${b}`, 'settings: { b: 1, moved: 1 }');
  await cluster.must(`apply -f - ${a}`, 'settings: { a: 2, moved: 1 }');
  await cluster.must(`apply -f - ${a}`, 'settings: { a: 2 }');
  expect(await valueOf('move', 'moved')).toBe('1');
  await cluster.must(`apply -f - ${b}`, 'settings: { b: 1, moved: 2 }');
  await cluster.must(`apply -f - ${b}`, 'settings: { b: 1 }');
  expect(await valueOf('move', 'moved')).toBeUndefined();
});

it('prints no secret, and overwrites one only on request', async () => {
  await cluster.must('config set old hunter1 --secret --namespace secret');
  const check = (value: string): string => `, check: { kind: http, headers: [{ name: X-Key, value: ${value} }] }`;
  await cluster.must('apply -f - --namespace secret', instance('a', check('hunter2')));
  // The result of its check would raise the revision during a later test.
  cleanUp(() => client.deregister({ namespace: 'secret', service: 'db', id: 'a' }));
  const text = `settings: { old: hunter3, new: { $value: hunter4, $secret: true } }
instances: [${instance('a', check('hunter5'))}]`;
  const results = [];
  for (const flags of ['--diff', '--diff --force', '--diff --force --output json', ''])
    results.push(await apply(text, `${pruning('secret')} ${flags}`));
  expect(results.map(({ exitCode }) => exitCode)).toEqual([6, 9, 9, 6]);
  expect(JSON.stringify(results)).not.toContain('hunter');
  expect([await valueOf('secret', 'old'), await valueOf('secret', 'new')]).toEqual(['hunter1', 'hunter4']);
  await cluster.must(`apply -f - ${pruning('secret')} --force`, text);
  const { entry } = await client.config.get('old', { namespace: 'secret' });
  expect(entry).toMatchObject({ text: 'hunter3', secret: true });
});

it('leaves a released setting and the instances of others alone', async () => {
  await cluster.must('config set a 1 --namespace held');
  await cluster.must('config release a 2 --share 10 --namespace held');
  await cluster.must('register db --id leased --ttl 1h --endpoint m=tcp://127.0.0.1:1 --namespace held');
  await cluster.must('apply -f - --namespace held', instance('synced', ', metadata: { rollcall-sync: eureka }'));
  const text = `settings: { a: 3, b: 1 }\ninstances: [${instance('leased')}, ${instance('synced')}]`;
  const { exitCode, stderr } = await apply(text, pruning('held'));
  expect([exitCode, stderr]).toEqual([
    6,
    expect.stringContaining('1 created, 0 changed, 0 removed, 0 unchanged, 3 blocked'),
  ]);
  expect(await valueOf('held', 'a')).toBe('1');
  expect(await cluster.must('apply -f - --namespace held', instance('leased'))).toMatch(/^replaced/);
});

it('disturbs no rollout, and undoes no promotion', async () => {
  const route = (shares: string): string => `policies: [{ service: web, route: { ${shares} } }]`;
  const namespace = 'rollout';
  const step = (percent: number) =>
    client.setPolicy('web', {
      namespace,
      route: { shares: [{ version: 'v2', percent }] },
      guard: { version: 'v2', steps: [10, 100] },
    });
  await cluster.must(`apply -f - ${pruning(namespace)}`, route('v1: 100'));
  for (const [percent, advice] of [
    [10, 'a rollout of v2 is in progress'],
    [100, 'write `route: { "v2": 100 }` into the file'],
  ] as const) {
    await step(percent);
    const { policy } = await client.getRollout('web', { namespace });
    const { exitCode, stderr } = await apply(route('v1: 100'), pruning(namespace));
    expect([exitCode, stderr]).toEqual([6, expect.stringContaining(advice)]);
    expect((await client.getRollout('web', { namespace })).policy).toEqual(policy);
  }
  await cluster.must(`apply -f - ${pruning(namespace)}`, route('v2: 100'));
  await cluster.must(`apply -f - ${pruning(namespace)}`, route('v2: 90, v3: 10'));
  await step(10);
  expect(await cluster.must(`apply -f - ${pruning(namespace)}`, base)).toContain('kept     route');
  await cluster.must(`apply -f - ${pruning(namespace)} --force`, route('v1: 100'));
  expect((await client.getRollout('web', { namespace })).policy).not.toHaveProperty('guard');
});

it('prunes a rule for callers only in the mode open', async () => {
  const rule = (mode: string): string =>
    `${base}\npolicies: [{ service: pay, callers: { mode: ${mode}, allow: [web] } }]`;
  await cluster.must(`apply -f - ${pruning('rule')}`, rule('enforce'));
  const kept = await apply(base, `${pruning('rule')} --force`);
  expect([kept.exitCode, kept.stdout]).toEqual([6, expect.stringContaining('its mode is enforce')]);
  const risky = await apply(rule('open'), pruning('rule'));
  expect([risky.exitCode, risky.stdout]).toEqual([6, expect.stringContaining('set the mode report first')]);
  await cluster.must(`apply -f - ${pruning('rule')} --force`, rule('open'));
  expect(await cluster.must(`apply -f - ${pruning('rule')}`, base)).toBe('removed  callers rule/pay\n');
});

it('changes nothing if the cluster would reject a part', async () => {
  await cluster.must('config set .schema {"properties":{"n":{"type":"integer"}}} --namespace early');
  const before = await revisionOf(client);
  const many = Array.from({ length: 1_001 }, (_, i) => `{ service: s${i}, zones: off }`);
  for (const [text, message] of [
    ['settings: { n: x }', 'n: must be of type integer'],
    ['policies: [{ service: a, fallback: { clusters: [eu] } }]', 'eu is not a remote'],
    [`policies: [${many.join()}]`, 'at most 1000 are allowed'],
  ] as const) {
    const { exitCode, stderr } = await apply(`${base}\n---\n${text}`, pruning('early'));
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining(message)]);
  }
  expect(await revisionOf(client)).toBe(before);
});

it('says what is left after Ctrl-C, and frees its lock', async () => {
  const file = scratch.write('cancelled.yaml', 'settings: { a: 1, b: 2 }');
  const run = cluster.startCli(`apply -f ${file} ${pruning('cancelled')}`);
  run.interrupt();
  expect([await run.exitCode, run.stderr()]).toEqual([130, expect.stringMatching(/2 not applied\n.*interrupted/)]);
  expect((await client.listLocks({ namespace: 'cancelled' })).locks).toEqual([]);
});

it('takes the files of a shell pattern, and says if they override -n', async () => {
  const files = [0, 1].map((i) => scratch.write(`pattern-${i}.yaml`, `namespace: named\nsettings: { k${i}: 1 }`));
  const { stderr } = await succeeded(cluster.cli(`apply -f ${files.join(' ')} -n other`));
  expect(stderr).toMatch(/no object is in other.* named\n2 created/);
});

it('blames an empty --namespace, not the file', async () => {
  const { exitCode, stderr } = await cluster.cli(['apply', '-f', '-', '--namespace', ''], base);
  expect([exitCode, stderr]).toEqual([2, expect.stringContaining('--namespace')]);
});

it('warns in `check` of an empty file, which --prune rejects', async () => {
  scratch.write('blank/a.yaml', base);
  scratch.write('blank/b.yaml', '# nothing');
  const { stderr, stdout } = await succeeded(cluster.cli(`check ${scratch.file('blank')}`));
  expect(stdout + stderr).toMatch(/b\.yaml.*--prune` rejects/);
});

it('lets two runs of a source take turns, with thousands of objects, through each member', async () => {
  const keys = (name: string) => Array.from({ length: 1_100 }, (_, i) => `${name}/${i}`);
  const text = (name: string): string =>
    `settings: { ${keys(name)
      .map((key) => `${key}: 1`)
      .join()} }\ninstances: [${keys(name)
      .map((key) => instance(key.replace('/', '')))
      .join()}]`;
  const three = await startCluster({ size: 3 });
  const applyAt = (id: string, name: string, flags = '') =>
    three.cli(`apply -f - ${pruning('turns')} --timeout 4m --server ${three.addressOf(id)} ${flags}`, text(name));
  const results = await Promise.all([applyAt('a', 'a'), applyAt('c', 'b')]);
  expect(results.filter(({ exitCode }) => exitCode !== 0).map(({ stderr }) => stderr)).toEqual([]);
  expect(results.map(({ stderr }) => /\d+ created.*/.exec(stderr)?.[0] ?? stderr).sort()).toEqual([
    '2200 created, 0 changed, 0 removed, 0 unchanged',
    '2200 created, 0 changed, 2200 removed, 0 unchanged',
  ]);
  const diffs = await Promise.all([applyAt('c', 'a', '--diff'), applyAt('a', 'b', '--diff')]);
  expect(diffs.map(({ exitCode }) => exitCode).sort((a, b) => a - b)).toEqual([0, 9]);
});

// Random states, files and identities: `apply --diff` names what the real run does, and `apply` accepts each dump.
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { parseDeclarations } from '../../../src/cli/apply/declarations.ts';
import { execute } from '../../../src/cli/apply/execution.ts';
import { Permissions } from '../../../src/cli/apply/permissions.ts';
import { planOf } from '../../../src/cli/apply/plan.ts';
import type { JsonFields } from '../../../src/cli/output/json-documents.ts';
import { IdentityOrders } from '../../../src/client/admin/identity-orders.ts';
import { objectText } from '../../../src/domain/applied.ts';
import { relayIdentityKey, relayKey } from '../../../src/domain/security/relays.ts';
import * as runRecords from '../../../src/registry/api/issuer/run-records.ts';
import { Sightings } from '../../../src/registry/api/issuer/sightings.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';
import type { CliResult } from '../../kit/fixtures/run-cli.ts';

/** The relays of these files have no programs, so pretend that they confirm each rule, as real ones do. */
function confirmRules(): void {
  vi.spyOn(Sightings.prototype, 'gather').mockResolvedValue({ services: new Map(), behind: 0, silentMembers: [] });
  vi.spyOn(runRecords, 'stalePrograms').mockReturnValue([]);
}

const cluster = await startCluster();
const client = cluster.client();
/** `team` may change neither roles nor rules for callers. */
const rules = {
  merge: 'admin=*',
  other: 'admin=*',
  team: 'read,register,operate=* --allow read,configure=key:*',
  review: 'read=* --allow read=key:* --allow read=role:*',
  reader: 'read=* --allow read=key:*',
  auditor: 'read=role:*',
  keyless: 'read,register,operate=*',
  registrar: 'register=*',
};
type Who = keyof typeof rules;

function run(line: string, who?: Who, stdin = ''): Promise<CliResult> {
  return cluster.cli(who === undefined ? line : `${line} --token-file ${cluster.scratch.file(who)}`, stdin);
}

for (const [name, allowed] of Object.entries(rules)) {
  cluster.scratch.write(name, (await client.access.createToken({ name })).token);
  await cluster.must(`role set ${name} --allow ${allowed} --for token:${name}`);
}
await client.access.enforce('on');

// In files and commands, @ stands for the number of the case, which keeps their objects apart.
const maybe = <T>(...values: T[]): fc.Arbitrary<T[]> => fc.subarray(values, { maxLength: 1 });
const instance = (id: string): fc.Arbitrary<object[]> =>
  maybe<object>(
    ...[{}, { tags: ['a'] }, { metadata: { [relayKey]: 'loopback', [relayIdentityKey]: 'spiffe://other/a' } }].map(
      (rest) => ({ service: 'db', id, endpoints: ['m=tcp://127.0.0.1:1'], ...rest }),
    ),
  );
const policy = (key: string, ...values: unknown[]): fc.Arbitrary<object[]> =>
  maybe<object>(...values.map((value) => ({ service: 'db', [key]: value })));
const setting = (key: string): fc.Arbitrary<[string, unknown][]> =>
  maybe<[string, unknown]>([key, '1'], [key, 'two'], [key, { $value: '3', $secret: true }]);
const flat = <T>(...parts: fc.Arbitrary<T[]>[]): fc.Arbitrary<T[]> => fc.tuple(...parts).map((each) => each.flat());
const part = (namespace: string): fc.Arbitrary<object> =>
  fc.record({
    namespace: fc.constant(namespace),
    instances: flat(instance('a'), instance('b')),
    settings: flat(setting('k'), setting('l')).map((pairs) => Object.fromEntries(pairs)),
    policies: flat(
      policy('route', { v1: 100 }, { v1: 90, v2: 10 }),
      policy('warmUp', '90s', 'off'),
      policy('secure', { trust: 'ca' }, { trust: 'ca', clientCertificate: 'own' }),
      policy('callers', ...['open', 'report', 'enforce'].map((mode) => ({ mode, allow: ['web'] }))),
    ),
  });
const roles = maybe(...['cert:a', 'cert:*'].map((who) => ({ roles: [{ name: 'r@', allow: ['read=a'], for: [who] }] })));
const files = fc
  .tuple(part('a@'), fc.option(part('b@'), { freq: 2 }), roles)
  .map(([a, b, more]) => [a, ...(b ? [b] : []), ...more].map((each) => JSON.stringify(each)).join('\n---\n'));
const pruning = '--source git --prune --allow-empty';
const applying = fc.record({
  who: fc.constantFrom<Who>('merge', 'merge', 'merge', 'other', 'team'),
  flags: fc.constantFrom(pruning, pruning, pruning, `${pruning} --force`, '--source git', '--source second', ''),
  text: files,
});
const byHand = fc.subarray(
  [
    'config set k 5',
    'config set l 5 --secret',
    'config set empty --file /dev/null --secret',
    'config release k 6 --share 10',
    'config set .schema {"properties":{"odd":{"type":"integer"}}}',
    'config set odd x --no-schema',
    'register db --id b --ttl 1h --endpoint m=tcp://127.0.0.1:1',
    'role set r@ --allow read=b --for token:*',
  ],
  { maxLength: 6 },
);

/** The content of each object of a case, read without the code of `apply`. */
async function stateOf(number: number): Promise<Map<string, string>> {
  const state = new Map<string, string>();
  const add = (kind: string, namespace: string, name: string, content: unknown): void =>
    void state.set(objectText({ kind, namespace, name }), JSON.stringify(content));
  const kinds = { route: 'route', warmUpMs: 'warm-up', tls: 'secure' };
  const { policies } = await client.listPolicies();
  for (const namespace of [`a${number}`, `b${number}`]) {
    const name = { namespace, service: 'db' };
    for (const each of (await client.discover(name)).instances)
      add('instance', namespace, `db/${each.id}`, each.incarnation);
    for (const each of (await client.config.list({ namespace })).entries)
      add('setting', namespace, each.key, each.version);
    for (const each of (await client.access.identities.callers(name)).rules)
      add('callers', namespace, 'db', each.revision);
    for (const each of policies.filter((one) => one.namespace === namespace))
      for (const [field, kind] of Object.entries(kinds)) if (field in each) add(kind, namespace, 'db', each.revision);
  }
  for (const role of (await client.access.roles()).roles) add('role', '', role.name, role);
  return state;
}

type Listed = JsonFields<'rollcall.apply-changes.v1'>['objects'];
const listedBy = ({ stdout }: CliResult): Listed => (JSON.parse(stdout) as { objects: Listed }).objects;
const outcomesOf = (objects: Listed): Record<string, string> =>
  Object.fromEntries(objects.map((each) => [objectText(each), each.outcome]));

it('previews what the real run does, and accepts each dump', async () => {
  confirmRules();
  let number = 0;
  const property = fc.property(files, fc.array(applying, { maxLength: 1 }), byHand, applying, async (...given) => {
    const [first, earlier, lines, last] = given;
    const own = (text: string): string => text.replaceAll('@', String(number));
    const apply = ({ flags, text, who }: typeof last, more = ''): Promise<CliResult> =>
      run(own(`apply -f - -n a@ --output json ${flags} ${more}`), who, own(`settings: { base: x }\n---\n${text}`));
    number++;
    for (const each of [{ who: 'merge', flags: `${pruning} --force`, text: first } as const, ...earlier])
      await apply(each);
    for (const line of lines) await run(own(`${line} -n a@`));

    const before = await stateOf(number);
    const [diff, review] = [await apply(last, '--diff'), await apply({ ...last, who: 'review' }, '--diff')];
    expect(await stateOf(number)).toEqual(before);
    const real = await apply(last);
    const after = await stateOf(number);
    const changed = [...new Set([...before.keys(), ...after.keys()])]
      .filter((name) => before.get(name) !== after.get(name))
      .map((name) => [name, before.has(name) ? (after.has(name) ? 'changed' : 'removed') : 'created']);
    expect(diff.exitCode === 4 || diff.stderr.includes('lacks these permissions')).toBe(real.exitCode === 4);
    if (real.exitCode === 4) expect(last.who).toBe('team');
    // A run that may not read all that it would prune applies the rest, and lists that before it fails.
    if (real.exitCode === 4 && !real.stderr.includes('--prune cannot examine')) expect(changed).toEqual([]);
    else {
      const done = outcomesOf(listedBy(real));
      const claimed = Object.entries(done).filter(([, outcome]) => outcome !== 'blocked' && outcome !== 'kept');
      expect(Object.fromEntries(claimed)).toEqual(Object.fromEntries(changed));
      expect(outcomesOf(listedBy(diff))).toEqual(done);
      const isBlocked = Object.values(done).includes('blocked');
      const staysOwn = /can prune it|since the last apply|mode|xDS|would/;
      const isUnpruned = listedBy(real).some(({ note, outcome }) => outcome === 'kept' && staysOwn.test(note));
      if (real.exitCode !== 4) expect(real.exitCode).toBe(isBlocked || isUnpruned ? 6 : 0);
      if (real.exitCode !== 0 || changed.length > 0)
        expect(diff.exitCode).toBe(real.exitCode === 4 ? 4 : isBlocked ? 6 : 9);
      // A reviewer cannot know who will run it, so it names the identity on which a removal depends.
      const isForAnother = (note: string): boolean => note.startsWith('if token:') && !note.includes(last.who);
      const foreseen = listedBy(review).map((each) => (isForAnother(each.note) ? { ...each, outcome: 'kept' } : each));
      if (last.who !== 'team' && !JSON.stringify(listedBy(real)).includes('can prune it'))
        expect([outcomesOf(foreseen as Listed), review.exitCode]).toEqual([done, diff.exitCode]);
      for (const [name, outcome] of last.who === 'team' ? [] : changed)
        expect(outcomesOf(listedBy(review))[name ?? '']).toBe(outcome);
    }

    for (const flags of [own('-n a@ --reveal'), own('-n b@ --output json'), ...(number % 10 === 0 ? [''] : [])]) {
      const { stdout } = await run(`dump ${flags}`);
      expect(await run('check -', undefined, stdout)).toMatchObject({ exitCode: 0 });
      expect(await run('apply -f - --diff', undefined, stdout)).toMatchObject({ exitCode: 0, stdout: '' });
    }
  });
  await fc.assert(property, { seed: firstSeed, numRuns: cases(40), endOnFailure: true });
});

it('shows a reviewer the removals that only the merge may make', async () => {
  const apply = `apply -f - -n eu ${pruning}`;
  const us = 'namespace: us\nsettings: { a: 1 }';
  await run(apply, 'merge', `settings: { a: 1 }\npolicies: [{ service: db, secure: { trust: ca } }]\n---\n${us}`);
  const review = await run(`${apply} --diff`, 'reader', 'settings: { a: 1 }');
  expect([review.exitCode, review.stdout.match(/^\S.*/gm)]).toEqual([
    9,
    ['- setting us/a: if token:merge applies these files', '- secure eu/db: if token:merge applies these files'],
  ]);
  expect((await run(`${apply} --diff`, 'other', 'settings: { a: 1 }')).exitCode).toBe(9);
});

it('shows a reviewer the changes of an instance whose headers it may not see', async () => {
  const apply = `apply -f - -n keyed ${pruning}`;
  const text = (more: string): string =>
    `instances: [{ service: db, id: a, endpoints: [m=http://127.0.0.1:1], check: { kind: http${more} } }]`;
  await run(apply, 'merge', text(', headers: [{ name: X-Key, value: a }]'));
  expect((await run(`${apply} --diff`, 'reader', text(''))).stdout).toMatch(/^~ instance .*may not see the headers/);
  expect((await run(`${apply} --diff`, 'reader', 'instances: []')).stdout).toMatch(/^- instance/);
  await run(apply, 'merge', 'instances: []');
});

it('shows roles only with read=role:*, which changes none', async () => {
  const text = 'roles: [{ name: new, allow: [], for: [] }]';
  const results = [
    await run('apply -f - --diff', 'reader', text),
    await run('role list', 'reader'),
    await run('apply -f - --diff', 'review', text),
    await run('role list', 'review'),
    await run('apply -f -', 'review', text),
    await run('role delete reader', 'review'),
    await run('role set new --allow admin=role:* --for token:new'),
    await run('role list', 'auditor'),
    await run('cluster status', 'auditor'),
  ];
  expect(results.map(({ exitCode }) => exitCode)).toEqual([4, 4, 9, 0, 4, 4, 2, 0, 4]);
  expect(results[0]?.stderr).toContain('read=role:*');
});

it('previews a guard without the instances whose address another has taken', async () => {
  const apply = `apply -f - -n taken ${pruning}`;
  const relayed = { service: 'db', id: 'a', endpoints: ['m=tcp://127.0.0.1:1'], metadata: { [relayKey]: 'loopback' } };
  const policies = [{ service: 'db', callers: { mode: 'open', allow: ['web'] } }];
  await run(apply, 'merge', JSON.stringify({ instances: [relayed], policies }));
  await run('register db --id b --ttl 1h --endpoint m=tcp://127.0.0.1:1 -n taken');
  for (const flags of ['--diff', '']) {
    const result = await run(`${apply} --output json ${flags}`, 'merge', JSON.stringify({ instances: [relayed] }));
    expect(outcomesOf(listedBy(result))).toEqual({ 'callers taken/db': 'removed' });
  }
});

it('previews a guard without the relay that the same run removes first', async () => {
  confirmRules();
  const apply = `apply -f - -n idle ${pruning} --output json`;
  const relayed = { service: 'db', id: 'a', endpoints: ['m=tcp://127.0.0.1:1'], metadata: { [relayKey]: 'loopback' } };
  await run(
    apply,
    'merge',
    JSON.stringify({ instances: [relayed], policies: [{ service: 'db', route: { v1: 100 } }] }),
  );
  const text = 'policies: [{ service: db, callers: { mode: enforce, allow: [web] } }]';
  for (const flags of ['--diff', ''])
    expect(outcomesOf(listedBy(await run(`${apply} ${flags}`, 'merge', text)))['callers idle/db']).toBe('created');
});

it('previews a guard without the instances that have no port', async () => {
  const endpoints = [{ address: '127.0.0.1', port: 0 }];
  const instance = { namespace: 'portless', service: 'db', id: 'p', consul: '{}', endpoints };
  await client.register({ instance, lifetime: { persistent: true } });
  const text = 'policies: [{ service: db, callers: { mode: report, allow: [web] } }]';
  for (const flags of ['--diff', '']) {
    const result = await run(`apply -f - -n portless --output json ${flags}`, 'merge', text);
    expect(outcomesOf(listedBy(result))).toEqual({ 'callers portless/db': 'created' });
  }
});

it('keeps the client certificate of xDS callers while the same run enforces the rule', async () => {
  const apply = `apply -f - -n both ${pruning} --output json`;
  const text = (mode: string, secure?: object): string =>
    JSON.stringify({ policies: [{ service: 'db', callers: { mode, allow: ['web'] }, secure }] });
  for (const [secure, outcome] of [
    [{ trust: 'ca' }, 'blocked'],
    [undefined, 'kept'],
  ] as const) {
    await run(apply, 'merge', text('report', { trust: 'ca', clientCertificate: 'own' }));
    for (const flags of ['--diff', '']) {
      const result = await run(`${apply} ${flags}`, 'merge', text('enforce', secure));
      expect(outcomesOf(listedBy(result))).toEqual({ 'callers both/db': 'changed', 'secure both/db': outcome });
    }
  }
});

it('does not enforce a rule beside a TLS policy without a client certificate', async () => {
  const text = 'policies: [{ service: db, secure: { trust: ca }, callers: { mode: enforce, allow: [web] } }]';
  for (const flags of ['--diff --force', '--force']) {
    const result = await run(`apply -f - -n fresh --output json ${flags}`, 'merge', text);
    expect(outcomesOf(listedBy(result))).toEqual({ 'callers fresh/db': 'blocked', 'secure fresh/db': 'created' });
  }
});

it.each(['open', 'report', 'enforce'])(
  'keeps xDS callers in plaintext while the mode %s lacks a relay',
  async (mode) => {
    const text = JSON.stringify({
      instances: [{ service: 'db', id: 'a', endpoints: ['m=tcp://127.0.0.1:1'] }],
      policies: [
        { service: 'db', secure: { trust: 'ca', clientCertificate: 'own' }, callers: { mode, allow: ['web'] } },
      ],
    });
    for (const [flags, outcome] of Object.entries({ '--diff': 'blocked', '': 'blocked', '--force': 'created' })) {
      const result = await run(`apply -f - -n ${mode} ${pruning} --output json ${flags}`, 'merge', text);
      expect(outcomesOf(listedBy(result))).toHaveProperty([`secure ${mode}/db`], outcome);
    }
  },
);

it('judges a TLS policy by a rule that its files lack, as `rollcall secure` does', async () => {
  await run('register db --id a --ttl 1h --endpoint m=tcp://127.0.0.1:1 -n apart');
  await run('callers db --mode open -n apart', 'merge');
  for (const flags of ['--diff', '']) {
    const text = 'policies: [{ service: db, secure: { trust: ca } }]';
    const result = await run(`apply -f - -n apart --output json ${flags}`, 'merge', text);
    expect(outcomesOf(listedBy(result))).toEqual({ 'secure apart/db': 'blocked' });
  }
  const { exitCode, stderr } = await run('secure db --trust ca -n apart', 'merge');
  expect([exitCode, stderr]).toEqual([6, expect.stringContaining('which have no relay: a\n')]);
  expect((await run('secure db -n apart', 'merge')).stdout).not.toContain('trust ca');
});

it('warns a reviewer that the merge would lock itself out', async () => {
  const text = (allow: string): string => `roles: [{ name: other, allow: [${allow}], for: [token:other] }]`;
  await run('apply -f - --source admins', 'other', text('admin=*'));
  const { stderr } = await run('apply -f - --source admins --diff', 'review', text('read=*'));
  expect(stderr).toContain('would lock token:other out');
});

it('names the source whose object a run without one overwrites', async () => {
  await run('apply -f - -n owned --source one', 'merge', 'settings: { a: 1 }');
  const { stdout } = await run('apply -f - -n owned', 'merge', 'settings: { a: 2 }');
  expect(stdout).toMatch(/^changed .*the source owned\/one/);
});

it('says in the preview of an import what would limit the real one', async () => {
  await run('config release a 2 --share 10 -n import');
  const { stderr } = await run('config import - -n import --dry-run', 'reader', 'a: 1');
  expect(stderr).toMatch(/releases give some instances other values of a\n.*lacks .* configure=key:import\/a/);
  expect((await run(`config import - --dry-run --reason ${'x'.repeat(257)}`, undefined, 'a: 1')).exitCode).toBe(2);
});

it('says if a release or a rollback may not reach what was meant', async () => {
  const { stderr } = await run('config release typo 2 --share 10 --service wbe -n reach');
  expect(stderr).toMatch(/wbe has no instance.*\n.*there is no key typo/);
  for (const value of [1, 3]) await run(`config set typo ${value} -n reach`);
  expect((await run('config rollback typo --to 1 -n reach')).stderr).toContain('a release gives 10 %');
});

it('prunes what a killed run has written, and what it has not reached', async () => {
  const text = (value: number): string => `settings: { a: ${value} }\npolicies: [{ service: db, warmUp: ${value}m }]`;
  await run('apply -f - -n killed --source git', undefined, text(1));
  const declarations = await parseDeclarations(text(2), '-', { namespace: 'killed' });
  const flags = { source: 'killed/git', prune: false, isDiff: false, force: false, reason: '' };
  const job = { client, declarations, permissions: await Permissions.of(client), ...flags };
  const killed = new AbortController();
  const kill = (): void => {
    vi.spyOn(client.config.sources, 'setApplied').mockRejectedValueOnce(new Error('killed'));
    killed.abort();
  };
  await expect(execute(job, (await planOf(job)).steps, kill, killed.signal)).rejects.toThrow('interrupted');
  const { stderr } = await run(`apply -f - -n killed ${pruning}`, undefined, 'instances: []');
  expect(stderr).toBe('0 created, 0 changed, 2 removed, 0 unchanged\n');
});

const web = (versions: string[], route = ''): string => {
  const instances = versions.map((version, i) => ({
    service: 'web',
    id: version,
    version,
    endpoints: [`m=tcp://127.0.0.1:${i + 1}`],
  }));
  return `instances: ${JSON.stringify(instances)}\npolicies: [${route && `{ service: web, route: { ${route} } }`}]`;
};

it('warns of a route to a version that neither runs nor is declared', async () => {
  const apply = `apply -f - -n typo ${pruning}`;
  expect((await run(apply, 'merge', web(['v1', 'v2'], 'v1: 90, v2: 10'))).stderr).not.toContain('warning');
  for (const line of [`${apply} --diff`, apply]) {
    expect((await run(line, 'merge', web(['v1', 'v2'], 'V2: 0'))).stderr).toContain('the change omits v2');
    expect((await run(line, 'merge', web(['v1', 'v2'], 'V2: 0, v2: 5'))).stderr).toContain(
      'warning: route typo/web: no instance has the version V2; did you mean v2?\n' +
        'shares that have changed: v2 from 10% to 5%, v1 from 90% to 95%\n',
    );
  }
});

it.each([
  ['add', web(['v1']), web(['v1', 'v2'], 'v2: 0'), ['web', 'web/v2']],
  ['prune', web(['v1', 'v2'], 'v2: 0'), web(['v1']), ['web/v2', 'web']],
  ['switch', web(['v1', 'v3'], 'v3: 0'), web(['v2', 'v4'], 'v2: 100'), ['web/v2', 'web/v3', 'web', 'web/v4', 'web/v1']],
])('gives no version calls between the two states: %s', async (namespace, before, after, order) => {
  await run(`apply -f - -n ${namespace} --source git`, undefined, before);
  const declarations = await parseDeclarations(after, '-', { namespace });
  const flags = { source: `${namespace}/git`, prune: true, isDiff: false, force: false, reason: '' };
  const job = { client, declarations, permissions: await Permissions.of(client), ...flags };
  const done: string[] = [];
  await execute(job, (await planOf(job)).steps, ({ name }) => done.push(name), new AbortController().signal);
  expect(done).toEqual(order);
});

it('holds back a version that only a blocked route keeps calls from', async () => {
  await run('apply -f - -n held --source one', 'merge', web(['v1'], 'v1: 50'));
  const { stdout } = await run('apply -f - -n held --source two', 'merge', web(['v1', 'v2'], 'v2: 0'));
  expect(stdout).toMatch(/^blocked +instance held\/web\/v2/);
  expect((await client.discover({ namespace: 'held', service: 'web' })).instances).toHaveLength(1);
});

it('reports no agreement if the source has objects that the caller may not read', async () => {
  const apply = `apply -f - -n unread ${pruning}`;
  await run(apply, 'merge', `${web(['v1'])}\nsettings: { covert: 1 }\nroles: [{ name: covert, allow: [], for: [] }]`);
  for (const [who, line, needed] of [
    ['reader', `${apply} --diff`, 'read=role:*'],
    ['keyless', apply, 'read=key:unread/*, read=role:*'],
  ] as const) {
    const { exitCode, stderr } = await run(line, who, web(['v1']));
    expect([exitCode, stderr]).toEqual([4, expect.stringContaining(`that needs ${needed}`)]);
    expect(stderr).not.toContain('covert');
  }
});

it('only warns of the unreadable objects of a team with the same source name', async () => {
  const apply = `apply -f - -n shared ${pruning}`;
  await run(apply, 'merge', 'settings: { a: 1 }');
  for (const line of [apply, `${apply} --diff`]) {
    const { exitCode, stderr } = await run(line, 'keyless', web(['v1']));
    expect([exitCode, stderr]).toEqual([0, expect.stringMatching(/warning: .* may not read/)]);
  }
});

it('fails again while a relay lacks an unchanged rule', async () => {
  const apply = 'apply -f - -n lost --timeout 1s';
  const text = 'policies: [{ service: db, callers: { mode: enforce, allow: [web] } }]';
  await run(`${apply} --force`, 'merge', text);
  const read = await client.access.identities.callers({ namespace: 'lost', service: 'db' });
  vi.spyOn(IdentityOrders.prototype, 'callers').mockResolvedValue({ ...read, stalePrograms: ['db-1'] });
  for (const more of ['', '\nsettings: { a: 1 }']) {
    const { exitCode, stderr } = await run(apply, 'merge', text + more);
    expect([exitCode, stderr]).toEqual([7, expect.stringMatching(/1 unchanged.*db-1/s)]);
  }
  const { exitCode, stderr } = await run(`${apply} --diff`, 'review', text);
  expect([exitCode, stderr]).toEqual([0, expect.stringMatching(/the real run may fail: .*db-1/)]);
});

it('returns from enforce only once the relays accept plaintext, and warns if one does not', async () => {
  const apply = (mode: string, flags = ''): Promise<CliResult> =>
    run(
      `apply -f - -n back ${flags}`,
      'merge',
      `policies: [{ service: db, callers: { mode: ${mode}, allow: [web] } }]`,
    );
  await apply('enforce');
  const confirmed = { services: new Map(), behind: 0, silentMembers: [] };
  const behind = { ...confirmed, behind: 1 };
  // For the plan, the guard, and the first reading after the change.
  const gather = vi.spyOn(Sightings.prototype, 'gather').mockResolvedValue(confirmed);
  for (let i = 0; i < 3; i++) gather.mockResolvedValueOnce(behind);
  expect(await apply('report')).toMatchObject({
    exitCode: 0,
    stderr: '0 created, 1 changed, 0 removed, 0 unchanged\n',
  });
  expect(gather).toHaveBeenCalledTimes(4);
  gather.mockResolvedValue(behind);
  const { exitCode, stderr } = await apply('open', '--force --timeout 1s');
  expect([exitCode, stderr]).toEqual([0, expect.stringMatching(/warning: callers back.db: .*did not confirm/)]);
});

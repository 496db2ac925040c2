import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { commandReasons, exitCodes } from '../../../src/cli/exit-codes.ts';
import type { JsonDocumentName } from '../../../src/cli/output/json-documents.ts';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { ownReasons } from '../../../src/client/client-error.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { ClusterDouble } from '../../kit/support/cli/cluster-double.ts';
import { folder } from '../../kit/support/cli/reference-pages.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const client = cluster.client();
const cli = (...args: readonly string[]) => cluster.cli(args);
vi.stubEnv('ROLLCALL_OUTPUT', 'json');
cleanUp(() => vi.unstubAllEnvs());

describe('the error reasons in docs/reference/json.md', () => {
  it('list every client and CLI reason once', () => {
    const page = readFileSync(join(folder, 'json.md'), 'utf8');
    const section = /^## Reasons\n(.*?)^<!--/ms.exec(page)?.[1] ?? '';
    const named = [...section.matchAll(/^\| `(\w+)` \|/gm)].map(([, name]) => name);
    expect(named).toEqual([...ownReasons, ...commandReasons]);
  });
});

describe('JSON output', () => {
  // dev.test.ts and watch-command.test.ts in test/e2e/cli validate these two, which need a process.
  // The third is the input of a command, which test/integration/notify validates.
  const seen = new Set<string>(['rollcall.dev.v1', 'rollcall.present.v1', 'rollcall.notification.v1']);

  /** Parses each line as a document, and validates it strictly against its schema. */
  function documents(text: string, name: JsonDocumentName): readonly Readonly<Record<string, unknown>>[] {
    expect(text).toMatch(/\n$/);
    return text
      .trimEnd()
      .split('\n')
      .map((line) => {
        expect(line.startsWith(`{"schema":"${name}"`)).toBe(true);
        seen.add(name);
        return jsonDocuments[name].parse(JSON.parse(line));
      });
  }

  async function printed(name: JsonDocumentName, ...args: readonly string[]) {
    const { exitCode, stdout } = await cli(...args);
    expect([args.join(' '), exitCode]).toEqual([args.join(' '), exitCodes.ok]);
    const [document, ...more] = documents(stdout, name);
    expect(more).toEqual([]);
    return document;
  }

  it('matches the schema for write commands', async () => {
    const web = ['register', 'web', '--id', 'a', '--endpoint', 'main=http://10.0.0.7:80'];
    const all = '--tag t --meta k=v --version-label 1.2.3 --zone z --region r --weight 7'.split(' ');
    await printed('rollcall.register-request.v1', ...web, ...all, '--ttl', '10s', '--dry-run');
    await printed('rollcall.register-request.v1', ...web, '--persistent', '--dry-run');
    expect(await printed('rollcall.register.v1', ...web, ...all, '--ttl', '60s')).toMatchObject({ replaced: false });
    expect(await printed('rollcall.register.v1', ...web, '--persistent')).toMatchObject({ replaced: true, ttlMs: 0 });
    await printed('rollcall.deregister-request.v1', 'deregister', 'web', '--id', 'b', '--dry-run');
    expect(await printed('rollcall.deregister.v1', 'deregister', 'web', '--id', 'b')).toMatchObject({ existed: false });
    const endpoints = 'endpoints: [main=http://10.0.0.8:80]';
    const file = scratch.write(
      'instances.yaml',
      `instances:\n- { service: db, id: a, ${endpoints} }\n- { service: db, id: b, ${endpoints} }\n`,
    );
    await printed('rollcall.apply-request.v1', 'apply', '-f', file, '--dry-run');
    expect(await printed('rollcall.check.v1', 'check', file)).toMatchObject({
      ok: true,
      files: [{ kind: 'instances' }],
    });
    expect(await printed('rollcall.apply.v1', 'apply', '-f', file)).toMatchObject({ registered: 2, unchanged: 0 });
    scratch.write(
      'instances.yaml',
      `instances:\n- { service: db, id: a, ${endpoints} }\n- { service: db, id: b, ${endpoints}, zone: z }\n`,
    );
    expect(await printed('rollcall.apply.v1', 'apply', '-f', file)).toMatchObject({
      registered: 0,
      replaced: 1,
      unchanged: 1,
      instances: [
        { file, id: 'a', outcome: 'unchanged' },
        { file, id: 'b', outcome: 'replaced' },
      ],
    });
  });

  it('matches the schema for a difference and a dump', async () => {
    const file = scratch.write('settings.yaml', 'namespace: json-dump\nsettings: { a: b }');
    expect(await printed('rollcall.apply-request.v1', 'apply', '-f', file, '--dry-run')).toMatchObject({
      others: [{ kind: 'setting', name: 'a' }],
    });
    expect(await printed('rollcall.apply-changes.v1', 'apply', '-f', file)).toMatchObject({
      objects: [{ outcome: 'created', file }],
    });
    expect(await printed('rollcall.dump.v1', 'dump', '--namespace', 'json-dump')).toMatchObject({
      documents: [{ namespace: 'json-dump', settings: { a: 'b' } }],
    });
  });

  it('matches the schema for read commands', async () => {
    await cli('register', 'read', '--id', 'a', '--endpoint', 'main=http://10.0.0.7:80', '--persistent', '--tag', 't');
    expect(await printed('rollcall.services.v1', 'services', '--prefix', 're')).toMatchObject({
      services: [{ service: 'read', instances: 1 }],
    });
    await printed('rollcall.discover.v1', 'discover', 'read');
    await printed('rollcall.discover.v1', 'discover', 'read', '--stale');
    const session = client.openSession();
    await session.register({ service: 'session', id: 'a', endpoints: [{ address: '127.0.0.1', port: 1 }] });
    expect(await printed('rollcall.cluster-status.v1', 'cluster', 'status')).toMatchObject({
      members: [{ sessions: 1, sessionStreams: 1 }],
    });
    await session.close();
    const watch = cluster.startCli('watch read --tag t');
    await until(() => watch.stdout().includes('"snapshot"'), 'the snapshot');
    await cli('register', 'read', '--id', 'b', '--endpoint', 'main=http://10.0.0.7:81', '--persistent', '--tag', 't');
    await cli('register', 'read', '--id', 'b', '--endpoint', 'main=http://10.0.0.7:81', '--persistent');
    await cli('deregister', 'read', '--id', 'a', '--reason', 'to see it');
    await until(() => watch.stdout().includes('to see it'), 'all changes');
    watch.interrupt();
    await watch.exitCode;
    const events = documents(watch.stdout(), 'rollcall.watch.v1').flatMap((batch) => batch['events']);
    expect(events).toMatchObject([
      { kind: 'put', instance: { id: 'a' } },
      { kind: 'put', instance: { id: 'b' } },
      { kind: 'leaves', key: { service: 'read', id: 'b' } },
      { kind: 'delete', key: { id: 'a' }, cause: 'deregistered', reason: 'to see it' },
    ]);
  });

  it('matches the schema for traffic commands', async () => {
    const web = ['register', 'call', '--endpoint', 'main=http://127.0.0.1:1', '--version', '1.0.0'];
    await cli(...web, '--id', 'a', '--persistent', '--health', 'http:/healthz');
    await cli(...web, '--id', 'b', '--ttl', '1h');
    expect(await printed('rollcall.resolve.v1', 'resolve', 'call')).toMatchObject({ registered: 2 });
    const drain = await printed('rollcall.drain.v1', 'drain', 'call', '--id', 'b', '--reason', 'x', '--wait', '30s');
    expect(drain).toMatchObject({ selector: { id: 'b' }, instances: 1, acknowledged: true, behind: [] });
    expect(await printed('rollcall.drain.v1', 'drain', 'call', '--version', '2', '--force')).toMatchObject({
      acknowledged: null,
    });
    expect(await printed('rollcall.explain.v1', 'explain', 'call')).toMatchObject({
      instances: [
        { instance: { id: 'a', check: { kind: 'http', path: '/healthz' } }, lease: null },
        { instance: { id: 'b', callable: false, condition: { drain: { reason: 'x' } } }, lease: { ttlMs: 3_600_000 } },
      ],
      drains: [{}, {}],
    });
    await printed('rollcall.discover.v1', 'discover', 'call');
    expect(await printed('rollcall.drains.v1', 'drains')).toMatchObject({ drains: [{ service: 'call' }, {}] });
    await printed('rollcall.namespaces.v1', 'namespaces');
    await printed('rollcall.services.v1', 'services', '-A');
    await printed('rollcall.undrain.v1', 'drain', 'call', '--id', 'b', '--undo');
    await printed('rollcall.policy-set.v1', 'route', 'call', 'v2=10');
    await printed('rollcall.policy-set.v1', 'secure', 'call', '--trust', 'ca');
    expect(await printed('rollcall.route.v1', 'route', 'call')).toMatchObject({ versions: [{ version: 'v2' }, {}] });
    await printed('rollcall.policies.v1', 'secure', 'call');
    await printed('rollcall.policies.v1', 'route');
    await cluster.must(`register traced --id a --endpoint main=grpc://${cluster.servers} --persistent`);
    await printed('rollcall.trace.v1', 'trace', 'traced');
    await printed('rollcall.map.v1', 'map');
    await cluster.clock.advanceUntil(async () => expect((await client.problems()).computedMs).toBeGreaterThan(0));
    // Its exit code depends on what the other tests have left.
    expect(documents((await cli('problems')).stdout, 'rollcall.problems.v1')).toHaveLength(1);
    await printed('rollcall.silences.v1', 'problems', '--zone', 'z', '--silence', '1h', '--reason', 'known');
    const onHost = ['--endpoint', 'main=http://127.0.0.1:1', '--meta', 'rollcall-host=json', '--persistent'];
    await printed('rollcall.register.v1', 'register', 'hosted', '--id', 'a', ...onHost);
    await printed('rollcall.hosts.v1', 'hosts');
    await printed('rollcall.host-instances.v1', 'hosts', 'json');
    await printed('rollcall.host-drain.v1', 'drain', '--host', 'json', '--force');
    await printed('rollcall.host-undrain.v1', 'drain', '--host', 'json', '--undo');
    await printed('rollcall.zone-drain.v1', 'drain', '--zone', 'json', '--force');
    await printed('rollcall.host-instances.v1', 'hosts', '--zone', 'json');
    await printed('rollcall.zone-undrain.v1', 'drain', '--zone', 'json', '--undo');
    await printed('rollcall.remote-set.v1', 'remote', 'add', 'eu', '--servers', '127.0.0.1:1');
    // It looks the service up in the remote cluster, which does not respond.
    await cluster.clock.advanceDuring(printed('rollcall.policy-set.v1', 'fallback', 'call', 'eu'));
    await printed('rollcall.policies.v1', 'fallback');
    await printed('rollcall.policy-set.v1', 'fail-open', 'call', 'off');
    await printed('rollcall.policy-set.v1', 'fail-open', 'call', '--remove');
    expect(await printed('rollcall.policies.v1', 'fail-open', 'call', '--history')).toMatchObject({
      policies: [{ failOpen: null }, { failOpen: 'off' }],
    });
    expect(await printed('rollcall.explain.v1', 'explain', 'call')).toMatchObject({ fallback: { atLeast: 1 } });
    await printed('rollcall.remotes.v1', 'remote', 'list');
    await printed('rollcall.remote-set.v1', 'remote', 'remove', 'eu');
    await printed('rollcall.discover.v1', 'discover', 'call');
  });

  it('matches the schema for policy and rollout', async () => {
    const endpoint = ['--endpoint', 'main=http://10.0.0.7:80', '--persistent'];
    await cli('register', 'rolled', '--id', 'old', '--version', 'v1', ...endpoint);
    await printed('rollcall.policy-set.v1', 'policy', 'rolled', '--warm-up', '1h');
    await printed('rollcall.policy-set.v1', 'policy', 'rolled', '--zones', 'balanced');
    expect(await printed('rollcall.policies.v1', 'policy', 'rolled')).toMatchObject({
      policies: [{ warmUpMs: 3_600_000 }, { zones: 'balanced' }],
    });
    const rollout = (...args: readonly string[]) => printed('rollcall.rollout.v1', 'rollout', 'rolled', ...args);
    expect(await rollout()).toMatchObject({ outcome: null, policy: null, progress: null });
    expect(await rollout('v2', '--start-only')).toMatchObject({
      outcome: 'started',
      policy: { route: { shares: [{ version: 'v2', percent: 5 }] }, guard: { state: 'watching' } },
    });
    await cli('register', 'rolled', '--id', 'new', '--version', 'v2', ...endpoint);
    expect(await printed('rollcall.discover.v1', 'discover', 'rolled')).toMatchObject({
      instances: [{ id: 'new', warmUpPercent: 10 }, { id: 'old' }],
    });
    expect(await rollout()).toMatchObject({ outcome: null, progress: { verdict: 'undecided' } });
    const { exitCode, stdout } = await cli('rollout', 'rolled', 'v3');
    expect(exitCode).toBe(exitCodes.conflict);
    expect(documents(stdout, 'rollcall.rollout.v1')).toMatchObject([{ outcome: 'blocked' }]);
    await printed('rollcall.policies.v1', 'policy');
    await printed('rollcall.policy-set.v1', 'route', 'rolled', 'v2=0');
    await printed('rollcall.policies.v1', 'policy', 'rolled', '--history');
  });

  it('matches the schema for membership commands', async () => {
    const double = await ClusterDouble.start();
    cleanUp(() => double.stop());
    const print = (name: JsonDocumentName, ...args: readonly string[]) =>
      printed(name, 'cluster', ...args, '--server', double.address);
    expect(await print('rollcall.cluster-members.v1', 'members')).toMatchObject({ removedIds: [] });
    expect(await print('rollcall.cluster-members.v1', 'remove', 'c')).toMatchObject({ removedIds: ['c'] });
    expect(await print('rollcall.cluster-transfer.v1', 'transfer', 'b')).toMatchObject({ leader: 'b' });
    const top = await printed('rollcall.top.v1', 'top', '--interval', '20ms', '--server', double.address);
    expect(top).toMatchObject({ leader: 'a', writesPerSecond: 0, members: [{ appliedPerSecond: 0 }, {}, {}] });
    const status = await cli('status', '--server', double.address);
    expect(documents(status.stdout, 'rollcall.status.v1')).toMatchObject([{ leader: 'a', answering: 1 }]);
    expect(await print('rollcall.cluster-status.v1', 'status')).toMatchObject({
      leader: 'a',
      members: [{ memberId: 'a' }, { memberId: 'b', kind: 'voter' }, { memberId: 'c', kind: 'unknown' }],
    });
  });

  it('matches the schema for certificates', async () => {
    const directory = ['--directory', scratch.file('tls')];
    const certificates = [
      { name: 'a', kind: 'member' },
      { name: 'operator', kind: 'client' },
    ];
    const made = await printed('rollcall.certificates.v1', 'init', '--members', 'a=127.0.0.1', ...directory);
    expect(made).toMatchObject({ certificates });
    expect(await printed('rollcall.certificates.v1', 'certs', 'list', ...directory)).toEqual(made);
    await cli('certs', 'revoke', 'leaked', '--serial', '0A:1F');
    const revocations = [{ name: 'leaked', serial: 'a1f' }];
    expect(await printed('rollcall.revocations.v1', 'certs', 'revoked')).toMatchObject({ revocations });
  });

  it('matches the schema for roots and rules', async () => {
    const directory = ['--directory', scratch.file('issuers')];
    await cli('init', '--members', 'a=127.0.0.1', ...directory);
    const made = await printed('rollcall.issuers.v1', 'certs', 'issuers', ...directory);
    const [{ file = '', id = '' } = {}] = (made?.['roots'] ?? []) as { file?: string; id?: string }[];
    expect(await printed('rollcall.roots.v1', 'roots', 'add', file)).toMatchObject({ roots: [{ id, signs: true }] });
    const callers = ['spiffe://rollcall/ns/default/sa/shop'];
    const set = await printed('rollcall.callers.v1', 'callers', 'pay', '--mode', 'open', '--allow', 'shop');
    expect(set).toMatchObject({ rules: [{ rule: { mode: 'open', callers } }] });
    expect(await printed('rollcall.callers-proposal.v1', 'callers', 'pay', '--propose')).toMatchObject({ callers });
    expect(await printed('rollcall.callers.v1', 'callers', 'pay', '--remove')).toMatchObject({ rules: [] });
  });

  it.each([
    [
      'a request that the member rejects',
      ['register', 'x', '--id', 'a', '--endpoint', 'm=p://h:1', '--ttl', '999ms'],
      exitCodes.usage,
      { reason: 'INVALID_FIELD', code: 'INVALID_ARGUMENT', field: 'ttl_ms' },
    ],
    [
      'a conflict',
      ['deregister', 'db', '--id', 'a', '--incarnation', '999999'],
      exitCodes.conflict,
      { reason: 'SUPERSEDED' },
    ],
    ['what is not there', ['discover', 'nobody'], exitCodes.notFound, { reason: 'UNKNOWN_SERVICE', code: 'NOT_FOUND' }],
    ['an option that is none', ['discover', 'x', '--nope'], exitCodes.usage, { reason: 'USAGE', field: 'nope' }],
    ['an option that is missing', ['deregister', 'x'], exitCodes.usage, { reason: 'USAGE', field: 'id' }],
    ['an argument that is missing', ['discover'], exitCodes.usage, { reason: 'USAGE', field: 'service' }],
    [
      'a value that is none',
      ['discover', 'x', '--timeout', '1'],
      exitCodes.usage,
      { reason: 'USAGE', field: 'timeout' },
    ],
    [
      'a range that is none',
      ['discover', 'x', '--version-range', '^^'],
      exitCodes.usage,
      { reason: 'INVALID_FIELD', field: 'filter.version_range' },
    ],
    ['no command', [], exitCodes.usage, { reason: 'USAGE' }],
    ['a file that is wrong', ['apply', '-f', '-'], exitCodes.usage, { reason: 'INVALID_FIELD', field: 'prot' }],
    ['a command behind -- where none is taken', ['services', '--', 'x'], exitCodes.usage, { reason: 'USAGE' }],
  ] as const)('is on standard error for %s', async (_, args, exitCode, facts) => {
    const result = await cluster.cli(args, 'service: a\nid: a\nendpoints: [m=p://h:1]\nprot: 1\n');
    expect(result.exitCode).toBe(exitCode);
    const [document] = documents(result.stderr, 'rollcall.error.v1');
    expect(document).toMatchObject({ exitCode, ...facts });
    expect([String(document?.['message']).length > 5, String(document?.['hint']).length > 10]).toEqual([true, true]);
  });

  it('reports an unreachable server as an error document', async () => {
    const { exitCode, stderr } = await cli('services', '--server', await deadAddress());
    expect(exitCode).toBe(exitCodes.unavailable);
    expect(documents(stderr, 'rollcall.error.v1')).toMatchObject([{ reason: 'UNREACHABLE', code: 'UNAVAILABLE' }]);
  });

  it('matches the schema for permissions and history', async () => {
    expect((await cli('role', 'set', 'web', '--allow', 'read=web', '--for', 'token:ci')).exitCode).toBe(exitCodes.ok);
    const rules = ['--allow', 'read,configure=key:default/web/*', '--allow', 'configure=lock:prod/x'];
    const { stderr } = await cli('role', 'set', 'settings', ...rules, '--for', 'token:ci');
    expect(stderr).toContain('note: prod/x is in namespace prod; for namespace default write default/prod/x\n');
    expect(stderr).not.toContain('web');
    expect(await printed('rollcall.roles.v1', 'role', 'list')).toMatchObject({
      enforcement: 'off',
      roles: [
        {
          name: 'settings',
          rules: [
            { verbs: ['read', 'configure'], key: 'default/web/*' },
            { verbs: ['configure'], lock: 'prod/x' },
          ],
        },
        { name: 'web', rules: [{ verbs: ['read'], service: 'default/web' }], identities: ['token:ci'] },
      ],
    });
    const created = await printed('rollcall.token.v1', 'token', 'create', 'ci');
    expect(created?.['token']).toMatch(/^rct_[\w-]{43}$/);
    const second = await cli('token', 'create', 'ci');
    expect([second.exitCode, second.stderr]).toEqual([
      exitCodes.conflict,
      expect.stringContaining('see all tokens: `rollcall token list`'),
    ]);
    const tokenFile = scratch.write('ci.token', String(created?.['token']));
    const denied = await cli('whoami', '--can', 'read', 'key:default/*', '--token-file', tokenFile);
    expect(denied.stderr).toContain("--allow read='key:default/*' --for token:ci`");
    const renewed = await printed('rollcall.token.v1', 'token', 'renew', 'ci');
    expect(renewed?.['token']).toMatch(/^rct_[\w-]{43}$/);
    expect((await cli('token', 'renew', 'absent')).stderr).toContain('has no token to renew');
    const listed = await printed('rollcall.tokens.v1', 'token', 'list');
    expect(listed).toMatchObject({ tokens: [{ name: 'ci' }, { name: 'ci' }] });
    const id = jsonDocuments['rollcall.tokens.v1'].parse(listed).tokens[1]?.id ?? '';
    expect((await cli('token', 'revoke', 'ci', '--id', id)).exitCode).toBe(exitCodes.usage);
    expect((await cli('token', 'revoke', '--id', id)).exitCode).toBe(exitCodes.ok);
    expect((await cli('token', 'revoke', '--id', id)).exitCode).toBe(exitCodes.notFound);
    expect(await printed('rollcall.tokens.v1', 'token', 'list')).toMatchObject({ tokens: [{ name: 'ci' }] });
    expect(await printed('rollcall.whoami.v1', 'whoami')).toMatchObject({ identity: 'anonymous', allowed: null });
    expect((await cli('token', 'revoke', 'absent')).exitCode).toBe(exitCodes.notFound);
    expect((await cli('token', 'revoke', 'ci')).exitCode).toBe(exitCodes.ok);
    const revoked = await cli('whoami', '--can', 'read', 'web', '--token-file', tokenFile);
    expect([revoked.exitCode, revoked.stdout]).toEqual([exitCodes.denied, expect.stringContaining('"allowed":false')]);
    expect((await cli('role', 'delete', 'absent')).exitCode).toBe(exitCodes.notFound);
    const endpoint = 'main=http://10.0.0.7:81';
    await printed('rollcall.register.v1', 'register', 'web', '--id', 'h', '--persistent', '--endpoint', endpoint);
    const history = await printed('rollcall.history.v1', 'history', 'web', '--limit', '1');
    expect(history).toMatchObject({ service: 'web', changes: [{ identity: 'anonymous' }] });
    await cli('deregister', 'web', '--id', 'h');
    const undo = await printed('rollcall.undo.v1', 'undo', 'web', '--since', '1h', '--dry-run');
    expect(undo).toHaveProperty('instances.0.key.id', 'h');
  });

  it('matches the schema for configuration', async () => {
    expect(await printed('rollcall.config-set.v1', 'config', 'set', 'a', '1')).toMatchObject({ version: 1 });
    const bytes = scratch.write('bytes', Buffer.from([0, 1]));
    await printed('rollcall.config-set.v1', 'config', 'set', 'a', '--file', bytes);
    const entry = { key: 'a', value: null, base64: 'AAE=', version: 2, identity: 'anonymous' };
    expect(await printed('rollcall.config-get.v1', 'config', 'get', 'a')).toMatchObject({ entry });
    expect(await printed('rollcall.config-list.v1', 'config', 'list')).toMatchObject({ entries: [entry] });
    await printed('rollcall.config-list.v1', 'config', 'list', '-A');
    const before = { version: 1, value: '1' };
    const history = await printed('rollcall.config-history.v1', 'config', 'history', 'a');
    expect(history).toMatchObject({ entries: [entry, before] });
    expect(await printed('rollcall.config-diff.v1', 'config', 'diff', 'a')).toMatchObject({ before, after: entry });
    const file = scratch.write('settings.yaml', 'imported: 1\n');
    const document = await printed('rollcall.config-import.v1', 'config', 'import', file);
    expect(document).toMatchObject({ created: 1, keys: [{ key: 'imported', outcome: 'created', version: 1 }] });
    const released = await printed('rollcall.config-release.v1', 'config', 'release', 'imported', '2', '--share', '9');
    expect(released).toMatchObject({ key: 'imported', share: 9, version: 1 });
    const watch = cluster.startCli('config watch a');
    await until(() => watch.stdout() !== '', 'the keys');
    await printed('rollcall.config-delete.v1', 'config', 'delete', 'a');
    await until(() => watch.stdout().includes('"deleted":true'), 'the deletion');
    watch.interrupt();
    await watch.exitCode;
    const deleted = { key: 'a', deleted: true, version: 3 };
    expect(documents(watch.stdout(), 'rollcall.config-watch.v1')).toMatchObject([
      { changed: [entry] },
      { changed: [deleted] },
    ]);
  });

  it('matches the schema for contexts', async () => {
    vi.stubEnv('XDG_CONFIG_HOME', scratch.file('config'));
    await cli('login', 'test', '--no-token');
    expect(await printed('rollcall.contexts.v1', 'context', 'list')).toMatchObject({ contexts: [{ name: 'test' }] });
    await cli('logout');
  });

  it('matches the schema for locks', async () => {
    const lock = await client.lock('json', { reason: 'a test' });
    const locks = await printed('rollcall.locks.v1', 'locks', 'json');
    expect(locks).toMatchObject({ locks: [{ name: 'json', fence: lock.fence, holder: { reason: 'a test' } }] });
    await printed('rollcall.locks.v1', 'locks', '-A');
    await lock.unlock();
  });

  it('matches the schema for backups', async () => {
    const file = scratch.file('backup');
    expect(await printed('rollcall.snapshot.v1', 'snapshot', 'save', file)).toMatchObject({ file });
    expect(await printed('rollcall.snapshot.v1', 'snapshot', 'inspect', file)).toMatchObject({ file });
    const restore = ['snapshot', 'restore', file, '--into-running'];
    await printed('rollcall.config-delete.v1', 'config', 'delete', 'imported');
    const change = { kind: 'key', namespace: 'default', name: 'imported', outcome: 'added' };
    const restored = await printed('rollcall.snapshot-restore.v1', ...restore, '--keys', 'imported');
    expect(restored).toMatchObject({ dryRun: false, added: 1, changes: [change] });
    const member = '{id: a, peer: "127.0.0.1:1", client: "127.0.0.1:2"}';
    const listen = '{client: "127.0.0.1:2", peer: "127.0.0.1:1", http: "127.0.0.1:3"}';
    const config = scratch.write(
      'restored.yaml',
      `memberId: a\ndataDirectory: ${scratch.file('restored')}\ninitialMembers: [${member}]\nlisten: ${listen}\n`,
    );
    const begun = await printed('rollcall.restored.v1', 'snapshot', 'restore', file, '--config', config);
    expect(begun).toMatchObject({ formerFolder: '' });
  });

  it('matches the schema for import and export', async () => {
    const url = (await startCluster()).webOf();
    const exported = await printed('rollcall.copy.v1', 'export', '--to', `consul=${url}`, '--service', 'read');
    expect(exported).toMatchObject({ written: [{ service: 'read', id: 'read:b@rollcall' }] });
    const file = scratch.write('sync.yaml', `registries: {consul: {kind: consul, url: "${url}"}}`);
    const removed = await printed('rollcall.sync-remove.v1', 'sync', 'remove', 'consul', '--config', file);
    expect(removed).toMatchObject({ imported: [], exported: [{ service: 'read' }] });
    expect(await printed('rollcall.sync-status.v1', 'sync', 'status')).toMatchObject({ syncs: [] });
  });

  it('has a test for every schema', () => {
    expect([...seen].sort()).toEqual(Object.keys(jsonDocuments).sort());
  });
});

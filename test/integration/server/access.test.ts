// Access control on a real member: no method and no credential grants more than the rules allow.
import { renameSync, writeFileSync } from 'node:fs';
import { Client, credentials } from '@grpc/grpc-js';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { beforeAll, describe, expect, it } from 'vitest';
import { allMethods } from '../../../src/registry/api/methods/all.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import type { RegistrationOptions } from '../../../src/client/types.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { outcome } from '../../kit/support/api/outcome.ts';
import { consulApi } from './consul-api.ts';

const day = 86_400_000;
const issuer = 'https://kubernetes.test';
const { privateKey, publicKey } = await generateKeyPair('ES256');
const cluster = await startCluster();
const { clock, scratch } = cluster;
/** The text of each token, by its name. */
const tokens = new Map<string, string>();

function clientOf(name: string): RollcallClient {
  return cluster.client({ token: tokens.get(name) ?? '', failFast: true });
}

/** The token that the issuer gives a service account. */
function signed(audience: string): Promise<string> {
  return new SignJWT({})
    .setProtectedHeader({ alg: 'ES256', kid: 'k' })
    .setIssuer(issuer)
    .setSubject('system:serviceaccount:shop:web')
    .setAudience(audience)
    .setExpirationTime('1d')
    .sign(privateKey);
}

function registration(service: string, id = 'a', namespace = 'default'): RegistrationOptions {
  const endpoints = [{ name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 80 }];
  return { instance: { namespace, service, id, endpoints }, lifetime: { persistent: true } };
}

const reasonOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'OK',
    (error: { readonly reason: string }) => error.reason,
  );

// Create the first tokens while anonymous callers are administrators.
const { access: bootstrap } = cluster.client();
for (const name of ['root', 'web', 'reader', 'none', 'other', 'keys', 'revoked']) {
  tokens.set(name, (await bootstrap.createToken({ name, ttlMs: day })).token);
}
tokens.set('expired', (await bootstrap.createToken({ name: 'expired', ttlMs: 1 })).token);
await bootstrap.revokeToken('revoked');
await cluster.kill('a', 'SIGTERM');
scratch.write('keys.json', JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: 'k', alg: 'ES256' }] }));
const trusted = `{ issuer: "${issuer}", audience: rollcall, algorithms: [ES256], keys: keys.json }`;
cluster.reconfigure('a', `auth: { administrators: [token:root], jwt: [${trusted}] }`);
cluster.reconfigure('a', `audit: { file: ${scratch.file('audit.jsonl')} }`);
cluster.start('a');
await cluster.ready();
const admin = clientOf('root');

beforeAll(async () => {
  const rule = (service: string, ...verbs: ('read' | 'register')[]) => ({ service, verbs });
  await admin.access.putRole({ name: 'web', rules: [rule('web', 'read', 'register')], identities: ['token:web'] });
  await admin.access.putRole({ name: 'reader', rules: [rule('*', 'read')], identities: ['token:reader'] });
  const identities = ['token:other'];
  await admin.access.putRole({ name: 'other', rules: [rule('other/*', 'read', 'register')], identities });
  const keyRules = [
    { key: 'default/web*', verbs: ['read', 'configure'] },
    { lock: 'default/web', verbs: ['configure'] },
  ] as const;
  await admin.access.putRole({ name: 'keys', rules: keyRules, identities: ['token:keys'] });
  for (const [service, namespace] of [['web'], ['db'], ['web', 'other']] as const) {
    await admin.register(registration(service, 'a', namespace ?? 'default'));
  }
  await admin.access.enforce('on');
  // A member denies no request until it has caught up with the rules.
  await admin.listServices();
});

describe('each method', () => {
  const methods = allMethods.map(({ name }) => name);
  const anybody = 'WhoAmI GetLoginProvider StartLogin FinishLogin RenewLogin EndLogin';
  const open = new Set(anybody.split(' '));
  const reads =
    `${anybody} RevokeLease KeepAlive RenewLease GetLease Discover ListServices ListNamespaces ListChanges Watch
    Resolve Follow Explain ListPolicies ListRemotes ListWatchers ReportCalls GetMap GetCallStats ListHosts
    SearchInstances ListDrains Status ListMembers ListProblems GetRollout GetTrust GetCallers ListApplied`.split(/\s+/);
  /** The methods that each caller may call. Not derived from the entries, so that a wrong permission fails here. */
  const allowed: Readonly<Record<string, ReadonlySet<string>>> = {
    nobody: open,
    unknown: open,
    expired: open,
    revoked: open,
    none: new Set([...open, 'RevokeLease', 'KeepAlive', 'RenewLease', 'GetLease']),
    other: new Set(
      `${anybody} GrantLease RevokeLease KeepAlive RenewLease GetLease Session RestoreInstances
       ListServices ListNamespaces ListHosts SearchInstances ListDrains
       ListRemotes ReportCalls Status ListMembers GetTrust ListApplied`.split(/\s+/),
    ),
    keys: new Set([
      ...open,
      'RevokeLease',
      'KeepAlive',
      'RenewLease',
      'GetLease',
      'GrantLease',
      'Lock',
      'Unlock',
      'ListApplied',
      'ListKeyNamespaces',
      ...methods.filter((method) => method.startsWith('Config')),
    ]),
    web: new Set([
      ...reads,
      'SetApplied',
      ...'Register BatchRegister Update SetStatus Deregister GrantLease Session ReportHealth RestoreInstances'.split(
        ' ',
      ),
    ]),
    reader: new Set(reads),
    root: new Set(methods),
  };

  it.each(Object.keys(allowed))('allows %s only the permitted methods', async (name) => {
    const grpc = new Client(cluster.servers, credentials.createInsecure(), { 'grpc.enable_retries': 0 });
    const token = name === 'nobody' ? undefined : (tokens.get(name) ?? `rct_${'x'.repeat(43)}`);
    const refused: string[] = [];
    for (const method of allMethods) {
      const ended = await outcome(grpc, method, token);
      if (ended === 'UNAUTHENTICATED' || ended === 'PERMISSION_DENIED') refused.push(`${method.name} ${ended}`);
    }
    grpc.close();
    const isKnown = ['none', 'other', 'web', 'keys', 'reader', 'root'].includes(name);
    const how = isKnown ? 'PERMISSION_DENIED' : 'UNAUTHENTICATED';
    expect(refused).toEqual(
      methods.filter((method) => allowed[name]?.has(method) !== true).map((each) => `${each} ${how}`),
    );
  });
});

describe('a caller with permissions on some services', () => {
  it('sees only these in lists', async () => {
    const web = clientOf('web');
    expect((await web.listServices()).services.map(({ service }) => service)).toEqual(['web']);
    const other = clientOf('other');
    expect((await other.listNamespaces()).namespaces.map(({ namespace }) => namespace)).toEqual(['other']);
    expect((await other.listServices({ namespace: 'default' })).services).toEqual([]);
  });

  it('sees only these in hosts, search results and drains', async () => {
    const other = clientOf('other');
    const selector = { id: 'absent' };
    for (const namespace of ['default', 'other']) await admin.drain('web', { namespace, selector, force: true });
    const own = [{ namespace: 'other', service: 'web' }];
    expect((await other.listDrains()).drains).toMatchObject(own);
    expect(await other.searchInstances({ text: 'a' })).toMatchObject({ services: own, instances: own });
    expect((await other.listHosts()).hosts).toMatchObject([{ registered: 1 }]);
    for (const namespace of ['default', 'other']) await admin.undrain('web', { namespace, selector });
  });

  it('cannot write or watch beyond them, even in a batch or a session', async () => {
    const web = clientOf('web');
    const { instance: own } = registration('web', 'b');
    const { instance: foreign } = registration('db', 'b');
    const lifetime = { persistent: true } as const;
    expect(await reasonOf(web.register({ instance: foreign, lifetime }))).toBe('PERMISSION_DENIED');
    const both = web.batchRegister({ instances: [own, foreign], lifetime } as never);
    expect(await reasonOf(both)).toBe('PERMISSION_DENIED');
    expect(await reasonOf(web.watch({ once: true }).next())).toBe('PERMISSION_DENIED');
    expect(await reasonOf(web.watch({ servicePrefix: 'web', once: true }).next())).toBe('PERMISSION_DENIED');
    expect(await reasonOf(web.watch({ service: 'web', once: true }).next())).toBe('OK');
    expect((await admin.discover({ service: 'web' })).instances.map(({ id }) => id)).toEqual(['a']);
  });

  it('cannot use the leases of others', async () => {
    const { leaseId } = await admin.grantLease({ ttlMs: 60_000 });
    const web = clientOf('web');
    expect(await reasonOf(web.revokeLease({ leaseId }))).toBe('PERMISSION_DENIED');
    const { instance: own } = registration('web', 'c');
    expect(await reasonOf(web.register({ instance: own, lifetime: { leaseId } }))).toBe('PERMISSION_DENIED');
    const mine = await web.grantLease({ ttlMs: 60_000 });
    expect(await reasonOf(web.revokeLease({ leaseId: mine.leaseId }))).toBe('OK');
    expect(await reasonOf(admin.revokeLease({ leaseId }))).toBe('OK');
  });
});

it('a token of a trusted issuer identifies its service account, unless it is for another audience', async () => {
  const identity = `jwt:${issuer}:system:serviceaccount:shop:web`;
  const rules = [
    { verbs: ['read'], service: 'web' },
    { verbs: ['read'], key: 'default/web*' },
  ] as const;
  await admin.access.putRole({ name: 'account', rules, identities: [identity] });
  const account = cluster.client({ token: await signed('rollcall') });
  expect(await account.access.whoAmI()).toMatchObject({ identity, problem: '' });
  expect((await account.discover({ service: 'web' })).known).toBe(true);
  expect((await account.watch({ service: 'web' }).next()).value?.kind).toBe('snapshot');
  expect(await reasonOf(account.config.watch({ prefix: 'web' }).next())).toBe('OK');
  expect(await reasonOf(account.discover({ service: 'db' }))).toBe('PERMISSION_DENIED');
  const other = cluster.client({ token: await signed('vault') });
  expect(await reasonOf(other.discover({ service: 'web' }))).toBe('UNAUTHENTICATED');
});

it('metrics of services show each caller what it may read', async () => {
  const scrape = async (token?: string): Promise<string> => {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    const response = await fetch(`${cluster.webOf()}/metrics/services`, { headers });
    const text = await response.text();
    if (!response.ok) return `${response.status} ${text}`;
    const lines = text.matchAll(/^rollcall_service_callable_instances\{namespace="(.+)",service="(.+)"\} 1$/gm);
    return [...lines].map(([, namespace, service]) => `${namespace}/${service}`).join(' ');
  };
  expect(await scrape(tokens.get('reader'))).toBe('default/db default/web other/web');
  expect(await scrape(tokens.get('other'))).toBe('other/web');
  expect(await scrape(await signed('rollcall'))).toBe('default/web');
  expect(await scrape(tokens.get('none'))).toBe('403 token:none has no right to read any service\n');
  expect(await scrape(tokens.get('revoked'))).toMatch(/^401 the token is not valid: it was revoked/);
  expect(await scrape(await signed('vault'))).toMatch(/^401 the token is not for the audience/);
  expect(await scrape()).toMatch(/^401 a credential is required to read/);
});

it('only permitted callers can read, compare and write keys', async () => {
  const { access, config } = clientOf('keys');
  const may = async (records: { readonly [kind in 'service' | 'key' | 'lock']?: string }) =>
    (await access.whoAmI({ can: { verb: 'configure', ...records } })).allowed;
  const asked = [{ key: 'default/web/a' }, { key: 'default/db' }, { lock: 'default/web' }, { service: 'default/web' }];
  expect(await Promise.all(asked.map(may))).toEqual([true, false, true, false]);
  await config.put('web/a', '1');
  await admin.config.put('db', 'secret');
  const { entries } = await config.list({ prefix: 'web' });
  expect(entries).toHaveLength(2);
  expect((await config.list()).entries).toEqual(entries);
  expect(await reasonOf(config.put('db', '1'))).toBe('PERMISSION_DENIED');
  expect(await reasonOf(config.get('web/a', { namespace: 'other' }))).toBe('PERMISSION_DENIED');
  const both = config.txn({ compare: { db: 0 }, then: [{ put: 'web/a', value: '2' }] });
  expect(await reasonOf(both)).toBe('PERMISSION_DENIED');
  expect(await reasonOf(config.watch({ prefix: 'we' }).next())).toBe('PERMISSION_DENIED');
  const { roles } = await admin.access.roles();
  expect(roles.find(({ name }) => name === 'keys')?.rules[0]).toMatchObject({ key: 'default/web*' });
});

it('a session keeps its instances while its token expires or is revoked, if the file has the next one', async () => {
  const name = 'renewed';
  const tokenFile = scratch.file('renewed.token');
  const give = ({ token }: { readonly token: string }): void => {
    writeFileSync(`${tokenFile}.new`, token);
    renameSync(`${tokenFile}.new`, tokenFile);
  };
  const rules = [{ service: name, verbs: ['read', 'register'] as const }];
  await admin.access.putRole({ name, rules, identities: [`token:${name}`] });
  const first = await admin.access.createToken({ name, ttlMs: 60_000 });
  give(first);
  const client = cluster.client({ tokenFile });
  const broken: string[] = [];
  const lost: string[] = [];
  const session = client.openSession({
    onTrouble: ({ message }) => broken.push(message),
    onLost: ({ key }) => lost.push(key.id),
    onRestored: () => lost.push('all'),
  });
  const endpoints = [{ name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 80 }];
  const register = (id: string) => session.register({ service: name, id, endpoints });
  await register('a');
  give(await admin.access.createToken({ name, ttlMs: day, renew: true }));
  await clock.advanceUntil(() => expect(broken).toHaveLength(1));
  expect(clock.wallMs()).toBeGreaterThanOrEqual(first.expiresMs);
  await register('b');
  give(await admin.access.createToken({ name, ttlMs: day, renew: true }));
  // The first one has expired, and was removed.
  const [second, third] = (await admin.access.tokens()).filter((token) => token.name === name);
  expect(third).toBeDefined();
  expect(await admin.access.revokeToken({ id: second?.id ?? '' })).toBe(true);
  await until(() => broken.length === 2, 'the end of the second stream');
  await register('c');
  const { changes } = await admin.history({ service: name });
  expect(changes.map(({ key, kind }) => `${key.id} ${kind}`)).toEqual(['c registered', 'b registered', 'a registered']);
  expect(broken).toEqual([expect.stringContaining('has expired'), expect.stringContaining('was revoked')]);
  expect(lost).toEqual([]);
});

describe('a change of permissions', () => {
  it('ends a watch of keys whose permission was revoked', async () => {
    const rules = [{ key: 'default/late*', verbs: ['read'] as const }];
    await admin.access.putRole({ name: 'late', rules, identities: ['token:none'] });
    const none = clientOf('none');
    const watch = none.config.watch({ prefix: 'late' });
    await watch.next();
    await admin.access.deleteRole('late');
    expect(await reasonOf(watch.next())).toBe('PERMISSION_DENIED');
  });

  it('ends the open streams of a revoked token', async () => {
    tokens.set('brief', (await admin.access.createToken({ name: 'brief', ttlMs: day })).token);
    const rules = [{ service: 'web', verbs: ['read'] as const }];
    await admin.access.putRole({ name: 'brief', rules, identities: ['token:brief'] });
    const brief = clientOf('brief');
    const watch = brief.watch({ service: 'web' });
    expect((await watch.next()).value?.kind).toBe('snapshot');
    await admin.access.revokeToken('brief');
    expect(await reasonOf(watch.next())).toBe('UNAUTHENTICATED');
  });

  it('ends the streams of a token that expires', async () => {
    const rules = [{ service: 'web', verbs: ['read'] as const }];
    await admin.access.putRole({ name: 'short', rules, identities: ['token:short'] });
    const { token } = await admin.access.createToken({ name: 'short', ttlMs: 60_000 });
    const short = cluster.client({ token });
    const watch = short.watch({ service: 'web' });
    expect((await watch.next()).value?.kind).toBe('snapshot');
    const ended = reasonOf(watch.next());
    await clock.advance(60_000);
    expect(await ended).toBe('UNAUTHENTICATED');
  });

  it('ends a watch whose permission was revoked, and leaves others alone', async () => {
    const rule = { service: 'web', verbs: ['read'] as const };
    await admin.access.putRole({ name: 'brief', rules: [rule], identities: ['token:none'] });
    const none = clientOf('none');
    const reader = clientOf('reader');
    const interrupted: string[] = [];
    const lost = none.watch({ service: 'web' });
    const kept = reader.watch({ service: 'web', onInterrupted: (error) => interrupted.push(error.message) });
    await Promise.all([lost.next(), kept.next()]);
    await admin.access.deleteRole('brief');
    expect(await reasonOf(lost.next())).toBe('PERMISSION_DENIED');
    await admin.setStatus({ service: 'web', id: 'a', status: 'draining' });
    expect((await kept.next()).value?.kind).toBe('delta');
    expect(interrupted).toEqual([]);
  });
});

it('sessions and transactions of Consul are checked key by key, and a session belongs to its opener', async () => {
  const call = async (name: string, method: string, path: string, body?: unknown) => {
    const reply = await consulApi(cluster, tokens.get(name)).call(method, path, body);
    return [reply.status, reply.text] as const;
  };
  const statusOf = async (...args: Parameters<typeof call>): Promise<number> => (await call(...args))[0];
  const own = { Verb: 'set', Key: 'web/own' };
  const foreign = { Verb: 'set', Key: 'db/a' };
  const [, opened] = await call('keys', 'PUT', 'session/create', { LockDelay: '0s' });
  const { ID: id } = JSON.parse(opened) as { ID: string };
  expect(await call('keys', 'PUT', `kv/web/leader?acquire=${id}`)).toEqual([200, 'true']);
  const refused: readonly (readonly [...Parameters<typeof call>])[] = [
    ['reader', 'PUT', 'session/create'],
    ['reader', 'GET', 'session/list'],
    ['reader', 'GET', `session/info/${id}`],
    ['reader', 'GET', 'session/node/a'],
    ['keys', 'GET', 'kv/db/a'],
    ['keys', 'GET', 'kv/db/a?raw'],
    ['keys', 'PUT', 'kv/db/a'],
    ['keys', 'PUT', 'kv/db/a?cas=0'],
    ['keys', 'PUT', `kv/db/leader?release=${id}`],
    ['keys', 'DELETE', 'kv/db/a'],
    ['keys', 'DELETE', 'kv/?recurse'],
    ['keys', 'PUT', `kv/db/leader?acquire=${id}`],
    ['keys', 'PUT', 'txn', [{ KV: own }, { KV: foreign }]],
    ['keys', 'PUT', 'txn', [{ KV: own }, { KV: { ...foreign, Verb: 'check-not-exists' } }]],
    ['keys', 'PUT', 'txn', [{ KV: { ...foreign, Verb: 'get-or-empty' } }]],
    ['keys', 'PUT', 'txn', [{ KV: { Verb: 'get-tree', Key: '' } }]],
    ['keys', 'PUT', 'txn', [{ KV: { Verb: 'delete-tree', Key: 'we' } }]],
    ['other', 'PUT', `session/renew/${id}`],
    ['other', 'PUT', `session/destroy/${id}`],
  ];
  for (const each of refused) expect([each, await statusOf(...each)]).toEqual([each, 403]);
  expect(await statusOf('keys', 'GET', 'kv/web/own')).toBe(404);
  const undone = { Verb: 'delete-tree', Key: 'web/own' };
  expect(await statusOf('keys', 'PUT', 'txn', [{ KV: own }, { KV: undone }])).toBe(200);
  expect(await statusOf('keys', 'DELETE', 'kv/web/own/?recurse')).toBe(200);
  expect(await statusOf('keys', 'PUT', `session/renew/${id}`)).toBe(200);
  expect(await call('root', 'PUT', `session/destroy/${id}`)).toEqual([200, 'true']);
  expect(await call('keys', 'GET', 'session/list')).toEqual([200, '[]']);
});

it('the history and the audit log record who changed what, but no token', async () => {
  const web = clientOf('web');
  await web.register(registration('web', 'audited'));
  await web.deregister({ service: 'web', id: 'audited', reason: 'no longer needed' });
  const { changes } = await admin.history({ service: 'web', id: 'audited' });
  expect(changes.map(({ identity, kind, reason }) => [kind, identity, reason])).toEqual([
    ['removed', 'token:web', 'no longer needed'],
    ['registered', 'token:web', ''],
  ]);
  await until(() => scratch.read('audit.jsonl').includes('no longer needed'));
  const lines = scratch.read('audit.jsonl');
  expect(lines).toContain('"actor":"token:web"');
  expect(lines).toContain('PERMISSION_DENIED');
  const metrics = await (await fetch(`${cluster.httpOf()}/metrics`)).text();
  const told: readonly string[] = [
    lines,
    cluster.logOf('a'),
    metrics,
    JSON.stringify(await admin.status()),
    JSON.stringify(await admin.access.tokens()),
  ];
  for (const text of tokens.values()) expect(told.some((each) => each.includes(text))).toBe(false);
});

// The company login against a provider that has the habits of real ones. test/release/login uses a real one.
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { generateKeyPair, SignJWT } from 'jose';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { needsUserInfo } from '../../../src/server/login/login-claims.ts';
import { oidcSchema } from '../../../src/server/login/login-config.ts';
import { OidcLogin } from '../../../src/server/login/oidc-login.ts';
import { OidcProvider } from '../../../src/server/login/oidc-provider.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { listen } from '../../kit/fixtures/servers.ts';

const { privateKey } = await generateKeyPair('RS256');
const alice = { email: 'alice@example.com', email_verified: true, groups: ['ops'] };
const unnamed = (): boolean => false;

async function started(config: object = {}) {
  const provider = {
    idToken: alice as object | undefined,
    userInfo: {} as object | number,
    metadata: {},
    hasRefreshToken: true,
    secretIn: 'body',
    status: 200,
    nonce: '',
    grants: 0,
    lastRefreshToken: '',
  };
  const tokens = async (isRenewal: boolean): Promise<object> => {
    const claims = { iss: issuer, aud: 'rollcall', sub: '42', ...(!isRenewal && { nonce: provider.nonce }) };
    const signing = new SignJWT({ ...claims, ...provider.idToken }).setProtectedHeader({ alg: 'RS256' });
    return {
      access_token: 'access',
      token_type: 'Bearer',
      refresh_token: provider.hasRefreshToken ? `refresh-${++provider.grants}` : undefined,
      id_token: provider.idToken && (await signing.setIssuedAt().setExpirationTime('1h').sign(privateKey)),
    };
  };
  const respond = async (path: string, body: URLSearchParams, hasBasic: boolean): Promise<[number, object]> => {
    const { metadata, secretIn, status, userInfo } = provider;
    if (status !== 200) return [status, {}];
    if (path === '/me') return typeof userInfo === 'number' ? [userInfo, {}] : [200, { sub: '42', ...userInfo }];
    const endpoints = { authorization_endpoint: `${issuer}/auth`, token_endpoint: `${issuer}/token` };
    if (path !== '/token') return [200, { issuer, ...endpoints, userinfo_endpoint: `${issuer}/me`, ...metadata }];
    provider.lastRefreshToken = body.get('refresh_token') ?? '';
    const isKnown = secretIn === 'body' ? body.get('client_secret') === 'secret' : secretIn === 'header' && hasBasic;
    return isKnown ? [200, await tokens(body.has('refresh_token'))] : [401, { error: 'invalid_client' }];
  };
  const server = createServer((request, response) => {
    void text(request)
      .then((body) => respond(request.url ?? '', new URLSearchParams(body), 'authorization' in request.headers))
      .then(([status, json]) =>
        response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(json)),
      );
  });
  const issuer: string = `http://127.0.0.1:${await listen(server)}`;
  const scratch = new Scratch();
  writeFileSync(scratch.file('key'), `${'k'.repeat(32)}\n`);
  writeFileSync(scratch.file('secret'), '\ufeffsecret\r\n');
  const files = { keyFile: scratch.file('key'), clientSecretFile: scratch.file('secret') };
  const clock = new SystemClock();
  const onFailed = vi.fn<(problem: string) => void>();
  const open = (more: object = {}) =>
    OidcLogin.open({
      config: oidcSchema.parse({ issuer, clientId: 'rollcall', ...files, ...config, ...more }),
      clock,
      onFailed,
    });
  const login = await open();
  const logIn = async (isNamed: (group: string) => boolean = unnamed, query: string = 'code=1') => {
    const { pending, url } = await login.start('http://localhost:7409/callback');
    const { searchParams } = new URL(url);
    provider.nonce = searchParams.get('nonce') ?? '';
    // Another member finishes it.
    return (await open()).finish(pending, `${query}&state=${searchParams.get('state')}`, isNamed, '::1');
  };
  const pass = (ms: number) => vi.spyOn(clock, 'wallMs').mockReturnValue(Date.now() + ms);
  return { clock, provider, login, logIn, open, pass, onFailed, scratch };
}

it('gives a token that every member with the key accepts until it expires', async () => {
  const { logIn, login, open, pass, scratch } = await started();
  const { renewal, token, ...rest } = await logIn();
  expect(rest).toMatchObject({ identity: 'user:alice@example.com', validMs: 900_000, warnings: [] });
  expect(await login.verify(token)).toMatchObject({ actor: 'user:alice@example.com', groups: ['group:ops'] });
  await expect(login.verify(`rcl_${renewal}`)).rejects.toThrow('is not valid here');
  await expect((await open({ clientId: 'other' })).verify(token)).rejects.toThrow('is not valid here');
  writeFileSync(scratch.file('key'), 'short');
  await expect(open()).rejects.toThrow(/auth.oidc.keyFile: .* at least 32 characters/);
  pass(901_000);
  await expect(login.verify(token)).rejects.toThrow('the login has expired');
  pass(12 * 3_600_000 + 1_000);
  await expect(login.renew(renewal, unnamed)).rejects.toThrow('the login has expired');
});

it('requests only the scopes that the provider lists', async () => {
  const { login, provider } = await started({ parameters: { prompt: 'consent' } });
  provider.metadata = { scopes_supported: ['openid', 'email', 'phone', 'offline_access'] };
  const query = Object.fromEntries(new URL((await login.start('https://a.test/ui/')).url).searchParams);
  expect(query).toMatchObject({
    scope: 'openid email offline_access',
    prompt: 'consent',
    code_challenge_method: 'S256',
  });
});

it.each([
  [{}, {}, { ...alice, groups: 'ops' }, 'user:alice@example.com', ['group:ops'], []],
  [{}, { ...alice, email_verified: 'false' }, {}, 'user:sub:42', ['group:ops'], ['has not verified']],
  [{}, { email: alice.email, groups: [] }, {}, 'user:sub:42', [], ['has not verified']],
  [{ nameClaim: 'email' }, { email: alice.email, groups: [] }, {}, 'user:alice@example.com', [], []],
  [{}, { email: 'sub:7', groups: [] }, 401, 'user:sub:42', [], ['sent no email']],
  [{ nameClaim: 'oid', groupsClaim: 'a.roles' }, { oid: 7, a: { roles: { x: 1 } } }, {}, 'user:7', ['group:x'], []],
  [
    { groupsClaim: 'https://a.test/g' },
    { ...alice, 'https://a.test/g': ['É, b', 'a\n'] },
    {},
    'user:alice@example.com',
    ['group:É, b'],
    [],
  ],
  [
    {},
    { email: alice.email, email_verified: true, _claim_names: { groups: 's' } },
    {},
    'user:alice@example.com',
    [],
    ['you are in more'],
  ],
])('reads name and groups with %j from %j and %j', async (config, idToken, userInfo, identity, groups, warnings) => {
  const { logIn, provider } = await started(config);
  Object.assign(provider, { idToken, userInfo });
  const expected = warnings.map((each) => expect.stringContaining(each) as unknown);
  expect(await logIn()).toMatchObject({ identity, groups, warnings: expected });
});

it('requires claims at each login and renewal, from the ID token or the user info', async () => {
  const { logIn, login, provider } = await started({ requiredClaims: { hd: ['example.org', 'example.com'] } });
  const rejection = (cause: string) => ({
    reason: 'UNAUTHENTICATED',
    message: expect.stringContaining(cause) as string,
  });
  await expect(logIn()).rejects.toMatchObject(rejection('has no claim "hd"'));
  provider.userInfo = { hd: 'example.com' };
  const { renewal } = await logIn();
  provider.idToken = { ...alice, hd: 'example.com.test' };
  await expect(logIn()).rejects.toMatchObject(rejection('has another "hd"'));
  await expect(login.renew(renewal, unnamed)).rejects.toMatchObject(rejection('has another "hd"'));
  provider.idToken = { ...alice, hd: ['other.test', 'example.org'] };
  expect((await login.renew(renewal, unnamed)).login.identity).toBe('user:alice@example.com');
});

it.each([
  ['https://graph.microsoft.com/oidc/userinfo', {}, false],
  ['https://openidconnect.googleapis.com/v1/userinfo', { email: 'a@b' }, false],
  ['https://openidconnect.googleapis.com/v1/userinfo', {}, true],
  ['https://a.test/me', { email: 'a@b' }, true],
  ['https://a.test/me', alice, false],
  ['https://a.test/me', undefined, true],
])('needs the user info of %s for the ID token %j: %s', (endpoint, idToken, isNeeded) => {
  expect(needsUserInfo(endpoint, idToken, ['email', 'groups'])).toBe(isNeeded);
});

it('keeps the groups that roles name, in a token that passes a proxy', async () => {
  const { logIn, provider } = await started();
  provider.idToken = {
    email: `${'a'.repeat(240)}@b.test`,
    email_verified: true,
    groups: Array.from({ length: 2_000 }, (_, i) => `team-${i}`),
  };
  const { groups, token, warnings } = await logIn((group) => group === 'group:team-1999');
  expect(groups).toContain('group:team-1999');
  expect(token.length).toBeLessThan(4 * 1_024);
  expect(warnings).toEqual([expect.stringContaining('of your 2000 groups')]);
});

it.each([
  [{ idToken: { ...alice, aud: 'grafana' } }, 'LOGIN_UNAVAILABLE', '"aud"'],
  [{ idToken: { ...alice, nonce: 'other' } }, 'LOGIN_UNAVAILABLE', '"nonce"'],
  [{ idToken: {}, userInfo: 503 }, 'LOGIN_UNAVAILABLE', '/me: it responds with status 503'],
  [{ idToken: {}, userInfo: { ...alice, sub: '43' } }, 'LOGIN_UNAVAILABLE', '"sub"'],
  [{ secretIn: 'nowhere' }, 'LOGIN_UNAVAILABLE', 'clientSecretFile'],
  [{ metadata: { issuer: 'https://a.test/o/' } }, 'LOGIN_UNAVAILABLE', 'calls itself "https://a.test/o/"'],
  [{ idToken: { ...alice, email: 'a\u001b@b' } }, 'UNAUTHENTICATED', 'control character'],
])('names the cause with %j', async (change, reason, cause) => {
  const { logIn, provider } = await started();
  Object.assign(provider, change);
  await expect(logIn()).rejects.toMatchObject({ reason, message: expect.stringContaining(cause) as unknown });
});

it("passes on the provider's refusal, and rejects another login's state", async () => {
  const { logIn, provider } = await started();
  await expect(logIn(unnamed, 'error=access_denied&error_description=Not+assigned')).rejects.toThrow('(Not assigned)');
  await expect(logIn(unnamed, 'code=1&state=other')).rejects.toThrow('its state differs');
  expect(provider.grants).toBe(0);
});

it.each(['body', 'header'])('finds out that the secret belongs in the %s', async (secretIn) => {
  const { logIn, provider } = await started();
  provider.secretIn = secretIn;
  expect((await logIn()).identity).toBe('user:alice@example.com');
});

it('names the scopes if the provider refuses one', async () => {
  const { logIn } = await started();
  await expect(logIn(unnamed, 'error=not_allowed')).rejects.toThrow(/refuses a scope.*auth.oidc.scopes/);
});

it('keeps a refresh token that arrives after its caller has given up', async () => {
  const { clock, logIn, login, provider } = await started();
  const { renewal } = await logIn();
  const timers = vi.spyOn(clock, 'setTimer');
  const late = login.renew(renewal, unnamed);
  timers.mock.calls[0]?.[1]();
  await expect(late).rejects.toThrow('it does not respond');
  // The member has the result once it sets the timers that forget it.
  await expect.poll(() => timers.mock.calls.length).toBe(3);
  timers.mock.calls[2]?.[1]();
  expect((await login.renew(renewal, unnamed)).login.groups).toEqual(['group:ops']);
  expect(provider.lastRefreshToken).toBe('refresh-2');
});

it('uses a refresh token once for concurrent renewals, and takes the new groups but not a new name', async () => {
  const { logIn, login, provider } = await started();
  const { renewal } = await logIn();
  provider.idToken = { email: 'bob@example.com', groups: ['dev'] };
  const [first, second] = await Promise.all([login.renew(renewal, unnamed), login.renew(renewal, unnamed)]);
  expect([first, provider.grants]).toEqual([second, 2]);
  expect(first.login).toMatchObject({ identity: 'user:alice@example.com', groups: ['group:dev'] });
  provider.idToken = undefined;
  await expect(login.renew(first.login.renewal, unnamed)).rejects.toThrow('does not confirm your groups');
  provider.idToken = { ...alice, sub: '43' };
  await expect(login.renew(first.login.renewal, unnamed)).rejects.toThrow('another person');
});

it('lasts as long as the ID token without a refresh token', async () => {
  const { logIn, provider } = await started();
  provider.hasRefreshToken = false;
  const { lastsMs, validMs } = await logIn();
  expect([lastsMs, validMs > 900_000, validMs <= 3_600_000]).toEqual([validMs, true, true]);
});

it('keeps tokens valid in an outage, reports it once, and renews afterwards', async () => {
  const { logIn, login, onFailed, provider } = await started();
  const { renewal, token } = await logIn();
  provider.status = 502;
  for (const _ of [1, 2])
    await expect(login.renew(renewal, unnamed)).rejects.toMatchObject({ reason: 'LOGIN_UNAVAILABLE' });
  expect(onFailed.mock.calls).toEqual([[expect.stringContaining('status 502')]]);
  expect((await login.verify(token)).actor).toBe('user:alice@example.com');
  provider.status = 200;
  expect((await login.renew(renewal, unnamed)).login.groups).toEqual(['group:ops']);
});

it('hands out the new refresh token if the user info fails after the grant', async () => {
  const { logIn, login, provider } = await started();
  Object.assign(provider, { idToken: {}, userInfo: alice });
  const { renewal } = await logIn();
  provider.userInfo = 503;
  const failed = await login.renew(renewal, unnamed);
  expect([failed.login.token, failed.problem]).toEqual(['', expect.stringContaining('status 503')]);
  provider.userInfo = alice;
  expect(await login.renew(failed.login.renewal, unnamed)).toMatchObject({ login: { groups: ['group:ops'] } });
  expect(provider.lastRefreshToken).toBe('refresh-2');
});

it('limits the logins that wait for the provider, by address and in all', async () => {
  const { login, provider } = await started();
  const { pending, url } = await login.start('http://localhost:7409/callback');
  const { searchParams } = new URL(url);
  provider.nonce = searchParams.get('nonce') ?? '';
  const finish = (address: string) =>
    login.finish(pending, `code=1&state=${searchParams.get('state')}`, unnamed, address);
  let resume = (): void => undefined;
  const pause = new Promise<never>((_, reject) => (resume = () => reject(new TypeError('fetch failed'))));
  const calls = vi.spyOn(OidcProvider.prototype, 'finish').mockReturnValue(pause);
  onTestFinished(() => calls.mockRestore());
  const waiting: Promise<unknown>[] = [];
  for (const address of ['a', 'b', 'c', 'd']) {
    waiting.push(...Array.from({ length: 16 }, () => finish(address)));
    await expect.poll(() => calls.mock.calls.length).toBe(waiting.length);
    await expect(finish(address)).rejects.toThrow('16 other logins from your address');
  }
  await expect(finish('e')).rejects.toThrow('64 other logins wait');
  resume();
  await Promise.allSettled(waiting);
  calls.mockRestore();
  expect((await finish('a')).identity).toBe('user:alice@example.com');
});

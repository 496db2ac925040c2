import { describe, expect, it } from 'vitest';
import { AccessApi } from '../../../src/registry/api/access/access-api.ts';
import { Admission } from '../../../src/registry/api/admission.ts';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import { parseCreateToken, parseRevokeToken } from '../../../src/registry/api/access/parse-access.ts';
import { ReplicatedRegistryApi } from '../../../src/registry/api/registry/registry-api.ts';
import { Access } from '../../../src/registry/auth/access.ts';
import { type CompanyLogin, loginIdAt, loginIdSuffix } from '../../../src/registry/auth/company-login.ts';
import { hashOfToken } from '../../../src/domain/security/token-text.ts';
import { matchAll } from '../../../src/core/filter/compile-filter.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { Replica } from '../../../src/core/replica/types.ts';
import {
  accessTableLimits,
  type AccessCommand,
  accessTableName,
  encodeAccessCommand,
} from '../../../src/core/state-machine/tables/access-table.ts';
import type { Command } from '../../../src/core/state-machine/types.ts';
import { noSessions } from '../../kit/doubles/replica-double.ts';
import { Driver } from '../../kit/support/state-machine/driver.ts';

const caller = { actor: 'cert:op', origin: '127.0.0.1:9' };
const hashOf = (number: number): string => number.toString(16).padStart(64, '0');

/** A fake member with only a state machine. */
function setUp({ level = 5, wallMs = (): number => 1 } = {}) {
  const driver = new Driver();
  driver.raiseLevel(level);
  const change = (...commands: readonly AccessCommand[]): void => {
    for (const each of commands) {
      driver.apply({ kind: 'change-table', table: accessTableName, command: encodeAccessCommand(each) });
    }
  };
  /** `barrier`: what this member applies before a linearizable read. */
  const member = { barrier: (): void => undefined };
  const replica = {
    state: driver.state,
    execute: async (command: Command) => driver.applyAll([command]).results[0],
    readBarrier: async () => member.barrier(),
    status: () => ({ peers: [{ levels: { min: 1, max: driver.state.featureLevel } }] }),
  } as unknown as Replica;
  const nothing = (): void => undefined;
  const options = { administrators: ['cert:op'], wallMs, onRejected: nothing, onChanged: nothing };
  const access = new Access({ permissions, ...options, state: () => driver.state });
  // The renewal of a login stands for its id and its person.
  const loginOf = async (id: string) => ({ id: id + loginIdSuffix(id.slice(-1)), actor: id.slice(-1) });
  const login = { loginOf } as unknown as CompanyLogin;
  return { api: new AccessApi({ replica, access, wallMs, login }), access, replica, member, change };
}

describe('the limits of roles and tokens', () => {
  it('ensure that all roles fit into one response', async () => {
    const { api } = setUp();
    const identities = Array.from({ length: 1_000 }, (_, i) => `cert:${String(i).padEnd(250, 'x')}`);
    const put = (name: string): Promise<boolean> => api.putRole({ name, rules: [], identities }, caller);
    for (let i = 0; i < 8; i++) expect(await put(`role-${i}`)).toBe(true);
    await expect(put('one-more')).rejects.toThrow('bytes of all roles together, at most 2097152 are allowed');
    // Replacing an equal role needs no extra space.
    expect(await put('role-0')).toBe(false);
  });

  it('allow 1,000 roles', async () => {
    const { api, change } = setUp();
    const role = (i: number) => ({ name: `role-${i}`, rules: [], identities: [] });
    for (let i = 1; i < 1_000; i++) change({ kind: 'put-role', ...role(i) });
    expect(await api.putRole(role(1_000), caller)).toBe(true);
    await expect(api.putRole(role(1_001), caller)).rejects.toThrow('exceed the limit of 1000 roles');
  });

  it('allow 10,000 tokens, and do not count a retried request twice', async () => {
    let nowMs = 1;
    const { api, change } = setUp({ level: 8, wallMs: () => nowMs });
    const unused = { expiresMs: 0, createdMs: 1, createdBy: 'cert:op' };
    for (let i = 1; i < 10_000; i++) change({ kind: 'put-token', name: `t-${i}`, hash: hashOf(i), ...unused });
    const last = { name: 'last', ttlMs: 1_000, hash: hashOf(10_000), renew: false };
    expect(await api.createToken(last, caller)).toBe(1_001);
    nowMs = 500;
    expect(await api.createToken(last, caller)).toBe(1_001);
    const more = api.createToken({ ...last, name: 'more', hash: hashOf(10_001) }, caller);
    await expect(more).rejects.toThrow('exceed the limit of 10000 tokens');
    const renewed = api.createToken({ ...last, hash: hashOf(10_001), renew: true }, caller);
    await expect(renewed).rejects.toThrow('exceed the limit of 10000 tokens');
  });

  it('allow 5,000 revocations, and a change of each', async () => {
    const { api, change } = setUp({ level: 10 });
    const revocation = { serial: '', exceptSerial: '', revokedMs: 1, revokedBy: caller.actor };
    for (let i = 0; i < 4_999; i++) change({ kind: 'revoke-certificate', name: `s${i}`, ...revocation });
    const revoke = (name: string, exceptSerial = '') =>
      api.revokeCertificate({ name, serial: '', exceptSerial, undo: false, issuer: '' }, caller);
    expect(await revoke('last')).toBe(true);
    await expect(revoke('more')).rejects.toThrow('limit of 5000 revocations');
    expect(await revoke('last', 'a')).toBe(true);
  });

  it('allow 100 logouts of a person and 10,000 in all, until their logins expire', async () => {
    let nowMs = 1e9;
    const { api, change } = setUp({ level: 10, wallMs: () => nowMs });
    const logOut = (i: number, person: string) => api.logins.end(loginIdAt(nowMs + 1_000, `${i}${person}`), caller);
    for (let i = 0; i < 100; i++) await logOut(i, 'a');
    await logOut(0, 'a');
    await expect(logOut(100, 'a')).rejects.toThrow('100 logouts for a person');
    for (let i = 101; i < 10_000; i++) change({ kind: 'end-login', id: loginIdAt(nowMs, `${i}`), expiredBelow: '0' });
    await logOut(0, 'b');
    await expect(logOut(0, 'c')).rejects.toThrow('10000 in all');
    nowMs += 3_600_000;
    await logOut(100, 'a');
  });

  it('allow a token TTL of ten years', () => {
    const tenYearsMs = 3_650 * 86_400_000;
    const request = (ttlMs: number): Uint8Array =>
      rollcall.v1.CreateTokenRequest.encode({ name: 'ci', ttlMs, sha256: hashOf(1) }).finish();
    expect(parseCreateToken(request(tenYearsMs)).ttlMs).toBe(tenYearsMs);
    expect(() => parseCreateToken(request(tenYearsMs + 1))).toThrow('ttl_ms');
  });
});

it('a cluster with older members rejects roles', async () => {
  const put = setUp({ level: 4 }).api.putRole({ name: 'web', rules: [], identities: [] }, caller);
  await expect(put).rejects.toThrow('needs feature level 5, but the cluster is at 4; upgrade all members');
});

describe('a renewed token', () => {
  const request = { name: 'ci', ttlMs: 1_000, renew: true } as const;

  it('has the identity of the first one, and outlives it', async () => {
    let nowMs = 1;
    const { access, api } = setUp({ level: 8, wallMs: () => nowMs });
    const [first, second] = ['rct_first', 'rct_second'] as const;
    await api.createToken({ ...request, renew: false, hash: hashOfToken(first) }, caller);
    nowMs = 500;
    expect(await api.createToken({ ...request, hash: hashOfToken(second) }, caller)).toBe(1_500);
    expect([first, second].map((each) => access.ofToken(each).actor)).toEqual(['token:ci', 'token:ci']);
    nowMs = 1_001;
    expect(() => access.ofToken(first)).toThrow('the token ci expired');
    expect(access.ofToken(second).actor).toBe('token:ci');
  });

  it('is revoked with its name, or alone by its id', async () => {
    const { api } = setUp({ level: 8 });
    for (const i of [1, 2, 3])
      await api.createToken({ ...request, renew: i > 1, hash: hashOf(i).replace(/^0/, `${i}`) }, caller);
    const [, second] = await api.listTokens(caller);
    const id = second?.id ?? '';
    expect([await api.revokeToken({ id }, caller), await api.revokeToken({ id }, caller)]).toEqual([true, false]);
    expect(await api.listTokens(caller)).toHaveLength(2);
    expect(await api.revokeToken({ name: 'ci' }, caller)).toBe(true);
    expect(await api.listTokens(caller)).toEqual([]);
  });

  it('is rejected without an existing token, above the per-name limit, and in an older cluster', async () => {
    const { api } = setUp({ level: 8 });
    const renew = (i: number): Promise<number> =>
      api.createToken({ ...request, renew: i > 1, hash: hashOf(i) }, caller);
    await expect(renew(2)).rejects.toMatchObject({ reason: 'INVALID_FIELD', field: 'name' });
    for (let i = 1; i <= accessTableLimits.tokensOfNameMax; i++) await renew(i);
    await expect(renew(99)).rejects.toThrow('has 10 valid tokens, the limit');
    const older = setUp({ level: 7 }).api;
    await older.createToken({ ...request, renew: false, hash: hashOf(1) }, caller);
    const refused = older.createToken({ ...request, hash: hashOf(2) }, caller);
    await expect(refused).rejects.toThrow('needs feature level 8, but the cluster is at 7');
  });

  it('is not revoked by a request with both a name and an id', () => {
    const parse = (fields: rollcall.v1.RevokeTokenRequest.$Properties) =>
      parseRevokeToken(rollcall.v1.RevokeTokenRequest.encode(fields).finish());
    expect(parse({ id: '0123456789ab' })).toEqual({ id: '0123456789ab' });
    expect(() => parse({ id: '0123456789ab', name: 'ci' })).toThrow('must be alone');
    for (const id of ['0123456789a', '0123456789abc', '0123456789aB']) expect(() => parse({ id })).toThrow('id: is');
    expect(() => parse({})).toThrow('name: is required');
  });
});

it('a linearizable read checks permissions against the state that it returns', async () => {
  const { access, change, member, replica } = setUp();
  const admission = new Admission({ callsMax: 10 });
  const registry = new ReplicatedRegistryApi({ replica, access, admission, sessions: noSessions, hub: {} as never });
  const query = { namespace: 'shop', service: 'web', consistency: 'linearizable', matcher: matchAll } as const;
  const discover = () =>
    registry.discover({ ...query, minRevision: 0, pageSize: 0, pageToken: '' }, { ...caller, actor: 'cert:web' });
  change({ kind: 'enforce', enforcement: 'on' });
  const rule = { verbs: ['read'], kind: 'service', name: 'shop/web' } as const;
  // This member applies each change only at the barrier.
  member.barrier = () => change({ kind: 'put-role', name: 'web', rules: [rule], identities: ['cert:web'] });
  expect((await discover()).known).toBe(false);
  member.barrier = () => change({ kind: 'delete-role', name: 'web' });
  await expect(discover()).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
});

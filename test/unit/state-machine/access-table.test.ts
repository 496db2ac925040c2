import { describe, expect, it } from 'vitest';
import {
  accessTableLimits,
  type AccessCommand,
  accessRevision,
  accessTableName,
  decodeAccessResult,
  encodeAccessCommand,
  tokenNamed,
  tokensIn,
} from '../../../src/core/state-machine/tables/access-table.ts';
import { Driver, nameOf, register } from '../../kit/support/state-machine/driver.ts';

const rule = { verbs: ['read'], kind: 'service', name: 'default/web' } as const;
const role = { kind: 'put-role', name: 'web', rules: [rule], identities: ['cert:web'] } as const;

function started(level = 5): { driver: Driver; change: (command: AccessCommand) => string; withdrawn: () => number } {
  const driver = new Driver();
  driver.raiseLevel(level);
  const change = (command: AccessCommand): string => {
    const body = { kind: 'change-table', table: accessTableName, command: encodeAccessCommand(command) } as const;
    const { result } = driver.apply(body);
    return result.kind === 'table-changed' ? decodeAccessResult(result.result).outcome : result.kind;
  };
  return { driver, change, withdrawn: () => accessRevision(driver.state.table(accessTableName), 'withdrawn') };
}

const hashOf = (number: number): string => number.toString(16).padStart(4, '0').padEnd(64, 'f');
const idOf = (number: number): string => hashOf(number).slice(0, 12);
const idsIn = (driver: Driver): readonly string[] =>
  [...tokensIn(driver.state.table(accessTableName))].map(({ id }) => id);

describe('the access table', () => {
  it('detects a retry, and rejects a second token with the same name', () => {
    const { change } = started();
    const token = { kind: 'put-token', name: 'ci', expiresMs: 0, createdMs: 1, createdBy: 'cert:op' } as const;
    expect([change(role), change(role)]).toEqual(['changed', 'unchanged']);
    const hashes = ['a', 'a', 'b'].map((digit) => digit.repeat(64));
    expect(hashes.map((hash) => change({ ...token, hash }))).toEqual(['changed', 'unchanged', 'taken']);
    expect(change({ kind: 'revoke-token', name: 'ci' })).toBe('changed');
    expect(change({ kind: 'revoke-token', name: 'ci' })).toBe('absent');
  });

  it('keeps several tokens of one name, and drops the expired ones when it is renewed', () => {
    const { change, driver } = started(8);
    const renew = { kind: 'renew-token', name: 'ci', createdMs: 1, expiresMs: 0, createdBy: 'cert:op' } as const;
    const hash = hashOf(1);
    expect(change({ ...renew, hash })).toBe('absent');
    expect(change({ ...renew, kind: 'put-token', hash, expiresMs: 5 })).toBe('changed');
    expect([2, 2, 1].map((i) => change({ ...renew, hash: hashOf(i) }))).toEqual(['changed', 'unchanged', 'unchanged']);
    expect(change({ ...renew, kind: 'put-token', hash: hashOf(3) })).toBe('taken');
    expect(change({ ...renew, name: 'other', hash })).toBe('taken');
    expect(idsIn(driver)).toEqual([1, 2].map(idOf));
    expect(change({ ...renew, hash: hashOf(3), createdMs: 5 })).toBe('changed');
    expect(idsIn(driver)).toEqual([2, 3].map(idOf));
  });

  it('limits the tokens per name, and revokes one or all of them', () => {
    const { change, driver, withdrawn } = started(8);
    const { tokensOfNameMax } = accessTableLimits;
    const token = { name: 'ci', createdMs: 1, expiresMs: 0, createdBy: 'cert:op' } as const;
    change({ kind: 'put-token', ...token, hash: hashOf(1) });
    for (let i = 2; i <= tokensOfNameMax; i++) {
      expect(change({ kind: 'renew-token', ...token, hash: hashOf(i) })).toBe('changed');
    }
    const hash = hashOf(tokensOfNameMax + 1);
    const before = driver.state.stateHash();
    expect(change({ kind: 'renew-token', ...token, hash })).toBe('full');
    expect(driver.state.stateHash()).toBe(before);
    const table = driver.state.table(accessTableName);
    expect([tokenNamed(table, idOf(1)), tokenNamed(table, idOf(99))]).toEqual([
      { name: 'ci', hash: hashOf(1) },
      undefined,
    ]);
    const one = { kind: 'revoke-one-token', name: 'ci', hash: hashOf(1) } as const;
    expect([change(one), change(one)]).toEqual(['changed', 'absent']);
    expect(withdrawn()).toBe(driver.state.position.revision);
    expect(change({ kind: 'renew-token', ...token, hash })).toBe('changed');
    expect(change({ kind: 'revoke-token', name: 'ci' })).toBe('changed');
    expect([idsIn(driver), table.count('token'), table.count('name')]).toEqual([[], 0, 0]);
    // Revoking the last token removes the name.
    change({ kind: 'put-token', ...token, hash: hashOf(1) });
    expect([change(one), table.count('name')]).toEqual(['changed', 0]);
  });

  it('updates the withdrawal revision only when a permission is revoked', () => {
    const { change, driver, withdrawn } = started();
    change(role);
    change({ ...role, identities: ['cert:web', 'cert:db'] });
    change({ ...role, rules: [rule, { ...rule, name: '*' }], identities: ['cert:web', 'cert:db'] });
    expect(withdrawn()).toBe(0);
    for (const less of [{ ...role, rules: [rule], identities: ['cert:web', 'cert:db'] }, role]) {
      change(less);
      expect(withdrawn()).toBe(driver.state.position.revision);
    }
    change({ kind: 'enforce', enforcement: 'trial' });
    expect(withdrawn()).toBeLessThan(driver.state.position.revision);
    change({ kind: 'enforce', enforcement: 'on' });
    expect(withdrawn()).toBe(driver.state.position.revision);
  });

  it('rejects a command that was authorized before a permission was revoked', () => {
    const { change, driver } = started();
    change(role);
    const allowedAt = driver.state.position.revision;
    expect(driver.apply(register(nameOf('a')), { allowedAt }).result.kind).toBe('registered');
    change({ kind: 'delete-role', name: 'web' });
    const late = driver.apply(register(nameOf('b')), { allowedAt, requestId: 'r' }).result;
    expect(late).toMatchObject({ kind: 'refused', reason: 'RIGHTS_CHANGED' });
    // The member checks again, and sends the same request once more.
    const again = { allowedAt: driver.state.position.revision, requestId: 'r' };
    expect(driver.apply(register(nameOf('b')), again).result.kind).toBe('registered');
  });
});

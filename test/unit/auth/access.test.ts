import { describe, expect, it } from 'vitest';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import { Access } from '../../../src/registry/auth/access.ts';
import { StreamUses } from '../../../src/registry/auth/identity.ts';
import {
  type AccessCommand,
  accessTableName,
  encodeAccessCommand,
} from '../../../src/core/state-machine/tables/access-table.ts';
import { Driver, nameOf, register } from '../../kit/support/state-machine/driver.ts';

/** A member's state and its access rules. */
function setUp(
  level: number = 5,
  isBehind: () => boolean = () => false,
  isRemoved: (memberId: string) => boolean = () => false,
) {
  const driver = new Driver();
  driver.raiseLevel(level);
  const nothing = (): void => undefined;
  const options = { administrators: [], isBehind, isRemoved, wallMs: () => 1, onRejected: nothing, onChanged: nothing };
  const access = new Access({ permissions, ...options, state: () => driver.state });
  const change = (command: AccessCommand): void => {
    driver.apply({ kind: 'change-table', table: accessTableName, command: encodeAccessCommand(command) });
  };
  return { access, change, driver };
}

describe.each(['off', 'trial'] as const)('while enforcement is %s', (enforcement) => {
  it('a stream without permission ends when enforcement is turned on', () => {
    const { access, change } = setUp();
    change({ kind: 'enforce', enforcement });
    const caller = { actor: 'cert:web', uses: new StreamUses() };
    access.check('Watch', caller, () => ['default/db']);
    expect(access.endOf(caller)).toBeUndefined();
    change({ kind: 'enforce', enforcement: 'on' });
    expect(access.endOf(caller)?.reason).toBe('RIGHTS_CHANGED');
  });

  it('apply rejects a write from a member that has not yet seen enforcement turned on', () => {
    const [behind, ahead] = [setUp(), setUp()];
    for (const { change } of [behind, ahead]) change({ kind: 'enforce', enforcement });
    ahead.change({ kind: 'enforce', enforcement: 'on' });
    const allowedAt = behind.access.check('Register', { actor: 'cert:web' }, () => ['default/db']);
    const guard = allowedAt === undefined ? {} : { allowedAt };
    const { result } = ahead.driver.apply(register(nameOf('a', 'db')), guard);
    expect(result).toMatchObject({ kind: 'refused', reason: 'RIGHTS_CHANGED' });
  });
});

it('a stream that used a foreign lease in trial mode ends when enforcement is turned on', () => {
  const { access, change, driver } = setUp();
  const rules = [{ verbs: ['register'], kind: 'service', name: '*' }] as const;
  change({ kind: 'put-role', name: 'all', rules, identities: ['cert:web'] });
  change({ kind: 'enforce', enforcement: 'trial' });
  const { result } = driver.apply({ kind: 'grant-lease', ttlMs: 1_000 }, { actor: 'cert:db' });
  const caller = { actor: 'cert:web', uses: new StreamUses() };
  access.check('Session', caller);
  expect(access.owns('Session', caller, result.kind === 'lease-granted' ? result.leaseId : 0)).toBe(true);
  change({ kind: 'enforce', enforcement: 'on' });
  expect(access.endOf(caller)?.reason).toBe('RIGHTS_CHANGED');
});

it.each([
  ['configure', ['GrantLease', 'KeepAlive', 'Lock', 'Unlock', 'RevokeLease'], ['Register', 'Session']],
  ['read', [], ['GrantLease', 'Lock']],
] as const)('`%s` for a lock allows %j, but not %j', (verb, allowed, denied) => {
  const { access, change } = setUp(9);
  const rules = [{ verbs: [verb], kind: 'lock', name: 'default/job' }] as const;
  change({ kind: 'put-role', name: 'job', rules, identities: ['cert:job'] });
  change({ kind: 'enforce', enforcement: 'on' });
  const [caller, targets] = [{ actor: 'cert:job' }, () => ['default/job']];
  for (const method of allowed) expect(() => access.check(method, caller, targets)).not.toThrow();
  for (const method of denied) expect(() => access.check(method, caller, targets)).toThrow('cert:job');
});

it('a stream with a member certificate ends when that member is removed', () => {
  const removed = new Set<string>();
  const { access } = setUp(
    5,
    () => false,
    (memberId) => removed.has(memberId),
  );
  const caller = { actor: 'member:c' };
  expect(access.expiryOf(caller)).toBeUndefined();
  removed.add('c');
  expect(access.expiryOf(caller)?.reason).toBe('RIGHTS_CHANGED');
  expect(access.expiryOf({ actor: 'cert:c' })).toBeUndefined();
});

it('a cluster with members of an older version gets no command that they cannot read', () => {
  expect(setUp(4).access.check('Register', { actor: 'cert:web' }, () => ['default/db'])).toBeUndefined();
});

it('a member that has just started returns NOT_SERVING instead of denying a call', () => {
  let isBehind = true;
  const { access, change } = setUp(5, () => isBehind);
  change({ kind: 'enforce', enforcement: 'on' });
  const check = (): unknown => access.check('Register', { actor: 'cert:web' }, () => ['default/db']);
  expect(check).toThrow(expect.objectContaining({ reason: 'NOT_SERVING' }));
  expect(() => access.ofToken('rct_new')).toThrow(expect.objectContaining({ reason: 'NOT_SERVING' }));
  isBehind = false;
  expect(check).toThrow(expect.objectContaining({ reason: 'PERMISSION_DENIED' }));
  expect(() => access.ofToken('rct_new')).toThrow(expect.objectContaining({ reason: 'UNAUTHENTICATED' }));
});

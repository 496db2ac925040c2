import { expect, it, vi } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { Admission } from '../../../src/registry/api/admission.ts';
import { lockLimits, LocksApi } from '../../../src/registry/api/locks/locks-api.ts';
import { encodeLockCommand, lockTableName } from '../../../src/core/state-machine/tables/lock-table.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';
import { turns } from '../../kit/doubles/log-fixture.ts';
import { caller } from '../../kit/doubles/traffic-double.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

/** No leader task runs here, so an ended lease keeps its claims. */
function member() {
  const { replica } = new ConfigDouble();
  const { clock, driver } = replica;
  driver.raiseLevel(9);
  const api = new LocksApi({
    replica,
    admission: new Admission(),
    clock,
    random: new SeededRandom(1),
    access: permissiveAccess(),
    quotas: new Quotas(),
  });
  const grant = (): number => {
    const result = driver.apply({ kind: 'grant-lease', ttlMs: 60_000 });
    assert(result.kind === 'lease-granted', 'a lease');
    return result.leaseId;
  };
  const claim = (name: string, leaseId = grant()): number => {
    const owner = { leaseId, identity: caller.actor, origin: '', reason: '' };
    const command = encodeLockCommand({ kind: 'lock', namespace: 'stg', name, ...owner, call: 1, waits: true });
    driver.apply({ kind: 'change-table', table: lockTableName, command });
    return leaseId;
  };
  const revoke = (leaseId: number): unknown => driver.apply({ kind: 'revoke-lease', leaseId });
  const list = (pageSize = 10, consistency: 'linearizable' | 'stale' = 'linearizable') =>
    api.list({ namespace: 'stg', prefix: '', afterName: '', pageSize, consistency, minRevision: 0 }, caller);
  const listAfterTimeout = async () => {
    const listed = list();
    await turns(50);
    clock.advance(lockLimits.handOverWaitMsMax);
    return listed;
  };
  return { api, claim, grant, list, listAfterTimeout, replica, revoke };
}

it('at locksMax, only a namespace with few locks gets another', async () => {
  const { api, claim, grant, replica } = member();
  const leaseId = grant();
  for (let i = 1; i < lockLimits.locksMax / 100; i++) claim(`${i}`, leaseId);
  const table = replica.state.table(lockTableName);
  const count = table.count.bind(table);
  vi.spyOn(table, 'count').mockImplementation((scope) => (scope === 'held' ? lockLimits.locksMax : count(scope)));
  const lock = (namespace: string, name: string): Promise<unknown> =>
    api.lock({ namespace, name, leaseId, reason: '', waitMs: 0 }, caller, new AbortController().signal);
  await lock('stg', 'last');
  await expect(lock('stg', 'further')).rejects.toThrow('100000 locks');
  await expect(lock('default', 'further')).resolves.toHaveProperty('fence');
});

it('lists no released lock, and does not count it towards a page', async () => {
  const { claim, list, revoke } = member();
  revoke(claim('a'));
  claim('b');
  revoke(claim('c'));
  expect(await list(1)).toMatchObject({ locks: [{ name: 'b' }], more: false });
});

it('lists a released lock only while a live lease waits for it', async () => {
  const { claim, list, listAfterTimeout, revoke } = member();
  const [holder, cancelled, next] = [claim('job'), claim('job'), claim('job')];
  revoke(cancelled);
  revoke(holder);
  expect((await listAfterTimeout()).locks).toMatchObject([{ waiters: [{ leaseId: next }], waiting: 1 }]);
  revoke(next);
  expect((await list()).locks).toEqual([]);
});

it('a linearizable list waits until a released lock has passed on', async () => {
  const { api, claim, list, replica, revoke } = member();
  const [holder, next] = [claim('job'), claim('job')];
  revoke(holder);
  const listed = list();
  await turns(50);
  await api.unlock({ namespace: 'stg', name: 'job', leaseId: holder }, caller);
  const fence = replica.state.position.revision;
  expect((await listed).locks).toMatchObject([{ fence, holder: { leaseId: next }, waiting: 0 }]);
});

it('a list waits at most handOverWaitMsMax for all its locks, and a stale list does not wait', async () => {
  const { claim, list, listAfterTimeout, revoke } = member();
  for (const name of ['a', 'b']) {
    const holder = claim(name);
    claim(name);
    revoke(holder);
  }
  expect((await list(10, 'stale')).locks).toHaveLength(2);
  expect((await listAfterTimeout()).locks).toMatchObject([{ waiting: 1 }, { waiting: 1 }]);
});

it('leaves at most endedSkippedMax released locks out of a page', async () => {
  const { claim, grant, listAfterTimeout, revoke } = member();
  const leaseId = grant();
  for (let i = 0; i < lockLimits.endedSkippedMax; i++) claim(`${i}`, leaseId);
  claim('last', leaseId);
  revoke(leaseId);
  expect((await listAfterTimeout()).locks).toMatchObject([{ name: 'last' }]);
});

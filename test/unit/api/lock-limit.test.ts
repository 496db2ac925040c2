import { expect, it, vi } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { Admission } from '../../../src/registry/api/admission.ts';
import { lockLimits, LocksApi } from '../../../src/registry/api/locks/locks-api.ts';
import { encodeLockCommand, lockTableName } from '../../../src/core/state-machine/tables/lock-table.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';
import { caller } from '../../kit/doubles/traffic-double.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

it('at locksMax, only a namespace with few locks gets another', async () => {
  const { replica } = new ConfigDouble();
  replica.driver.raiseLevel(9);
  const result = replica.driver.apply({ kind: 'grant-lease', ttlMs: 60_000 });
  assert(result.kind === 'lease-granted', 'a lease');
  const owner = { leaseId: result.leaseId, identity: caller.actor, origin: '', reason: '' };
  for (let i = 1; i < lockLimits.locksMax / 100; i++) {
    const command = encodeLockCommand({
      kind: 'lock',
      namespace: 'stg',
      name: `${i}`,
      ...owner,
      call: i,
      waits: false,
    });
    replica.driver.apply({ kind: 'change-table', table: lockTableName, command });
  }
  const table = replica.state.table(lockTableName);
  const count = table.count.bind(table);
  vi.spyOn(table, 'count').mockImplementation((scope) => (scope === 'held' ? lockLimits.locksMax : count(scope)));
  const { clock } = replica;
  const api = new LocksApi({
    replica,
    admission: new Admission(),
    clock,
    random: new SeededRandom(1),
    access: permissiveAccess(),
    quotas: new Quotas(),
  });
  const lock = (namespace: string, name: string): Promise<unknown> =>
    api.lock({ namespace, name, leaseId: result.leaseId, reason: '', waitMs: 0 }, caller, new AbortController().signal);
  await lock('stg', 'last');
  await expect(lock('stg', 'further')).rejects.toThrow('100000 locks');
  await expect(lock('default', 'further')).resolves.toHaveProperty('fence');
});

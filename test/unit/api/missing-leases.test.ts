import { expect, it, vi } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { encodeMissingCommand, missingTableName } from '../../../src/core/state-machine/tables/missing-table.ts';
import { encodePolicyCommand, policyTableName } from '../../../src/core/state-machine/tables/policy-table.ts';
import type { StateMachineLimits } from '../../../src/core/state-machine/types.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { missingOfLease } from '../../../src/registry/api/drop-missing.ts';
import { Driver, nameOf, register } from '../../kit/support/state-machine/driver.ts';

const { v1 } = rollcall;

function started(limits: Partial<StateMachineLimits> = {}) {
  const driver = new Driver(limits);
  driver.raiseLevel(9);
  const policy = { kind: 'fail-open', mode: v1.FailOpenMode.FAIL_OPEN_MODE_FULL } as const;
  const set = encodePolicyCommand({ kind: 'set', namespace: 'default', service: '*', policy });
  driver.apply({ kind: 'change-table', table: policyTableName, command: set });
  const expire = (port: number) => {
    const name = nameOf(`i${port}`);
    const spec = v1.InstanceSpec.encode({ ...name, endpoints: [{ address: '10.0.0.1', port }] }).finish();
    const { result } = driver.apply(register(name, { spec, lifetime: { kind: 'ttl', ttlMs: 1_000 } }));
    assert(result.kind === 'registered', 'registration');
    driver.apply({ kind: 'expire-lease', leaseId: result.leaseId, epoch: 1, term: 1 });
    return { name, incarnation: result.incarnation, leaseId: result.leaseId };
  };
  return { driver, expire };
}

it('reads only the missing instances that have changed since the last call', () => {
  const { driver, expire } = started();
  for (let port = 1; port <= 100; port++) expire(port);
  expect(missingOfLease(driver.state, 0)).toEqual([]);
  const last = expire(101);
  const reads = vi.spyOn(driver.state.table(missingTableName), 'get');
  expect(missingOfLease(driver.state, last.leaseId)).toEqual([last]);
  expect(missingOfLease(driver.state, 0)).toEqual([]);
  // Its status and its view.
  expect(reads).toHaveBeenCalledTimes(2);
});

it.each([{}, { tableChangesMax: 1 }])('follows drops and new incarnations with the limits %o', (limits) => {
  const { driver, expire } = started(limits);
  const [replaced, dropped, kept] = [expire(1), expire(2), expire(3)];
  expect(missingOfLease(driver.state, replaced.leaseId)).toEqual([replaced]);
  const again = expire(1);
  const command = encodeMissingCommand({ term: 1, updates: [{ state: 'dropped', ...dropped }] });
  driver.apply({ kind: 'change-table', table: missingTableName, command });
  const found = [replaced, dropped, kept, again].map(({ leaseId }) => missingOfLease(driver.state, leaseId));
  expect(found).toEqual([[], [], [kept], [again]]);
});

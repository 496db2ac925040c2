import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { encodePolicyCommand, policyTableName } from '../../../src/core/state-machine/tables/policy-table.ts';
import { runsOf, runsPerCommandMax, runTableName } from '../../../src/core/state-machine/tables/run-table.ts';
import { identityLimits } from '../../../src/domain/limits/identity-limits.ts';
import type { IdentityParts, SyncRequest } from '../../../src/registry/api/issuer/identity-types.ts';
import { recordChange, runChange } from '../../../src/registry/api/issuer/run-records.ts';
import type { Caller } from '../../../src/registry/api/types.ts';
import { Driver } from '../../kit/support/state-machine/driver.ts';

const pay = { namespace: 'default', service: 'pay' };
const { runsPerServiceMax } = identityLimits;

it('makes room at the limit with a caller first, and then with the oldest relay', () => {
  const driver = new Driver();
  driver.raiseLevel(11);
  const policy = { kind: 'callers', mode: 'open', identity: 'i', callers: [], serverName: '', clusterId: '' } as const;
  const command = encodePolicyCommand({ kind: 'set', ...pay, policy });
  driver.apply({ kind: 'change-table', table: policyTableName, command });
  const runs = Array.from({ length: runsPerServiceMax }, (_, i) => ({
    key: `${i}`,
    program: `${i}`,
    revision: 5,
    untilMs: 0,
  }));
  runs[7_000] = { key: 'caller', program: 'caller', revision: 9, untilMs: 2_000 };
  runs[8_000] = { key: 'oldest', program: 'oldest', revision: 1, untilMs: 0 };
  for (let at = 0; at < runs.length; at += runsPerCommandMax)
    driver.apply(runChange({ ...pay, stored: runs.slice(at, at + runsPerCommandMax), removed: [] }));

  const parts = { clock: { wallMs: () => 1_000 }, replica: { state: driver.state } } as unknown as IdentityParts;
  const leftAfter = (id: string): string[] => {
    const report = { ...pay, program: 'new', run: { id, relayAddress: 'a:1', isListening: false } } as SyncRequest;
    driver.apply(must(recordChange(parts, report, {} as Caller, 0), 'a change'));
    const programs = runsOf(driver.state.table(runTableName), pay).map(({ program }) => program);
    expect(programs).toHaveLength(runsPerServiceMax);
    return programs.filter((program) => /\D/.test(program));
  };
  expect(leftAfter('first')).toEqual(['new', 'oldest']);
  expect(leftAfter('second')).toEqual(['new', 'new']);
});

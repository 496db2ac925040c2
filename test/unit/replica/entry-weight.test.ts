import { expect, it } from 'vitest';
import { entryWeightMax, weightOf } from '../../../src/core/replica/entry-weight.ts';
import { admit } from '../../../src/core/replica/rejections.ts';
import { encodeConfigCommand } from '../../../src/core/state-machine/tables/config-table.ts';
import type { ConfigOperation } from '../../../src/core/state-machine/tables/config-types.ts';
import type { CommandBody } from '../../../src/core/state-machine/types.ts';
import { command, Driver, nameOf, specBytes } from '../../kit/support/state-machine/driver.ts';

const change = (then: readonly ConfigOperation[]): CommandBody => {
  const encoded = encodeConfigCommand({ namespace: 'default', compare: [], then, otherwise: [] });
  return { kind: 'change-table', table: 'config', command: encoded };
};

it('ending a lease is weighted by its instances, so that an entry cannot end many large leases', () => {
  const driver = new Driver();
  const items = Array.from({ length: 1_000 }, (_, i) => {
    return { name: nameOf(`i${i}`), spec: specBytes('x'), ifAbsent: false, ifIncarnation: 0, keepEqual: false };
  });
  const { result } = driver.apply({ kind: 'batch-register', lifetime: { kind: 'ttl', ttlMs: 5_000 }, items });
  const leaseId = result.kind === 'batch-registered' ? result.leaseId : 0;
  const end = weightOf(driver.state, command({ kind: 'expire-lease', leaseId, epoch: 1, term: 1 }));
  expect(2 * end).toBeGreaterThan(entryWeightMax);
  expect(weightOf(driver.state, command({ kind: 'revoke-lease', leaseId: leaseId + 1 }))).toBe(0);
});

it('a leader rejects deleting many keys with large versions at once, and accepts them one by one', () => {
  const driver = new Driver();
  driver.raiseLevel(7);
  const keys = Array.from({ length: 48 }, (_, i) => `k${i}`);
  for (let i = 0; i < 2; i++) {
    const value = new Uint8Array(512 * 1024).fill(i);
    for (const key of keys) driver.apply(change([{ kind: 'put', key, value, flags: 0, isSecret: false }]));
  }
  const remove = keys.map((key) => ({ kind: 'delete', key }) as const);
  const admitted = (body: CommandBody): number => admit(command(body), driver.state, Infinity);
  expect(() => admitted(change(remove))).toThrow(/split it/);
  for (const each of remove) expect(admitted(change([each]))).toBeLessThan(entryWeightMax);
});

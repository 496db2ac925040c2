import { expect, it } from 'vitest';
import { configVersionsIn, encodeConfigCommand } from '../../../src/core/state-machine/tables/config-table.ts';
import type { ConfigOperation } from '../../../src/core/state-machine/tables/config-types.ts';
import { encodeRetentionCommand, retainedBytesMax } from '../../../src/core/state-machine/tables/retention-table.ts';
import type { CommandBody } from '../../../src/core/state-machine/types.ts';
import { golden } from '../../kit/project/golden.ts';
import { Driver, nameOf, register, reload } from '../../kit/support/state-machine/driver.ts';

const mib = 1024 * 1024;
const limitTo = (bytes: number): CommandBody => ({
  kind: 'change-table',
  table: 'retention',
  command: encodeRetentionCommand(bytes),
});
const change = (operation: ConfigOperation): CommandBody => ({
  kind: 'change-table',
  table: 'config',
  command: encodeConfigCommand({ namespace: 'default', compare: [], then: [operation], otherwise: [] }),
});

function newDriver(): Driver {
  const driver = new Driver();
  driver.raiseLevel(10);
  return driver;
}

/** Adds and removes an instance and a key, which leaves 1.25 MB in the histories. */
function churn(driver: Driver, i: number): void {
  const [name, value] = [nameOf(`${i}`), new Uint8Array(250_000)];
  driver.apply(register(name, { spec: value }));
  driver.apply({ kind: 'deregister', name, incarnation: 0 });
  driver.apply(change({ kind: 'put', key: `k${i}`, value, flags: 0, isSecret: false }));
  driver.apply(change({ kind: 'delete', key: `k${i}` }));
}

it('trims all histories step by step, keeps the newest, and holds the limit over a restart', () => {
  const driver = newDriver();
  for (let i = 0; i < 20; i++) churn(driver, i);
  expect(driver.state.storedBytes).toBeGreaterThan(23 * mib);
  for (let step = 0; step < 30; step++) {
    const before = driver.state.storedBytes;
    driver.apply(limitTo(0));
    expect(before - driver.state.storedBytes).toBeLessThan(6 * mib);
  }
  expect(driver.state.storedBytes).toBeLessThan(10 * mib);
  const versionsOf = (key: string) => configVersionsIn(driver.state.table('config'), 'default', key);
  expect([versionsOf('k0').length, versionsOf('k19').length]).toEqual([0, 2]);
  expect([driver.state.isKnown('default', 'web'), driver.state.historyFloor > 0]).toEqual([true, true]);

  const { state } = reload(driver.flush(), driver.state.position);
  const applied = driver.entries.length;
  for (let i = 20; i < 25; i++) churn(driver, i);
  for (const entry of driver.entries.slice(applied)) state.apply(entry);
  expect(state.stateHash()).toBe(driver.state.stateHash());
  expect(state.storedBytes).toBeLessThan(10 * mib);
});

it.each([
  [0, 62 * mib],
  [63 * mib + 1, 63 * mib + 1],
  [Number.MAX_SAFE_INTEGER, 64 * mib],
])('applies a wanted limit of %i bytes', (wanted, limit) => {
  const driver = newDriver();
  driver.apply(limitTo(wanted));
  expect(retainedBytesMax(driver.state.table('retention'))).toBe(limit);
});

it('golden files for the limit of the histories (feature level 10)', () => {
  const driver = newDriver();
  const [command] = golden('retention-v10.hex', new Map([['limit', encodeRetentionCommand(4 * mib)]])).values();
  driver.apply({ kind: 'change-table', table: 'retention', command: command ?? new Uint8Array() });
  const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const { state } = reload(golden('state-retention-v10.hex', new Map(records)), driver.state.position);
  expect(retainedBytesMax(state.table('retention'))).toBe(62 * mib);
});

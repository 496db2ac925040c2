import { expect, it } from 'vitest';
import { movedBytesMax } from '../../../src/core/replica/entry-weight.ts';
import { configKeyIn, encodeConfigCommand } from '../../../src/core/state-machine/tables/config-table.ts';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { Driver, reload } from '../../kit/support/state-machine/driver.ts';

const put = (key: string, isSecret: boolean, value = Buffer.from(key)) =>
  ({ kind: 'put', key, value, flags: 0, isSecret }) as const;

function settings(level = 12) {
  const driver = new Driver();
  driver.raiseLevel(level);
  return {
    driver,
    keyOf: (key: string) => configKeyIn(driver.state.table('config'), 'default', key),
    change: (...then: Parameters<typeof encodeConfigCommand>[0]['then']) => {
      const command = encodeConfigCommand({ namespace: 'default', compare: [], then, otherwise: [] });
      return driver.apply({ kind: 'change-table', table: 'config', command }).result;
    },
  };
}

it.each([
  [12, true],
  [11, false],
])('at feature level %i, a release becomes secret with its key: %s', (level, isSecret) => {
  const { change, keyOf } = settings(level);
  change(put('k/.next', false));
  change(put('k', true));
  expect(keyOf('k/.next')).toMatchObject({ isSecret });
});

it.each([false, true])('a change that also writes the release makes one version of it (reversed: %s)', (isReversed) => {
  const { change, keyOf } = settings();
  change(put('k/.next', false));
  const both = [put('k', true), put('k/.next', false, Buffer.from('new'))];
  change(...(isReversed ? both.toReversed() : both));
  expect(keyOf('k/.next')).toMatchObject({ version: 2, isSecret: false });
});

it('counts the releases as work, so that members reject a change with too many large ones', () => {
  const { change, driver } = settings();
  const keys = Array.from({ length: 24 }, (_, i) => `k${i}`);
  const largest = Buffer.alloc(apiLimits.configValueBytesMax);
  for (const key of keys) change(put(`${key}/.next`, false, largest));
  const then = keys.map((key) => put(key, true));
  const workOf = (operations: typeof then) =>
    driver.state
      .table('config')
      .movedBytes(encodeConfigCommand({ namespace: 'default', compare: [], then: operations, otherwise: [] }));
  expect(workOf(then)).toBeGreaterThan(movedBytesMax);
  expect(workOf(then.slice(1))).toBeLessThan(movedBytesMax);
  expect(change(...then.slice(1))).toMatchObject({ kind: 'table-changed' });
  const { state } = reload(new Map(driver.flush()), driver.state.position);
  expect(configKeyIn(state.table('config'), 'default', 'k23/.next')?.isSecret).toBe(true);
});

import { expect, it } from 'vitest';
import { featureLevels } from '../../../src/domain/feature-levels.ts';
import { configKeyIn, encodeConfigCommand } from '../../../src/core/state-machine/tables/config-table.ts';
import type { ConfigOperation, Secrecy } from '../../../src/core/state-machine/tables/config-types.ts';
import { encodeKeyCommand } from '../../../src/core/state-machine/tables/config-commands.ts';
import { golden } from '../../kit/project/golden.ts';
import { Driver, specBytes } from '../../kit/support/state-machine/driver.ts';

const level = featureLevels['kept-secrets'];
const put = (value: string, isSecret: Secrecy) =>
  ({ kind: 'put', key: 'k', value: specBytes(value), flags: 0, isSecret }) as const;
const exact = { ...put('c', 'keep'), kind: 'put-exact' } as const;
const rollback = { kind: 'restore', key: 'k', version: 1 } as const;
const deletion = { kind: 'delete', key: 'k' } as const;

function commandOf(change: ConfigOperation | ConfigOperation[]): Uint8Array {
  return new Uint8Array(
    encodeConfigCommand({ namespace: 'default', compare: [], then: [change].flat(), otherwise: [] }),
  );
}

it.each<[string, number, readonly ConfigOperation[], boolean]>([
  ['a write that keeps the mark', level, [put('c', 'keep')], true],
  ['a write with exact flags', level, [exact], true],
  ['a write that clears the mark', level, [put('c', false), put('d', 'keep')], false],
  ['a rollback to a plain version', level, [rollback], true],
  ['a deletion and that rollback', level, [deletion, rollback], true],
  ['a deletion and a new value', level, [deletion, put('c', 'keep')], false],
  ['a rollback below the level', level - 1, [rollback], false],
])('a secret key after %s', (_name, atLevel, operations, isSecret) => {
  const driver = new Driver();
  driver.raiseLevel(atLevel);
  for (const operation of [put('a', false), put('b', true), ...operations]) {
    driver.apply({ kind: 'change-table', table: 'config', command: commandOf(operation) });
  }
  expect(configKeyIn(driver.state.table('config'), 'default', 'k')).toMatchObject({ isSecret });
});

it('is encoded as in the golden file', () => {
  const commands = new Map([put('c', 'keep'), exact].map((each) => [each.kind, commandOf(each)]));
  expect(golden('kept-secrets-v10.hex', commands)).toEqual(commands);
});

const next = (value: string, isSecret: Secrecy, flags = 5) => ({ ...put(value, isSecret), key: 'k/.next', flags });

it.each<[string, readonly (ConfigOperation | ConfigOperation[])[], boolean, number?]>([
  ['of a secret key', [put('a', true), next('b', 'keep')], true],
  ['of a plain key', [put('a', false), next('b', 'keep')], false],
  ['that is plain on purpose', [put('a', true), next('b', false)], false],
  ['that is plain on purpose, with a new share', [put('a', true), next('b', false), next('b', 'keep', 50)], false],
  ['that is plain on purpose, with a new value', [put('a', true), next('b', false), next('c', 'keep')], true],
  ['from before the secret, with a new share', [next('b', 'keep'), put('a', true), next('b', 'keep', 50)], true],
  ['before its secret key in one change', [[next('b', 'keep'), put('a', true)]], true],
  ['whose key becomes plain in the same change', [put('a', true), [next('b', 'keep'), put('a', false)]], false],
  ['that is rolled back', [next('b', false), next('c', false), put('a', true), { ...rollback, key: 'k/.next' }], true],
  ['below the level', [put('a', true), next('b', 'keep')], false, level],
])('a release %s', (_name, changes, isSecret, atLevel = featureLevels['secret-releases']) => {
  const driver = new Driver();
  driver.raiseLevel(atLevel);
  for (const change of changes) driver.apply({ kind: 'change-table', table: 'config', command: commandOf(change) });
  expect(configKeyIn(driver.state.table('config'), 'default', 'k/.next')).toMatchObject({ isSecret });
});

it.each([
  [featureLevels['secret-releases'], true],
  [level, false],
])("at level %i, a release through Consul's API is secret: %s", (atLevel, isSecret) => {
  const driver = new Driver();
  driver.raiseLevel(atLevel);
  const steps = [{ kind: 'set', key: 'k/.next', value: specBytes('b'), flags: 5 } as const];
  const written = encodeKeyCommand({ kind: 'steps', namespace: 'default', locksFromMs: 0, revisionMin: 0, steps });
  for (const command of [commandOf(put('a', true)), written])
    driver.apply({ kind: 'change-table', table: 'config', command });
  expect(configKeyIn(driver.state.table('config'), 'default', 'k/.next')).toMatchObject({ isSecret });
});

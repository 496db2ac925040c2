import { expect, it } from 'vitest';
import { featureLevels } from '../../../src/domain/feature-levels.ts';
import {
  configKeyIn,
  type ConfigOperation,
  encodeConfigCommand,
  type Secrecy,
} from '../../../src/core/state-machine/tables/config-table.ts';
import { golden } from '../../kit/project/golden.ts';
import { Driver, specBytes } from '../../kit/support/state-machine/driver.ts';

const level = featureLevels['kept-secrets'];
const put = (value: string, isSecret: Secrecy) =>
  ({ kind: 'put', key: 'k', value: specBytes(value), flags: 0, isSecret }) as const;
const exact = { ...put('c', 'keep'), kind: 'put-exact' } as const;
const rollback = { kind: 'restore', key: 'k', version: 1 } as const;
const deletion = { kind: 'delete', key: 'k' } as const;

function commandOf(operation: ConfigOperation): Uint8Array {
  return new Uint8Array(encodeConfigCommand({ namespace: 'default', compare: [], then: [operation], otherwise: [] }));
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

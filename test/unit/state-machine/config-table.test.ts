// The keys against a model that keeps every version for ever, and shows the last ones.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import {
  configKeysIn,
  configScope,
  configVersionOf,
  configVersionsIn,
  decodeConfigResult,
  encodeConfigCommand,
} from '../../../src/core/state-machine/tables/config-table.ts';
import type {
  ConfigCommand,
  ConfigKey,
  ConfigOperation,
  ConfigResult,
} from '../../../src/core/state-machine/tables/config-types.ts';
import type { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { stateMachineLimits } from '../../../src/core/state-machine/types.ts';
import { Driver, reload } from '../../kit/support/state-machine/driver.ts';

const namespace = 'default';

function change(driver: Driver, wish: Partial<ConfigCommand>): ConfigResult {
  const command = encodeConfigCommand({ namespace, compare: [], then: [], otherwise: [], ...wish });
  const { result } = driver.apply({ kind: 'change-table', table: 'config', command });
  if (result.kind !== 'table-changed') throw new Error(`answered with ${result.kind}`);
  return decodeConfigResult(result.result);
}

const put = (key: string, text: string): ConfigOperation => {
  return { kind: 'put', key, value: Buffer.from(text), flags: text.length, isSecret: text === 's' };
};
const restore = (key: string, version: number): ConfigOperation => ({ kind: 'restore', key, version });
const remove = (key: string): ConfigOperation => ({ kind: 'delete', key });

interface Version {
  readonly text: string;
  readonly isDeleted: boolean;
  readonly createRevision: number;
  readonly modifyRevision: number;
}

/** All versions of each key, by `namespace/key`. */
class Model {
  readonly #keys = new Map<string, Version[]>();
  #revision = 0;

  apply({ compare, namespace: within, otherwise, then }: ConfigCommand): ConfigResult {
    const succeeded = compare.every(({ key, version }) => this.#present(within, key) === version);
    const next = this.#revision + 1;
    const outcomes = (succeeded ? then : otherwise).map((operation) => {
      const versions = this.#versions(within, operation.key);
      const last = versions.at(-1);
      const isThere = last !== undefined && !last.isDeleted;
      const isDeleted = operation.kind === 'delete';
      const text = textOf(operation, versions);
      if (text === undefined || (isDeleted && !isThere)) return { version: 0, isChanged: false };
      if (!isDeleted && isThere && last.text === text) return { version: versions.length, isChanged: false };
      this.#revision = next;
      versions.push({ text, isDeleted, createRevision: isThere ? last.createRevision : next, modifyRevision: next });
      return { version: versions.length, isChanged: true };
    });
    return { succeeded, outcomes };
  }

  history(within: string, key: string): unknown[] {
    const all = this.#versions(within, key).map((version, i) => ({ version: i + 1, ...version }));
    return all.slice(-stateMachineLimits.keyVersionsMax);
  }

  keys(within: string, prefix: string): string[] {
    const names = [...this.#keys.keys()].filter((name) => name.startsWith(`${within}/${prefix}`)).toSorted();
    return names.map((name) => name.slice(within.length + 1)).filter((key) => this.#present(within, key) > 0);
  }

  #present(within: string, key: string): number {
    const versions = this.#versions(within, key);
    return versions.at(-1)?.isDeleted === false ? versions.length : 0;
  }

  #versions(within: string, key: string): Version[] {
    const name = `${within}/${key}`;
    const found = this.#keys.get(name) ?? [];
    this.#keys.set(name, found);
    return found;
  }
}

function textOf(operation: ConfigOperation, versions: readonly Version[]): string | undefined {
  if ('value' in operation) return Buffer.from(operation.value).toString();
  if (operation.kind === 'delete') return '';
  const present = versions.length;
  const known = versions.map((each, i) => ({ ...each, version: i + 1 })).slice(-stateMachineLimits.keyVersionsMax);
  const values = known.filter(({ isDeleted }) => !isDeleted);
  if (operation.version > 0) return values.find(({ version }) => version === operation.version)?.text;
  return values.findLast(({ version }) => version < present)?.text;
}

// Some names extend another with the separator that is used between a key and its version.
const names = ['a', 'a~', 'a~1', `a~${'0'.repeat(15)}1`, 'a/b', 'b', '~'];
const within = fc.constantFrom('default', 'other');
const key = fc.constantFrom(...names);
const operation = fc.oneof(
  fc.tuple(key, fc.constantFrom('', 's', 'xy')).map(([each, text]) => put(each, text)),
  key.map(remove),
  fc.tuple(key, fc.nat(4)).map(([each, version]) => restore(each, version)),
);
const operations = fc.uniqueArray(operation, { selector: (each) => each.key, maxLength: 3 });
const changes = fc.array(
  fc.record({
    namespace: within,
    compare: fc.array(fc.record({ key, version: fc.nat(3) }), { maxLength: 2 }),
    then: operations,
    otherwise: operations,
  }),
  { maxLength: 60 },
);

const shown = ({ createRevision, isDeleted, modifyRevision, value, version }: ConfigKey): unknown => {
  return { version, text: Buffer.from(value).toString(), isDeleted, createRevision, modifyRevision };
};

function expectAll(state: RegistryState, model: Model): void {
  const table = state.table('config');
  for (const each of ['default', 'other']) {
    for (const name of names) {
      expect(configVersionsIn(table, each, name).map(shown)).toEqual(model.history(each, name));
      expect([...configKeysIn(table, each, name, '')].map((found) => found.key)).toEqual(model.keys(each, name));
    }
  }
  const total = model.keys('default', '').length + model.keys('other', '').length;
  expect(table.size.followed).toBe(total);
}

describe('keys', () => {
  it('match the versions of a reference model, also after a restart', async () => {
    await fc.assert(
      fc.property(changes, (steps) => {
        const driver = new Driver();
        driver.raiseLevel(7);
        const model = new Model();
        for (const step of steps) expect(change(driver, step)).toEqual(model.apply(step));
        expectAll(driver.state, model);
        const { state, stateHash } = reload(driver.flush(), driver.state.position);
        expect(stateHash).toBe(driver.state.stateHash());
        expectAll(state, model);
        expect(state.table('config').size).toEqual(driver.state.table('config').size);
      }),
    );
  });

  it('report their changes to watchers', () => {
    const driver = new Driver();
    driver.raiseLevel(7);
    change(driver, { then: [put('a', '1'), put('b', '1')] });
    change(driver, { then: [put('a', '2')] });
    change(driver, { then: [remove('a')] });
    const told = [...driver.state.table('config').changes(configScope(namespace), 0, 3)];
    expect(told.map(({ after, id, revision }) => [revision, id, after && configVersionOf(after).version])).toEqual([
      [1, 'a', 1],
      [1, 'b', 1],
      [2, 'a', 2],
      [3, 'a', undefined],
    ]);
  });
});

it('a retry from another origin is recognized', () => {
  const driver = new Driver();
  driver.raiseLevel(7);
  const command = encodeConfigCommand({ namespace, compare: [], then: [put('a', '1')], otherwise: [] });
  const body = { kind: 'change-table', table: 'config', command } as const;
  const results = ['10.0.0.1:5', '10.0.0.2:6'].map((origin) => driver.apply(body, { origin, requestId: 'r' }).result);
  expect(results[1]).toEqual(results[0]);
  expect(configVersionsIn(driver.state.table('config'), namespace, 'a')).toMatchObject([{ origin: '10.0.0.1:5' }]);
});

describe('deleted keys', () => {
  const versionsOf = (driver: Driver, name: string): number =>
    configVersionsIn(driver.state.table('config'), namespace, name).length;

  it('are purged oldest first, and never reuse a version when recreated', () => {
    const driver = new Driver();
    driver.raiseLevel(7);
    for (const text of ['1', '2', '3']) change(driver, { then: [put('first', text)] });
    change(driver, { then: [remove('first')] });
    change(driver, { then: [put('back', '1')] });
    change(driver, { then: [remove('back')] });
    change(driver, { then: [put('back', '2')] });
    for (let i = 1; i < stateMachineLimits.deletedKeysMax; i += 1) {
      change(driver, { then: [put(`k${i}`, '1')] });
      change(driver, { then: [remove(`k${i}`)] });
    }
    expect([versionsOf(driver, 'first'), versionsOf(driver, 'back'), versionsOf(driver, 'k1')]).toEqual([4, 3, 2]);
    change(driver, { then: [remove('back')] });
    expect([versionsOf(driver, 'first'), versionsOf(driver, 'back'), versionsOf(driver, 'k1')]).toEqual([0, 4, 2]);
    expect(change(driver, { then: [put('first', '1')] }).outcomes).toEqual([{ version: 5, isChanged: true }]);
  });

  it('stay within their byte limit, so that deleting frees space in a full state', () => {
    const driver = new Driver();
    driver.raiseLevel(7);
    const count = Math.ceil(stateMachineLimits.deletedKeyBytesMax / 500_000) + 1;
    const value = new Uint8Array(500_000);
    for (let i = 0; i < count; i += 1) {
      change(driver, { then: [{ kind: 'put', key: `k${i}`, value, flags: 0, isSecret: false }] });
      change(driver, { then: [remove(`k${i}`)] });
    }
    expect([versionsOf(driver, 'k0'), versionsOf(driver, `k${count - 1}`)]).toEqual([0, 2]);
    expect(driver.state.table('config').size.bytes).toBeLessThan(stateMachineLimits.deletedKeyBytesMax + 100_000);
    expect(must(driver.entries.at(-1), 'an entry').data.length).toBeLessThan(1_000);
  });

  it('are purged in any number to free space for a large one', () => {
    const driver = new Driver({ eventsPerRevisionMax: 10, deletedKeyBytesMax: 10_000 });
    driver.raiseLevel(7);
    const small = Array.from({ length: 40 }, (_, i) => `small${i}`);
    for (const key of small) {
      change(driver, { then: [put(key, '1')] });
      change(driver, { then: [remove(key)] });
    }
    change(driver, { then: [put('large', 'x'.repeat(9_900))] });
    expect(change(driver, { then: [remove('large')] }).outcomes).toEqual([{ version: 2, isChanged: true }]);
    expect(small.map((key) => versionsOf(driver, key))).toEqual(small.map(() => 0));
    expect(versionsOf(driver, 'large')).toBe(2);
  });
});

it('a change too large for one revision is rejected and changes nothing', () => {
  const driver = new Driver({ eventsPerRevisionMax: 3 });
  driver.raiseLevel(7);
  change(driver, { then: [put('a', '1'), put('b', '1')] });
  driver.flush();
  const before = { hash: driver.state.stateHash(), size: driver.state.table('config').size };
  const operations = [put('a', '2'), remove('b'), put('c', '1'), put('d', '1')];
  const command = encodeConfigCommand({ namespace, compare: [], then: operations, otherwise: [] });
  const { result } = driver.apply({ kind: 'change-table', table: 'config', command });
  expect(result).toMatchObject({ kind: 'refused', reason: 'INVALID_FIELD', problem: 'change-too-large' });
  expect({ hash: driver.state.stateHash(), size: driver.state.table('config').size }).toEqual(before);
  expect(change(driver, { then: operations.slice(0, 3) }).outcomes.map(({ version }) => version)).toEqual([2, 2, 1]);
});

it('copies a loaded record into its own memory, so that it retains no shared buffer', () => {
  const driver = new Driver();
  driver.raiseLevel(9);
  change(driver, { then: [put('名'.repeat(650), 'v'.repeat(200))] });
  const { state } = reload(driver.flush(), driver.state.position);
  const [key] = configKeysIn(state.table('config'), namespace, '', '');
  expect(key?.value).toHaveLength(200);
  expect(key?.value.buffer.byteLength).toBeLessThan(300);
});

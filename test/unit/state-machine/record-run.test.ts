import { describe, expect, it } from 'vitest';
import { InvariantError, must } from '../../../src/base/assert.ts';
import { historyKey } from '../../../src/core/state-machine/keys.ts';
import {
  entryHeadBytes,
  RunReader,
  RunWriter,
  runBytesMin,
} from '../../../src/core/state-machine/persistence/record-run.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { unpackRecords } from '../../../src/core/storage/state/cache-blocks.ts';
import { golden } from '../../kit/project/golden.ts';
import { Driver, nameOf, register } from '../../kit/support/state-machine/driver.ts';
import { joined, reloadFromCache } from '../../kit/support/state-machine/cache-load.ts';

function runsOf(lengths: readonly number[]): Buffer[] {
  const runs: Buffer[] = [];
  const writer = new RunWriter({ add: (_, run) => runs.push(Buffer.from(run)) > 0 });
  for (const length of lengths) writer.add(0, Buffer.alloc(length));
  writer.end();
  return runs;
}

function lengthsIn(run: Buffer): number[] {
  const lengths: number[] = [];
  for (const entry = new RunReader(run); entry.next();) lengths.push(entry.end - entry.start);
  return lengths;
}

/** Two services whose names have one hash, on one lease. */
function filled(instances: number): Driver {
  const driver = new Driver({ historyRevisionsMax: 2_500 });
  driver.apply({ kind: 'grant-lease', ttlMs: 20_000 });
  for (let id = 0; id < instances; id += 1) {
    const rest = { lifetime: { kind: 'lease', leaseId: 1 }, spec: Buffer.alloc(1 + (id % 90), id) } as const;
    for (const service of ['ao', 'c1']) driver.apply(register(nameOf(`${id}`, service), rest));
  }
  return driver;
}

describe('a run', () => {
  it('matches its golden file', () => {
    const records = joined(filled(2).flush());
    expect(golden('flat-runs-v2.hex', new Map([['records', records]])).get('records')).toHaveLength(records.length);
  });

  it('ends with the entry that reaches its size, however large that is', () => {
    const full = runBytesMin - entryHeadBytes;
    expect(runsOf([full, full - 1, 5 * full, 0]).map(lengthsIn)).toEqual([[full], [full - 1, 5 * full], [0]]);
    expect(runsOf([])).toEqual([]);
  });

  it('is rejected if truncated or too long', () => {
    const run = Buffer.concat(runsOf([3]));
    for (let end = 1; end < run.length; end += 1) expect(() => lengthsIn(run.subarray(0, end))).toThrow(InvariantError);
    expect(() => lengthsIn(Buffer.concat(runsOf([runBytesMin, 1])))).toThrow(InvariantError);
  });

  it('is rejected by a load that must compute the hash', () => {
    const driver = filled(2);
    const state = new RegistryState();
    state.beginLoad(driver.state.position);
    expect(() => unpackRecords(joined(driver.flush()), state.addPacked.bind(state))).toThrow('known hash');
  });
});

describe('a state from runs', () => {
  it('holds, replaces and forgets records that are larger than any chunk', () => {
    const driver = new Driver({ historyRevisionsMax: 4 });
    const registerAll = (): void => {
      for (const [id, bytes] of [1, 1, 300_000, 1, 300_000].entries()) {
        driver.apply(register(nameOf(`${id}`), { spec: Buffer.alloc(bytes, id) }));
      }
    };
    registerAll();
    const state = reloadFromCache(driver.state, driver.flush(), driver.limits);
    expect(state.counts().instances).toBe(5);
    registerAll();
    for (const entry of driver.entries.slice(5)) state.apply(entry);
    expect(state.stateHash()).toBe(driver.state.stateHash());
  });

  it.each([0, 1, 2, 512, 513, 2_100])(
    'with %i instances in a service equals the original and behaves like it',
    (count) => {
      const driver = filled(count);
      const state = reloadFromCache(driver.state, driver.flush(), driver.limits);
      const seen = (one: RegistryState): unknown => ({
        sizes: [one.counts(), one.storedBytes, one.historyFloor, one.stateHash()],
        services: one.services('default', '', '', 9),
        members: one.leaseInstances(1, 2 * count),
        changes: ['', 'ao', 'c1'].map((service) =>
          [...one.changes('default', service, one.historyFloor, one.position.revision)].map(({ name }) => name),
        ),
      });
      expect(seen(state)).toEqual(seen(driver.state));
      const applied = driver.entries.length;
      for (let id = 0; id < count; id += 1) {
        driver.apply(register(nameOf(`${2 * id}`, 'ao')));
        if (id % 3 > 0) driver.apply({ kind: 'deregister', name: nameOf(`${id}`, 'c1'), incarnation: 0 });
      }
      for (const entry of driver.entries.slice(applied)) state.apply(entry);
      expect(seen(state)).toEqual(seen(driver.state));
      expect(seen(reloadFromCache(state, driver.flush(), driver.limits))).toEqual(seen(driver.state));
    },
  );
});

describe('joining stored records', () => {
  it.each([
    ['a malformed id', 'c/default/ao/1 2', 'c/default/ao/1'],
    ['a gap within a revision', historyKey(4, 2), historyKey(4, 0)],
    ['a change of another revision', historyKey(5, 0), historyKey(4, 0)],
  ])('rejects %s', (_, key, from) => {
    const contents = new Map(filled(2).flush());
    contents.set(key, must(contents.get(from), from));
    expect(() => joined(contents)).toThrow(InvariantError);
  });
});

// Random commands of every kind, under limits small enough to be reached. No entry may crash a member, and a member
// loaded from disk must behave like one that kept running.
import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { configKeysIn, configVersionsIn } from '../../../src/core/state-machine/tables/config-table.ts';
import { retainedBytesMax, retentionLimits } from '../../../src/core/state-machine/tables/retention-table.ts';
import type { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { Command, CommandResult } from '../../../src/core/state-machine/types.ts';
import { conditionOf, metaOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { randomLimits } from '../../kit/doubles/random-limits.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';
import { command, Driver, reload } from '../../kit/support/state-machine/driver.ts';
import { historySteps, hostDrainSteps, limitHistories, type TableStep, tableSteps } from './table-steps.ts';
import { type Present, resolve, type Step, steps } from './model-steps.ts';

/** The most events that one of these commands needs: a token revocation with its change markers. */
const eventsMin = 4;
const tables = ['access', 'config', 'drains', 'locks', 'retention'];

/** Real specs for the steps' placeholders, since drains read the version, zone and host. */
const specs: Readonly<Record<string, string>> = {
  one: specOf({ version: '1', locality: { zone: 'z/1' }, endpoints: [{ address: 'h1' }] }),
  two: specOf({ version: '2', endpoints: [{ address: 'h2' }] }),
};

function specOf(spec: rollcall.v1.IInstanceSpec): string {
  return Buffer.from(rollcall.v1.InstanceSpec.encode(spec).finish()).toString();
}

interface Entry {
  readonly steps: readonly (Step | TableStep)[];
  readonly elapsedMs: number;
  readonly isNewTerm: boolean;
  readonly isLoaded: boolean;
}

const anyStep = fc.oneof({ arbitrary: tableSteps, weight: 2 }, { arbitrary: steps, weight: 1 });

// The default comparison takes seconds for a large value.
function digested(value: unknown): unknown {
  if (value instanceof Uint8Array) return createHash('sha256').update(value).digest('hex');
  if (Array.isArray(value)) return value.map(digested);
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, digested(each)]));
}

const entriesOf = (step: fc.Arbitrary<Step | TableStep>, minLength: number = 1): fc.Arbitrary<Entry[]> =>
  fc.array(
    fc.record({
      steps: fc.array(step, { maxLength: 6 }),
      elapsedMs: fc.constantFrom(0, 0, 10, 60_000),
      isNewTerm: fc.nat(9).map((n) => n === 0),
      isLoaded: fc.nat(7).map((n) => n === 0),
    }),
    { minLength, maxLength: 80, size: 'max' },
  );

function presentIn(state: RegistryState): Present {
  const leases = [...state.endedLeases(), ...state.liveLeases(0, 20)];
  return {
    featureLevel: state.featureLevel,
    nextLeaseId: state.nextLeaseId,
    leases,
    sessions: leases.flatMap(({ leaseId }) => {
      const session = state.session(leaseId);
      return session === undefined ? [] : [{ ...session, result: { sequence: session.lastSequence } }];
    }),
    find: ({ id, namespace, service }) => {
      const view = state.view(namespace, service, id);
      return view && metaOf(view);
    },
  };
}

function commandOf(step: Step | TableStep, present: Present, term: number): Command {
  if (typeof step === 'function') return command(step(present, term));
  const spec = specs[step.spec] ?? '';
  const parts = step.parts.map((part) => ({ ...part, spec: specs[part.spec] ?? '' }));
  return resolve({ ...step, spec, parts }, present, term);
}

/** The state that is visible to clients. */
function readsOf(state: RegistryState): unknown {
  const { revision } = state.position;
  return {
    counts: state.counts(),
    leases: state.liveLeases(0, 1_000),
    storedBytes: state.storedBytes,
    tables: tables.map((name) => [state.table(name).size, state.table(name).lastChangedAt]),
    locks: [...state.table('locks').records('held'), ...state.table('locks').records('queue')],
    drains: [...state.table('drains').records('all')],
    keys: [...configKeysIn(state.table('config'), 'default', '', '')].map(({ key }) => [
      key,
      configVersionsIn(state.table('config'), 'default', key).map(({ version }) => version),
    ]),
    changes: [...state.changes('default', '', state.historyFloor, revision)],
  };
}

function expectBounds({ limits, state }: Driver): void {
  const { deletedKeysMax, keyVersionsMax } = limits;
  const config = state.table('config');
  expect(config.count('deleted')).toBeLessThanOrEqual(deletedKeysMax);
  for (const { key } of configKeysIn(config, 'default', '', '')) {
    expect(configVersionsIn(config, 'default', key).length).toBeLessThanOrEqual(keyVersionsMax);
  }
}

function newDriver(seed: number): Driver {
  const driver = new Driver(randomLimits(new SeededRandom(seed), eventsMin));
  driver.raiseLevel(supportedLevels.max);
  return driver;
}

/** Applies the entries to the driver, and to a state that is loaded from its records now and then. */
function expectIdentical(
  driver: Driver,
  list: readonly Entry[],
  onApplied: (results: readonly CommandResult[]) => void,
): void {
  let loaded = reload(driver.flush(), driver.state.position, driver.limits).state;
  let term = 1;
  for (const { elapsedMs, isLoaded, isNewTerm, steps: drawn } of list) {
    term += Number(isNewTerm);
    const present = presentIn(driver.state);
    const commands = drawn.map((step) => commandOf(step, present, term));
    const outcome = driver.applyAll(commands, { term, elapsedMs });
    expect(digested(loaded.apply(must(driver.entries.at(-1), 'an entry')))).toEqual(digested(outcome));
    expect(loaded.stateHash()).toBe(driver.state.stateHash());
    onApplied(outcome.results);
    if (!isLoaded) continue;
    const { state, stateHash } = reload(driver.flush(), driver.state.position, driver.limits);
    expect(stateHash).toBe(driver.state.stateHash());
    expect(digested(readsOf(state))).toEqual(digested(readsOf(driver.state)));
    loaded = state;
  }
  expectBounds(driver);
}

describe('a state with all tables', () => {
  it('applies every entry under small limits, and is identical after a load', async () => {
    const seen = new Set<string>();
    await fc.assert(
      fc.property(fc.nat(), entriesOf(anyStep), (seed, list) => {
        expectIdentical(newDriver(seed), list, (results) => {
          for (const result of results) seen.add('problem' in result ? result.problem : result.kind);
        });
      }),
      { numRuns: cases(50), seed: firstSeed },
    );
    expect([...seen]).toEqual(
      expect.arrayContaining(['change-too-large', 'drain-marked', 'judged', 'session-written']),
    );
  });

  it('is identical after a load while whole hosts are drained', async () => {
    let marked = 0;
    await fc.assert(
      fc.property(fc.nat(), entriesOf(fc.oneof(anyStep, steps, hostDrainSteps), 40), (seed, list) => {
        const driver = newDriver(seed);
        expectIdentical(driver, list, () => {
          const views = ['a', 'a-1', 'b', 'B', '~'].map((id) => driver.state.view('default', 'web', id));
          if (views.some((view) => view && conditionOf(view)?.drain?.allServices)) marked += 1;
        });
      }),
      { numRuns: cases(10), seed: firstSeed },
    );
    expect(marked).toBeGreaterThan(0);
  });

  it('is identical after a load while histories are trimmed', async () => {
    let trimmed = 0;
    await fc.assert(
      fc.property(fc.nat(), entriesOf(fc.oneof(anyStep, historySteps), 60), (seed, list) => {
        const driver = newDriver(seed);
        const limit = (): number => retainedBytesMax(driver.state.table('retention'));
        while (limit() > retentionLimits.bytesMin) driver.apply(limitHistories(0));
        let before = { limit: limit(), floor: 0 };
        expectIdentical(driver, list, () => {
          const after = { limit: limit(), floor: driver.state.historyFloor };
          if (after.limit < before.limit && after.floor > before.floor) trimmed += 1;
          before = after;
        });
      }),
      // Shrinking such large cases takes minutes.
      { numRuns: cases(4), seed: firstSeed, endOnFailure: true },
    );
    expect(trimmed).toBeGreaterThan(0);
  });
});

// Random commands of every kind, under limits small enough to be reached. No entry may crash a member, and a member
// loaded from disk must behave like one that kept running.
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { supportedLevels } from '../../../src/base/feature-levels.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { configKeysIn, configVersionsIn } from '../../../src/core/state-machine/tables/config-table.ts';
import type { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { Command } from '../../../src/core/state-machine/types.ts';
import { metaOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { randomLimits } from '../../kit/doubles/random-limits.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';
import { command, Driver, reload } from '../../kit/support/state-machine/driver.ts';
import { type TableStep, tableSteps } from './table-steps.ts';
import { type Present, resolve, type Step, steps } from './model-steps.ts';

/** The most events that one of these commands needs: a token revocation with its change markers. */
const eventsMin = 4;
const tables = ['access', 'config', 'drains', 'locks'];

/** Real specs for the steps' placeholders, since drains read the version and zone. */
const specs: Readonly<Record<string, string>> = {
  one: specOf({ version: '1', locality: { zone: 'z/1' } }),
  two: specOf({ version: '2' }),
};

function specOf(spec: rollcall.v1.IInstanceSpec): string {
  return Buffer.from(rollcall.v1.InstanceSpec.encode(spec).finish()).toString();
}

const entries = fc.array(
  fc.record({
    steps: fc.array(fc.oneof({ arbitrary: tableSteps, weight: 2 }, { arbitrary: steps, weight: 1 }), { maxLength: 6 }),
    elapsedMs: fc.constantFrom(0, 0, 10, 60_000),
    isNewTerm: fc.nat(9).map((n) => n === 0),
    isLoaded: fc.nat(7).map((n) => n === 0),
  }),
  { minLength: 1, maxLength: 80, size: 'max' },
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

function expectBounds({ bounds, state }: Driver): void {
  const { deletedKeysMax, keyVersionsMax } = bounds;
  const config = state.table('config');
  expect(config.count('deleted')).toBeLessThanOrEqual(deletedKeysMax);
  for (const { key } of configKeysIn(config, 'default', '', '')) {
    expect(configVersionsIn(config, 'default', key).length).toBeLessThanOrEqual(keyVersionsMax);
  }
}

describe('a state with all tables', () => {
  it('applies every entry under small limits, and is identical after a load', () => {
    const seen = new Set<string>();
    fc.assert(
      fc.property(fc.nat(), entries, (seed, list) => {
        const driver = new Driver(randomLimits(new SeededRandom(seed), eventsMin));
        driver.raiseLevel(supportedLevels.max);
        let loaded = reload(driver.flush(), driver.state.position, driver.bounds).state;
        let term = 1;
        for (const { elapsedMs, isLoaded, isNewTerm, steps: drawn } of list) {
          term += Number(isNewTerm);
          const present = presentIn(driver.state);
          const commands = drawn.map((step) => commandOf(step, present, term));
          const outcome = driver.applyAll(commands, { term, elapsedMs });
          expect(loaded.apply(must(driver.entries.at(-1), 'an entry'))).toEqual(outcome);
          expect(loaded.stateHash()).toBe(driver.state.stateHash());
          for (const result of outcome.results) seen.add('problem' in result ? result.problem : result.kind);
          if (!isLoaded) continue;
          const { state, stateHash } = reload(driver.flush(), driver.state.position, driver.bounds);
          expect(stateHash).toBe(driver.state.stateHash());
          expect(readsOf(state)).toEqual(readsOf(driver.state));
          loaded = state;
        }
        expectBounds(driver);
      }),
      { numRuns: cases(50), seed: firstSeed },
    );
    expect([...seen]).toEqual(
      expect.arrayContaining(['change-too-large', 'drain-marked', 'judged', 'session-written']),
    );
  });
});

import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../src/base/random.ts';
import { ClientError } from '../../../../src/client/client-error.ts';
import { planRun } from '../../../kit/simulator/run/profiles.ts';
import { Simulation } from '../../../kit/simulator/run/simulation.ts';
import type { SimEvent } from '../../../kit/simulator/types.ts';
import { Draw, seedFor } from '../../../kit/simulator/clients/draw.ts';
import { instanceOf, KeySpace } from '../../../kit/simulator/clients/keys.ts';
import { isStreamFault, errorOutcome } from '../../../kit/simulator/clients/outcomes.ts';
import type { WorkloadMix } from '../../../kit/simulator/clients/workload.ts';

const seconds = 15;
const even: WorkloadMix = {
  actions: 400,
  ttlScale: 1,
  clients: 5,
  writes: 5,
  reads: 3,
  leases: 4,
  sessions: 6,
  watches: 2,
};

/** What clients did in one run whose members do not fail. */
async function played(seed: number, mix: WorkloadMix, left: readonly number[] = []) {
  const plan = planRun(seed, 'mixed', new SeededRandom(seed));
  const events: SimEvent[] = [];
  const simulation = new Simulation({
    plan: { ...plan, ids: ['a', 'b', 'c'], safetyMs: seconds * 1_000, work: mix, faults: { ...plan.faults, count: 0 } },
    withoutActions: new Set(left),
    observers: () => [{ name: 'test', see: (event) => events.push(event) }],
  });
  const report = await simulation.run();
  return { report, events };
}

// Whole runs: twenty seconds on slow cores that do other work too.
describe('simulated clients', () => {
  it('perform every kind of action and finish without violations', async () => {
    const { report, events } = await played(11, even);
    expect(report.breach).toBeUndefined();
    const seen = new Set<string>();
    for (const event of events) {
      if (event.kind === 'returned') seen.add(`${event.operation.action.kind} ${event.operation.outcome?.kind}`);
      if (event.kind === 'watched') seen.add(`watch ${event.step.kind}`);
      if (event.kind === 'client-gone') seen.add(event.kind);
    }
    for (const kind of [
      'register ok',
      'register refused',
      'update ok',
      'deregister ok',
      'batch ok',
      'grant ok',
      'revoke ok',
      'renew ok',
      'open-session ok',
      'close-session ok',
      'discover ok',
      'watch snapshot',
      'watch delta',
      'watch progress',
      'client-gone',
    ]) {
      expect(seen).toContain(kind);
    }
  });

  it('never take an instance back from a replacement process', async () => {
    const { report, events } = await played(13, { ...even, actions: 250, writes: 1, reads: 1, leases: 0, watches: 0 });
    expect(report.breach).toBeUndefined();
    const clients = new Set(events.flatMap((event) => (event.kind === 'invoked' ? [event.operation.client] : [])));
    // On some host, a second process replaced the first.
    expect([...clients].some((name) => name.endsWith('.2'))).toBe(true);
  });

  it('are deterministic, and keep their other actions if one is omitted', async () => {
    const mix = { ...even, actions: 60 };
    const [one, other] = [await played(14, mix), await played(14, mix)];
    expect(one.report.breach).toBeUndefined();
    expect(one.report.traceHash).toBe(other.report.traceHash);
    expect(one.report.events).toBeGreaterThan(100);
    const invoked = (events: readonly SimEvent[]): string[] =>
      events.flatMap((event) =>
        event.kind === 'invoked' ? [`${event.operation.startMs} ${JSON.stringify(event.operation.action)}`] : [],
      );
    const whole = invoked(one.events);
    const without = invoked((await played(14, mix, [0, 1, 2, 3, 4])).events);
    expect(without.length).toBeLessThan(whole.length);
    expect(whole.findIndex((text, i) => text !== without[i])).toBeGreaterThan(0);
  });
});

describe('the random source of an action', () => {
  it('is independent of other actions', () => {
    const draws = (ordinal: number): number[] => {
      const draw = new Draw(7, ordinal);
      return [draw.below(1_000), draw.within(5, 9), draw.below(2 ** 40)];
    };
    expect(draws(3)).toEqual(draws(3));
    expect(draws(3)).not.toEqual(draws(4));
    const seeds = new Set(Array.from({ length: 5_000 }, (_, n) => seedFor(2 ** 40 + 1, n)));
    expect(seeds.size).toBe(5_000);
  });

  it('follows the weights, and returns undefined if all are zero', () => {
    const draw = new Draw(1, 1);
    const drawn = Array.from({ length: 1_000 }, () => draw.weighted({ often: 9, seldom: 1, never: 0 }));
    const often = drawn.filter((name) => name === 'often').length;
    expect(often).toBeGreaterThan(800);
    expect(often).toBeLessThan(980);
    expect(drawn).not.toContain('never');
    expect(draw.weighted({ one: 0, two: 0 })).toBeUndefined();
  });
});

describe('keys', () => {
  it('are retired after two unknown outcomes', () => {
    const keys = new KeySpace();
    const all = (): Set<string> => {
      const draw = new Draw(1, 1);
      return new Set(Array.from({ length: 500 }, () => keys.pick(draw, 'c1')));
    };
    const key = 'default/shop/i0';
    expect(all()).toContain(key);
    keys.unknown(key);
    expect(all()).toContain(key);
    keys.unknown(key);
    expect(all()).not.toContain(key);
    expect(all()).toContain('default/shop/i0.1');
  });

  it('carry their value where checkers read it', () => {
    expect(instanceOf('default/shop/i0', 9)).toMatchObject({ id: 'i0', metadata: { v: '9' }, tags: ['blue'] });
    expect(instanceOf('default/shop/i0', 10).tags).toEqual([]);
  });
});

describe('an outcome', () => {
  const error = (reason: 'SUPERSEDED' | 'NOT_PROPOSED' | 'TIMEOUT', mayHaveApplied: boolean): ClientError =>
    new ClientError('UNAVAILABLE', reason, '', { mayHaveApplied });

  it('is unknown exactly if a write may have been applied', () => {
    expect(errorOutcome(error('SUPERSEDED', false), true).kind).toBe('refused');
    expect(errorOutcome(error('SUPERSEDED', true), true).kind).toBe('unknown');
    expect(errorOutcome(error('NOT_PROPOSED', false), true).kind).toBe('failed');
    expect(errorOutcome(error('TIMEOUT', true), true).kind).toBe('unknown');
    expect(errorOutcome(error('TIMEOUT', true), false).kind).toBe('failed');
  });

  it('is not recorded for an unexpected error, which is rethrown', () => {
    const internal = new ClientError('INTERNAL', 'INTERNAL', '');
    expect(() => errorOutcome(internal, true)).toThrow(internal);
    expect(() => errorOutcome(new Error('other'), true)).toThrow('other');
  });
});

describe('a stream error', () => {
  it('is a bug if the member violates a guarantee, but not if it shuts down', () => {
    const isFault = (code: ClientError['code'], reason: ClientError['reason']): boolean =>
      isStreamFault(new ClientError(code, reason, 'told'));
    expect(isStreamFault(ClientError.badAnswer('a:1', 'revision 3 behind 5'))).toBe(true);
    expect(isFault('INTERNAL', 'INTERNAL')).toBe(false);
    expect(isFault('UNAVAILABLE', 'NOT_SERVING')).toBe(false);
  });
});

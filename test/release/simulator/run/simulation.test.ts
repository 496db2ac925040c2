import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../src/base/random.ts';
import { allFaults } from '../../../kit/simulator/faults/all-faults.ts';
import type { SimEvent } from '../../../kit/simulator/types.ts';
import { planRun, profileNames } from '../../../kit/simulator/run/profiles.ts';
import { runSeed } from '../../../kit/simulator/run/run-seed.ts';
import { Simulation } from '../../../kit/simulator/run/simulation.ts';
import { Story } from '../../../kit/simulator/run/story.ts';

const seed = 4_711;

/** A run of ten seconds, which is enough for a cluster to form, fail and come back. */
function short(withoutFaults: readonly number[] = []) {
  const plan = planRun(seed, 'chaos', new SeededRandom(seed));
  const faults: string[] = [];
  const story: string[] = [];
  const simulation = new Simulation({
    plan: { ...plan, safetyMs: 10_000, work: { ...plan.work, actions: 100 }, faults: { ...plan.faults, count: 12 } },
    withoutFaults: new Set(withoutFaults),
    observers: (view) => [
      new Story(
        () => view.nowMs,
        (line) => story.push(line),
      ),
      {
        name: 'faults',
        see: (event: SimEvent) => event.kind === 'fault' && faults.push(`${event.number} ${event.name}`),
      },
    ],
  });
  return { run: () => simulation.run(), faults, story };
}

describe('a simulated run', () => {
  it('is deterministic down to the last event', async () => {
    const [first, second] = [short(), short()];
    const reports = [await first.run(), await second.run()];
    expect(reports[0]?.breach).toBeUndefined();
    expect(reports[0]?.traceHash).toBe(reports[1]?.traceHash);
    expect(first.story).toEqual(second.story);
    expect(first.story.join('\n')).toMatch(/!! fault .*\n/);
    expect(first.story.join('\n')).toMatch(/is leader of term/);
  });

  it("repeats exactly with Consul's clients, and each kind of their requests succeeds", async () => {
    const plan = planRun(seed, 'consul', new SeededRandom(seed));
    const kinds = new Set<string>();
    const see = (event: SimEvent): void => {
      if (event.kind === 'consul-call' && event.call.response?.result === 'ok') kinds.add(event.call.request.kind);
    };
    const options = {
      plan: { ...plan, safetyMs: 20_000, consulActions: 200, faults: { ...plan.faults, count: 3 } },
      observers: () => [{ name: 'kinds', see }],
    };
    const [first, second] = [await new Simulation(options).run(), await new Simulation(options).run()];
    expect(first).toMatchObject({ breach: undefined, undecided: '', traceHash: second.traceHash });
    expect([...kinds].sort().join(' ')).toBe(
      'create-session delete-tree deregister destroy-session get get-session health list register txn update-check write',
    );
  });

  it('injects mostly the same faults when one fault is removed from its plan', async () => {
    const [whole, part] = [short(), short([1])];
    await whole.run();
    await part.run();
    expect(whole.faults.length).toBeGreaterThan(5);
    expect(part.faults.some((fault) => fault.startsWith('1 '))).toBe(false);
    // The kind of a fault depends on which kinds apply at its time, and most do.
    const same = part.faults.filter((fault) => whole.faults.includes(fault));
    expect(same.length).toBeGreaterThan(part.faults.length / 2);
  });

  it('reports an unhandled rejection as a violation', async () => {
    const plan = planRun(seed, 'mixed', new SeededRandom(seed));
    const simulation = new Simulation({ plan });
    simulation.unhandled(new Error('lost'));
    const { breach } = await simulation.run();
    expect(breach).toMatchObject({ checker: 'unhandled' });
    expect(breach?.text).toContain('lost');
  });

  it.each(profileNames)('has a plan for the profile %s, drawn from the seed', (profile) => {
    const plans = [1, 2, 1].map((one) => planRun(one, profile, new SeededRandom(one)));
    expect(plans[0]).toEqual(plans[2]);
    expect(plans[0]).not.toEqual(plans[1]);
  });

  it('has a unique name for every fault', () => {
    expect(new Set(allFaults.map(({ name }) => name)).size).toBe(allFaults.length);
    expect(allFaults.length).toBeGreaterThan(50);
  });

  it('returns a serializable report', async () => {
    const report = await runSeed({ seed, profile: 'chaos', withoutFaults: [], withoutActions: [] });
    expect(structuredClone(report)).toEqual(report);
    expect(report.virtualMs).toBeGreaterThan(60_000);
    expect(report.breach).toBeUndefined();
  });
});

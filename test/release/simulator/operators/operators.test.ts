import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../src/base/random.ts';
import { isMembershipEntry, readMembershipEntry } from '../../../kit/simulator/checkers/membership-entry.ts';
import { KnownMemberships } from '../../../kit/simulator/checkers/known-memberships.ts';
import { SimCluster } from '../../../kit/simulator/cluster/sim-cluster.ts';
import { membershipFaults } from '../../../kit/simulator/faults/membership-faults.ts';
import { planRun } from '../../../kit/simulator/run/profiles.ts';
import { Simulation } from '../../../kit/simulator/run/simulation.ts';
import type { SimEvent } from '../../../kit/simulator/types.ts';
import { drainMicrotasks, outsidePromises } from '../../../kit/simulator/world/microtasks.ts';
import { WorldClock } from '../../../kit/simulator/world/world-clock.ts';

/** Runs admin operations without other faults and returns the results. */
async function ordered(seed: number, names: readonly string[]) {
  const plan = planRun(seed, 'chaos', new SeededRandom(seed));
  const events: SimEvent[] = [];
  const simulation = new Simulation({
    plan: {
      ...plan,
      ids: ['a', 'b', 'c'],
      safetyMs: 20_000,
      work: { ...plan.work, actions: 60 },
      faults: { ...plan.faults, count: 16, names: new Set(names) },
    },
    observers: () => [{ name: 'test', see: (event) => events.push(event) }],
  });
  const { breach } = await simulation.run();
  const notes = events.flatMap((event) => (event.kind === 'note' || event.kind === 'detail' ? [event.text] : []));
  const memberships = events.flatMap((event) =>
    event.kind === 'committed' && isMembershipEntry(event.entry.data) ? [readMembershipEntry(event.entry.data)] : [],
  );
  return { breach, notes, memberships, last: memberships.at(-1), events };
}

/** A cluster without clients or faults, which records why its members exit. */
function bareCluster() {
  const ids = ['a', 'b', 'c'];
  const { setup } = planRun(3, 'chaos', new SeededRandom(3));
  const world = new WorldClock();
  const memberships = new KnownMemberships(ids);
  const ends: string[] = [];
  const cluster = new SimCluster({
    beginsOlder: false,
    ids,
    setup,
    world,
    random: new SeededRandom(3),
    memberships,
    tell: (event) => memberships.see(event),
    onEnded: ({ id }, error) => ends.push(`${id}: ${String(error)}`),
    onServing: () => undefined,
    onStopping: () => Promise.resolve(),
    onDown: () => undefined,
    syncMs: () => 0,
    restartAfterMs: () => 100,
  });
  const advance = async (ms: number): Promise<void> => {
    const endMs = world.monotonicMs() + ms;
    let goesOn = true;
    while (goesOn) {
      await outsidePromises(() => {
        for (let i = 0; i < 200 && goesOn; i++) {
          goesOn = world.step(endMs);
          drainMicrotasks();
        }
      });
    }
  };
  return { cluster, memberships, ends, advance };
}

describe('a joining member', () => {
  it('exits if its address leads to another member, and joins once the address is correct', async () => {
    const { cluster, memberships, ends, advance } = bareCluster();
    for (const member of cluster.members) cluster.start(member);
    await advance(5_000);
    for (const from of cluster.ids) cluster.redirects.set(`${from} d`, 'b');
    const joining = cluster.join('voter');
    await advance(1_000);
    expect(ends).toHaveLength(1);
    expect(ends[0]).toContain('the cluster responded, but its member list does not include d');
    expect(memberships.newest.membership.voters).toEqual(['a', 'b', 'c']);
    cluster.redirects.clear();
    cluster.start(joining);
    await advance(5_000);
    expect(ends).toHaveLength(1);
    expect(memberships.newest.membership.voters).toEqual(['a', 'b', 'c', 'd']);
    for (const { life } of cluster.members) life?.end();
  });
});

describe('operators of a simulated cluster', () => {
  it('add and remove members, and do not restart removed ones', async () => {
    const { breach, notes, memberships, last, events } = await ordered(3, [
      'join-voter',
      'order-remove',
      'order-exchange',
    ]);
    expect(breach).toBeUndefined();
    expect(memberships.some(({ outgoing }) => outgoing.length > 0)).toBe(true);
    expect(notes).toContain('a removed member ends');
    const removed = last?.removed ?? [];
    expect(removed.length).toBeGreaterThan(0);
    // Removed members have exited and are not restarted.
    for (const id of removed) {
      const own = events.filter((event) => (event.kind === 'down' || event.kind === 'started') && event.member === id);
      expect(own.at(-1)).toMatchObject({ kind: 'down', how: 'ended' });
    }
    expect(last?.voters.length).toBeGreaterThanOrEqual(3);
  });

  it('replace dead members, promote learners and transfer leadership', async () => {
    const names = ['join-learner', 'order-promote', 'order-replace', 'order-transfer'];
    const { breach, notes, memberships } = await ordered(5, names);
    expect(breach).toBeUndefined();
    expect(memberships.some(({ learners }) => learners.length > 0)).toBe(true);
    for (const what of [/: replace \w by \w, through \w: done/, /: promote \w, .*: done/, /: hand over to .*: done/]) {
      expect(notes.some((text) => what.test(text))).toBe(true);
    }
  });

  it('have weighted faults, including a failure during a membership change', () => {
    expect(membershipFaults.every(({ weight, area }) => weight > 0 && area === 'membership')).toBe(true);
    expect(membershipFaults.map(({ name }) => name)).toContain('order-in-trouble');
  });
});

import { describe, expect, it } from 'vitest';
import { runSchedule, type ScheduleResult } from './schedule.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';

const count = cases(250);
/** The number of membership changes to commit. */
const changes = cases(250);
const eventsPerSchedule = 1500;
/** These schedules are longer, since removed members never return and most changes only swap roles. */
const eventsPerMembershipSchedule = 6000;
const toldEvery = 500;

type Totals = { -readonly [Count in keyof ScheduleResult]: number };

const nothing: Totals = {
  leaders: 0,
  commit: 0,
  reads: 0,
  crashes: 0,
  snapshots: 0,
  changes: 0,
  transfers: 0,
  suspicions: 0,
};

function add(totals: Totals, result: ScheduleResult): void {
  for (const [count, reached] of Object.entries(result)) totals[count as keyof Totals] += reached;
}

function tell(schedules: number, totals: Totals): void {
  process.stdout.write(`${schedules} schedules from seed ${firstSeed}: ${JSON.stringify(totals)}\n`);
}

/** Names the seed of a failure, and how to see it again. */
function repeatable(seed: number, run: () => ScheduleResult): ScheduleResult {
  try {
    return run();
  } catch (error) {
    throw new Error(`seed ${seed}: repeat with ROLLCALL_SEED=${seed}`, { cause: error });
  }
}

describe('random schedules of a cluster', () => {
  it(`preserve Raft safety (seeds ${firstSeed} to ${firstSeed + count - 1})`, { timeout: 36_000_000 }, () => {
    const totals = { ...nothing };
    for (let seed = firstSeed; seed < firstSeed + count; seed++) {
      const result = repeatable(seed, () => runSchedule(seed, eventsPerSchedule));
      add(totals, result);
    }
    tell(count, totals);
    // The schedules must reach what they are meant to test.
    const least = count < 100 ? 0 : count / 4;
    const rare = Object.entries(totals).filter(([, reached]) => reached < least);
    expect(rare).toEqual([]);
  });

  it('serve no stale read when a partition follows a change of voters', { timeout: 36_000_000 }, () => {
    const totals = { ...nothing };
    for (let seed = firstSeed; seed < firstSeed + count; seed++) {
      add(
        totals,
        repeatable(seed, () => runSchedule(seed, eventsPerSchedule, 'joint-reads')),
      );
    }
    expect(Math.min(totals.changes, totals.reads)).toBeGreaterThanOrEqual(Math.floor(count / 4));
  });

  it(`preserve Raft safety through ${changes} membership changes`, { timeout: 36_000_000 }, () => {
    const totals = { ...nothing };
    let schedules = 0;
    for (; totals.changes < changes; schedules++) {
      // Fail instead of looping forever if no changes commit.
      expect(totals.changes).toBeGreaterThanOrEqual(Math.floor(schedules / 10));
      const seed = firstSeed + schedules;
      const result = repeatable(seed, () => runSchedule(seed, eventsPerMembershipSchedule, 'membership'));
      add(totals, result);
      if (schedules % toldEvery === toldEvery - 1) tell(schedules + 1, totals);
    }
    tell(schedules, totals);
  });
});

import { expect, it } from 'vitest';
import { effort, firstSeed } from '../../../kit/project/effort.ts';
import { LockRun } from '../../../kit/simulator/run/lock-run.ts';

const changes = effort === 'quick' ? 50 : 1_000;

it(`a lock has one holder at a time through ${changes} simulated changes of its holder and of the leader`, async () => {
  const run = new LockRun(firstSeed);
  const { holders, leaders } = await run.run(changes);
  const { accepted, refused } = run.resource;
  console.info(`${holders} holders, ${leaders} leaders; ${accepted} writes accepted, ${refused} late ones refused`);
  expect(holders).toBeGreaterThan(changes / 3);
  expect(leaders).toBeGreaterThan(changes / 10);
  expect(accepted).toBeGreaterThan(holders);
}, 1_800_000);

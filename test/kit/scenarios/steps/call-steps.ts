import { z } from 'zod';
import { must } from '../../../../src/base/assert.ts';
import type { CallPlan } from '../callers/caller.ts';
import { messageOf } from '../rig/waiting.ts';
import { type Expectation, Tally } from '../tally.ts';
import type { Participant, Scope, World } from '../world.ts';
import { backendNames, expandNames, patience, scope, step } from './step.ts';

const shares = z.union([
  backendNames.transform((names) => names.map((name) => ({ backends: [name], percent: 'some' as const }))),
  z
    .record(z.string(), z.union([z.number().positive().max(100), z.enum(['some', 'any'])]))
    .transform((all) => Object.entries(all).map(([names, percent]) => ({ backends: expandNames(names), percent }))),
]);

const expectation = {
  to: shares.default([]),
  failed: z.union([z.int().nonnegative(), z.literal('all')]).default(0),
  attempts: z.int().positive().optional(),
};

const plan = {
  method: z.enum(['GET', 'POST']).default('GET'),
  timeoutMs: z.int().positive().default(20_000),
  parallel: z.int().positive().max(200).default(1),
  pauseMs: z.int().nonnegative().default(0),
};

const sample = { ...scope, ...expectation, ...plan, count: z.int().positive().max(10_000).default(40) };

async function callUntil(
  { caller }: Participant,
  callPlan: CallPlan,
  isDone: (tally: Tally) => boolean,
): Promise<Tally> {
  const tally = new Tally();
  for await (const outcome of must(caller, 'a running caller').calls(callPlan)) {
    tally.add(outcome);
    if (isDone(tally)) break;
  }
  // A dead driver must not pass for calls that were expected to fail.
  if (caller?.driver?.fault !== undefined) throw caller.driver.fault;
  return tally;
}

function judgeCalls(
  world: World,
  args: Scope & Expectation,
  measure: (participant: Participant) => Promise<Tally>,
): Promise<void> {
  // Rejects a misspelled name, which `any` would hide.
  for (const name of args.to.flatMap(({ backends }) => backends)) world.providers.get(name);
  return world.judge(args, async (participant) => {
    const tally = await measure(participant);
    participant.verdict.counts[world.step] = { calls: tally.calls, failed: tally.failed };
    world.setup.log(`  ${participant.kind.name}: ${tally.toString()}`);
    tally.check(args);
  });
}

export const callSteps = {
  calls: step(z.strictObject(sample), (world, args) => {
    const isDone = (tally: Tally): boolean =>
      tally.calls >= args.count && (tally.violation(args) !== undefined || !tally.needsMoreCalls(args));
    return judgeCalls(world, args, (participant) => callUntil(participant, args, isDone));
  }),

  await: step(z.strictObject({ ...sample, patienceMs: patience }), (world, args) => {
    const isDone = (tally: Tally): boolean =>
      tally.violation(args) !== undefined || (tally.calls >= args.count && !tally.needsMoreCalls(args));
    return judgeCalls(world, args, (participant) => callUntil(participant, args, isDone));
  }),

  startCalls: step(
    z.strictObject({ callers: scope.callers, ...plan, pauseMs: z.int().positive().default(100) }),
    (world, args) =>
      world.judge(args, (participant) => {
        if (participant.stopCalls !== undefined) throw new Error('startCalls is already running');
        let isStopped = false;
        const calls = callUntil(participant, args, () => isStopped);
        calls.catch((error) => world.setup.log(`  ${participant.kind.name}: ${messageOf(error)}`));
        participant.stopCalls = () => {
          isStopped = true;
          participant.stopCalls = undefined;
          return calls;
        };
      }),
  ),

  stopCalls: step(z.strictObject({ ...scope, ...expectation }), (world, args) =>
    judgeCalls(world, args, ({ stopCalls }) => must(stopCalls, 'an earlier startCalls')()),
  ),
};

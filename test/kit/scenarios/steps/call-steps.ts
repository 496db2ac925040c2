import { z } from 'zod';
import { must } from '../../../../src/base/assert.ts';
import { sleep } from '../../fixtures/waiting.ts';
import { type CallPlan, isSelected } from '../callers/caller.ts';
import { dnsTtlSeconds } from '../rig/members.ts';
import { messageOf, waitTimeoutMs } from '../rig/waiting.ts';
import { type Expectation, Tally } from '../tally.ts';
import type { Participant, Scope, World } from '../world.ts';
import { backendNames, callerNames, expandNames, waitTimeout, scope, step } from './step.ts';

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
  everyMs: z.int().positive().optional(),
};

const sample = { ...scope, ...expectation, ...plan, count: z.int().positive().max(10_000).default(40) };

const atMost = z.strictObject({ backends: backendNames, percent: z.number().positive().max(100) });

const measurement = z.strictObject({
  ...sample,
  feature: z.string(),
  count: sample.count.default(100),
  parallel: plan.parallel.default(10),
  capacity: z.int().positive().optional(),
  trials: z.strictObject({ callers: callerNames, failed: z.int().positive() }).optional(),
});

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

function awaitCalls(world: World, args: Scope & Expectation & CallPlan & { readonly count: number }): Promise<void> {
  const isDone = (tally: Tally): boolean =>
    tally.violation(args) !== undefined || (tally.calls >= args.count && !tally.needsMoreCalls(args));
  return judgeCalls(world, args, (participant) => callUntil(participant, args, isDone));
}

/** Lets the callers detect the fault, and then counts one new sample: the best of several would flatter them. */
async function measureLoss(world: World, args: z.infer<typeof measurement>): Promise<void> {
  const { count, feature, trials } = args;
  const unlimited = world.participants
    .filter(({ kind }) => isSelected(kind, args.callers) && !isSelected(kind, world.setup.limits[feature] ?? []))
    .map(({ kind }) => kind.name);
  // After a long pause, a caller would always be due to try an avoided instance again.
  await awaitCalls(world, { ...args, callers: unlimited, count: Math.min(count, 40), waitTimeoutMs, pauseMsMax: 300 });
  await sleep(1_500 * dnsTtlSeconds);
  await world.judge(args, async (participant) => {
    const { kind, verdict } = participant;
    const tally = await callUntil(participant, args, ({ calls }) => calls >= count);
    verdict.lostPercent[feature] = Math.ceil((100 * tally.lost(args)) / count);
    world.setup.log(`  ${kind.name}, measured: ${tally.toString()}`);
    tally.check(trials !== undefined && isSelected(kind, trials.callers) ? { ...args, failed: trials.failed } : args);
  });
}

export const callSteps = {
  calls: step(z.strictObject(sample), (world, args) => {
    const isDone = (tally: Tally): boolean =>
      tally.calls >= args.count && (tally.violation(args) !== undefined || !tally.needsMoreCalls(args));
    return judgeCalls(world, args, (participant) => callUntil(participant, args, isDone));
  }),

  // A limit without a tolerance needs the repetitions of `await`.
  await: step(z.strictObject({ ...sample, atMost: atMost.optional(), waitTimeoutMs: waitTimeout }), awaitCalls),

  measure: step(measurement, measureLoss),

  busiest: step(
    z.strictObject({ ...plan, callers: scope.callers, count: sample.count, name: z.string(), of: backendNames }),
    (world, args) => {
      for (const name of args.of) world.providers.get(name);
      return world.judge(args, async (participant) => {
        const tally = await callUntil(participant, args, ({ calls }) => calls >= args.count);
        if (tally.failed > 0) throw new Error(`no call may fail; ${tally.toString()}`);
        world.setup.log(`  ${participant.kind.name}, measured: ${tally.toString()}`);
        participant.verdict.busiestPercent[args.name] = tally.busiest(args.of);
      });
    },
  ),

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

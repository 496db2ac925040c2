import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CallerKind } from './callers/caller.ts';
import { Members } from './rig/members.ts';
import { messageOf, waitTimeoutMs } from './rig/waiting.ts';
import type { Scenario } from './scenario.ts';
import { type Verdict, World } from './world.ts';

export interface Result {
  readonly scenario: string;
  readonly passed: boolean;
  /** A failure that ended the scenario for all callers. */
  readonly error?: string | undefined;
  /** Logs and configuration files, kept after a failure. */
  readonly directory?: string | undefined;
  readonly verdicts: Readonly<Record<string, Verdict>>;
}

export async function runScenario(
  scenario: Scenario,
  kinds: readonly CallerKind[],
  log: (line: string) => void,
): Promise<Result> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-scenario-'));
  const members = await Members.plan(directory, scenario.members, scenario.configuration);
  const world = new World({ directory, target: scenario.target, limits: scenario.limits, log }, members, kinds);
  const error = await runSteps(scenario, world).then(
    () => members.rejections()[0],
    (cause) => `${world.step}: ${messageOf(cause)}`,
  );
  await world.close();
  const verdicts = Object.fromEntries(world.participants.map(({ kind, verdict }) => [kind.name, verdict]));
  const passed = error === undefined && Object.values(verdicts).every(({ failure }) => failure === undefined);
  if (passed) rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  return { scenario: scenario.name, passed, error, directory: passed ? undefined : directory, verdicts };
}

async function runSteps({ steps }: Scenario, world: World): Promise<void> {
  const { members, participants, setup } = world;
  if (steps.some((step) => 'disk' in step)) members.disks.enable();
  await Promise.all(members.all.map((member) => members.start(member)));
  await members.cluster.ready(waitTimeoutMs);
  for (const [index, [name, action]] of steps.flatMap((step) => Object.entries(step)).entries()) {
    if (participants.every(({ verdict }) => verdict.failure !== undefined)) return;
    world.step = `step ${index + 1} (${name})`;
    setup.log(world.step);
    await action?.run(world);
  }
  if (participants.some(({ stopCalls }) => stopCalls !== undefined)) throw new Error('startCalls has no stopCalls');
}

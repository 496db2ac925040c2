import type { InstanceInput } from '../../client/types.ts';
import type { Check } from './local-check.ts';

/** What `rollcall run` does with a command. Times in ms. */
export interface RunPlan {
  readonly command: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  /** The same without the settings of the registry. */
  readonly ownEnvironment: NodeJS.ProcessEnv;
  readonly instance: InstanceInput;
  readonly ttlMs: number;
  /** The command is ready when one of these passes; if empty, at once. */
  readonly readiness: readonly Check[];
  /** Checked once the command is ready; undefined: never. */
  readonly health: Check | undefined;
  readonly checkIntervalMs: number;
  readonly checkTimeoutMs: number;
  /** In a row, until the instance is down. */
  readonly checkFailures: number;
  /** How long it may take to get ready; undefined: as long as it runs. */
  readonly startTimeoutMs: number | undefined;
  /** How long its watchers may delay the stop, until all know that it leaves; undefined: not at all. */
  readonly drainMs: number | undefined;
  /** From the signal to SIGKILL. */
  readonly graceMs: number;
  readonly exitWhenSuperseded: boolean;
  /** Print only problems. */
  readonly quiet: boolean;
}

/** The plan with further variables for the command, and for the scripts that check it. */
export function withVariables(plan: RunPlan, variables: Readonly<Record<string, string>>): RunPlan {
  const environment = { ...plan.ownEnvironment, ...variables };
  const checked = (check: Check): Check => (check.kind === 'script' ? { ...check, environment } : check);
  const health = plan.health === undefined ? undefined : checked(plan.health);
  return { ...plan, environment, readiness: plan.readiness.map(checked), health };
}

export const runTimes = {
  /** How long the first look at the port may delay the start of the command. */
  lookBeforeMs: 200,
  /** How long the command has to fail if something answered before it ran. */
  settleMs: 3_000,
  /** Between two looks at whether the command is ready, at first. */
  readyIntervalMs: 200,
  /** After this long, the check is called at its usual interval. */
  readyQuickMs: 5_000,
  /** After this long, a message says that the command is not ready. */
  readyTellMs: 10_000,
  /** Between two attempts to start a command that ran before. */
  startAgainMs: 1_000,
  /** How long the command goes on after nobody finds it any more: somebody may just have, and not have called yet. */
  lingerMs: 1_000,
  /** How long a change in the registry may delay the signal to the command. */
  leaveMs: 3_000,
} as const;

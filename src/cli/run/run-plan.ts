import type { InstanceInput } from '../../client/types.ts';
import type { Check } from './local-check.ts';

/** The options of `rollcall run`. Times in ms. */
export interface RunPlan {
  readonly command: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  /** The environment without the variables from --with-config. */
  readonly ownEnvironment: NodeJS.ProcessEnv;
  readonly instance: InstanceInput;
  readonly ttlMs: number;
  /** The command is ready when one of these passes; if empty, at once. */
  readonly readiness: readonly Check[];
  /** A relay of this process owns the registered port, and may stand in front of a program that runs already. */
  readonly isRelayed: boolean;
  /** Checked once the command is ready; undefined: never. */
  readonly health: Check | undefined;
  readonly checkIntervalMs: number;
  readonly checkTimeoutMs: number;
  /** Consecutive failures that mark the instance down. */
  readonly checkFailures: number;
  /** Readiness timeout; undefined: none. */
  readonly startTimeoutMs: number | undefined;
  /** Maximum wait for watchers to acknowledge the drain before stopping; undefined: do not drain. */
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
  /** Timeout of the port probe before the command starts. */
  lookBeforeMs: 200,
  /** Initial interval between readiness checks. */
  readyIntervalMs: 200,
  /** After this long, the check is called at its usual interval. */
  readyQuickMs: 5_000,
  /** After this long, a message says that the command is not ready. */
  readyReportMs: 10_000,
  /** Delay between restart attempts. */
  startAgainMs: 1_000,
  /** After the drain timeout, how long to wait for the member's result, and then for the names of late watchers. */
  drainReportMs: 500,
  /** How long a change in the registry may delay the signal to the command. */
  leaveMs: 3_000,
} as const;

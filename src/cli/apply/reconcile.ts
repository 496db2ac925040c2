// `rollcall apply`, whenever it compares the files with the cluster.
import { counted } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Lock } from '../../client/locks/lock-types.ts';
import { objectText } from '../../domain/applied.ts';
import type { CliContext } from '../context.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import { untilConfirmed, warnOfOlderMembers } from '../secure-calls/guarded-change.ts';
import { applyLimits } from './apply-limits.ts';
import { mapConcurrently } from './batches.ts';
import type { Declarations } from './declarations.ts';
import { execute } from './execution.ts';
import { Permissions } from './permissions.ts';
import { isWrite, type Job, type Plan, planOf } from './plan.ts';
import { printReport } from './report.ts';
import { isChange, type Step } from './steps.ts';
import { problemOf } from '../../domain/released-texts.ts';

export interface ReconcileFlags {
  readonly source?: string;
  readonly diff?: true;
  readonly prune?: true;
  readonly force?: true;
  readonly reason?: string;
}

/** Plans of one run, if others change its objects meanwhile. */
const attemptsMax = 3;
const overtaken = ['CHANGED_MEANWHILE', 'ALREADY_REGISTERED', 'SUPERSEDED'];

/** Resolves with the exit code. */
export async function reconcile(
  client: RollcallClient,
  context: CliContext,
  declarations: Declarations,
  flags: ReconcileFlags,
): Promise<number> {
  const source = flags.source === undefined ? undefined : `${context.namespace}/${flags.source}`;
  const { force = false, prune = false, reason = `rollcall apply${source ? ` from ${source}` : ''}` } = flags;
  const isDiff = flags.diff === true;
  const job = { client, permissions: await Permissions.of(client), declarations, source, prune, isDiff, force, reason };
  const plan = await planOf(job);
  // A run without a change takes no lock, since that would make a revision.
  if (isDiff || !plan.steps.some((step) => isWrite(step, job))) {
    await printReport(context.output, { ...plan, source, isDiff, pending: 0 });
    if (isDiff) await warnOfFailures(job, context, plan);
    else await checkConfirmed(job, context, plan.steps);
    checkReadable(job, context, plan);
    checkUnblocked(plan.steps);
    if (!isDiff) checkPruned(plan.steps);
    return plan.steps.some((step) => isChange(step) || (isDiff && step.isDrift)) ? exitCodes.different : exitCodes.ok;
  }
  await checkMayWrite(job, plan);
  const lock = await lockSource(job, context, flags.source);
  try {
    await applyPlan(job, context, lock === undefined ? plan : await planOf(job));
  } finally {
    // Otherwise its lease frees it.
    await lock?.unlock().catch(() => undefined);
  }
  return exitCodes.ok;
}

function checkMayWrite(job: Job, { steps }: Plan): Promise<void> {
  return job.permissions.check(
    'change',
    steps.filter((step) => isWrite(step, job)),
  );
}

/** Makes runs of one source take turns. Without the lock, each change is still conditional where members allow that. */
async function lockSource(
  { client, permissions, reason }: Job,
  { namespace, output, timeoutGiven, timeoutMs }: CliContext,
  source: string | undefined,
): Promise<Lock | undefined> {
  const name = `apply/${source}`;
  if (source === undefined || !(await permissions.mayLock(namespace, name))) return undefined;
  try {
    return await client.lock(name, { namespace, reason, waitMs: 0 });
  } catch (error) {
    if (!(error instanceof ClientError) || error.reason !== 'LOCKED') throw error;
    const awaited = isRestorePause(error)
      ? 'the end of the first minute after a restore'
      : `another apply of ${source}`;
    if (output.format !== 'json') output.message(`waiting for ${awaited}`);
  }
  return client
    .lock(name, { namespace, reason, waitMs: timeoutGiven ? timeoutMs : applyLimits.lockWaitMs })
    .catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.reason !== 'LOCKED') throw error;
      const hint = 'run the command again, or wait longer with --timeout';
      const message = isRestorePause(error) ? error.message : `another apply of ${source} is still running`;
      throw new CliError(exitCodes.conflict, message, hint, cliErrorOf(error));
    });
}

function isRestorePause(error: ClientError): boolean {
  return problemOf(error) === 'restored';
}

async function applyPlan(job: Job, context: CliContext, first: Plan): Promise<void> {
  const { io, output } = context;
  // A cancelled pipeline still reports its changes, and frees the lock for the next one.
  const signal = io.interrupted();
  const done = new Map<string, Step>();
  let plan = first;
  let failure: Error | undefined;
  for (let attempt = 1; ; attempt++) {
    try {
      if (attempt > 1) plan = await planOf(job);
      await checkMayWrite(job, plan);
      await execute(job, plan.steps, (step) => done.set(objectText(step), step), signal);
      break;
    } catch (error) {
      if (error instanceof CliError && overtaken.includes(error.reason) && attempt < attemptsMax) continue;
      failure = error instanceof ClientError ? cliErrorOf(error) : (error as Error);
      break;
    }
  }
  // In the order of the plans, not in that of the responses.
  const planned = new Map([...first.steps, ...plan.steps].map((step) => [objectText(step), step]));
  const steps = [...planned].flatMap(([name, step]) => done.get(name) ?? (isChange(step) ? [] : step));
  const pending = plan.steps.filter((step) => isChange(step) && !done.has(objectText(step))).length;
  await printReport(output, { steps, source: job.source, isDiff: false, pending, unpruned: plan.unpruned });
  if (failure === undefined) {
    await checkConfirmed(job, context, steps);
    checkReadable(job, context, plan);
    checkUnblocked(steps);
    return checkPruned(steps);
  }
  if (!(failure instanceof CliError)) throw failure;
  throw new CliError(failure.exitCode, `${failure.message}; a second run applies the rest`, failure.hint, failure);
}

/** Waits for changed rules, and for all enforced ones, since the run that has stored one may have failed here. */
async function checkConfirmed({ client }: Job, context: CliContext, steps: readonly Step[]): Promise<void> {
  const enforces = ({ policy }: Step): boolean => policy?.callers?.mode === 'enforce';
  const rules = steps.filter(
    (step) => step.policy?.callers && (isChange(step) || (step.outcome === 'unchanged' && enforces(step))),
  );
  const lacksRecords = rules.some(enforces) && (await warnOfOlderMembers(client, context));
  await mapConcurrently(rules, async (step) => {
    const name = { namespace: step.namespace, service: step.name };
    const { error } = await untilConfirmed(context, {}, enforces(step), async () => {
      const read = await client.access.identities.callers(name);
      // Programs that have just started count as behind, and a deployment may start one after the other.
      return isChange(step) || lacksRecords ? read : { ...read, behind: 0 };
    });
    if (error === undefined) return;
    const message = `${objectText(step)}: ${error.message}`;
    if (enforces(step)) throw new CliError(error.exitCode, message, error.hint, error);
    context.output.message(`warning: ${message}`);
  });
}

/** A preview does not wait for relays, and its exit code is about the files. */
async function warnOfFailures(job: Job, context: CliContext, { steps, warnings }: Plan): Promise<void> {
  const warn = (why: string): void => context.output.message(`warning: the real run may fail: ${why}`);
  for (const warning of warnings) warn(warning);
  const unchanged = steps.filter((step) => !isChange(step));
  await checkConfirmed(job, { ...context, timeoutMs: 0 }, unchanged).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    warn(error.message);
  });
}

function checkReadable({ source }: Job, { output }: CliContext, { isIncomplete, unreadable }: Plan): void {
  if (unreadable.length === 0) return;
  const message = `the source ${source} has objects that you may not read, so --prune cannot examine them; that needs ${unreadable.join(', ')}`;
  if (!isIncomplete) return output.message(`warning: ${message}; if they are another team's, choose another name`);
  const hint = 'let an administrator add that to your role, or prune the source once';
  throw new CliError(exitCodes.denied, message, hint, { reason: 'PERMISSION_DENIED', code: 'PERMISSION_DENIED' });
}

/** A pipeline must learn that a removed role, for example, still works. */
function checkPruned(steps: readonly Step[]): void {
  const kept = steps.filter(({ isDrift, isForbidden }) => isDrift && !isForbidden);
  const [first] = kept;
  if (first === undefined) return;
  const message = `--prune has kept ${counted(kept.length, 'object')} that the files do not declare`;
  throw new CliError(exitCodes.conflict, message, `${objectText(first)}: ${first.note}`, {
    reason: 'CHANGED_MEANWHILE',
  });
}

function checkUnblocked(steps: readonly Step[]): void {
  const blocked = steps.filter(({ outcome }) => outcome === 'blocked');
  const [first] = blocked;
  if (first === undefined) return;
  const message = `${counted(blocked.length, 'object')} of the files cannot be applied now`;
  throw new CliError(exitCodes.conflict, message, `${objectText(first)}: ${first.note}`, {
    reason: 'CHANGED_MEANWHILE',
  });
}

import { type Command, InvalidArgumentError, Option } from 'commander';
import { printable } from '../../base/text/printable.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Rollout, Route, TrafficPolicy } from '../../client/types.ts';
import { areSteps, guardLimits, percentOf } from '../../domain/routing/guarded-route.ts';
import { evidenceText, guardText } from '../../format/rollout-text.ts';
import { changedByText, shareWords } from '../../format/route-text.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { type CliContext, type CliIo, clockOf, contextOf, environmentFor, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { runScript } from '../run/script-check.ts';
import { collecting, durationOption, formatDuration, parseDuration, parseInteger } from '../values.ts';
import { stepNotes } from './rollout-notes.ts';
import { defaultSteps, type RolloutEnd, type RolloutOutcome, type RolloutPlan, runRollout } from './run-rollout.ts';
import { nearMatchText } from '../drain/unknown-names.ts';

const help = `
Exit codes:
  0    promoted; with --start-only, started
  3    nothing to compare with, or a version at 100% has no callable instance
  6    somebody changed the route, or another version is being rolled out
  7    undecided; the version keeps its share and its guard
  8    rolled back
  130  interrupted; the version keeps its share and its guard

Examples:
  rollcall rollout web 1.5.0
  rollcall rollout web 1.5.0 --steps 1,10,50,100 --step-time 10m
  rollcall rollout web 1.5.0 --check ./smoke-test.sh
  rollcall rollout web 1.5.0 --start-only
  rollcall rollout web`;

interface RolloutFlags {
  readonly steps?: readonly number[];
  readonly stepTime?: number;
  readonly minCalls?: number;
  readonly reporter?: readonly string[];
  readonly maxWait: number;
  readonly check?: readonly string[];
  readonly startOnly?: true;
  readonly force?: true;
  readonly reason?: string;
}

const exitCodeOf: Readonly<Record<RolloutOutcome, number>> = {
  started: exitCodes.ok,
  promoted: exitCodes.ok,
  'rolled-back': exitCodes.rolledBack,
  undecided: exitCodes.timeout,
  overridden: exitCodes.conflict,
  blocked: exitCodes.conflict,
  interrupted: exitCodes.interrupted,
};
/** A log gets a line when the step or the verdict changes, and otherwise this often. */
const repeatMs = 15_000;

export function reporterOption(): Option {
  const description = 'count only the calls that this identity reports, such as token:shop; repeat it for several';
  return new Option('--reporter <identity>', description).argParser(collecting(String));
}

export function addRolloutCommand(program: Command, io: CliIo, done: (exitCode: number) => void): void {
  const { minCallsDefault, stepTimeMsDefault } = guardLimits;
  const command = program
    .command('rollout <service> [version]')
    .summary('release a version in steps, and roll back a bad one')
    .description(
      'Gives VERSION a rising share of the calls. Each step lasts until the calls that the libraries and the gateway ' +
        'report show that it is no worse than the other versions. The leader rolls back a version that fails, crashes or is ' +
        'slow, even after this command has ended. Repeat the command to continue. Without VERSION, shows the rollout.',
    )
    .option('--steps <percentages>', `the shares, ending with 100; default ${defaultSteps.join()}`, parseSteps)
    .option(
      '--step-time <duration>',
      `the time of each step; default ${formatDuration(stepTimeMsDefault)}`,
      parseStepTime,
    )
    .option('--min-calls <number>', `calls to VERSION that each step needs; default ${minCallsDefault}`, (text) =>
      parseInteger(text, 1),
    )
    .addOption(reporterOption())
    .addOption(durationOption('--max-wait <duration>', 'end as undecided if a step takes this much longer', 900_000))
    .option(
      '--check <command>',
      'a shell command that must exit with 0 before each next step, also when you continue; repeat it for several',
      collecting(parseCheck),
    )
    .addOption(
      new Option(
        '--start-only',
        'set the first step and end, before you deploy; takes no --max-wait or --check',
      ).conflicts(['maxWait', 'check']),
    )
    .option('--force', 'start although VERSION was rolled back, or another version is being rolled out')
    .option('--reason <text>', 'reason for the change, visible to all readers')
    .addHelpText('after', help)
    .action(async (service: string, version: string | undefined, flags: RolloutFlags) => {
      const context = contextOf(command, io);
      const isGiven = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
      if (version === '' || (version === undefined && Object.keys(flags).some(isGiven)))
        throw new CliError(exitCodes.usage, 'the version is missing', 'write e.g. `rollcall rollout web 1.5.0`');
      await withRetryNotices(context, async (client) => {
        if (version === undefined) return show(client, context, service);
        const { check = [], maxWait: maxWaitMs, reporter: reporters, stepTime: stepTimeMs, ...rest } = flags;
        const { namespace } = context;
        done(
          await roll(
            client,
            context,
            { namespace, service, version, maxWaitMs, reporters, stepTimeMs, ...rest },
            check,
          ),
        );
      });
    });
}

function parseSteps(text: string): number[] {
  const steps = text.split(',').map((step) => (/^\s*\d{1,3}%?\s*$/.test(step) ? Number.parseInt(step, 10) : 0));
  if (areSteps(steps) && steps.length <= guardLimits.stepsMax) return steps;
  const rule = `2 to ${guardLimits.stepsMax} rising whole percentages that end with 100`;
  throw new InvalidArgumentError(`write ${rule}, e.g. 5,25,100. To stay below, use \`rollcall route --guard\`.`);
}

function parseCheck(text: string): string {
  // An unset variable in a pipeline would pass every step.
  if (text.trim() === '') throw new InvalidArgumentError('it is empty; write a command such as ./smoke-test.sh.');
  return text;
}

function parseStepTime(text: string): number {
  const [ms, { stepTimeMsMax, stepTimeMsMin }] = [parseDuration(text), guardLimits];
  if (ms >= stepTimeMsMin && ms <= stepTimeMsMax) return ms;
  throw new InvalidArgumentError(`it must be ${formatDuration(stepTimeMsMin)} to ${formatDuration(stepTimeMsMax)}.`);
}

async function show(client: RollcallClient, context: CliContext, service: string): Promise<void> {
  const { namespace, output } = context;
  const rollout = await client.getRollout(service, { namespace });
  if (output.format === 'json') return printJson(context, service, rollout);
  if (rollout.policy?.guard === undefined) return output.message(`${service} has no rollout or guard`);
  await output.lines(rolloutLines(rollout));
}

/** The state of a guard; none without one. */
export function rolloutLines({ policy, progress }: Omit<Rollout, 'header'>): string[] {
  if (policy?.guard === undefined) return [];
  const state = guardText(policy, policy.guard);
  if (progress === undefined || policy.guard.state !== 'watching') return [printable(state)];
  return [`${state}; ${progress.verdict}: ${progress.detail}`, `  ${evidenceText(progress)}`].map(printable);
}

function printJson(
  context: CliContext,
  service: string,
  end: Partial<RolloutEnd>,
  notes: readonly string[] = [],
): Promise<void> {
  const { outcome = null, policy = null, progress = null } = end;
  return context.output.json('rollcall.rollout.v1', {
    namespace: context.namespace,
    service,
    outcome,
    policy,
    progress,
    notes,
  });
}

async function roll(
  client: RollcallClient,
  context: CliContext,
  plan: RolloutPlan,
  checks: readonly string[],
): Promise<number> {
  const { io, output } = context;
  const { namespace, service, version } = plan;
  const clock = clockOf(context);
  const signal = io.interrupted();
  const printed = { revision: 0, verdict: '', atMs: 0, notes: [] as readonly string[] };
  let failedCheck: string | undefined;
  const notes = (): string[] => [...(failedCheck ? [failedCheck] : []), ...printed.notes];
  const onProgress = async (rollout: Rollout): Promise<void> => {
    const [revision, verdict] = [rollout.policy?.revision ?? 0, rollout.progress?.verdict ?? ''];
    const [isNewStep, atMs] = [revision !== printed.revision, clock.monotonicMs()];
    if (!isNewStep && verdict === printed.verdict && atMs - printed.atMs < repeatMs) return;
    const former = isNewStep ? [] : printed.notes;
    Object.assign(printed, { revision, verdict, atMs, notes: await stepNotes(client, plan, rollout) });
    if (output.format === 'json') return printJson(context, service, rollout, notes());
    await output.lines(rolloutLines(rollout));
    for (const note of printed.notes) if (!former.includes(note)) output.message(note);
  };
  const check = async (percent: number, timeoutMs: number): Promise<string | undefined> => {
    const environment = {
      ...io.environment,
      ...environmentFor(context),
      ROLLOUT_NAMESPACE: namespace,
      ROLLOUT_SERVICE: service,
      ROLLOUT_VERSION: version,
      ROLLOUT_PERCENT: `${percent}`,
    };
    for (const text of checks) {
      const failure = await runScript({ text, environment }, timeoutMs, signal);
      failedCheck = failure && `the check fails: ${failure}`;
      output.message(failedCheck ?? `the check passes: ${text}`);
      if (failure !== undefined) break;
    }
    return failedCheck;
  };
  const beforeStart = (route: Route | undefined): Promise<void> => checkComparable(client, context, plan, route);
  const callable = (): ReturnType<typeof callableOf> => callableOf(client, plan);
  const runtime = { client, clock, signal, beforeStart, onProgress, callable };
  const end = await runRollout(plan, checks.length > 0 ? { check, ...runtime } : runtime);
  if (end.outcome === 'promoted' && !(await callable()).own) throw notRunning(plan);
  if (output.format === 'json') await printJson(context, service, end, notes());
  else {
    const [result, next] = endText(plan, checks, end, failedCheck, clock.wallMs());
    await output.lines([printable(result)]);
    if (end.outcome === 'promoted' && end.progress === undefined && checks.length > 0)
      output.message('no step was left, so the check has not run');
    output.message(next);
  }
  return exitCodeOf[end.outcome];
}

/** Without another version, the new one would get all calls. This also catches a misspelt service. */
async function checkComparable(
  client: RollcallClient,
  { output }: CliContext,
  plan: RolloutPlan,
  route: Route | undefined,
): Promise<void> {
  const { namespace, service, version } = plan;
  const excluded = [version, ...(route?.shares ?? []).flatMap((share) => (share.percent === 0 ? share.version : []))];
  const { instances } = await client.discover({ namespace, service });
  if (instances.some((each) => !excluded.includes(each.version))) {
    const running = instances.map((each) => each.version);
    // With --start-only, the version is deployed afterwards.
    if (!plan.startOnly && !running.includes(version))
      output.message(`warning: no instance has the version ${version}${nearMatchText(version, running)}`);
    return;
  }
  const message = `${service} has no instance${instances.length > 0 ? ' of another version that may get calls' : ''}`;
  const hint = 'a rollout compares versions, so start it while the former one runs; deploy a first version without it';
  throw new CliError(exitCodes.notFound, message, hint, { reason: 'UNKNOWN_SERVICE', field: 'service' });
}

async function callableOf(
  client: RollcallClient,
  { namespace, service, version }: RolloutPlan,
): Promise<{ own: boolean; others: boolean }> {
  const callable = (await client.discover({ namespace, service })).instances.filter((each) => each.callable);
  return {
    own: callable.some((each) => each.version === version),
    others: callable.some((each) => each.version !== version),
  };
}

/** The other versions get its calls, so a pipeline must not stop them. */
function notRunning({ service, version }: RolloutPlan): CliError {
  const message = `the route gives ${version} all calls, but no callable instance has this version`;
  const hint = `deploy it before you stop another version, or see \`rollcall route ${service}\``;
  return new CliError(exitCodes.notFound, message, hint, { reason: 'UNKNOWN_SERVICE', field: 'version' });
}

function rollbackText(policy: TrafficPolicy | undefined, nowMs: number): string {
  return policy?.guard?.evidence ?? (policy ? `its share was set to 0 ${changedByText(policy, nowMs)}` : '');
}

/** The result, and the next step. */
function endText(
  plan: RolloutPlan,
  checks: readonly string[],
  { outcome, policy, progress }: RolloutEnd,
  failedCheck: string | undefined,
  nowMs: number,
): [string, string] {
  const { namespace, service, version } = plan;
  const name = namespace === 'default' ? service : `${service} --namespace ${namespace}`;
  const words = [version, ...checks.flatMap((check) => ['--check', check])].map((word) => quoteIfNeeded(word));
  const again = `\`rollcall rollout ${name} ${words.join(' ')}\``;
  const byHand = `\`rollcall route ${name}\``;
  const route = policy?.route
    ? `${shareWords(policy.route).join(' ')}, set ${changedByText(policy, nowMs)}`
    : 'removed';
  const percent = percentOf(policy?.route?.shares ?? [], version);
  const stays = percent === 0 ? '' : `${version} keeps ${percent}% and its guard; `;
  const texts: Readonly<Record<RolloutOutcome, [string, string]>> = {
    started: [`started: ${version} gets ${percent}% once it has an instance`, `deploy it, then continue with ${again}`],
    promoted: [
      `promoted: ${version} gets all calls${progress ? `; ${evidenceText(progress)}` : ' already'}`,
      'stop the other versions; the route stays, so a later version gets no calls before its own rollout',
    ],
    'rolled-back': [
      `rolled back: ${rollbackText(policy, nowMs)}`,
      `${version} gets no more calls, so stop its instances; to try it again, add --force`,
    ],
    undecided: [
      `undecided: ${(progress?.verdict === 'passed' ? failedCheck : progress?.detail) ?? ''}`,
      `${stays}continue with ${again}, or decide by hand: ${byHand}`,
    ],
    overridden: [
      `stopped: somebody has changed the route, which is now ${route}`,
      `to start from there, repeat ${again}`,
    ],
    blocked: [
      `not started: ${policy?.guard?.version ?? ''} is being rolled out; the route is ${route}`,
      'finish that rollout, or add --force to give that version 0',
    ],
    interrupted: ['interrupted', `${stays}continue with ${again}`],
  };
  return texts[outcome];
}

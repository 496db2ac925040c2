import { type Command, InvalidArgumentError, Option } from 'commander';
import { printable } from '../../base/text/printable.ts';
import { counted } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Rollout, Route } from '../../client/types.ts';
import { areSteps, guardLimits, percentOf } from '../../domain/routing/guarded-route.ts';
import { evidenceText, guardText } from '../../format/rollout-text.ts';
import { changedByText, shareWords } from '../../format/route-text.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { type CliContext, type CliIo, clockOf, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { collecting, durationOption, formatDuration, parseDuration, parseInteger } from '../values.ts';
import { defaultSteps, type RolloutEnd, type RolloutOutcome, type RolloutPlan, runRollout } from './run-rollout.ts';
import { nearMatchText } from './unknown-names.ts';

const help = `
Exit codes:
  0    promoted; with --start-only, started
  3    nothing to compare with, or a version at 100% has no instance
  6    somebody changed the route, or another version is being rolled out
  7    undecided; the version keeps its share and its guard
  8    rolled back
  130  interrupted; the version keeps its share and its guard

Examples:
  rollcall rollout web 1.5.0
  rollcall rollout web 1.5.0 --steps 1,10,50,100 --step-time 10m
  rollcall rollout web 1.5.0 --start-only
  rollcall rollout web`;

interface RolloutFlags {
  readonly steps?: readonly number[];
  readonly stepTime?: number;
  readonly minCalls?: number;
  readonly reporter?: readonly string[];
  readonly maxWait: number;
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
/** An instance of the version that gets this many times the mean may be slow for that reason alone. */
const overloadFactor = 3;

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
        'report show that it is no worse than the other versions. The leader rolls back a version that fails or is ' +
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
    .addOption(new Option('--start-only', 'set the first step and end, before you deploy').conflicts('maxWait'))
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
        const { maxWait: maxWaitMs, reporter: reporters, stepTime: stepTimeMs, ...rest } = flags;
        const { namespace } = context;
        done(await roll(client, context, { namespace, service, version, maxWaitMs, reporters, stepTimeMs, ...rest }));
      });
    });
}

function parseSteps(text: string): number[] {
  const steps = text.split(',').map((step) => (/^\s*\d{1,3}%?\s*$/.test(step) ? Number.parseInt(step, 10) : 0));
  if (areSteps(steps) && steps.length <= guardLimits.stepsMax) return steps;
  const rule = `2 to ${guardLimits.stepsMax} rising whole percentages that end with 100`;
  throw new InvalidArgumentError(`write ${rule}, e.g. 5,25,100. To stay below, use \`rollcall route --guard\`.`);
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

function printJson(context: CliContext, service: string, end: Partial<RolloutEnd>): Promise<void> {
  const { outcome = null, policy = null, progress = null } = end;
  return context.output.json('rollcall.rollout.v1', {
    namespace: context.namespace,
    service,
    outcome,
    policy,
    progress,
  });
}

async function roll(client: RollcallClient, context: CliContext, plan: RolloutPlan): Promise<number> {
  const { io, output } = context;
  const { service } = plan;
  const clock = clockOf(context);
  const signal = io.interrupted();
  const printed = { revision: 0, verdict: '', atMs: 0 };
  const onProgress = async (rollout: Rollout): Promise<void> => {
    const [revision, verdict] = [rollout.policy?.revision ?? 0, rollout.progress?.verdict ?? ''];
    const [isNewStep, atMs] = [revision !== printed.revision, clock.monotonicMs()];
    if (!isNewStep && verdict === printed.verdict && atMs - printed.atMs < repeatMs) return;
    Object.assign(printed, { revision, verdict, atMs });
    if (output.format === 'json') return printJson(context, service, rollout);
    await output.lines(rolloutLines(rollout));
    if (isNewStep) await warnOfOverload(client, context, plan, rollout);
  };
  const beforeStart = (route: Route | undefined): Promise<void> => checkComparable(client, context, plan, route);
  const end = await runRollout(plan, { client, clock, signal, beforeStart, onProgress });
  if (end.outcome === 'promoted' && end.progress === undefined && !plan.startOnly) await checkRunning(client, plan);
  if (output.format === 'json') await printJson(context, service, end);
  else {
    const [result, next] = endText(plan, end, clock.wallMs());
    await output.lines([printable(result)]);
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

/** A route may already give all calls to a version without instances. The other versions then get them. */
async function checkRunning(client: RollcallClient, { namespace, service, version }: RolloutPlan): Promise<void> {
  const { instances } = await client.discover({ namespace, service });
  if (instances.some((each) => each.version === version)) return;
  const message = `the route gives ${version} all calls already, but no instance has this version`;
  const hint = `deploy it, or see \`rollcall route ${service}\``;
  throw new CliError(exitCodes.notFound, message, hint, { reason: 'UNKNOWN_SERVICE', field: 'version' });
}

async function warnOfOverload(
  client: RollcallClient,
  { output }: CliContext,
  { namespace, service, version }: RolloutPlan,
  { policy }: Rollout,
): Promise<void> {
  const callable = (await client.discover({ namespace, service })).instances.filter((each) => each.callable);
  const own = callable.filter((each) => each.version === version).length;
  const percent = percentOf(policy?.route?.shares ?? [], version);
  if (own === 0 || (percent * callable.length) / own < 100 * overloadFactor) return;
  const size = `${own} of ${counted(callable.length, 'instance')}`;
  output.message(`${version} has only ${size} for ${percent}% of the calls; start more, or it may become slow`);
}

/** The result, and the next step. */
function endText(plan: RolloutPlan, { outcome, policy, progress }: RolloutEnd, nowMs: number): [string, string] {
  const { namespace, service, version } = plan;
  const name = namespace === 'default' ? service : `${service} --namespace ${namespace}`;
  const again = `\`rollcall rollout ${name} ${quoteIfNeeded(version)}\``;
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
      `rolled back: ${policy?.guard?.evidence ?? ''}`,
      `${version} gets no more calls, so stop its instances; to try it again, add --force`,
    ],
    undecided: [`undecided: ${progress?.detail ?? ''}`, `${stays}continue with ${again}, or decide by hand: ${byHand}`],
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

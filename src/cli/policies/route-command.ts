import { type Command, InvalidArgumentError, Option } from 'commander';
import { durationOf } from '../../base/text/duration.ts';
import { printable } from '../../base/text/printable.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Route } from '../../client/types.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { tableLines } from '../output/output.ts';
import { counted } from '../../base/text/quantities.ts';
import { changedByText, reviewText, shareText, shareWords } from '../../format/route-text.ts';
import { watcherText } from '../drain/acknowledgement.ts';
import { measuredCalls, noteLateStart, printMeasured, windowOption } from '../calls/measured-calls.ts';
import { unlessRejected } from '../unless-rejected.ts';
import { type PolicyKind, showPolicies, showPolicySet } from './policy-list.ts';
import { readRoute } from './read-route.ts';
import { printRecentCallers } from '../drain/recent-callers.ts';
import { unknownVersionLines } from './route-warnings.ts';
import { reporterOption, rolloutLines } from '../rollout/rollout-command.ts';
import { warnIfUnknown } from '../drain/unknown-names.ts';

const examples = `
Examples:
  rollcall route web v2=10 --reason "new prices"
  rollcall route web 1.4.0=0 1.5.0=100 --review 2d
  rollcall route web v2=10 --guard
  rollcall route web
  rollcall route web --window 2m
  rollcall route web --history
  rollcall route web --remove`;

interface RouteFlags {
  readonly reason?: string;
  readonly review?: number;
  readonly window?: number;
  readonly remove?: true;
  readonly history?: true;
  readonly guard?: string | true;
  readonly reporter?: readonly string[];
}

export const routes: PolicyKind = {
  noun: 'route',
  textOf: ({ guard, route }) =>
    route && [...shareWords(route), ...(guard ? [`(${guard.version} ${guardWords[guard.state]})`] : [])].join(' '),
};
const guardWords = { watching: 'guarded', 'rolled-back': 'rolled back', promoted: 'promoted' } as const;
/** Maximum number of watchers listed by name. */
const namedMax = 10;

export function addRouteCommand(program: Command, io: CliIo): void {
  const route = program
    .command('route [service] [shares...]')
    .summary('split traffic between versions')
    .description(
      'Gives each version in VERSION=PERCENT its share of the calls; all other versions share the rest. Replaces the ' +
        'route of the service, and prints what each version gets now. Without shares, shows the route, and the ' +
        'calls, errors and latency that callers report for each version; without a service, lists all routes.',
    )
    .option('--reason <text>', 'reason for the change, visible to all readers')
    .option(
      '--review <when>',
      'report the route as overdue after this time or date, e.g. 2d or 2031-05-17; default 7d',
      parseReview,
    )
    .addOption(
      new Option(
        '--guard [version]',
        'roll this version back if it fails, crashes or is slow; default: the only one with a share. Without shares, keeps the route',
      ).conflicts(['remove', 'history']),
    )
    .addOption(reporterOption())
    .addOption(new Option('--remove', 'remove the route').conflicts(['review', 'history']))
    .addOption(new Option('--history', 'show the earlier routes').conflicts(['review', 'reason']))
    .addOption(windowOption('15m').conflicts(['remove', 'history']))
    .addHelpText('after', examples)
    .action(async (service: string | undefined, words: readonly string[], flags: RouteFlags) => {
      const context = contextOf(route, io);
      const shares = words.map(shareOf);
      checkUsage(service, shares, flags);
      await withRetryNotices(context, async (client) => {
        const { history, remove } = flags;
        if (service === undefined || history) return showPolicies(client, context, routes, { service, history });
        if (shares.length === 0 && !remove && flags.guard === undefined)
          return showRoute(client, context, service, flags.window);
        return change(client, context, { service, shares, ...flags });
      });
    });
}

function checkUsage(service: string | undefined, { length }: Route['shares'], flags: RouteFlags): void {
  const { guard, history, reason, remove, reporter, review } = flags;
  const reject = (message: string): never => {
    throw new CliError(exitCodes.usage, message, 'write e.g. `rollcall route web v2=10`');
  };
  if (service === undefined ? (history ?? remove ?? guard ?? flags.window) : service.includes('='))
    reject('the service is missing');
  if (length > 0 && (history ?? remove)) reject(`shares conflict with --${history ? 'history' : 'remove'}`);
  if (guard === undefined && reporter !== undefined) reject('--reporter needs --guard');
  if (typeof guard === 'string' && guard.includes('=')) reject('--guard must follow the shares');
  if (length === 0 && !remove && guard === undefined && (reason ?? review) !== undefined)
    reject('the shares of the versions are missing');
}

function shareOf(word: string): Route['shares'][number] {
  const [, version, percent] = /^(.+)=(\d{1,3})%?$/s.exec(word) ?? [];
  if (version !== undefined && Number(percent) <= 100) return { version, percent: Number(percent) };
  const hint = 'write VERSION=PERCENT with a whole number from 0 to 100, e.g. v2=10';
  throw new CliError(exitCodes.usage, `"${word}" is not a valid version share`, hint, { field: 'shares' });
}

function parseReview(text: string): number {
  const dateMs = /^\d{4}-\d\d-\d\d$/.test(text) ? Date.parse(text) - new SystemClock().wallMs() : undefined;
  const ms = dateMs ?? durationOf(text) ?? Number.NaN;
  if (ms >= 1_000) return Math.round(ms);
  throw new InvalidArgumentError(`"${text}" is not in the future; write e.g. 12h, 7d, or a later day as YYYY-MM-DD.`);
}

async function change(
  client: RollcallClient,
  context: CliContext,
  request: RouteFlags & Route & { readonly service: string },
): Promise<void> {
  const { namespace, output } = context;
  const { guard: guarded, reason, reporter: reporters, review, service, window } = request;
  const isKept = guarded !== undefined && request.shares.length === 0;
  const present = isKept ? (await client.getRollout(service, { namespace })).policy : undefined;
  const shares = present?.route?.shares ?? request.shares;
  const guard = guarded === undefined ? undefined : { version: guardedVersion(shares, guarded), reporters };
  const route = shares.length === 0 ? null : { shares, reviewAfterMs: review ?? present?.route?.reviewAfterMs };
  const before = await unlessRejected(readRoute(client, namespace, service));
  const set = await client.setPolicy(service, { namespace, route, guard, ifRevision: present?.revision, reason });
  await showPolicySet(context, routes, { service, what: printable(shareWords({ shares }).join(' ')) }, set);
  if (set.endedGuard !== undefined && output.format !== 'json')
    output.message(`that has ended the guard and any rollout of ${set.endedGuard}: nothing rolls it back now`);
  if (route === null) return;
  if (output.format !== 'json') await unlessRejected(showRoute(client, context, service, window));
  const after = await unlessRejected(readRoute(client, namespace, service));
  if (before === undefined || after === undefined || (await warnIfUnknown(client, context, service))) return;
  for (const line of unknownVersionLines(before.versions, after.versions)) output.message(line);
}

function guardedVersion(shares: Route['shares'], given: string | true): string {
  const canaries = shares.filter(({ percent }) => percent > 0 && percent < 100).map(({ version }) => version);
  const [version] = given === true ? canaries : canaries.filter((each) => each === given);
  if (version !== undefined && (given !== true || canaries.length === 1)) return version;
  const message =
    version === undefined
      ? `the route gives ${given === true ? 'no version a' : `${given} no`} share from 1 to 99`
      : 'the route has several versions that could be guarded';
  throw new CliError(exitCodes.usage, message, 'write e.g. `rollcall route web v2=10 --guard v2`', { field: 'guard' });
}

async function showRoute(
  client: RollcallClient,
  context: CliContext,
  service: string,
  windowMs: number | undefined,
): Promise<void> {
  const { namespace, output } = context;
  const { header, policy, versions } = await readRoute(client, namespace, service);
  const listed = policy === null ? undefined : await client.listWatchers(service, { namespace });
  const disobeying = listed?.watchers.filter(({ obeysRoutes }) => !obeysRoutes) ?? [];
  const recent = {
    // The order and the shares of Resolve include the route.
    recentCallers: listed?.recentCallers.filter(({ via }) => via !== 'resolve') ?? [],
    recentCallersComplete: listed?.recentCallersComplete ?? true,
  };
  const calls = await measuredCalls(client, { namespace, service, windowMs });
  if (output.format === 'json') {
    const route = { namespace, service, policy, versions, disobeying };
    return output.json('rollcall.route.v1', { ...route, ...calls, ...recent, ...header });
  }
  const nowMs = new SystemClock().wallMs();
  const rows = versions.map(({ callable, percent, registered, share, version }) => {
    const ordered = percent === null ? (policy === null ? '' : 'the rest') : `${percent}%`;
    return [version || '(none)', ordered, shareText(share), `${callable} of ${registered}`];
  });
  await output.lines([
    printable(
      policy
        ? `${service}: routed ${changedByText(policy, nowMs)}; ${reviewText(policy, nowMs)}`
        : `${service}: no route`,
    ),
    ...(rows.length === 0 ? [] : tableLines(['VERSION', 'ROUTE', 'GETS NOW', 'CALLABLE'], rows)),
  ]);
  await printMeasured(output, calls, windowMs);
  if (calls.measured.length > 0) await noteLateStart(client, context, windowMs);
  if (policy?.guard !== undefined) await output.lines(rolloutLines(await client.getRollout(service, { namespace })));
  for (const { percent, share, version } of versions) {
    if (share === 0 && (percent ?? 0) > 0)
      output.message(`${version} has no callable instance: the others get its calls`);
    if (share > 0 && percent === 0) output.message(`${version} gets calls anyway: no other version can be called`);
  }
  printRecentCallers(output, recent, 'cannot follow the percentages, except by SRV weights');
  if (disobeying.length === 0) return;
  output.message(`${counted(disobeying.length, 'watcher')} may ignore the route, as DNS caches and older clients do:`);
  for (const watcher of disobeying.slice(0, namedMax)) output.message(`  ${watcherText(watcher)}`);
}

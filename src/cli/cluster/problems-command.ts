import { type Command, Option } from 'commander';
import { formatAge } from '../../base/text/duration.ts';
import { printable } from '../../base/text/printable.ts';
import { counted } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Problem, ProblemsListed } from '../../client/types.ts';
import { isOnCommandLine } from '../access/chosen-cluster.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { tooOldFor } from '../instances/all-namespaces.ts';
import { checkGivenService } from '../instances/instance-options.ts';
import { unknownService } from '../instances/read-commands.ts';
import { parseLongDuration } from '../values.ts';
import { onceComputed, openProblems, seenFrom } from './problem-list.ts';
import { changeSilence, listSilences, scopeIn, type SilenceFlags } from './silence.ts';

const examples = `
Examples:
  rollcall problems
  rollcall problems web --namespace staging
  rollcall problems --ended
  rollcall problems web --silence 2h --reason 'known, fix is on its way'
  rollcall problems --zone eu-1b --unsilence
  rollcall problems --output json`;

/** More would push the open ones off the screen. */
const endedShownMax = 3;

export function addProblemsCommand(program: Command, io: CliIo, done: (exitCode: number) => void): void {
  program
    .command('problems [service]')
    .summary('show what is wrong with services and members')
    .description(
      'Shows the problems of members and of the services of all namespaces, or of one service, with their evidence ' +
        'and the next step. Those that have ended stay for a day. Exits with 1 if a problem other than a notice is ' +
        'open or the list has gaps, and with 3 if the service is unknown. A silenced problem causes no notification.',
    )
    .addOption(
      new Option('--ended', 'show all that have ended, with their evidence').conflicts(['silence', 'unsilence']),
    )
    .option('--silence <duration>', 'silence the service, or the subject below, for this long', parseLongDuration)
    .addOption(new Option('--unsilence', 'end that silence').conflicts('silence'))
    .addOption(new Option('--silences', 'list the silences').conflicts(['silence', 'unsilence', 'ended']))
    .option('--reason <text>', 'why it is silenced')
    .option('--kind <kind>', 'silence only this kind of problem')
    .option('--zone <zone>', 'silence the problems of this zone')
    .option('--host <host>', 'silence the problems of this host')
    .option('--member <id>', 'silence the problems of this member')
    .addHelpText('after', examples)
    .action(async (service: string | undefined, flags: SilenceFlags & { readonly ended?: true }, command: Command) => {
      const context = contextOf(command, io);
      const { output } = context;
      if (service !== undefined) checkGivenService(service);
      const target = service && `${context.namespace}/${service}`;
      const scope = scopeIn(flags, target);
      if (scope !== undefined && scope.subject !== 'service' && isOnCommandLine(command, 'namespace')) {
        const next = 'name a service, or leave --namespace out';
        throw new CliError(exitCodes.usage, 'this silence would cover all namespaces', next, { field: 'namespace' });
      }
      if (flags.silences)
        return withRetryNotices(context, (client) => listSilences(client, context, target && `service/${target}`));
      if (scope !== undefined) {
        return withRetryNotices(context, async (client) => {
          if (service !== undefined && flags.silence !== undefined) await read(client, context, service);
          await changeSilence(client, context, scope, flags);
        });
      }
      const listed = await withRetryNotices(context, (client) => read(client, context, service));
      const { computedMs, gaps } = listed;
      const problems = seenFrom(context.namespace, listed).problems.map((each) => ({
        ...each,
        next: output.advice(each.next),
      }));
      if (output.format === 'json') await output.json('rollcall.problems.v1', { problems, gaps, computedMs });
      else {
        const unknown = gaps.map((gap) => `unknown: ${gap}`);
        const shown = flags.ended ? problems : problems.slice(0, openProblems(listed).length + endedShownMax);
        const lines = shown.flatMap((each) => linesOf(each, computedMs, flags.ended === true));
        const hidden = problems.length - shown.length;
        const more = hidden > 0 ? [`and ${hidden} more in the last day; --ended shows them`] : [];
        await output.lines([summaryOf(listed, service), ...unknown, ...lines, ...more].map(printable));
      }
      const isHealthy = gaps.length === 0 && openProblems(listed).every(({ severity }) => severity === 'notice');
      done(isHealthy ? exitCodes.ok : exitCodes.other);
    });
}

async function read(client: RollcallClient, context: CliContext, service: string | undefined): Promise<ProblemsListed> {
  const { namespace } = context;
  const listed = await onceComputed(() => client.problems({ namespace, service })).catch(
    tooOldFor('problems', 'upgrade it, or use `rollcall status`'),
  );
  if (service === undefined || listed.problems.length + listed.gaps.length > 0) return listed;
  // A misspelt name must not look healthy.
  const { services } = await client.listServices({ namespace, prefix: service, consistency: 'stale' });
  if (services[0]?.service !== service) throw unknownService(context, service);
  return listed;
}

function summaryOf(listed: ProblemsListed, service: string | undefined): string {
  const open = openProblems(listed);
  const notices = open.filter(({ severity }) => severity === 'notice').length;
  const suffix = notices === 0 ? '' : `, and ${counted(notices, 'notice')}`;
  if (open.length > notices) return `${counted(open.length - notices, 'problem')}${suffix}`;
  if (listed.gaps.length > 0) return `No known problem${suffix}, but the list is incomplete`;
  if (notices > 0) return `No problem${suffix}`;
  return service === undefined ? 'Everything is healthy' : `${service} has no problem`;
}

function linesOf(
  { agedOut, changes = [], endedMs, evidence, kind, next, recurrences, severity, silence, sinceMs, title }: Problem,
  nowMs: number,
  explainsEnded: boolean,
): string[] {
  const age = (ms: number): string => formatAge(Math.max(0, nowMs - ms));
  const again = recurrences === 0 ? '' : `, ${recurrences + 1} times`;
  const details = [
    ...(evidence ? [`  ${evidence}`] : []),
    ...changes.map(({ text, timeMs }) => `  change: ${text} (${age(timeMs)} ago)`),
  ];
  if (endedMs > 0) {
    const span = explainsEnded ? [`  ${severity}, for ${formatAge(Math.max(0, endedMs - sinceMs))}`, ...details] : [];
    return [
      '',
      `ended: ${title} (${kind}, until ${age(endedMs)} ago${again}${agedOut ? '; not replaced' : ''})`,
      ...span,
    ];
  }
  return [
    '',
    `${severity}: ${title} (${kind}, for ${age(sinceMs)}${again})`,
    ...details,
    ...(silence
      ? [`  silenced for ${formatAge(silence.untilMs - nowMs)} by ${silence.identity}: ${silence.reason}`]
      : []),
    `  next: ${next}`,
  ];
}

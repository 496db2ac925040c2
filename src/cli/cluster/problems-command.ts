import type { Command } from 'commander';
import { formatAge } from '../../base/text/duration.ts';
import { printable } from '../../base/text/printable.ts';
import { counted } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Problem, ProblemsListed } from '../../client/types.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { exitCodes } from '../exit-codes.ts';
import { tooOldFor } from '../instances/all-namespaces.ts';
import { checkGivenService } from '../instances/instance-options.ts';
import { unknownService } from '../instances/read-commands.ts';
import { onceComputed, openProblems, seenFrom } from './problem-list.ts';

const examples = `
Examples:
  rollcall problems
  rollcall problems web --namespace staging
  rollcall problems --output json`;

export function addProblemsCommand(program: Command, io: CliIo, done: (exitCode: number) => void): void {
  program
    .command('problems [service]')
    .summary('show what is wrong with services and members')
    .description(
      'Shows the problems of members and of the services of all namespaces, or of one service, with their evidence ' +
        'and the next step. Those that have ended stay for 15 minutes. Exits with 1 if a problem other than a notice ' +
        'is open or the list has gaps, and with 3 if the service is unknown.',
    )
    .addHelpText('after', examples)
    .action(async (service: string | undefined, _flags: object, command: Command) => {
      const context = contextOf(command, io);
      const { output } = context;
      if (service !== undefined) checkGivenService(service);
      const listed = await withRetryNotices(context, (client) => read(client, context, service));
      const { computedMs, gaps } = listed;
      const problems = seenFrom(context.namespace, listed).problems.map((each) => ({
        ...each,
        next: output.advice(each.next),
      }));
      if (output.format === 'json') await output.json('rollcall.problems.v1', { problems, gaps, computedMs });
      else {
        const unknown = gaps.map((gap) => `unknown: ${gap}`);
        const lines = problems.flatMap((each) => linesOf(each, computedMs));
        await output.lines([summaryOf(listed, service), ...unknown, ...lines].map(printable));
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
  { endedMs, evidence, kind, next, recurrences, severity, sinceMs, title }: Problem,
  nowMs: number,
): string[] {
  const age = (ms: number): string => formatAge(Math.max(0, nowMs - ms));
  const again = recurrences === 0 ? '' : `, ${recurrences + 1} times`;
  if (endedMs > 0) return ['', `ended: ${title} (${kind}, until ${age(endedMs)} ago${again})`];
  return [
    '',
    `${severity}: ${title} (${kind}, for ${age(sinceMs)}${again})`,
    ...(evidence ? [`  ${evidence}`] : []),
    `  next: ${next}`,
  ];
}

import type { Command } from 'commander';
import { printable } from '../../base/text/printable.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { ClusterHealth, Verdict } from './cluster-health.ts';
import { awaitsMembers, healthOf, replicaNotes, verdictText } from './cluster-health.ts';
import { type SurveyedMember, type ClusterView, reportsOf, surveyCluster } from './cluster-status.ts';
import type { CliIo } from '../context.ts';
import { contextOf, withClient } from '../context.ts';
import { exitCodes } from '../exit-codes.ts';
import type { Output } from '../output/output.ts';
import { counted } from '../../base/text/quantities.ts';
import { seenFrom, tryProblems } from './problem-list.ts';
import { requireLeader } from './status-command.ts';
import {
  limitationNotes,
  listedNotes,
  type Note,
  notesOf,
  omissionNotes,
  outageNotes,
  permissionNotes,
} from './status-notes.ts';

const examples = `
Examples:
  rollcall status
  rollcall status --output json
  rollcall status > /dev/null || echo 'the cluster has problems'`;

/** A healthy member responds in milliseconds. The timeout is extended only if no leader responds. */
const responseMsMax = 1_000;

const exitCodeOf: Readonly<Record<Verdict, number>> = {
  well: exitCodes.ok,
  impaired: exitCodes.other,
  down: exitCodes.unavailable,
};

export function addHealthCommand(program: Command, io: CliIo, done: (exitCode: number) => void): void {
  program
    .command('status')
    .summary('show whether the cluster is healthy')
    .description(
      'Shows whether the cluster is healthy, which member leads, how many services and instances it has, and what to ' +
        'do about each problem. Exits with 0 if there is no problem, with 1 if the cluster serves but has problems, ' +
        'and with 5 if no leader with a majority responds. Members have 1s to respond, or the time of --timeout; if ' +
        'no leader responds, all are queried again and have 10s. The other entries of `rollcall problems` follow as ' +
        'notes, which do not change the exit code.',
    )
    .addHelpText('after', examples)
    .action(async (_flags: object, command: Command) => {
      const context = contextOf(command, io);
      const { output, servers, serversGiven, timeoutGiven, timeoutMs } = context;
      const nowMs = new SystemClock().wallMs();
      const [found, listed, ownNotes] = await withClient(context, async (client) => {
        const survey = (waitMs: number): Promise<ClusterView> => surveyCluster(client, servers, serversGiven, waitMs);
        const first = await survey(timeoutGiven ? timeoutMs : responseMsMax);
        const last = first.leader === undefined && !timeoutGiven ? await survey(timeoutMs) : first;
        const signal = AbortSignal.timeout(responseMsMax);
        const [ofCluster, list] =
          last.leader === undefined
            ? [[], undefined]
            : await Promise.all([
                notesOf(client, signal, nowMs),
                tryProblems(client, timeoutGiven ? timeoutMs : 2 * responseMsMax),
              ]);
        const reports = last.surveyed.flatMap(({ report }) => report ?? []);
        return [
          last,
          list,
          [
            ...outageNotes(last.leader?.serviceOutages ?? []),
            ...ofCluster,
            ...replicaNotes(last),
            ...omissionNotes(reports),
            ...limitationNotes(reports),
            ...permissionNotes(reports),
          ],
        ] as const;
      });
      const isOfVariable = command.getOptionValueSourceWithGlobals('server') === 'env';
      const view = isOfVariable ? withoutStrays(found, output) : found;
      const health = healthOf(view, servers, nowMs);
      const notes = [
        ...ownNotes,
        ...listedNotes(listed && seenFrom(context.namespace, listed), health.problems, ownNotes),
      ];
      const { leader } = view;
      if (output.format === 'json') {
        const advised = <T extends { readonly next: string }>(each: T): T => ({
          ...each,
          next: output.advice(each.next),
        });
        const problems = health.problems.map(advised);
        const leads = { leader: leader?.memberId ?? null, term: leader?.term ?? null };
        await output.json('rollcall.status.v1', { ...health, ...leads, problems, notes: notes.map(advised) });
        requireLeader(context, view);
      } else await output.lines(linesOf(output, health, notes, leader?.memberId ?? ''));
      done(exitCodeOf[health.verdict]);
    });
}

/** ROLLCALL_SERVER may still list a member that was replaced long ago. That is not a cluster problem. */
function withoutStrays(view: ClusterView, output: Output): ClusterView {
  const isStray = ({ memberId }: SurveyedMember): boolean => memberId === undefined;
  const strays = view.leader === undefined ? [] : view.surveyed.filter(isStray);
  if (strays.length === 0) return view;
  const addresses = strays.map(({ address }) => address).join(', ');
  // After a restore, these may be the members that have yet to join.
  if (!awaitsMembers(reportsOf(view.surveyed))) {
    output.message(`ROLLCALL_SERVER names ${addresses}, where no member of this cluster is: remove it there`);
  }
  return { ...view, surveyed: view.surveyed.filter((each) => !isStray(each)) };
}

function linesOf(output: Output, health: ClusterHealth, notes: readonly Note[], leaderId: string): string[] {
  const { services, instances, problems, readReplicas } = health;
  const replicas =
    readReplicas.length === 0 ? [] : [`${counted(readReplicas.length, 'read replica')}: ${readReplicas.join(', ')}`];
  const held =
    services === null || instances === null
      ? []
      : [`${counted(services, 'service')}, ${counted(instances, 'instance')}`];
  const lines = [...problems, ...notes].flatMap(({ message, next }) => ['', message, `  next: ${output.advice(next)}`]);
  return [verdictText(health, leaderId), ...held, ...replicas, ...lines].map(printable);
}

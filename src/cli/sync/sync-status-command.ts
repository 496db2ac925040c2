import type { Command } from 'commander';
import { printable } from '../../base/text/printable.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { ageText, type DirectionStatus, waitingText, directionText } from '../../domain/sync-status.ts';
import { type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { counted } from '../../base/text/quantities.ts';
import { readSyncs, type SeenSync } from './read-syncs.ts';

const examples = `
Examples:
  rollcall sync status
  rollcall sync status consul --output json`;

/** Maximum number of services listed by name. */
const namedMax = 10;

export function addStatusCommand(sync: Command, io: CliIo): void {
  const status = sync
    .command('status [name]')
    .summary('show the status of each sync')
    .description(
      'Shows for each registry what is copied from and to it, what is left out and why, and how old the copies are. ' +
        'The exit code is 1 if a sync does not run or copies nothing.',
    )
    .addHelpText('after', examples)
    .action(async (name: string | undefined) => {
      const context = contextOf(status, io);
      const { output } = context;
      const all = await withRetryNotices(context, (client) => readSyncs(client));
      const syncs = all.filter((each) => name === undefined || each.name === name);
      if (name !== undefined && syncs.length === 0) {
        const hint = '`rollcall sync status` lists all';
        throw new CliError(exitCodes.notFound, `no sync has run for ${name}`, hint, { reason: 'UNKNOWN_KEY' });
      }
      const nowMs = new SystemClock().wallMs();
      if (output.format === 'json') await output.json('rollcall.sync-status.v1', { syncs });
      else if (syncs.length === 0) output.message('no sync has run; start one by `rollcall sync --config FILE`');
      else await output.lines(syncs.flatMap((each) => linesOf(each, nowMs)).map(printable));
      const old = syncs.filter(
        ({ directions, runsAt }) => runsAt === null || directions.some(({ problem }) => problem),
      );
      if (old.length === 0) return;
      const message = `the copies of ${old.map((each) => each.name).join(', ')} are not kept current`;
      const hint =
        'start the sync, correct its problem, or wait a minute after a restore; `rollcall sync remove` ends a sync for good';
      throw new CliError(exitCodes.other, message, hint, { reason: 'REGISTRY_FAILED' });
    });
}

function linesOf({ directions, kind, name, namespace, runsAt, standby, url }: SeenSync, nowMs: number): string[] {
  const others = standby === 0 ? '' : `; ${standby} more ${standby === 1 ? 'waits' : 'wait'}`;
  return [
    `${name}: ${kind} at ${url}${namespace === 'default' ? '' : `, namespace ${namespace} here`}`,
    `  ${runsAt === null ? 'not running' : `runs on ${runsAt}${others}`}`,
    ...directions.flatMap((each) => {
      const counts = `${counted(each.copies, 'instance')} of ${counted(each.services, 'service')}`;
      return [
        `  ${directionText(name, each.direction)}: ${counts}, ${ageText(each, runsAt !== null, nowMs)}`,
        ...detailsOf(each, runsAt !== null, nowMs).map((line) => `    ${line}`),
      ];
    }),
  ];
}

function detailsOf(status: DirectionStatus, isRunning: boolean, nowMs: number): string[] {
  const { leftOut, leftOutInstances, notes, problem, serviceNames, services, waiting, warnings } = status;
  const named = serviceNames.slice(0, namedMax);
  const more = services > named.length ? ` and ${services - named.length} more` : '';
  return [
    ...(services === 0 ? [] : [`${named.join(', ')}${more}`]),
    ...(problem === '' ? [] : [`problem: ${problem}`]),
    ...warnings.map((each) => `warning: ${each}`),
    ...notes.map((each) => `note: ${each}`),
    ...(isRunning ? waiting.map((each) => waitingText(each, nowMs)) : []),
    ...leftOutInstances.map(({ id, reason, service }) => `left out ${service}/${id}: ${reason}`),
    ...(leftOut > leftOutInstances.length ? [`left out ${leftOut - leftOutInstances.length} more`] : []),
  ];
}

import type { Command } from 'commander';
import { must } from '../../base/assert.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Change, RestoreResult } from '../../client/types.ts';
import { confirmOrThrow } from '../cluster/force.ts';
import { type CliContext, type CliIo, clockOf, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import type { Column } from '../output/output.ts';
import { counted } from '../../base/text/quantities.ts';
import { formatDuration, parseLongDuration, single } from '../values.ts';
import { checkGivenService } from './instance-options.ts';
import { endpointsText, historyEndText, recentChanges, timeText } from './recent-changes.ts';
import { warnIfUnknown } from '../drain/unknown-names.ts';

const examples = `
Examples:
  rollcall undo --since 10m
  rollcall undo web --since 1h --dry-run
  rollcall undo --since 10m --by token:cleanup --yes --output json`;

interface Flags {
  readonly since: number;
  readonly by?: string;
  readonly reason: string;
  readonly dryRun?: true;
  readonly yes?: true;
}

type Row = Change & RestoreResult;

const actions: Readonly<Record<Row['outcome'], string>> = {
  restored: 'restore',
  registered: 'skip: its id is registered again',
  occupied: 'skip: its address is in use',
  leased: 'skip: leased, its program must register again',
  managed: 'skip: an agent or a sync manages it',
  denied: 'skip: you may not register this service',
  unknown: 'skip: no longer in the history',
  unrecognised: 'skip',
};

const columns: readonly Column<Row>[] = [
  { title: 'REMOVED', cell: ({ timeMs }) => timeText(timeMs) },
  { title: 'SERVICE', cell: ({ key }) => key.service },
  { title: 'ID', cell: ({ key }) => key.id },
  { title: 'BY', cell: ({ identity }) => identity },
  { title: 'ENDPOINTS', cell: endpointsText },
  { title: 'ACTION', cell: actionOf },
];

export function addUndoCommand(program: Command, io: CliIo): void {
  program
    .command('undo [service]')
    .summary('restore instances that were removed')
    .description(
      'Lists the instances that somebody has removed from a service or the namespace, prompts, and restores the ' +
        'persistent ones whose id and address are still free. Their checks must pass again.',
    )
    .requiredOption('--since <duration>', 'undo the removals of this period, such as 10m', parseLongDuration)
    .option('--by <identity>', 'only removals by this identity (default: by anybody except `system`)', single)
    .option('--reason <text>', 'reason for the change, shown in the history', 'undo')
    .option('--dry-run', 'only show what would be restored')
    .option('--yes', 'do not prompt; required without a terminal, and with --output json')
    .addHelpText('after', examples)
    .action(async (service: string | undefined, flags: Flags, command: Command) => {
      const context = contextOf(command, io);
      // An unset shell variable must not select all services.
      if (service !== undefined) checkGivenService(service);
      await withRetryNotices(context, (client) => undo(context, client, service, flags));
    });
}

async function undo(
  context: CliContext,
  client: RollcallClient,
  service: string | undefined,
  flags: Flags,
): Promise<void> {
  const { io, namespace, output } = context;
  const { by, reason, since } = flags;
  const isJson = output.format === 'json';
  const history = await recentChanges(client, { namespace, service, sinceTimeMs: clockOf(context).wallMs() - since });
  const removals = lastRemovals(history.changes);
  const selected = removals.filter(({ identity }) => (by === undefined ? identity !== 'system' : identity === by));
  let rows = await restore(client, selected, { reason, dryRun: true });
  const planned = rows.filter(isRestored);
  if (!isJson) {
    if (rows.length > 0) await output.columns(columns, rows, false);
    const scope = `${namespace}/${service ?? '*'} in the last ${formatDuration(since)}`;
    output.message(`${counted(rows.length, 'removal')} from ${scope}; ${planned.length} can be undone`);
    const others = removals.length - selected.length;
    if (others > 0)
      output.message(
        `not selected: ${counted(others, 'removal')} by ${by === undefined ? '`system`' : 'others'}; see --by`,
      );
    if (history.truncated) output.message(`warning: ${historyEndText(history)}`);
  }
  if (service !== undefined && removals.length === 0) await warnIfUnknown(client, context, service);
  const dryRun = flags.dryRun === true || (flags.yes !== true && (isJson || io.prompt === undefined));
  if (!dryRun && planned.length > 0) {
    await confirmOrThrow(io, flags.yes, 'select fewer instances with a service, --since or --by');
    const results = await restore(client, planned, { reason, dryRun });
    const byKey = new Map(results.map((row) => [row.key, row]));
    rows = rows.map((row) => byKey.get(row.key) ?? row);
    if (!isJson) await printResults(context, results);
  }
  if (isJson) {
    const { compactedRevision, oldestTimeMs, truncated } = history;
    const instances = rows.map(
      ({ holder = null, identity, key, outcome, removedInstance = null, revision, timeMs }) => {
        return { key, outcome, holder, revision, timeMs, identity, removedInstance };
      },
    );
    const restored = rows.filter(isRestored).length;
    await output.json('rollcall.undo.v1', {
      namespace,
      dryRun,
      restored,
      instances,
      truncated,
      compactedRevision,
      oldestTimeMs,
    });
  }
  if (flags.dryRun === true) return;
  if (dryRun && planned.length > 0) {
    throw new CliError(exitCodes.usage, 'nothing was changed without a confirmation', 'add --yes to restore them');
  }
  failIfDenied(rows);
  const plannedKeys = new Set(planned.map(({ key }) => key));
  const missed = rows.filter((row) => plannedKeys.has(row.key) && !isRestored(row) && row.outcome !== 'registered');
  if (missed.length > 0) {
    const message = `${counted(missed.length, 'instance')} of the preview could no longer be restored`;
    const hint = 'repeat the command with --dry-run to see why';
    throw new CliError(exitCodes.conflict, message, hint, { reason: 'CHANGED_MEANWHILE' });
  }
}

/** The last removal of each instance, the latest first. */
function lastRemovals(changes: readonly Change[]): readonly Change[] {
  const last = new Map<string, Change>();
  for (const change of changes) {
    const name = `${change.key.service}/${change.key.id}`;
    if (change.kind === 'removed' && !last.has(name)) last.set(name, change);
  }
  return [...last.values()];
}

async function restore(
  client: RollcallClient,
  changes: readonly Change[],
  options: { readonly reason: string; readonly dryRun: boolean },
): Promise<readonly Row[]> {
  const removals = changes.map(({ key, revision }) => ({ key, revision }));
  const results = await client.restoreInstances({ removals, ...options });
  return changes.map((change, i) => ({ ...change, ...must(results[i], 'a result') }));
}

async function printResults({ output }: CliContext, results: readonly Row[]): Promise<void> {
  for (const row of results) {
    if (!isRestored(row)) output.message(`${row.key.service}/${row.key.id}: ${actionOf(row)}`);
  }
  await output.lines([`restored ${counted(results.filter(isRestored).length, 'instance')}`]);
}

function failIfDenied(rows: readonly Row[]): void {
  const denied = rows.filter(({ outcome }) => outcome === 'denied').length;
  if (denied === 0) return;
  const hint = 'repeat the command with a credential that may register their services';
  const facts = { reason: 'PERMISSION_DENIED', code: 'PERMISSION_DENIED' } as const;
  throw new CliError(exitCodes.denied, `you may not restore ${counted(denied, 'instance')}`, hint, facts);
}

function isRestored({ outcome }: Row): boolean {
  return outcome === 'restored';
}

function actionOf({ holder, outcome }: Row): string {
  return `${actions[outcome]}${holder === undefined ? '' : ` by ${holder.namespace}/${holder.service}/${holder.id}`}`;
}

import type { Command } from 'commander';
import type { Change } from '../../client/types.ts';
import { isCrash } from '../../domain/released-texts.ts';
import { stateText } from '../../format/callable-text.ts';
import { type CliContext, type CliIo, clockOf, contextOf, withRetryNotices } from '../context.ts';
import { type Column, wideText } from '../output/output.ts';
import { counted } from '../../base/text/quantities.ts';
import { causeText } from '../output/render.ts';
import { formatDuration, parseInteger, parseLongDuration } from '../values.ts';
import { inNamespaces, listedNamespace, namespaceColumns, notePartialList } from './all-namespaces.ts';
import { checkGivenService } from './instance-options.ts';
import {
  endpointsText,
  historyEndText,
  mergedChanges,
  type RecentChanges,
  recentChanges,
  timeText,
} from './recent-changes.ts';

const examples = `
Examples:
  rollcall history web
  rollcall history --since 10m
  rollcall history web --id web-1 --limit 5
  rollcall history web --wide
  rollcall history web --before 1234 --output json`;

const limitDefault = 20;

interface Flags {
  readonly id?: string;
  readonly since?: number;
  readonly limit?: number;
  readonly before?: number;
  readonly wide?: true;
}

export function addHistoryCommand(program: Command, io: CliIo): void {
  program
    .command('history [service]')
    .summary('show who has changed a service')
    .description(
      'Shows the last changes of a service, or of all services in the namespace, the latest first: who made them, ' +
        'when, from where and why.',
    )
    .option('--id <id>', 'only changes of this instance')
    .option('--since <duration>', 'only changes in this period, such as 10m, with their endpoints', parseLongDuration)
    .option('--limit <number>', `maximum number of changes (default: ${limitDefault}, or all with --since)`, (text) =>
      parseInteger(text, 1),
    )
    .option('--before <revision>', 'only changes before this revision', (text) => parseInteger(text, 1))
    .option('--wide', wideText)
    .addHelpText('after', examples)
    .action(async (service: string | undefined, flags: Flags, command: Command) => {
      const context = contextOf(command, io);
      if (service === '') checkGivenService(service);
      const { before, id, since, limit = since === undefined ? limitDefault : undefined } = flags;
      const sinceTimeMs = since === undefined ? 0 : clockOf(context).wallMs() - since;
      const query = { service, namespace: context.namespace, id, limit, beforeRevision: before, sinceTimeMs };
      const histories = await withRetryNotices(context, (client) =>
        inNamespaces(client, context, { withOnly: 'settings' }, async (namespace) => {
          const found = await recentChanges(client, { ...query, namespace });
          if (service === undefined && found.changes.length === 0) await notePartialList(client, context, 'service');
          return found;
        }),
      );
      const history = mergedChanges(histories, limit);
      if (context.output.format === 'json') await printJson(context, service ?? '', history);
      else await printTable(context, service ?? '', history, flags);
      // Members list only namespaces with content.
      if (context.allNamespaces === true)
        context.output.message('note: -A may leave out a namespace whose last instance is gone; name it with -n');
    });
}

function printJson(context: CliContext, service: string, history: RecentChanges): Promise<void> {
  const { changes, header, ...end } = history;
  return context.output.json('rollcall.history.v1', {
    namespace: listedNamespace(context),
    service,
    revision: header.revision,
    changes: changes.map(({ instance = null, removedInstance = null, ...change }) => ({
      ...change,
      instance,
      removedInstance,
    })),
    ...end,
  });
}

async function printTable(context: CliContext, service: string, history: RecentChanges, flags: Flags): Promise<void> {
  const { output } = context;
  const namespace = listedNamespace(context);
  const { changes, nextBeforeRevision, truncated } = history;
  const { since, wide } = flags;
  const columns: readonly Column<Change>[] = [
    ...namespaceColumns(context, ({ key }: Change) => key.namespace),
    { title: 'WHEN', cell: ({ timeMs }) => timeText(timeMs) },
    ...(service === '' ? [{ title: 'SERVICE', cell: ({ key }: Change) => key.service }] : []),
    { title: 'ID', cell: ({ key }) => key.id },
    { title: 'WHAT', cell: whatOf },
    { title: 'WHO', cell: ({ identity }) => identity },
    { title: 'FROM', cell: ({ origin }) => origin },
    { title: 'WHY', cell: ({ reason }) => reason, wide: true },
    { title: 'REVISION', cell: ({ revision }) => String(revision), wide: true },
    { title: 'ENDPOINTS', cell: endpointsText, ...(since === undefined ? { wide: true } : {}) },
  ];
  if (changes.length > 0) await output.columns(columns, changes, wide === true);
  const period = since === undefined ? '' : ` in the last ${formatDuration(since)}`;
  output.message(`${counted(changes.length, 'change')} of ${namespace}/${service || '*'}${period}`);
  if (truncated) output.message(historyEndText(history));
  const scope = `${service && ` ${service}`}${context.allNamespaces === true ? ' -A' : ''}`;
  if (nextBeforeRevision > 0)
    output.message(`earlier ones: \`rollcall history${scope} --before ${nextBeforeRevision}\``);
}

function whatOf({ cause, instance, kind, reason }: Change): string {
  if (kind === 'removed') return isCrash(reason) ? `${causeText(cause)}: ${reason}` : causeText(cause);
  const state = instance === undefined ? 'up' : stateText(instance);
  if (state === 'up' && instance?.warmUpPercent !== undefined) return `${kind}, warm-up ${instance.warmUpPercent}%`;
  return state === 'up' ? kind : `${kind}, ${state}`;
}

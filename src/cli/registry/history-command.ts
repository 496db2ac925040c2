import type { Command } from 'commander';
import type { Change, History } from '../../client/types.ts';
import { stateText } from '../../format/callable-text.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { type Column, wideText } from '../output/output.ts';
import { causeText, counted } from '../output/render.ts';
import { formatEndpoint, parseInteger } from '../values.ts';

const examples = `
Examples:
  rollcall history web
  rollcall history web --id web-1 --limit 5
  rollcall history web --wide
  rollcall history web --before 1234 --output json`;

const limitDefault = 20;

interface Flags {
  readonly id?: string;
  readonly limit: number;
  readonly before?: number;
  readonly wide?: true;
}

const columns: readonly Column<Change>[] = [
  { title: 'WHEN', cell: ({ timeMs }) => (timeMs === 0 ? '' : new Date(timeMs).toISOString().slice(0, 19)) },
  { title: 'ID', cell: ({ key }) => key.id },
  { title: 'WHAT', cell: whatOf },
  { title: 'WHO', cell: ({ identity }) => identity },
  { title: 'FROM', cell: ({ origin }) => origin },
  { title: 'WHY', cell: ({ reason }) => reason, wide: true },
  { title: 'REVISION', cell: ({ revision }) => String(revision), wide: true },
  { title: 'ENDPOINTS', cell: ({ instance }) => (instance?.endpoints ?? []).map(formatEndpoint).join(','), wide: true },
];

export function addHistoryCommand(program: Command, io: CliIo): void {
  program
    .command('history <service>')
    .summary('show who has changed a service')
    .description('Shows the last changes of a service, the latest first: who made them, when, from where and why.')
    .option('--id <id>', 'only changes of this instance')
    .option('--limit <number>', 'maximum number of changes', (text) => parseInteger(text, 1), limitDefault)
    .option('--before <revision>', 'only changes before this revision', (text) => parseInteger(text, 1))
    .option('--wide', wideText)
    .addHelpText('after', examples)
    .action(async (service: string, { before = 0, id = '', limit, wide }: Flags, command: Command) => {
      const context = contextOf(command, io);
      const request = { service, namespace: context.namespace, id, limit, beforeRevision: before };
      await show(context, service, await withRetryNotices(context, (client) => client.history(request)), wide === true);
    });
}

async function show(
  { namespace, output }: CliContext,
  service: string,
  { changes, header, nextBeforeRevision }: History,
  isWide: boolean,
): Promise<void> {
  if (output.format === 'json') {
    const shown = changes.map(({ instance, ...change }) => ({ ...change, instance: instance ?? null }));
    const { revision } = header;
    await output.json('rollcall.history.v1', { namespace, service, revision, changes: shown, nextBeforeRevision });
    return;
  }
  if (changes.length > 0) await output.columns(columns, changes, isWide);
  output.message(`${counted(changes.length, 'change')} of ${namespace}/${service}`);
  if (nextBeforeRevision > 0)
    output.message(`earlier ones: \`rollcall history ${service} --before ${nextBeforeRevision}\``);
}

function whatOf({ cause, instance, kind }: Change): string {
  if (kind === 'removed') return causeText(cause);
  const state = instance === undefined ? 'up' : stateText(instance);
  return state === 'up' ? kind : `${kind}, ${state}`;
}

import type { Command } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { MapArrow } from '../../client/types.ts';
import { shortName } from '../../domain/service-target.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { callerText, formatCallStats } from '../../format/map-text.ts';
import { reasonsText } from '../../format/reason-text.ts';
import { type Column, tableLines } from '../output/output.ts';
import { noteLateStart, windowOption } from './measured-calls.ts';

const examples = `
Examples:
  rollcall map
  rollcall map payments --window 15m
  rollcall map --output json`;

/** An edge, or its calls to one version. */
type Row = MapArrow & { readonly version?: string };

const figureColumns: readonly Column<Row>[] = [
  { title: 'PROGRAMS', cell: ({ programs, version }) => (version ? '' : `${programs}`) },
  { title: 'CALLS', cell: (edge) => formatCallStats(edge).rate },
  { title: 'ERRORS', cell: (edge) => formatCallStats(edge).errors },
  { title: 'MEAN', cell: (edge) => formatCallStats(edge).mean },
  { title: 'SLOWEST', cell: (edge) => formatCallStats(edge).slowest },
];

/** Shown only if some edge has a value. Versions have none. */
const edgeColumns: readonly Column<MapArrow>[] = [
  { title: 'SECURITY', cell: ({ security = '' }) => security },
  { title: 'REASONS (1m)', cell: ({ reasons }) => reasonsText(reasons) },
];

/** @param namespace The user's. Outside `default`, a name without a namespace would mean another service. */
export function mapLines(edges: readonly MapArrow[], namespace: string = 'default'): string[] {
  const nameOf = namespace === 'default' ? shortName : String;
  const columns: readonly Column<Row>[] = [
    { title: 'CALLER', cell: ({ caller, identity }) => nameOf(caller) || identity },
    { title: 'SERVICE', cell: ({ target, version }) => `${nameOf(target)}${version ? `@${version}` : ''}` },
    ...figureColumns,
  ];
  const extra = edgeColumns.filter(({ cell }) => edges.some((edge) => cell(edge) !== ''));
  return tableLines(
    [...columns, ...extra].map(({ title }) => title),
    edges
      .flatMap(rowsOf)
      .map((row) => [
        ...columns.map(({ cell }) => cell(row)),
        ...extra.map(({ cell }) => (row.version === undefined ? cell(row) : '')),
      ]),
  );
}

export function addMapCommand(program: Command, io: CliIo): void {
  program
    .command('map [service]')
    .summary('show who calls whom')
    .description(
      'Shows which programs watch which services, in all namespaces. The client libraries and the gateway add the ' +
        'rate, errors and latency of their calls, also for each version if they call several, and why attempts of the ' +
        'last minute have failed. With a service, shows only its callers and what it calls.',
    )
    .addOption(windowOption('the last report of each program'))
    .addHelpText('after', examples)
    .action(async (service: string | undefined, { window: windowMs }: { window?: number }, command: Command) => {
      const context = contextOf(command, io);
      const { namespace, output } = context;
      const map = await withRetryNotices(context, async (client) => {
        const read = await client.map({ namespace, service, windowMs });
        if (windowMs !== undefined && read.arrows.length > 0) await noteLateStart(client, context, windowMs);
        return read;
      });
      const { arrows, silentMembers, truncated } = map;
      if (output.format === 'json') return output.json('rollcall.map.v1', { arrows, truncated, silentMembers });
      if (arrows.length > 0) await output.lines(mapLines(arrows, namespace));
      else output.message(`no program watches ${service ?? 'a service'}; the map lacks callers that only poll`);
      if (truncated) output.message('some edges are omitted; `rollcall map SERVICE` shows all for one service');
      for (const member of silentMembers) output.message(`member ${member} does not answer: its clients are missing`);
    });
}

/** A version with all calls of its edge gets no row, which would only repeat the totals. */
function rowsOf(edge: MapArrow): Row[] {
  const versions = edge.versions.filter(({ callsPerMinute }) => callsPerMinute < edge.callsPerMinute);
  return [edge, ...versions.map((figures) => ({ ...edge, ...figures }))];
}

/** Maximum number of callers listed by name before a drain. */
const namedMax = 10;

/** Prints the callers of a service. Prints nothing if the map request times out: it must not delay a drain. */
export async function printCallers(client: RollcallClient, context: CliContext, service: string): Promise<void> {
  const { namespace, output } = context;
  try {
    const { arrows } = await client.map({ namespace, service, signal: AbortSignal.timeout(1_000) });
    const callers = arrows
      .filter(({ target }) => target === `${namespace}/${service}`)
      .toSorted((a, b) => b.callsPerMinute - a.callsPerMinute)
      .map((edge) => `${callerText(edge)}${edge.reporting === 0 ? '' : ` (${formatCallStats(edge).rate})`}`);
    const more = callers.length > namedMax ? ` and ${callers.length - namedMax} more` : '';
    if (callers.length > 0) output.message(`${service} is called by ${callers.slice(0, namedMax).join(', ')}${more}`);
  } catch (error) {
    // The operator may lack permission to read, or the member may be too old for the map.
    if (!(error instanceof ClientError)) throw error;
  }
}

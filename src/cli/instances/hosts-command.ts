import { type Command, Option } from 'commander';
import { groupBy } from '../../base/group-by.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { printable } from '../../base/text/printable.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type {
  Consistency,
  Host,
  HostsListed,
  Instance,
  InstancesFound,
  LostHost,
  Problem,
  ProblemsListed,
  Zone,
} from '../../client/types.ts';
import type { Place, PlaceKind } from '../../domain/instances/host.ts';
import { drainText, placeSelector, stateText } from '../../format/callable-text.ts';
import { formatAge } from '../../base/text/duration.ts';
import { openProblems, tryProblems } from '../cluster/problem-list.ts';
import { type CliContext, type CliIo, contextOf, listedName, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { listWords } from '../habits/spellings.ts';
import type { Column, Output } from '../output/output.ts';
import { counted } from '../../base/text/quantities.ts';
import { formatEndpoint, single } from '../values.ts';

const examples = `
Examples:
  rollcall hosts
  rollcall hosts 10.0.3.7
  rollcall hosts --zone eu-1a
  rollcall hosts --search team=payments`;

/** A host or zone, with the kinds of its open problems. */
type Row<Summary = Omit<Zone, 'hosts'>> = Summary & { readonly problems: string[] };

interface HostsFlags {
  readonly search?: string;
  readonly zone?: string;
  readonly stale?: true;
}

const countColumns: readonly Column<Row>[] = [
  { title: 'CALLABLE', cell: ({ callable, registered }) => `${callable} of ${registered}` },
  { title: 'FAILING', cell: ({ failing }) => `${failing}` },
  { title: 'DRAINED', cell: ({ drained }) => `${drained}` },
];

const hostColumns: readonly Column<Row<Host>>[] = [
  { title: 'HOST', cell: ({ host }) => host },
  { title: 'ZONE', cell: ({ zone }) => zone },
  { title: 'SERVICES', cell: ({ services }) => `${services}` },
  ...countColumns,
];

const zoneColumns: readonly Column<Row<Zone>>[] = [{ title: 'ZONE', cell: ({ zone }) => zone }, ...countColumns];

const missingColumn: Column<Host> = { title: 'MISSING', cell: ({ missing }) => `${missing}` };

/** Only those in which some row has a value. */
function exceptionColumns(kind: PlaceKind, rows: readonly Row[]): Column<Row>[] {
  const nowMs = new SystemClock().wallMs();
  const columns: Column<Row>[] = [
    { title: `WHOLE ${kind.toUpperCase()}`, cell: ({ drain }) => (drain ? drainText(drain, nowMs) : '') },
    { title: 'PROBLEMS', cell: ({ problems }) => problems.join(',') },
  ];
  return columns.filter(({ cell }) => rows.some((row) => cell(row) !== ''));
}

const instanceColumns: readonly Column<Instance>[] = [
  { title: 'ID', cell: ({ id }) => id },
  { title: 'STATE', cell: stateText },
  { title: 'VERSION', cell: ({ version }) => version },
  { title: 'ENDPOINTS', cell: ({ endpoints }) => endpoints.map(formatEndpoint).join(',') },
];

export function addHostsCommand(program: Command, io: CliIo): void {
  program
    .command('hosts [host]')
    .summary('list machines and their instances')
    .description(
      'Lists the hosts of all namespaces with their open problems, those with failing instances first. The zones ' +
        'follow if one has a problem or is drained. With a host, --zone or --search, lists instances. The host of an ' +
        'instance is its metadata value rollcall-host, or else its first address.',
    )
    .option('--search <text>', 'instances with this text in their id, address, version, zone, tags or metadata', single)
    .addOption(
      new Option('--zone <name>', 'the instances and problems of this zone').argParser(single).conflicts('search'),
    )
    .option('--stale', 'accept data that may be outdated; needs no leader')
    .addHelpText('after', examples)
    .action(async (host: string | undefined, { search, stale, zone }: HostsFlags, command: Command) => {
      const context = contextOf(command, io);
      const consistency = stale ? 'stale' : 'linearizable';
      if (zone === '' || (host !== undefined && zone !== undefined)) {
        const hint = 'write e.g. `rollcall hosts --zone eu-1a`';
        throw new CliError(exitCodes.usage, '--zone needs a name, and no host', hint, { field: 'zone' });
      }
      await withRetryNotices(context, async (client) => {
        if (search !== undefined)
          return showInstances(context, await client.searchInstances({ host, text: search, consistency }));
        if (zone !== undefined) return showPlace(client, context, { kind: 'zone', value: zone }, consistency);
        if (host !== undefined) return showPlace(client, context, { kind: 'host', value: host }, consistency);
        return showHosts(client, context, consistency);
      });
    });
}

export async function searchPlace(
  client: RollcallClient,
  place: Place,
  consistency?: Consistency,
): Promise<InstancesFound> {
  try {
    return await client.searchInstances({ consistency, ...placeSelector(place) });
  } catch (error) {
    // An older member skips the zone, and so finds nothing to search for.
    if (!(place.kind === 'zone' && error instanceof ClientError && error.field === 'text')) throw error;
    const hint = 'upgrade it, or name a service, as in `rollcall drain SERVICE --zone ZONE`';
    throw new CliError(exitCodes.other, 'this member is too old to find the services of a zone', hint);
  }
}

export function isUnknown({ hostDrain, services, zoneDrain }: InstancesFound): boolean {
  return services.length === 0 && (hostDrain ?? zoneDrain) === undefined;
}

export function unknownPlace({ kind, value }: Place, hint: string = 'write it as `rollcall hosts` lists it'): CliError {
  const message = `no instance that you may read is ${kind === 'host' ? 'on' : 'in'} the ${kind} "${value}"`;
  return new CliError(exitCodes.notFound, message, hint, { reason: 'UNKNOWN_INSTANCE', field: kind });
}

/** Returns the open problems whose subject or parts name a host or zone. */
function problemsBy(kind: PlaceKind, listed: ProblemsListed | undefined): (name: string) => Problem[] {
  const named = groupBy(
    openProblems(listed).flatMap((problem) =>
      Array.from(new Set([problem.subject, ...problem.parts].map((each) => each[kind])), (name) => ({ name, problem })),
    ),
    ({ name }) => name,
  );
  return (name) => named.get(name)?.map(({ problem }) => problem) ?? [];
}

/** The lists of hosts and zones, with their problems. */
export function placeRows(
  { hosts, zones }: Pick<HostsListed, 'hosts' | 'zones'>,
  listed: ProblemsListed | undefined,
): { readonly hosts: Row<Host>[]; readonly zones: Row<Zone>[] } {
  const [ofHost, ofZone] = [problemsBy('host', listed), problemsBy('zone', listed)];
  const kindsOf = (problems: readonly Problem[]): string[] => [...new Set(problems.map(({ kind }) => kind))];
  return {
    hosts: hosts.map((each) => ({ ...each, problems: kindsOf(ofHost(each.host)) })),
    zones: zones
      .filter(({ zone }) => zone !== '')
      .map((each) => ({ ...each, problems: kindsOf(ofZone(each.zone)) }))
      .sort((a, b) => a.zone.localeCompare(b.zone, 'en', { numeric: true })),
  };
}

function printGaps(output: Output, listed: ProblemsListed | undefined): void {
  for (const gap of listed?.gaps ?? []) output.message(`problems may be missing: ${gap}`);
}

function lostText({ host, instances, sinceMs }: LostHost): string {
  const age = formatAge(Math.max(0, new SystemClock().wallMs() - sinceMs));
  return printable(`host ${host} has lost ${counted(instances, 'instance')}, the first ${age} ago`);
}

async function showHosts(client: RollcallClient, context: CliContext, consistency: Consistency): Promise<void> {
  const { output, timeoutMs } = context;
  const { header, total, ...places } = await client.listHosts({ consistency });
  const listed = await tryProblems(client, timeoutMs);
  const { gaps = [], lostHosts: lost = [] } = listed ?? {};
  const { hosts, zones } = placeRows(places, listed);
  if (output.format === 'json') return output.json('rollcall.hosts.v1', { hosts, total, lost, ...header, zones, gaps });
  const missing = hosts.some((each) => each.missing > 0) ? [missingColumn] : [];
  if (total === 0) output.message('no instance is registered');
  else await output.columns([...hostColumns, ...missing, ...exceptionColumns('host', hosts)], hosts, false);
  const ofZones = exceptionColumns('zone', zones);
  if (ofZones.length > 0) {
    await output.lines(['']);
    await output.columns([...zoneColumns, ...ofZones], zones, false);
  }
  if (total > hosts.length) output.message(`${total - hosts.length} more hosts are omitted`);
  for (const each of lost) output.message(lostText(each));
  if ([...hosts, ...zones].some(({ problems }) => problems.length > 0))
    output.message('see the problems with `rollcall hosts HOST` or `rollcall hosts --zone ZONE`');
  printGaps(output, listed);
}

async function showPlace(
  client: RollcallClient,
  context: CliContext,
  place: Place,
  consistency: Consistency,
): Promise<void> {
  const { output, timeoutMs } = context;
  const found = await searchPlace(client, place, consistency);
  const listed = await tryProblems(client, timeoutMs);
  const lost = listed?.lostHosts.filter((each) => each[place.kind] === place.value) ?? [];
  if (isUnknown(found) && lost.length === 0) {
    if (place.kind === 'host' && listWords.includes(place.value)) return showHosts(client, context, consistency);
    throw unknownPlace(place);
  }
  const problems = problemsBy(place.kind, listed)(place.value);
  await showInstances(context, found, { problems, gaps: listed?.gaps ?? [] });
  if (output.format === 'json') return;
  for (const each of lost) output.message(lostText(each));
  printGaps(output, listed);
}

async function showInstances(
  context: CliContext,
  found: InstancesFound,
  known: Pick<ProblemsListed, 'gaps' | 'problems'> = { problems: [], gaps: [] },
): Promise<void> {
  const { output } = context;
  const { header, hostDrain, instances, services, zoneDrain } = found;
  const drain = hostDrain ?? zoneDrain;
  const total = services.reduce((sum, each) => sum + each.instances, 0);
  const missing = services.reduce((sum, each) => sum + each.missing, 0);
  if (output.format === 'json') {
    return output.json('rollcall.host-instances.v1', {
      instances,
      total,
      missing,
      ...(drain && { drain }),
      ...header,
      ...known,
    });
  }
  const serviceColumn: Column<Instance> = { title: 'SERVICE', cell: (each) => listedName(context, each) };
  if (total === 0) output.message(`no ${missing > 0 ? 'registered ' : ''}instance matches`);
  else await output.columns([serviceColumn, ...instanceColumns], instances, false);
  const notes = services
    .filter((each) => each.missing > 0)
    .map((each) => `${listedName(context, each)} has ${counted(each.missing, 'missing instance')}`);
  if (drain !== undefined)
    notes.push(
      printable(`the whole ${hostDrain ? 'host' : 'zone'} is ${drainText(drain, new SystemClock().wallMs())}`),
    );
  for (const { severity, title } of known.problems) notes.push(printable(`${severity}: ${title}`));
  await output.lines(notes);
  if (total > instances.length) output.message(`${total - instances.length} more are omitted; narrow it with --search`);
}

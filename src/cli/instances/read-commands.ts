import type { Command } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import type { Discovered, Instance, Paged, ProblemsListed, ServicesListed } from '../../client/types.ts';
import { tryProblems } from '../cluster/problem-list.ts';
import type { CliContext, CliIo } from '../context.ts';
import { contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { unlessRejected } from '../unless-rejected.ts';
import {
  inNamespaces,
  listedNamespace,
  namespaceCells,
  namespaceColumns,
  notePartialList,
  pagedTogether,
} from './all-namespaces.ts';
import type { FilterFlags } from './filter-options.ts';
import { filterOf, withFilterOptions } from './filter-options.ts';
import type { Output } from '../output/output.ts';
import { wideText } from '../output/output.ts';
import { counted } from '../../base/text/quantities.ts';
import { instanceColumns } from '../output/render.ts';
import { formatDuration, parseInteger } from '../values.ts';

const servicesExamples = `
Examples:
  rollcall services
  rollcall services --prefix shop.
  rollcall services -A
  rollcall services -n staging -o json`;

const discoverExamples = `
Examples:
  rollcall discover web
  rollcall discover web --wide
  rollcall discover web --tag blue --zone eu-1a --version-range '^1.4'
  rollcall discover web --meta 'track in stable,canary' --callable
  rollcall discover web --stale --output json
  rollcall discover web --min-revision 1234`;

export interface ConsistencyFlags {
  readonly stale?: true;
  readonly minRevision?: number;
}

interface ReadFlags extends ConsistencyFlags, FilterFlags {
  readonly prefix?: string;
  readonly wide?: true;
}

export function withReadOptions(command: Command): Command {
  return command
    .option('--stale', 'read from a single member, even without a leader; reports the maximum age')
    .option('--min-revision <number>', 'wait until the member that answers has this revision', (text) =>
      parseInteger(text),
    );
}

export function readOptions({ namespace }: CliContext, { stale, minRevision = 0 }: ConsistencyFlags) {
  return { namespace, minRevision, consistency: stale === true ? ('stale' as const) : ('linearizable' as const) };
}

export function addServicesCommand(program: Command, io: CliIo): void {
  withReadOptions(
    program
      .command('services')
      .summary('list services')
      .description('Lists the services of a namespace, with their number of instances and their health.')
      .option('--prefix <text>', 'only services whose names start with this', ''),
  )
    .addHelpText('after', servicesExamples)
    .action(async (flags: ReadFlags, command: Command) => {
      const context = contextOf(command, io);
      const { prefix = '' } = flags;
      const options = { ...readOptions(context, flags), prefix };
      await withRetryNotices(context, async (client) => {
        const lists = await inNamespaces(client, context, options, (namespace) =>
          client.listServices({ ...options, namespace }),
        );
        const listed = { ...pagedTogether(lists), services: lists.flatMap(({ services }) => services) };
        await showServices(context, prefix, listed, await tryProblems(client, context.timeoutMs));
        if (listed.services.length === 0) await notePartialList(client, context, 'service', options);
        const clusters = context.output.format === 'json' ? '' : await fallbackOfAll(client, context);
        if (clusters !== '') context.output.message(`note: other services resolve to the cluster ${clusters}`);
      });
    });
}

/** The clusters of the fallback for '*', which may have services that are unknown here; '' if there is none. */
async function fallbackOfAll(client: RollcallClient, { namespace }: CliContext): Promise<string> {
  const listed = await unlessRejected(client.listPolicies({ namespace, service: '*', consistency: 'stale' }));
  return listed?.policies.flatMap(({ fallback }) => fallback?.clusters ?? []).join(', then ') ?? '';
}

async function showServices(
  context: CliContext,
  prefix: string,
  listed: ServicesListed,
  problems: ProblemsListed | undefined,
): Promise<void> {
  const { allNamespaces = false, output } = context;
  const nameOf = (each: { readonly namespace: string; readonly service: string }): string =>
    allNamespaces ? `${each.namespace}/${each.service}` : each.service;
  const affected = new Map(
    problems?.services
      .filter((each) => allNamespaces || each.namespace === context.namespace)
      .map((each) => [nameOf(each), each]),
  );
  const otherwise = problems?.gaps.length === 0 ? 'healthy' : 'unknown';
  const services = listed.services.map((each) => {
    const own = affected.get(nameOf(each));
    return { ...each, health: own?.severity ?? otherwise, problems: own?.kinds ?? [] } as const;
  });
  // These stay out of the table, in which scripts expect only services that have instances.
  const registered = new Set(services.map(nameOf));
  const lost = [...affected.values()]
    .filter((each) => each.severity === 'critical' && each.service.startsWith(prefix) && !registered.has(nameOf(each)))
    .map(({ kinds, namespace, service, severity }) => ({ namespace, service, health: severity, problems: kinds }));
  if (output.format === 'json') {
    const namespace = listedNamespace(context);
    await output.json('rollcall.services.v1', { namespace, ...freshness(listed), services, lost });
    return;
  }
  const rows = services.map((each) => [
    ...namespaceCells(context, each.namespace),
    each.service,
    String(each.instances),
    String(each.modifyRevision),
    each.problems.length === 0 ? each.health : `${each.health}: ${each.problems.join(', ')}`,
  ]);
  await output.table(
    [...namespaceCells(context, 'NAMESPACE'), 'SERVICE', 'INSTANCES', 'CHANGED AT REVISION', 'HEALTH'],
    rows,
  );
  reportFreshness(output, counted(services.length, 'service'), listed);
  for (const each of lost)
    output.message(`${nameOf(each)} has no instance (${each.health}: ${each.problems.join(', ')})`);
}

export function addDiscoverCommand(program: Command, io: CliIo): void {
  const discover = program
    .command('discover <service>')
    .summary('list the instances of a service')
    .description('Lists the instances of a service. Exits with 3 if the service is unknown.');
  withFilterOptions(withReadOptions(discover).option('--wide', wideText))
    .addHelpText('after', discoverExamples)
    .action(async (service: string, flags: ReadFlags) => {
      const context = contextOf(discover, io);
      const request = { ...readOptions(context, flags), service, ...filterOf(flags) };
      await withRetryNotices(context, async (client) => {
        const lists = await inNamespaces(client, context, request, (namespace) =>
          client.discover({ ...request, namespace }),
        );
        const known = lists.some((each) => each.known);
        const found = { ...pagedTogether(lists), known, instances: lists.flatMap(({ instances }) => instances) };
        await showInstances(context, service, found, flags.wide === true);
        if (known) return;
        const clusters = context.output.format === 'json' ? '' : await fallbackOfAll(client, context);
        const note = `note: calls to it go to the cluster ${clusters}; see \`rollcall resolve ${service}\``;
        if (clusters !== '') context.output.message(note);
        throw unknownService(context, service);
      });
    });
}

export function unknownService({ allNamespaces, namespace }: CliContext, service: string, foundIn?: string): CliError {
  const hint = foundIn
    ? `it is registered in another namespace: add --namespace ${foundIn}`
    : 'see the services that are registered: `rollcall services`';
  const message = `service ${service} is unknown in ${allNamespaces === true ? 'all namespaces' : `namespace ${namespace}`}`;
  return new CliError(exitCodes.notFound, message, hint, { reason: 'UNKNOWN_SERVICE', field: 'service' });
}

async function showInstances(context: CliContext, service: string, found: Discovered, isWide: boolean): Promise<void> {
  const { instances, known } = found;
  const { output } = context;
  const namespace = listedNamespace(context);
  if (output.format === 'json') {
    await output.json('rollcall.discover.v1', { namespace, service, known, ...freshness(found), instances });
    return;
  }
  if (!known) return;
  const columns = [...namespaceColumns(context, (each: Instance) => each.namespace), ...instanceColumns];
  await output.columns(columns, instances, isWide);
  reportFreshness(output, counted(instances.length, 'instance'), found);
}

function freshness({ header, firstRevision, exact }: Paged) {
  const { revision, member, clusterId, consistency, ageMs } = header;
  return { revision, firstRevision, exact, member, clusterId, consistency, ageMs };
}

/** A member that has heard no leader since it started does not know how old its state is. */
function printedAge(ageMs: number): string {
  return ageMs === Number.MAX_SAFE_INTEGER ? 'of unknown age' : `up to ${formatDuration(ageMs)} old`;
}

function reportFreshness(output: Output, what: string, { header, firstRevision, exact }: Paged): void {
  const { revision, member, consistency, ageMs } = header;
  const at = exact ? `revision ${revision}` : `revisions ${firstRevision} to ${revision}, not at one moment`;
  const age = consistency === 'stale' ? `, ${printedAge(ageMs)}` : '';
  output.message(`${what} at ${at}, from member ${member}${age}`);
}

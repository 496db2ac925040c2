import { isIPv6 } from 'node:net';
import type { Command } from 'commander';
import { formatAge } from '../../base/text/duration.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Instance, Resolved, ResolvedEndpoint, RoutedEndpoint } from '../../client/types.ts';
import { isPortless, stateText } from '../../format/callable-text.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { type ContentFlags, filterOf, withContentOptions } from '../instances/filter-options.ts';
import { type ConsistencyFlags, readOptions, unknownService, withReadOptions } from '../instances/read-commands.ts';
import { parseInteger } from '../values.ts';
import { isOutOfRanges } from '../instances/version-text.ts';

const examples = `
With --shares, each line is HOST:PORT PRIORITY SHARE. Priority 0 gets the calls,
and the others are standbys. SHARE is in millionths of the calls of its
priority, and includes routes and weights.

Examples:
  rollcall resolve web
  rollcall resolve web --shares
  curl "http://$(rollcall resolve web --limit 1)/"
  rollcall resolve web --endpoint admin --zone eu-1a --output json
  rollcall resolve web --tag blue --caller "$HOSTNAME"`;

interface ResolveFlags extends ConsistencyFlags, ContentFlags {
  readonly endpoint?: string;
  readonly protocol?: string;
  readonly zone?: string;
  readonly limit?: number;
  readonly caller?: string;
  readonly cluster?: string;
  readonly shares?: true;
}

/** Maximum number of namespaces searched for an unknown service. */
const searchedMax = 20;

export function addResolveCommand(program: Command, io: CliIo): void {
  const resolve = program
    .command('resolve <service>')
    .summary('print where to call a service')
    .description(
      'Prints host:port of each instance that can be called, one per line, the best first. If all of them fail their ' +
        'checks, prints those and says so. Exits with 3 if there is nothing to call.',
    )
    .option('--endpoint <name>', 'only endpoints with this name')
    .option('--protocol <name>', 'only endpoints with this protocol')
    .option('--cluster <name>', 'resolve in this remote cluster; default: this cluster and its fallbacks')
    .option('--zone <name>', 'your own zone: its instances come first')
    .option('--limit <number>', 'maximum number of instances', (text) => parseInteger(text, 1))
    .option('--shares', 'also print the priority and share of each instance')
    .option('--caller <text>', 'caller name: the same caller gets the same order');
  withContentOptions(withReadOptions(resolve).optionsGroup('Filters (all must match):'))
    .addHelpText('after', examples)
    .action(async (service: string, flags: ResolveFlags) => {
      const context = contextOf(resolve, io);
      await withRetryNotices(context, (client) => show(client, context, service, flags));
    });
}

async function show(client: RollcallClient, context: CliContext, service: string, flags: ResolveFlags): Promise<void> {
  const { namespace, output } = context;
  const { caller, cluster, endpoint, limit, protocol, zone } = flags;
  const response = await client.resolve(service, {
    ...readOptions(context, flags),
    caller,
    cluster,
    endpoint,
    limit,
    protocol,
    zone,
    ...filterOf({ ...flags, zone: undefined }),
  });
  const { header, ...found } = response;
  if (flags.shares && found.endpoints.length > 0 && found.endpoints.every(({ share }) => share === 0)) {
    const message = `member ${header.member} is too old for --shares`;
    throw new CliError(exitCodes.usage, message, 'upgrade it, or leave out --shares', { field: 'shares' });
  }
  if (output.format === 'json') {
    await output.json('rollcall.resolve.v1', { namespace, service, ...found, ...header });
  } else {
    await output.lines(found.endpoints.map(flags.shares ? shareLine : hostPort));
  }
  const { place } = found;
  if (place?.stale) output.message(`${place.cluster} does not answer: this is ${formatAge(header.ageMs)} old`);
  if (place !== undefined && found.endpoints.length === 0) throw nothingThere(service, response, place);
  const abroad = new Set(found.endpoints.flatMap((each) => each.cluster ?? []));
  if (place === undefined && abroad.size > 0)
    output.message(`the fallback adds instances from ${[...abroad].join(' and ')}`);
  if (found.endpoints.length === 0) throw await notCallableError(client, context, service, response, flags);
  if (found.degraded) {
    const which = found.callable === 0 ? 'all instances' : 'too many instances';
    output.message(`${which} of ${service} fail their checks or are missing; see \`rollcall explain ${service}\``);
  }
}

export function hostPort({ address, port }: Pick<ResolvedEndpoint, 'address' | 'port'>): string {
  return `${isIPv6(address) ? `[${address}]` : address}:${port}`;
}

function shareLine(endpoint: RoutedEndpoint): string {
  return `${hostPort(endpoint)} ${endpoint.priority} ${endpoint.share}`;
}

/** A namespace in which the service has instances. It only improves a hint, so failures are ignored. */
async function namespaceWith(client: RollcallClient, service: string): Promise<string | undefined> {
  const read = { consistency: 'stale', signal: AbortSignal.timeout(2_000) } as const;
  try {
    const { namespaces } = await client.listNamespaces(read);
    for (const { namespace } of namespaces.slice(0, searchedMax)) {
      const { services } = await client.listServices({ ...read, namespace, prefix: service });
      if (services.some((each) => each.service === service)) return namespace;
    }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
  }
  return undefined;
}

function nothingThere(
  service: string,
  { callable, registered }: Resolved,
  { cluster, gateway }: NonNullable<Resolved['place']>,
): CliError {
  const facts = { reason: 'NOT_CALLABLE', field: 'service' } as const;
  const counts = `${callable} of ${registered} instances of ${service} can be called in ${cluster}`;
  if (gateway === '')
    return new CliError(exitCodes.notFound, counts, `see why in that cluster: \`rollcall explain ${service}\``, facts);
  return new CliError(
    exitCodes.notFound,
    `${counts}, but only through ${gateway}`,
    'call through the gateway of this cluster',
    facts,
  );
}

export async function notCallableError(
  client: RollcallClient,
  context: CliContext,
  service: string,
  { header, known, registered }: Resolved,
  { versionRange }: ContentFlags,
): Promise<CliError> {
  if (!known) return unknownService(context, service, await namespaceWith(client, service));
  const { namespace } = context;
  const { consistency, revision: minRevision } = header;
  const all = await client.explain(service, { namespace, consistency, minRevision }).then(
    ({ instances }) => instances.map(({ instance }) => instance),
    (error: unknown) => {
      // The explanation only adds detail, so its failure is ignored.
      if (error instanceof ClientError) return undefined;
      throw error;
    },
  );
  const facts = { reason: 'NOT_CALLABLE', field: 'service' } as const;
  if (all?.length === 0) {
    const hint = `see who removed them: \`rollcall history ${service}\``;
    return new CliError(exitCodes.notFound, `${service} has no instance any more`, hint, facts);
  }
  if (all?.every(isPortless) === true) {
    const hint = `see the addresses: \`rollcall discover ${service}\``;
    return new CliError(exitCodes.notFound, `${service} has registered no port to call`, hint, facts);
  }
  if (registered === 0) {
    const hint = `see what is registered: \`rollcall discover ${service}\``;
    const odd = versionRange === undefined ? undefined : all?.find(({ version }) => isOutOfRanges(version));
    const why = odd === undefined ? '' : `; no range finds version ${odd.version} of ${odd.id}: write three numbers`;
    return new CliError(exitCodes.notFound, `no instance of ${service} matches what you ask for${why}`, hint, facts);
  }
  const why = all?.length === registered ? ` (${statesOf(all)})` : '';
  const hint = `see why: \`rollcall explain ${service}\``;
  return new CliError(exitCodes.notFound, `no instance of ${service} can be called${why}`, hint, facts);
}

/** `2 drained, 1 down`. */
function statesOf(instances: readonly Instance[]): string {
  const counts = new Map<string, number>();
  for (const state of instances.map(stateText)) counts.set(state, (counts.get(state) ?? 0) + 1);
  return [...counts].map(([state, count]) => `${count} ${state}`).join(', ');
}

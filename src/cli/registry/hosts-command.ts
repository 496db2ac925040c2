import type { Command } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import type { Consistency, Host, Instance, InstancesFound } from '../../client/types.ts';
import { stateText } from '../../format/callable-text.ts';
import { shortName } from '../../format/map-text.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import type { Column } from '../output/output.ts';
import { formatEndpoint, single } from '../values.ts';

const examples = `
Examples:
  rollcall hosts
  rollcall hosts 10.0.3.7
  rollcall hosts --search team=payments`;

const hostColumns: readonly Column<Host>[] = [
  { title: 'HOST', cell: ({ host }) => host },
  { title: 'ZONE', cell: ({ zone }) => zone },
  { title: 'SERVICES', cell: ({ services }) => `${services}` },
  { title: 'CALLABLE', cell: ({ callable, registered }) => `${callable} of ${registered}` },
  { title: 'FAILING', cell: ({ failing }) => `${failing}` },
  { title: 'DRAINED', cell: ({ drained }) => `${drained}` },
];

const instanceColumns: readonly Column<Instance>[] = [
  { title: 'SERVICE', cell: ({ namespace, service }) => shortName(`${namespace}/${service}`) },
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
      'Lists the hosts of all namespaces, those with failing instances first. With a host or --search, lists ' +
        'instances. The host of an instance is its metadata value rollcall-host, or else its first address.',
    )
    .option('--search <text>', 'instances with this text in their id, address, version, zone, tags or metadata', single)
    .option('--stale', 'accept data that may be outdated; needs no leader')
    .addHelpText('after', examples)
    .action(async (host: string | undefined, flags: { search?: string; stale?: true }, command: Command) => {
      const context = contextOf(command, io);
      const consistency = flags.stale ? 'stale' : 'linearizable';
      await withRetryNotices(context, async (client) => {
        if ((host ?? flags.search) === undefined) return showHosts(client, context, consistency);
        const found = await client.searchInstances({ host, text: flags.search, consistency });
        if (found.services.length === 0 && flags.search === undefined) throw unknownHost(host ?? '');
        return showInstances(context, found);
      });
    });
}

export function unknownHost(host: string): CliError {
  const message = `no instance that you may read is on the host "${host}"`;
  const facts = { reason: 'UNKNOWN_INSTANCE', field: 'host' } as const;
  return new CliError(exitCodes.notFound, message, 'write it as `rollcall hosts` lists it', facts);
}

async function showHosts(client: RollcallClient, { output }: CliContext, consistency: Consistency): Promise<void> {
  const { header, hosts, total } = await client.listHosts({ consistency });
  if (output.format === 'json') return output.json('rollcall.hosts.v1', { hosts, total, ...header });
  if (total === 0) output.message('no instance is registered');
  else await output.columns(hostColumns, hosts, false);
  if (total > hosts.length) output.message(`${total - hosts.length} more hosts are omitted`);
}

async function showInstances({ output }: CliContext, { header, instances, services }: InstancesFound): Promise<void> {
  const total = services.reduce((sum, each) => sum + each.instances, 0);
  if (output.format === 'json') return output.json('rollcall.host-instances.v1', { instances, total, ...header });
  if (total === 0) output.message('no instance matches');
  else await output.columns(instanceColumns, instances, false);
  if (total > instances.length) output.message(`${total - instances.length} more are omitted; narrow it with --search`);
}

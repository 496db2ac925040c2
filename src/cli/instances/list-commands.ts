import type { Command } from 'commander';
import { formatAge } from '../../base/text/duration.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { DrainsListed } from '../../client/types.ts';
import { exemptText, scopeOf, selectorOption } from '../../format/callable-text.ts';
import { type CliContext, type CliIo, clockOf, contextOf, withRetryNotices } from '../context.ts';
import { everyNamespace } from '../output/names.ts';
import type { Column } from '../output/output.ts';
import {
  ifAvailable,
  keyNamespaces,
  listedNamespace,
  namespaceColumns,
  notePartialList,
  serviceNamespaces,
  tooOldFor,
} from './all-namespaces.ts';

const drainsExamples = `
Examples:
  rollcall drains
  rollcall drains web
  rollcall drains -A`;

const namespacesExamples = `
Examples:
  rollcall namespaces
  rollcall namespaces -o name`;

type ListedDrain = DrainsListed['drains'][number];

export function addDrainsCommand(program: Command, io: CliIo): void {
  program
    .command('drains [service]')
    .summary('list drains')
    .description(
      'Lists the drains of a namespace or of one service, and those of whole hosts and zones, which have the ' +
        'service *. To end one, give its scope to `rollcall drain SERVICE --undo`.',
    )
    .option('--stale', 'accept data that may be outdated; needs no leader')
    .addHelpText('after', drainsExamples)
    .action(async (service: string | undefined, { stale }: { readonly stale?: true }, command: Command) => {
      const context = contextOf(command, io);
      const { output } = context;
      const consistency = stale ? 'stale' : 'linearizable';
      const { header, drains: all } = await withRetryNotices(context, async (client) => {
        const listed = await client.listDrains({ consistency });
        if (!listed.drains.some((each) => each.namespace === context.namespace))
          await notePartialList(client, context, 'service', { consistency });
        return listed;
      }).catch(tooOldFor('drains', 'upgrade it, or use `rollcall explain SERVICE`'));
      const namespace = listedNamespace(context);
      const named = all.filter((each) => each.allServices || service === undefined || each.service === service);
      const drains = named.filter((each) => each.allServices || [everyNamespace, each.namespace].includes(namespace));
      if (output.format === 'json') return output.json('rollcall.drains.v1', { namespace, drains, ...header });
      if (drains.length > 0) await output.columns(drainColumns(context), drains, false);
      else output.message(`no drains in ${namespace === everyNamespace ? 'any namespace' : `namespace ${namespace}`}`);
      if (named.length > drains.length) output.message(`other namespaces have ${named.length - drains.length}: add -A`);
    });
}

function drainColumns(context: CliContext): readonly Column<ListedDrain>[] {
  const nowMs = clockOf(context).wallMs();
  const scopeText = (drain: ListedDrain): string => {
    const scope = scopeOf(drain);
    return scope === undefined ? 'unknown' : selectorOption(scope);
  };
  return [
    ...namespaceColumns(context, ({ namespace }: ListedDrain) => namespace),
    { title: 'SERVICE', cell: (each) => each.service + exemptText(each) },
    { title: 'SCOPE', cell: scopeText },
    { title: 'SINCE', cell: ({ timeMs }) => `${formatAge(Math.max(0, nowMs - timeMs))} ago` },
    {
      title: 'ENDS',
      cell: ({ expiresMs: ms }) => (ms === 0 ? 'never' : ms < nowMs ? 'overdue' : `in ${formatAge(ms - nowMs)}`),
    },
    { title: 'WHO', cell: ({ identity }) => identity },
    { title: 'WHY', cell: ({ reason }) => reason },
  ];
}

export function addNamespacesCommand(program: Command, io: CliIo): void {
  program
    .command('namespaces')
    .summary('list namespaces')
    .description('Lists the namespaces in which you may read an instance, a setting, a policy or a drain.')
    .addHelpText('after', namespacesExamples)
    .action(async (_flags: object, command: Command) => {
      const context = contextOf(command, io);
      const { output } = context;
      const namespaces = await withRetryNotices(context, (client) => readNamespaces(client, context));
      if (output.format === 'json') return output.json('rollcall.namespaces.v1', { namespaces });
      if (namespaces.length === 0) return output.message('no namespace has anything that you may read');
      await output.table(
        ['NAMESPACE', 'SERVICES', 'POLICIES', 'DRAINS', 'SETTINGS'],
        namespaces.map(({ drains, hasSettings, namespace, policies, services }) => [
          namespace,
          ...[services, policies, drains].map(String),
          hasSettings ? 'yes' : '',
        ]),
      );
    });
}

async function readNamespaces(client: RollcallClient, context: CliContext) {
  const withKeys = new Set(await keyNamespaces(client, context, 'settings'));
  const reading = serviceNamespaces(client);
  // Somebody who may read nothing gets the denial, not an empty list.
  const listed = await (withKeys.size === 0 ? reading : ifAvailable(reading));
  const services = new Map(listed?.namespaces.map((each) => [each.namespace, each.services]));
  const policies = [
    ...((await ifAvailable(client.listPolicies({})))?.policies ?? []),
    ...((await ifAvailable(client.access.identities.callers({ namespace: 'default', service: '' })))?.rules ?? []),
  ];
  const drains = (await ifAvailable(client.listDrains()))?.drains.filter(({ allServices }) => !allServices) ?? [];
  const [policyCounts, drainCounts] = [countsOf(policies), countsOf(drains)];
  const names = new Set([...services.keys(), ...withKeys, ...policyCounts.keys(), ...drainCounts.keys()]);
  return [...names].sort().map((namespace) => ({
    namespace,
    services: services.get(namespace) ?? 0,
    policies: policyCounts.get(namespace) ?? 0,
    drains: drainCounts.get(namespace) ?? 0,
    hasSettings: withKeys.has(namespace),
  }));
}

function countsOf(things: readonly { readonly namespace: string }[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { namespace } of things) counts.set(namespace, (counts.get(namespace) ?? 0) + 1);
  return counts;
}

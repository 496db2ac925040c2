import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { ServiceMatch } from '../../client/types.ts';
import { shortName } from '../../format/map-text.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { tableLines } from '../output/output.ts';
import { counted } from '../output/render.ts';
import { syncsBehind } from '../sync/read-syncs.ts';
import { knowAll, notAcknowledged, watchersBehind } from './acknowledgement.ts';
import { unknownHost } from './hosts-command.ts';
import { printRecentCallers } from './recent-callers.ts';

// A host is drained with one drain for each of its services, so permissions and acknowledgements work as for a service.

export interface HostDrainFlags {
  readonly reason?: string;
  readonly for?: number;
  readonly wait?: number;
  readonly force?: true;
}

type ServiceName = Pick<ServiceMatch, 'namespace' | 'service'>;

const nameOf = ({ namespace, service }: ServiceName): string => shortName(`${namespace}/${service}`);

export async function drainHost(
  client: RollcallClient,
  context: CliContext,
  host: string,
  { for: ttlMs, force, reason, wait: timeoutMs }: HostDrainFlags,
): Promise<void> {
  const { output } = context;
  const { services } = await client.searchInstances({ host });
  if (services.length === 0) throw unknownHost(host);
  const emptied = services.filter(({ otherCallable }) => otherCallable === 0).map(nameOf);
  if (emptied.length > 0 && !force) {
    const message = `no other host has a callable instance of ${emptied.join(', ')}; nothing was drained`;
    throw new CliError(exitCodes.usage, message, 'start instances elsewhere first, or add --force', { field: 'force' });
  }
  const drained = await forEachService(context, services, async ({ namespace, service }) => {
    const { header } = await client.drain(service, { namespace, selector: { host }, reason, ttlMs });
    return { namespace, service, revision: header.revision };
  });
  if (output.format === 'table') {
    const rows = services.map((each) => [nameOf(each), `${each.instances}`, `${each.otherCallable}`]);
    const title = `drained ${counted(services.length, 'service')} on host ${host}`;
    await output.lines([title, ...tableLines(['SERVICE', 'DRAINED', 'STILL CALLABLE'], rows)]);
  }
  const error = timeoutMs === undefined ? undefined : await awaitWatchers(client, context, drained, timeoutMs);
  if (output.format === 'json') {
    const acknowledged = timeoutMs === undefined ? null : error === undefined;
    await output.json('rollcall.host-drain.v1', { host, services, acknowledged });
  }
  if (error !== undefined) throw error;
}

export async function undrainHost(
  client: RollcallClient,
  context: CliContext,
  host: string,
  { reason }: HostDrainFlags,
): Promise<void> {
  const { output } = context;
  const { drains } = await client.listDrains();
  const ofHost = drains.filter((each) => each.host === host);
  const services = await forEachService(context, ofHost, async ({ namespace, service }) => {
    await client.undrain(service, { namespace, selector: { host }, reason });
    return `${namespace}/${service}`;
  });
  if (output.format === 'json') await output.json('rollcall.host-undrain.v1', { host, services });
  else if (services.length === 0) output.message(`there was no drain of host ${host}; nothing changed`);
  else await output.lines([`ended the drain of ${counted(services.length, 'service')} on host ${host}`]);
}

/** Continues after a missing permission, so that a team can change its own services on a shared host. */
async function forEachService<Result>(
  { output }: CliContext,
  services: readonly ServiceName[],
  change: (service: ServiceName) => Promise<Result>,
): Promise<Result[]> {
  const results = new Map<ServiceName, Result>();
  let failure: ClientError | undefined;
  for (const service of services) {
    try {
      results.set(service, await change(service));
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      failure = error;
      if (error.code !== 'PERMISSION_DENIED') break;
    }
  }
  if (failure === undefined) return [...results.values()];
  const rest = services.filter((each) => !results.has(each)).map(nameOf);
  output.message(`done for ${results.size} of ${counted(services.length, 'service')}, but not for ${rest.join(', ')}`);
  throw failure;
}

/** Returns the error for the first service whose watchers lag. */
async function awaitWatchers(
  client: RollcallClient,
  { io, output }: CliContext,
  drained: readonly (ServiceName & { readonly revision: number })[],
  timeoutMs: number,
): Promise<CliError | undefined> {
  const signal = io.interrupted();
  const endMs = performance.now() + timeoutMs;
  for (const each of drained) {
    const leftMs = Math.max(1, endMs - performance.now());
    const behind = await watchersBehind(client, { ...each, timeoutMs: leftMs, signal }, knowAll);
    const syncs = behind === undefined ? [] : await syncsBehind(client, { ...each, signal }, knowAll(behind), output);
    if (behind !== undefined && knowAll(behind) && syncs.length === 0) continue;
    const scope = each.namespace === 'default' ? '' : ` --namespace ${each.namespace}`;
    return notAcknowledged(`${each.service}${scope}`, timeoutMs, behind, signal.aborted, syncs);
  }
  let watchers = 0;
  for (const each of drained) {
    const all = await client.listWatchers(each.service, { namespace: each.namespace, signal });
    watchers += all.watchers.length;
    printRecentCallers(output, all, `cannot acknowledge, and may still call ${nameOf(each)} on this host`);
  }
  output.message(
    watchers === 0
      ? 'these services have no watchers, so no caller has acknowledged it'
      : `every watcher has acknowledged it (${counted(watchers, 'watcher')})`,
  );
  return undefined;
}

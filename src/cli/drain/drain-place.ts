import { everyService, isEveryService, type Place } from '../../domain/instances/host.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Drain, ProblemsListed, ServiceMatch } from '../../client/types.ts';
import { placeOf, placeSelector, placeText, scopeOf } from '../../format/callable-text.ts';
import { openProblems, tryProblems } from '../cluster/problem-list.ts';
import { type CliContext, listedName } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { tableLines } from '../output/output.ts';
import { counted } from '../../base/text/quantities.ts';
import { syncsBehind } from '../sync/read-syncs.ts';
import { unlessRejected } from '../unless-rejected.ts';
import { knowAll, notAcknowledged, watchersBehind } from './acknowledgement.ts';
import { checkUndrained, keptWarning } from './drain-effect.ts';
import { isUnknown, searchPlace, unknownPlace } from '../instances/hosts-command.ts';
import { printRecentCallers } from './recent-callers.ts';
import { nearMatchText } from './unknown-names.ts';

// A caller who may operate everything drains a host or zone as a whole. Others create a drain for each service there.

export interface PlaceDrainFlags {
  readonly reason?: string;
  readonly for?: number;
  readonly wait?: number;
  readonly force?: true;
}

type ServiceName = Pick<ServiceMatch, 'namespace' | 'service'>;

type Drained = ServiceName & { readonly revision: number };

const lossKinds = new Set(['instances-down', 'service-down', 'mass-expiry']);

export async function drainPlace(
  client: RollcallClient,
  context: CliContext,
  place: Place,
  { for: ttlMs, force, reason, wait: timeoutMs }: PlaceDrainFlags,
): Promise<void> {
  const { output } = context;
  const { kind } = place;
  const nameOf = (each: ServiceName): string => listedName(context, each);
  const selector = placeSelector(place);
  const found = await searchPlace(client, place);
  const allServices = kind === 'host' ? found.canDrainHost : found.canDrainZone;
  let { services } = found;
  const present = new Set(services.map(nameOf));
  const lost = servicesLostOn(await tryProblems(client, context.timeoutMs), place).filter(
    (each) => !present.has(nameOf(each)),
  );
  if (isUnknown(found) && lost.length === 0 && !allServices) throw unknownPlace(place);
  if (isUnknown(found) && lost.length === 0 && !force) {
    throw unknownPlace(place, 'write it as `rollcall hosts` lists it, or add --force to drain it while it is empty');
  }
  const emptied = services.filter(({ otherCallable }) => otherCallable === 0).map(nameOf);
  if (emptied.length > 0 && !force) {
    const message = `no other ${kind} has a callable instance of ${emptied.join(', ')}; nothing was drained`;
    throw new CliError(exitCodes.usage, message, 'start instances elsewhere first, or add --force', { field: 'force' });
  }
  let hasWarned = false;
  const drain = async ({ namespace, service }: ServiceName): Promise<number> => {
    const { header, missesKept } = await client.drain(service, { namespace, selector, reason, ttlMs, force: true });
    if (missesKept && !hasWarned) output.message(keptWarning);
    hasWarned ||= missesKept === true;
    return header.revision;
  };
  let drained: Drained[];
  if (allServices) {
    const revision = await drain(everyService);
    // A service may have arrived just before the drain.
    ({ services } = await client.searchInstances(selector));
    drained = services.map(({ namespace, service }) => ({ namespace, service, revision }));
  } else {
    drained = await forEachService(context, [...services, ...lost], async ({ namespace, service }) => {
      return { namespace, service, revision: await drain({ namespace, service }) };
    });
  }
  if (output.format === 'table') {
    const rows = services.map((each) => [nameOf(each), `${each.instances + each.missing}`, `${each.otherCallable}`]);
    const table = rows.length === 0 ? [] : tableLines(['SERVICE', 'DRAINED', 'STILL CALLABLE'], rows);
    await output.lines([
      `drained ${counted(new Set([...services, ...lost].map(nameOf)).size, 'service')} ${placeText(place)}`,
      ...table,
    ]);
    output.message(`services that arrive there later are ${allServices ? 'drained too' : 'not drained'}`);
  }
  const error = timeoutMs === undefined ? undefined : await awaitWatchers(client, context, place, drained, timeoutMs);
  if (output.format === 'json') {
    const acknowledged = timeoutMs === undefined ? null : error === undefined;
    await output.json(`rollcall.${kind}-drain.v1`, { ...selector, services, allServices, acknowledged });
  }
  if (error !== undefined) throw error;
}

/** The services whose instances on a host or in a zone have expired or crashed. A drain declares that as planned. */
export function servicesLostOn(listed: ProblemsListed | undefined, place: Place): ServiceName[] {
  const subjects = openProblems(listed)
    .flatMap(({ kind, parts, subject }) => (!lossKinds.has(kind) ? [] : parts.length > 0 ? parts : subject))
    .filter((each) => each[place.kind] === place.value);
  return [
    ...new Map(subjects.map(({ namespace, service }) => [`${namespace}/${service}`, { namespace, service }])).values(),
  ];
}

export async function undrainPlace(
  client: RollcallClient,
  context: CliContext,
  place: Place,
  { reason }: PlaceDrainFlags,
): Promise<void> {
  const { output } = context;
  const { drains } = await client.listDrains();
  const { kind, value } = place;
  const selector = placeSelector(place);
  const nameIn = (drain: Drain): string | undefined => {
    const drained = placeOf(scopeOf(drain));
    return drained?.kind === kind ? drained.value : undefined;
  };
  const own = drains.filter((each) => nameIn(each) === value);
  const allServices = own.some(isEveryService);
  const covered = allServices ? (await client.searchInstances(selector)).services : [];
  const undrain = ({ namespace, service }: ServiceName): Promise<unknown> =>
    client.undrain(service, { namespace, selector, reason });
  // End the drain of all services first: if that is denied, nothing else should change.
  if (allServices) await undrain(everyService);
  const single = own.filter((each) => !isEveryService(each));
  await forEachService(context, single, undrain);
  const services = [...new Set([...covered, ...single].map(({ namespace, service }) => `${namespace}/${service}`))];
  if (output.format === 'json')
    await output.json(`rollcall.${kind}-undrain.v1`, { ...selector, services, allServices });
  else if (own.length > 0)
    await output.lines([`ended the drain of ${counted(services.length, 'service')} ${placeText(place)}`]);
  if (own.length === 0) {
    const drained = drains.flatMap((each) => nameIn(each) ?? []);
    output.message(`there was no drain of ${kind} ${value}; nothing changed${nearMatchText(value, drained)}`);
  }
  const found = await unlessRejected(client.searchInstances(selector));
  checkUndrained(context, undefined, found?.instances ?? [], own.length > 0);
}

/** Continues after a missing permission, so that a team can change its own services on a shared host or zone. */
async function forEachService<Result>(
  context: CliContext,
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
  const rest = services.filter((each) => !results.has(each)).map((each) => listedName(context, each));
  context.output.message(
    `done for ${results.size} of ${counted(services.length, 'service')}, but not for ${rest.join(', ')}`,
  );
  throw failure;
}

/** Returns the error for the first service whose watchers lag. */
async function awaitWatchers(
  client: RollcallClient,
  context: CliContext,
  place: Place,
  drained: readonly Drained[],
  timeoutMs: number,
): Promise<CliError | undefined> {
  const { io, output } = context;
  const signal = io.interrupted();
  const endMs = performance.now() + timeoutMs;
  for (const each of drained) {
    const leftMs = Math.max(1, endMs - performance.now());
    const behind = await watchersBehind(client, { ...each, timeoutMs: leftMs, signal }, knowAll);
    const syncs =
      behind === undefined ? [] : await syncsBehind(client, { ...each, endMs, signal }, knowAll(behind), output);
    if (behind !== undefined && knowAll(behind) && syncs.length === 0) continue;
    const scope = each.namespace === 'default' ? '' : ` --namespace ${each.namespace}`;
    return notAcknowledged(`${each.service}${scope}`, timeoutMs, behind, signal.aborted, syncs);
  }
  let watchers = 0;
  for (const each of drained) {
    const all = await client.listWatchers(each.service, { namespace: each.namespace, signal });
    watchers += all.watchers.length;
    printRecentCallers(
      output,
      all,
      `cannot acknowledge, and may still call ${listedName(context, each)} ${place.kind === 'host' ? 'on this host' : 'in this zone'}`,
    );
  }
  output.message(
    watchers === 0
      ? 'these services have no watchers, so no caller has acknowledged it'
      : `every watcher has acknowledged it (${counted(watchers, 'watcher')})`,
  );
  return undefined;
}

import type { Access } from '../../auth/access.ts';
import { InvariantError } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { invalidField, RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { inTurns } from '../../../base/in-turns.ts';
import { isEveryService, isPlace, type Place, placeKinds } from '../../../domain/instances/host.ts';
import { fitsShare } from '../../../domain/limits/reserve.ts';
import { servicesToMark } from '../../../core/state-machine/stale-drain-marks.ts';
import { markDrained } from '../../../core/replica/mark-drained.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { DrainSelector } from '../../../core/state-machine/codecs/condition-codec.ts';
import {
  allDrains,
  decodeDrainResult,
  type DrainCommand,
  drainsOf,
  drainTableName,
  encodeDrainCommand,
  exemptionsMax,
  isPlaceDrainedFor,
  placeDrains,
  placesOf,
  type ServiceDrain,
  withExemptions,
} from '../../../core/state-machine/tables/drain-table.ts';
import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import { hostOf } from '../../../core/state-machine/codecs/host-of.ts';
import { versionAndZoneOf, specOf } from '../../../core/state-machine/codecs/view-codec.ts';
import { executeFor, writeAllowed } from '../allowed-commands.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkCaughtUp, needFeature } from '../caught-up.ts';
import { hasNewName, underscore } from '../needed-feature.ts';
import { tableChange } from '../table-change.ts';
import type { DrainRequest, UndrainRequest } from './traffic-types.ts';
import type { Caller } from '../types.ts';
import {
  allMissing,
  findMissing,
  lastViewOf,
  missingOf,
  missingTableName,
} from '../../../core/state-machine/tables/missing-table.ts';

interface DrainParts {
  readonly access: Access;
  readonly clock: Clock;
  readonly replica: Replica;
}

export interface DrainChange {
  /** Whether the drain is there now, or was there before it was removed. */
  readonly existed: boolean;
  /** The revision at which the last instance was marked. */
  readonly revision: number;
  /** Registered and missing instances that a new drain covers. */
  readonly instances: number;
}

/** Services whose instances are marked at the same time. */
const markedAtOnceMax = 16;

/**
 * Puts or removes a drain, and then marks the instances that it covers. The order matters: instances that register in
 * between are marked at once. Repeating it completes what another attempt has begun.
 */
export async function changeDrain(
  { access, clock, replica }: DrainParts,
  request: DrainRequest | UndrainRequest,
  caller: Caller,
): Promise<DrainChange> {
  const { reason, selector } = request;
  const { actor, origin } = caller;
  const service = { namespace: request.namespace, service: request.service };
  const isPut = 'ttlMs' in request;
  const place = isEveryService(service) && isPlace(selector) ? selector : undefined;
  const method = isPut ? 'Drain' : 'Undrain';
  await needFeature(replica, 'selector', 'callable');
  if (selector.kind === 'host') await needFeature(replica, 'selector.host', 'host-drain');
  if (place !== undefined) await needFeature(replica, 'service', `whole-${place.kind}-drain`, 'is "*"');
  if (hasNewName(service)) await needFeature(replica, 'service', 'service-underscore', underscore);
  const command: DrainCommand = isPut
    ? { kind: 'put', ...service, selector, reason, identity: actor, ttlMs: request.ttlMs }
    : { kind: await removalKind(replica, request), ...service, selector };
  if (isPut) await checkCaughtUp(replica, () => checkCapacity(replica.state, request, actor));
  const target = place === undefined ? serviceTarget(service) : '*';
  if (isPut && !request.force && place === undefined && !coversSome(replica.state, request)) {
    await replica.readBarrier();
    access.check(method, caller, () => [target]);
    if (!coversSome(replica.state, request)) throw coversNone(request);
  }
  const result = await writeAllowed(access, replica, {
    body: tableChange(drainTableName, encodeDrainCommand(command), 'selector'),
    caller,
    reason,
    requestId: '',
    subject: { method, services: () => [target], target: `${target} (${printed(selector)})` },
  });
  if (result.kind !== 'table-changed') throw new InvariantError(`${method} answered with ${result.kind}`);
  const { outcome } = decodeDrainResult(result.result);
  if (outcome === 'full') {
    const problem = `has ${exemptionsMax} services that are exempt from its drain, the maximum`;
    throw invalidField(`selector.${selector.kind}`, `${problem}; end the drain of the whole ${selector.kind}`);
  }
  const existed = outcome === 'changed';
  const mark = async (name: ServiceName): Promise<number> => {
    const execute: Parameters<typeof markDrained>[0] = (body) =>
      executeFor(caller, replica, { actor, origin, reason, requestId: '', body });
    return (await markDrained(execute, name)).revision;
  };
  if (place !== undefined) {
    await replica.waitForRevision(result.revision);
    const { instances, stale } = await inTurns(
      scanPlace(() => replica.state, place),
      clock,
    );
    // Another member may have marked some before the scan.
    let { revision } = replica.state.position;
    while (stale.length > 0) {
      revision = Math.max(revision, ...(await Promise.all(stale.splice(0, markedAtOnceMax).map(mark))));
    }
    return { existed, revision, instances };
  }
  const revision = await mark(service);
  if (!isPut) return { existed, revision, instances: 0 };
  await replica.waitForRevision(revision);
  return { existed, revision, instances: countCovered(replica.state, service, selector) };
}

/** Ending a service's drain of a host or zone also exempts it from the drain of all services there. */
async function removalKind(replica: Replica, request: UndrainRequest): Promise<'exempt' | 'remove'> {
  const { selector } = request;
  if (!isPlace(selector) || isEveryService(request)) return 'remove';
  await replica.readBarrier();
  const { state } = replica;
  const isDrained = placeDrains(state.table(drainTableName), selector.kind).has(selector.value);
  return isDrained && levelAllows(state.featureLevel, 'drain-exemptions') ? 'exempt' : 'remove';
}

/** The drains of a service, and those of the whole hosts and zones where it has an instance and is not exempt. */
export function drainsAffecting(state: Registry, name: ServiceName, sees: (target: string) => boolean): ServiceDrain[] {
  const table = state.table(drainTableName);
  const ofPlaces = placeKinds.flatMap((kind) => {
    const drains = placeDrains(table, kind);
    const own = new Set(drains.size === 0 ? [] : allViews(state, name).map((view) => placesOf(specOf(view))[kind]));
    return [...own].flatMap((value) => (isPlaceDrainedFor(table, name, { [kind]: value }) && drains.get(value)) || []);
  });
  return [
    ...drainsOf(table, name.namespace, name.service),
    ...ofPlaces.map((each) => withExemptions(table, each, sees)),
  ];
}

function* scanPlace(
  state: () => Registry,
  { kind, value }: Place,
): Generator<void, { readonly instances: number; readonly stale: ServiceName[] }> {
  let instances = 0;
  const count = (spec: Uint8Array): void => {
    if (placesOf(spec)[kind] === value) instances += 1;
  };
  const stale = yield* servicesToMark(state, count);
  for (const name of Array.from(allMissing(state().table(missingTableName)))) {
    const table = state().table(missingTableName);
    if (findMissing(table, name) !== undefined) count(specOf(lastViewOf(table, name)));
    yield;
  }
  return { instances, stale };
}

function countCovered(state: Registry, { namespace, service }: ServiceName, selector: DrainSelector): number {
  const { kind, value } = selector;
  if (kind === 'id') {
    const missing = findMissing(state.table(missingTableName), { namespace, service, id: value });
    return (state.view(namespace, service, value) ?? missing) === undefined ? 0 : 1;
  }
  const views = allViews(state, { namespace, service });
  if (kind === 'host') return views.filter((view) => hostOf(specOf(view)) === value).length;
  return kind === 'all' ? views.length : views.filter((view) => versionAndZoneOf(specOf(view))[kind] === value).length;
}

/** Of the registered and the missing instances. */
function allViews(state: Registry, name: ServiceName): Uint8Array[] {
  const table = state.table(missingTableName);
  return [
    ...state.views(name.namespace, name.service, '', Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER).views,
    ...Array.from(missingOf(table, name), (each) => lastViewOf(table, each.name)),
  ];
}

function isStored(state: Registry, { namespace, selector, service }: DrainRequest): boolean {
  return [...drainsOf(state.table(drainTableName), namespace, service)].some(
    (drain) => drain.selector.kind === selector.kind && drain.selector.value === selector.value,
  );
}

/** After a drain with a mistyped name, a script would stop an instance that still gets calls. */
function coversSome(state: Registry, request: DrainRequest): boolean {
  return countCovered(state, request, request.selector) > 0 || isStored(state, request);
}

function coversNone(request: DrainRequest): RollcallError {
  const which = request.selector.kind === 'all' ? '' : ` with the ${printed(request.selector)}`;
  const message = `${serviceTarget(request)} has no instance${which}; nothing was drained`;
  return new RollcallError('UNKNOWN_INSTANCE', message, { field: 'selector' });
}

function checkCapacity(state: Registry, request: DrainRequest, identity: string): void {
  const { namespace } = request;
  const table = state.table(drainTableName);
  if (table.size.followed < apiLimits.drainsMax) return;
  if (isStored(state, request) || fitsShare(apiLimits.drainsMax, [...allDrains(table)], { identity, namespace }))
    return;
  const problem = `would exceed the limit of ${apiLimits.drainsMax} drains per cluster`;
  throw invalidField('selector', `${problem}; end some first`);
}

function printed({ kind, value }: DrainSelector): string {
  return kind === 'all' ? kind : `${kind} ${value}`;
}

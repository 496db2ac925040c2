import type { Access } from '../../auth/access.ts';
import { InvariantError } from '../../../base/assert.ts';
import { invalidField } from '../../../base/errors.ts';
import { markDrained } from '../../../core/replica/mark-drained.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { DrainSelector } from '../../../core/state-machine/codecs/condition-codec.ts';
import {
  allDrains,
  decodeDrainResult,
  type DrainCommand,
  drainTableName,
  encodeDrainCommand,
} from '../../../core/state-machine/tables/drain-table.ts';
import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import { hostOf } from '../../../core/state-machine/codecs/host-of.ts';
import { versionAndZoneOf, specOf } from '../../../core/state-machine/codecs/view-codec.ts';
import { executeFor, serviceTarget, writeAllowed } from '../allowed-commands.ts';
import { apiLimits } from '../../../base/limits/api-limits.ts';
import { checkCaughtUp, needFeature } from '../caught-up.ts';
import { hasNewName, underscore } from '../needed-feature.ts';
import { tableChange } from '../table-change.ts';
import type { DrainRequest, UndrainRequest } from './traffic-types.ts';
import type { Caller } from '../types.ts';
import {
  findMissing,
  lastViewOf,
  missingOf,
  missingTableName,
} from '../../../core/state-machine/tables/missing-table.ts';

export interface DrainChange {
  /** Whether the drain is there now, or was there before it was removed. */
  readonly existed: boolean;
  /** The revision at which the last instance was marked. */
  readonly revision: number;
}

/**
 * Puts or removes a drain, and then marks the instances that it covers. The order matters: instances that register in
 * between are marked at once. Repeating it completes what another attempt has begun.
 */
export async function changeDrain(
  { access, replica }: { readonly access?: Access | undefined; readonly replica: Replica },
  request: DrainRequest | UndrainRequest,
  caller: Caller,
): Promise<DrainChange> {
  const { reason, selector } = request;
  const { actor, origin } = caller;
  const service = { namespace: request.namespace, service: request.service };
  const isPut = 'ttlMs' in request;
  const method = isPut ? 'Drain' : 'Undrain';
  await needFeature(replica, 'selector', 'callable');
  if (selector.kind === 'host') await needFeature(replica, 'selector.host', 'host-drain');
  if (hasNewName(service)) await needFeature(replica, 'service', 'service-underscore', underscore);
  const command: DrainCommand = isPut
    ? { kind: 'put', ...service, selector, reason, identity: actor, ttlMs: request.ttlMs }
    : { kind: 'remove', ...service, selector };
  if (isPut) await checkCaughtUp(replica, () => checkRoom(replica.state, request));
  const target = serviceTarget(service);
  const result = await writeAllowed(access, replica, {
    body: tableChange(drainTableName, encodeDrainCommand(command), 'selector'),
    caller,
    reason,
    requestId: '',
    subject: { method, services: () => [target], target: `${target} (${printed(selector)})` },
  });
  if (result.kind !== 'table-changed') throw new InvariantError(`${method} answered with ${result.kind}`);
  const { revision } = await markDrained(
    (body) => executeFor(caller, replica, { actor, origin, reason, requestId: '', body }),
    service,
  );
  return { existed: decodeDrainResult(result.result).outcome === 'changed', revision };
}

/** Registered and missing instances that a selector covers. */
export function countCovered(state: Registry, { namespace, service }: ServiceName, selector: DrainSelector): number {
  const { kind, value } = selector;
  const table = state.table(missingTableName);
  const name = { namespace, service, id: value };
  if (kind === 'id') return (state.view(namespace, service, value) ?? findMissing(table, name)) === undefined ? 0 : 1;
  const views = [
    ...state.views(namespace, service, '', Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER).views,
    ...Array.from(missingOf(table, name), (each) => lastViewOf(table, each.name)),
  ];
  if (kind === 'host') return views.filter((view) => hostOf(specOf(view)) === value).length;
  return kind === 'all' ? views.length : views.filter((view) => versionAndZoneOf(specOf(view))[kind] === value).length;
}

function checkRoom(state: Registry, { namespace, selector, service }: DrainRequest): void {
  const others = [...allDrains(state.table(drainTableName))].filter((drain) => {
    const isSame = drain.selector.kind === selector.kind && drain.selector.value === selector.value;
    return !isSame || drain.namespace !== namespace || drain.service !== service;
  });
  if (others.length < apiLimits.drainsMax) return;
  const problem = `would exceed the limit of ${apiLimits.drainsMax} drains per cluster`;
  throw invalidField('selector', `${problem}; end some first`);
}

function printed({ kind, value }: DrainSelector): string {
  return kind === 'all' ? kind : `${kind} ${value}`;
}

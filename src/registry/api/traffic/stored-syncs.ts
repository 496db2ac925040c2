import type { Registry } from '../../../core/state-machine/interfaces.ts';
import { configKeysIn, configTableName } from '../../../core/state-machine/tables/config-table.ts';
import type { ConfigKey } from '../../../core/state-machine/tables/config-types.ts';
import { lockIn, lockTableName } from '../../../core/state-machine/tables/lock-table.ts';
import {
  type Confirmed,
  confirmedIn,
  selects,
  statusIn,
  stoppedSyncMsMax,
  syncNamespace,
  type SyncStatus,
} from '../../../domain/sync-status.ts';
import type { ListWatchersRequest } from './traffic-types.ts';

const syncsMax = 100;

interface Parsed {
  readonly modifyRevision: number;
  readonly status: SyncStatus | undefined;
  readonly confirmed: Confirmed;
}

interface StoredSync extends SyncStatus, Pick<Parsed, 'confirmed'> {
  /** A process has its lock. One that has crashed keeps it for some seconds. */
  readonly isLocked: boolean;
}

/** Each retiring instance polls the statuses. By state, since a snapshot replaces it. */
const cache = new WeakMap<Registry, ReadonlyMap<string, Parsed>>();

export function storedSyncs(state: Registry): StoredSync[] {
  const all = new Map<string, Parsed>();
  for (const stored of configKeysIn(state.table(configTableName), syncNamespace, '', '')) {
    const known = cache.get(state)?.get(stored.key);
    if (all.set(stored.key, known?.modifyRevision === stored.modifyRevision ? known : parse(stored)).size === syncsMax)
      break;
  }
  cache.set(state, all);
  return [...all].flatMap(([name, { confirmed, status }]) => {
    const isLocked = lockIn(state.table(lockTableName), { namespace: syncNamespace, name }) !== undefined;
    return status === undefined ? [] : { isLocked, confirmed, ...status };
  });
}

function parse({ isSecret, key, modifyRevision, value }: ConfigKey): Parsed {
  const text = isSecret ? '' : Buffer.from(value).toString();
  return { modifyRevision, status: statusIn(key, text), confirmed: confirmedIn(text) };
}

/** A sync that has crashed or restarts has no watch, but its copies still get calls. */
export function countSyncsBehind(state: Registry, request: ListWatchersRequest, nowMs: number): number {
  const { behindRevision, namespace, service } = request;
  return storedSyncs(state).filter(({ confirmed, directions, isLocked, namespace: own }) => {
    const exported = directions.find(({ direction }) => direction === 'export');
    if (exported === undefined || own !== namespace || !selects(confirmed, service)) return false;
    // Dropping a missing instance has a revision, but changes nothing that a sync confirms.
    const [summary] = state.services(namespace, service, '', 1).services;
    const needed = summary?.service === service ? Math.min(behindRevision, summary.modifyRevision) : 0;
    return (isLocked || nowMs - exported.currentMs < stoppedSyncMsMax) && confirmed.revision < needed;
  }).length;
}

// The parts of a service's timeline that are no changes of instances: its policies and its settings.
import { formatAge } from '../../../base/text/duration.ts';
import { isSameMark } from '../../../core/state-machine/apply/apply-condition.ts';
import {
  metaOf,
  specRevisionOf,
  storedConditionOf,
  storedRouteOf,
} from '../../../core/state-machine/codecs/view-codec.ts';
import type { Registry, ServiceName, TableHistory } from '../../../core/state-machine/interfaces.ts';
import {
  configNamespaces,
  configTableName,
  configVersionOf,
  configVersionsIn,
  isLock,
} from '../../../core/state-machine/tables/config-table.ts';
import {
  allServices,
  isEmptyPolicy,
  type Policy,
  policyChanges,
  policyTableName,
} from '../../../core/state-machine/tables/policy-table.ts';
import type { ChangeEvent } from '../../../core/state-machine/types.ts';
import { failOpenModes } from '../../../domain/routing/callable-set.ts';
import { zoneModes } from '../../../domain/routing/zone-loads.ts';
import type { ServiceChange } from '../../../gen/responses.ts';

interface Index {
  revision: number;
  size: number;
  /** By `namespace/service`, and by `namespace/` for all. */
  readonly changes: Map<string, ServiceChange[]>;
}

/** Twice what the tables remember. A larger index begins again. */
const indexedMax = 22_000;
/** The tables' histories are not ordered by service. An index catches up with them when it is read. */
const indexes = new WeakMap<Registry, Index>();

/** Those that are still remembered, the latest first. @param name Without a service: the whole namespace. */
export function serviceChanges(state: Registry, { namespace, service }: ServiceName): ServiceChange[] {
  const { changes } = indexOf(state);
  return (service === '' ? [''] : [service, allServices])
    .flatMap((name) => changes.get(`${namespace}/${name}`) ?? [])
    .sort((a, b) => b.revision - a.revision);
}

function indexOf(state: Registry): Index {
  const known = indexes.get(state);
  const index: Index = known && known.size <= indexedMax ? known : { revision: 0, size: 0, changes: new Map() };
  indexes.set(state, index);
  const added = [
    ...ofPolicies(state.table(policyTableName), index.revision),
    ...ofSettings(state.table(configTableName), index.revision),
  ];
  for (const each of added) {
    for (const key of new Set([`${each.namespace}/`, `${each.namespace}/${each.service}`])) {
      const own = index.changes.get(key) ?? [];
      index.changes.set(key, own);
      own.push(each);
    }
  }
  return Object.assign(index, { revision: state.position.revision, size: index.size + added.length });
}

/** What an update has changed, if the members have made it for a route or a drain. */
export function aspectOf(event: ChangeEvent): 'route' | 'drain' | '' {
  if (event.kind !== 'put' || event.before === undefined) return '';
  const [before, after] = [storedConditionOf(event.before), storedConditionOf(event.view)];
  const isOfDrain = !isSameMark(before?.drain, after?.drain);
  if (!isOfDrain && isSameMark(storedRouteOf(event.before), storedRouteOf(event.view))) return '';
  const isSameSpec = specRevisionOf(metaOf(event.before)) === specRevisionOf(metaOf(event.view));
  if (!isSameSpec || (before?.failure ?? 0) !== (after?.failure ?? 0)) return '';
  return isOfDrain ? 'drain' : 'route';
}

function* ofPolicies(table: TableHistory, since: number): Generator<ServiceChange> {
  for (const { policy, ...record } of policyChanges(table, Math.max(since, table.floor))) {
    if (policy.kind === 'remote' || policy.kind === 'trust') continue;
    const removed = isEmptyPolicy(policy);
    yield { kind: policy.kind, key: '', origin: '', removed, detail: removed ? '' : detailOf(policy), ...record };
  }
}

function detailOf(policy: Policy): string {
  if (policy.kind === 'route') return policy.shares.map(({ percent, version }) => `${version}=${percent}`).join(' ');
  if (policy.kind === 'fallback') return policy.clusters.join(' ');
  if (policy.kind === 'fail-open') return failOpenModes[policy.mode - 1] ?? '';
  if (policy.kind === 'zones') return zoneModes[policy.mode] ?? '';
  if (policy.kind === 'callers') return policy.mode;
  return policy.kind === 'warm-up' ? formatAge(policy.durationMs) : '';
}

/** A key belongs to the service that its first part names. No value is shown, so no secret can be. */
function* ofSettings(table: TableHistory, since: number): Generator<ServiceChange> {
  for (const { after, before, id: key, revision, scope } of table.changes(
    undefined,
    Math.max(since, table.floor),
    Infinity,
  )) {
    const [namespace] = configNamespaces([scope]);
    const stored = after ?? before;
    if (namespace === undefined || stored === undefined) continue;
    const known = configVersionOf(stored);
    if (isLock(known)) continue;
    const version = after
      ? known
      : configVersionsIn(table, namespace, key).find((each) => each.modifyRevision === revision);
    if (version === undefined) continue;
    const { identity, origin, reason, timeMs } = version;
    const service = /^([^/*]+)\//.exec(key)?.[1] ?? '';
    const change = { kind: 'setting', removed: after === undefined, detail: '' };
    yield { revision, namespace, service, key, timeMs, identity, origin, reason, ...change };
  }
}

// The parts of a service's timeline that are no changes of instances: its policies and its settings.
import { groupBy } from '../../../base/group-by.ts';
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
  readonly revision: number;
  /** By `namespace/service`, and by `namespace/` for all. */
  readonly changes: ReadonlyMap<string, readonly ServiceChange[]>;
}

/** One walk of the tables' histories serves all services, until a table changes. */
const indexes = new WeakMap<Registry, Index>();

/** Those that the tables still remember, the latest first. @param name Without a service: the whole namespace. */
export function serviceChanges(state: Registry, { namespace, service }: ServiceName): ServiceChange[] {
  const [policies, settings] = [state.table(policyTableName), state.table(configTableName)];
  const revision = Math.max(policies.lastChangedAt, settings.lastChangedAt);
  let index = indexes.get(state);
  if (index?.revision !== revision) {
    const all = [...ofPolicies(policies), ...ofSettings(settings)];
    const changes = new Map([
      ...groupBy(all, (each) => `${each.namespace}/${each.service}`),
      ...groupBy(all, (each) => `${each.namespace}/`),
    ]);
    indexes.set(state, (index = { revision, changes }));
  }
  const { changes } = index;
  return (service === '' ? [''] : [service, allServices])
    .flatMap((name) => changes.get(`${namespace}/${name}`) ?? [])
    .sort((a, b) => b.revision - a.revision);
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

function* ofPolicies(table: TableHistory): Generator<ServiceChange> {
  for (const { policy, ...record } of policyChanges(table)) {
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
function* ofSettings(table: TableHistory): Generator<ServiceChange> {
  for (const { after, before, id: key, revision, scope } of table.changes(undefined, table.floor, Infinity)) {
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

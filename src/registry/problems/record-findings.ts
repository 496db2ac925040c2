// Problems of the stored records other than instances: routes, drains, releases, syncs and their limits.
import { formatAge } from '../../base/text/duration.ts';
import { counted, formatBytes } from '../../base/text/quantities.ts';
import { growthLimits } from '../../core/replica/rejections.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { configKeyIn, configScope, configTableName } from '../../core/state-machine/tables/config-table.ts';
import { allDrains, drainTableName, exemptionsOf } from '../../core/state-machine/tables/drain-table.ts';
import { sizeOfKeys } from '../../core/state-machine/tables/key-sessions.ts';
import { countLocks, lockTableName } from '../../core/state-machine/tables/lock-table.ts';
import { isEmptyPolicy, policiesOf, policyTableName } from '../../core/state-machine/tables/policy-table.ts';
import { isEveryService } from '../../domain/instances/host.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { shortName } from '../../domain/service-target.ts';
import { releasedKeyOf } from '../../domain/settings/special-keys.ts';
import { directionText, syncNamespace } from '../../domain/sync-status.ts';
import { serviceTarget } from '../auth/permissions.ts';
import { lockLimits } from '../api/locks/locks-api.ts';
import { storedSyncs } from '../api/traffic/stored-syncs.ts';
import { type Finding, finding, problemLimits } from './finding.ts';
import { pageMax } from './placement.ts';

/** Listing all keys is expensive, and a release is listed only after an hour. */
const releaseScanMs = thresholds.releaseMs / 4;

export function recordFindings(state: Registry, stateBytesMax: number, nowMs: number): Finding[] {
  return [...routes(state, nowMs), ...drains(state, nowMs), ...syncs(state), ...limits(state, stateBytesMax)];
}

function* routes(state: Registry, nowMs: number): Generator<Finding> {
  for (const { identity, policy, timeMs, ...name } of policiesOf(state.table(policyTableName), 'route')) {
    const [target, sinceMs] = [serviceTarget(name), timeMs + policy.reviewAfterMs];
    if (isEmptyPolicy(policy) || sinceMs >= nowMs) continue;
    const shares = policy.shares.map(({ percent, version }) => `${version}=${percent}`).join(' ');
    const evidence = `${identity} set ${shares} ${formatAge(nowMs - timeMs)} ago`;
    yield finding('route-overdue', {
      target,
      sinceMs,
      evidence,
      title: `the route of ${shortName(target)} is overdue, and still in force`,
    });
  }
}

function* drains(state: Registry, nowMs: number): Generator<Finding> {
  for (const drain of allDrains(state.table(drainTableName))) {
    const { expiresMs, identity, reason, selector, timeMs } = drain;
    if (expiresMs !== 0 || nowMs - timeMs < thresholds.drainMs) continue;
    const target = isEveryService(drain) ? '' : serviceTarget(drain);
    const name = `${selector.kind.replace(/^id$/, 'instance')} ${selector.value}`.trim();
    // Findings are the same for all readers, so this names no service.
    const isPartial =
      target === '' && exemptionsOf(state.table(drainTableName), selector.value, selector.kind).length > 0;
    yield finding('drain-forgotten', {
      target,
      name,
      host: selector.kind === 'host' ? selector.value : '',
      zone: selector.kind === 'zone' ? selector.value : '',
      sinceMs: timeMs + thresholds.drainMs,
      title: `${name}${target && ` of ${shortName(target)}`} is still drained${isPartial ? ', except for some services' : ''}`,
      evidence: `${identity} drained it ${formatAge(nowMs - timeMs)} ago${reason && `: ${reason}`}`,
    });
  }
}

function* syncs(state: Registry): Generator<Finding> {
  for (const { directions, isLocked, name: key } of storedSyncs(state)) {
    const name = `${syncNamespace}/${key}`;
    const failing = directions.find(({ problem }) => problem !== '');
    const [detail] = directions.flatMap(({ leftOutInstances, warnings }) => [
      ...leftOutInstances.map(({ id, reason, service }) => `${service}/${id} is left out: ${reason}`),
      ...warnings,
    ]);
    if (!isLocked) {
      const copies = counted(
        directions.reduce((sum, each) => sum + each.copies, 0),
        'copy',
        'copies',
      );
      yield finding('sync-stopped', {
        name,
        title: `the sync ${key} is not running`,
        evidence: `nothing updates its ${copies}`,
      });
    } else if (failing !== undefined) {
      yield finding('sync-fails', {
        name,
        title: `the sync ${directionText(key, failing.direction)} fails`,
        evidence: failing.problem,
      });
    } else if (detail !== undefined) {
      yield finding('sync-incomplete', { name, title: `the sync ${key} needs attention`, evidence: detail });
    }
  }
}

function* limits(state: Registry, stateBytesMax: number): Generator<Finding> {
  const { leases, services } = state.counts();
  const all: Readonly<Record<string, readonly [used: number, max: number, format?: (value: number) => string]>> = {
    'stored data': [state.storedBytes, stateBytesMax, formatBytes],
    leases: [leases, growthLimits.leasesMax],
    services: [services, growthLimits.servicesMax],
    settings: [sizeOfKeys(state.table(configTableName)).followed, apiLimits.configKeysMax],
    locks: [countLocks(state.table(lockTableName)).held, lockLimits.locksMax],
    drains: [state.table(drainTableName).size.followed, apiLimits.drainsMax],
    policies: [state.table(policyTableName).size.followed, apiLimits.policiesMax],
  };
  for (const [name, [used, max, format = String]] of Object.entries(all)) {
    if (100 * used < thresholds.limitPercent * max) continue;
    yield finding('limit-near', {
      name,
      severity: used < max ? 'warning' : 'critical',
      title: `the cluster ${used < max ? 'is near' : 'has reached'} its limit of ${name}`,
      evidence: `it has ${format(used)} of ${format(max)}`,
    });
  }
}

/** Finds gradual releases of settings that nobody has finished. */
export class ReleaseScan {
  #keys: (readonly [namespace: string, key: string])[] = [];
  #scannedMs = Number.NEGATIVE_INFINITY;

  *run(state: () => Registry, nowMs: number): Generator<void, Finding[]> {
    if (Math.abs(nowMs - this.#scannedMs) >= releaseScanMs) {
      this.#keys = [];
      const prefix = configScope('');
      for (const scope of state().table(configTableName).scopes()) {
        if (scope.startsWith(prefix)) yield* this.#scan(state, scope.slice(prefix.length));
      }
      this.#scannedMs = nowMs;
    }
    return this.#keys.flatMap(([namespace, key]) => {
      const next = configKeyIn(state().table(configTableName), namespace, key);
      if (next === undefined || nowMs - next.timeMs < thresholds.releaseMs) return [];
      return finding('release-forgotten', {
        name: `${namespace}/${key}`,
        sinceMs: next.timeMs + thresholds.releaseMs,
        title: `the setting ${shortName(`${namespace}/${releasedKeyOf(key)}`)} is still released to ${next.flags}%`,
        evidence: `the release last changed ${formatAge(nowMs - next.timeMs)} ago`,
      });
    });
  }

  *#scan(state: () => Registry, namespace: string): Generator<void, void> {
    for (let after = '', count = pageMax; count === pageMax;) {
      count = 0;
      for (const { id } of state().table(configTableName).records(configScope(namespace), after)) {
        if (releasedKeyOf(id) !== undefined && this.#keys.length < problemLimits.listedMax)
          this.#keys.push([namespace, id]);
        after = id;
        if (++count === pageMax) break;
      }
      for (let step = 0; step <= count; step++) yield;
    }
  }
}

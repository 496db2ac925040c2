import type { Clock } from '../../base/clock.ts';
import { levelAllows } from '../../domain/feature-levels.ts';
import { inTurns } from '../../base/in-turns.ts';
import { everyService, isEveryService } from '../../domain/instances/host.ts';
import type { LeaderTask, LeaderTaskContext } from '../../core/replica/leader-task.ts';
import { markDrained } from '../../core/replica/mark-drained.ts';
import { servicesToMark } from '../../core/state-machine/stale-drain-marks.ts';
import {
  allDrains,
  drainsOf,
  drainTableName,
  encodeDrainCommand,
  exemptionsOf,
  type ServiceDrain,
  type ServiceName,
} from '../../core/state-machine/tables/drain-table.ts';
import {
  encodePolicyCommand,
  policiesOf,
  policyOf,
  policyTableName,
} from '../../core/state-machine/tables/policy-table.ts';
import { type DrainedServices, serviceKey } from './drained-services.ts';

export interface DrainKeeperOptions extends LeaderTaskContext {
  readonly clock: Clock;
  readonly drained: DrainedServices;
}

const placesKey = serviceKey(everyService);
const lookEveryMs = 1_000;
/** Grace period for the member that changed a drain to mark its instances. */
const timeoutMs = 5_000;
/**
 * A drain lasts from its commit, whose time the log does not have, so a leader counts from when it first sees it. Each
 * new leader would restart that count. A drain therefore also ends when, by the log's time, it is this late.
 */
const lateMsMax = 30_000;

/** A service with drains or a route, or with marks of former ones. `everyService` has those of hosts and zones. */
interface Kept {
  readonly name: ServiceName;
  /** A fingerprint of its drains and route. */
  drains: string;
  /** When to mark its instances; undefined: they are marked. */
  dueTick: number | undefined;
}

/**
 * Removes expired drains, and marks the instances of each service whose drains or route have changed: the
 * member that has changed them may have stopped before it was done.
 */
export class DrainKeeper implements LeaderTask {
  readonly #options: DrainKeeperOptions;
  readonly #services = new Map<string, Kept>();
  /** The last local tick of each drain that has an expiry. */
  #lastTicks = new Map<string, number>();
  #leads = false;
  #isBusy = false;
  #nowTick = 0;
  #nextLookTick = 0;
  /** The tick at which replicated time last advanced. */
  #appliedTick = 0;

  constructor(options: DrainKeeperOptions) {
    this.#options = options;
  }

  lead(): void {
    this.#leads = true;
    this.#services.clear();
  }

  follow(): void {
    this.#leads = false;
  }

  applied(): void {
    // The current tick is incomplete, so it does not count.
    this.#appliedTick = this.#nowTick + 1;
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    if (!this.#leads || this.#isBusy || nowTick < this.#nextLookTick) return;
    if (!levelAllows(this.#options.state().featureLevel, 'callable')) return;
    this.#nextLookTick = nowTick + this.#ticks(lookEveryMs);
    const ended = this.#look();
    const due = [...this.#services.values()].filter(({ dueTick }) => dueTick !== undefined && dueTick <= nowTick);
    if (ended.length === 0 && due.length === 0) return;
    this.#isBusy = true;
    this.#work(ended, due)
      .catch(this.#options.onError)
      .finally(() => {
        this.#isBusy = false;
      });
  }

  /** Records changes, and returns the expired drains. */
  #look(): ServiceDrain[] {
    const { drained, state, tickMs } = this.#options;
    const { replicatedTimeMs } = state().position;
    const nowMs = replicatedTimeMs + Math.max(0, this.#nowTick - this.#appliedTick) * tickMs;
    const found = new Map<string, { name: ServiceName; drains: string }>();
    for (const name of drained.all()) found.set(serviceKey(name), { name, drains: '' });
    // The end of the last drain of a whole host or zone is a change too.
    if (this.#services.has(placesKey)) found.set(placesKey, { name: everyService, drains: '' });
    for (const route of policiesOf(state().table(policyTableName), 'route')) {
      found.set(serviceKey(route), { name: route, drains: `route ${route.revision}\n` });
    }
    const ended: ServiceDrain[] = [];
    const lastTicks = new Map<string, number>();
    for (const drain of allDrains(state().table(drainTableName))) {
      const { endsAtMs, expiresMs, selector, timeMs } = drain;
      const key = serviceKey(drain);
      const line = `${selector.kind}:${selector.value} ${timeMs} ${endsAtMs}\n`;
      const exempt =
        key === placesKey ? exemptionsOf(state().table(drainTableName), selector.value, selector.kind).join() : '';
      found.set(key, { name: drain, drains: `${found.get(key)?.drains ?? ''}${line}${exempt}` });
      if (endsAtMs === 0) continue;
      const id = `${key} ${line}`;
      const lastTick = this.#lastTicks.get(id) ?? this.#nowTick + this.#ticks(expiresMs - timeMs);
      lastTicks.set(id, lastTick);
      if (lastTick < this.#nowTick || endsAtMs + lateMsMax <= nowMs) ended.push(drain);
    }
    this.#lastTicks = lastTicks;
    for (const key of this.#services.keys()) if (!found.has(key)) this.#services.delete(key);
    for (const [key, { drains, name }] of found) {
      const kept = this.#services.get(key);
      if (kept?.drains === drains) continue;
      // A series of changes must not postpone the marking.
      this.#services.set(key, { name, drains, dueTick: kept?.dueTick ?? this.#nowTick + this.#ticks(timeoutMs) });
    }
    return ended;
  }

  /** Rejects with RollcallError if this member does not lead any more. */
  async #work(ended: readonly ServiceDrain[], due: readonly Kept[]): Promise<void> {
    const { clock, drained, propose, state } = this.#options;
    const hasPlaceDrains = (): boolean =>
      drainsOf(state().table(drainTableName), everyService.namespace, everyService.service).next().done !== true;
    const toMark = new Set(due);
    for (const { endsAtMs, namespace, selector, service } of ended) {
      const command = encodeDrainCommand({ kind: 'expire', namespace, service, selector, endsAtMs });
      await propose({ kind: 'change-table', table: drainTableName, command }, 'the time of the drain is over');
      const kept = this.#services.get(serviceKey({ namespace, service }));
      if (kept !== undefined) toMark.add(kept);
    }
    for (const kept of toMark) {
      const { namespace, service } = kept.name;
      const route = (): number | undefined =>
        state().table(policyTableName).get('route', serviceKey(kept.name))?.modifyRevision;
      const marked = route();
      for (const name of isEveryService(kept.name) ? await inTurns(servicesToMark(state), clock) : [kept.name]) {
        await markDrained((body) => propose(body, 'drains have changed'), name);
      }
      if (marked !== undefined && marked === route() && !policyOf(state().table(policyTableName), 'route', kept.name)) {
        const command = encodePolicyCommand({ kind: 'forget-route', namespace, service });
        await propose({ kind: 'change-table', table: policyTableName, command }, 'the route was removed');
      }
      kept.dueTick = undefined;
      const isUndrained = drainsOf(state().table(drainTableName), namespace, service).next().done === true;
      if (isUndrained && !hasPlaceDrains()) drained.forget(kept.name);
    }
  }

  #ticks(ms: number): number {
    return Math.ceil(ms / this.#options.tickMs);
  }
}

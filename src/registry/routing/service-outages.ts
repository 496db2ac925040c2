import type { Clock } from '../../base/clock.ts';
import type { ServiceOutage } from '../../domain/instances/service-outage.ts';
import { matchAll } from '../../core/filter/compile-filter.ts';
import type { AppliedTurn, Replica } from '../../core/replica/types.ts';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import { countMissing, missingTableName, servicesWithMissing } from '../../core/state-machine/tables/missing-table.ts';
import { failOpenOf, policyTableName } from '../../core/state-machine/tables/policy-table.ts';
import type { FailingService } from '../health/failing-services.ts';
import { serviceTarget } from '../auth/permissions.ts';
import type { ServiceView } from './service-view.ts';

const outageLimits = {
  /** Expiries belong together, and are reported, until none has followed for this long. */
  windowMs: 15 * 60_000,
  /** Services whose expiries are counted. Those with the oldest expiry are forgotten first. */
  trackedMax: 1_000,
  /** Services in a status response. */
  listedMax: 10,
} as const;

interface Options {
  readonly replica: Pick<Replica, 'onApplied' | 'state'>;
  readonly view: Pick<ServiceView, 'read'>;
  readonly clock: Clock;
}

interface Expiries {
  readonly name: ServiceName;
  /** Expired instances that no registration has made up for, as of the last expiry. */
  readonly lost: number;
  readonly registered: number;
  readonly untilMs: number;
}

/** Detects mass expiry and fail-open, for `status`, `explain` and the metrics. */
export class ServiceOutages {
  readonly #options: Options;
  readonly #expiries = new Map<string, Expiries>();

  constructor(options: Options) {
    this.#options = options;
    options.replica.onApplied((turn) => this.#applied(turn));
  }

  /** How many instances the service has lost by expiry, if that is at least two and over half of it. Otherwise 0. */
  massExpiryOf(name: ServiceName): number {
    const registered = this.#registered(name);
    const lost = Math.max(this.#lost(name, registered), this.#missing(name));
    return lost >= 2 && lost > registered ? lost : 0;
  }

  counts(): { readonly massExpiries: number; readonly missing: number } {
    const massExpiries = this.#expired().filter((name) => this.massExpiryOf(name) > 0).length;
    return { massExpiries, missing: this.#missing() };
  }

  /** @param isVisible Takes `namespace/service`. */
  list(isVisible: (target: string) => boolean, failing: Iterable<FailingService>): ServiceOutage[] {
    const outages = new Map<string, ServiceOutage>();
    const isListed = (name: ServiceName): boolean =>
      outages.size < outageLimits.listedMax && !outages.has(serviceTarget(name)) && isVisible(serviceTarget(name));
    for (const name of this.#expired()) {
      const isAffected = this.massExpiryOf(name) > 0 || this.#missing(name) > this.#registered(name);
      if (isAffected && isListed(name)) outages.set(serviceTarget(name), this.#describe(name, 0));
    }
    // Only the routing answer is certain, but it decodes the whole service.
    let readsLeft = 2 * outageLimits.listedMax;
    for (const { ids, name } of failing) {
      if (2 * ids.size < this.#registered(name) || !isListed(name)) continue;
      if (readsLeft-- === 0) break;
      const { set } = this.#options.view.read({ endpoint: '', protocol: '', matcher: matchAll, ...name });
      const called = [...set.failedOpen].filter((id) => ids.has(id)).length;
      if (called > 0) outages.set(serviceTarget(name), this.#describe(name, called));
    }
    return [...outages.values()];
  }

  #describe(name: ServiceName, failing: number): ServiceOutage {
    return {
      namespace: name.namespace,
      service: name.service,
      registered: this.#registered(name),
      expired: this.massExpiryOf(name),
      missing: this.#missing(name),
      failing,
      hasDefaultPolicy: failOpenOf(this.#options.replica.state.table(policyTableName), name).mode === 'checks',
    };
  }

  /** The services with recent expiries or missing instances. */
  #expired(): ServiceName[] {
    const { clock, replica } = this.#options;
    for (const [key, { untilMs }] of this.#expiries) if (untilMs <= clock.monotonicMs()) this.#expiries.delete(key);
    const missing = servicesWithMissing(replica.state.table(missingTableName), outageLimits.trackedMax);
    const others = missing.filter((name) => !this.#expiries.has(serviceTarget(name)));
    return [...Array.from(this.#expiries.values(), ({ name }) => name), ...others];
  }

  #applied({ events }: AppliedTurn): void {
    let byService: Map<string, { readonly name: ServiceName; readonly count: number }> | undefined;
    for (const event of events) {
      if (event.kind !== 'delete' || event.cause !== 'lease-expired') continue;
      const key = serviceTarget(event.name);
      byService ??= new Map();
      byService.set(key, { name: event.name, count: (byService.get(key)?.count ?? 0) + 1 });
    }
    for (const [key, { count, name }] of byService ?? []) {
      const registered = this.#registered(name);
      const lost = this.#lost(name, registered + count) + count;
      const untilMs = this.#options.clock.monotonicMs() + outageLimits.windowMs;
      this.#expiries.delete(key);
      const [oldest = key] = this.#expiries.set(key, { name, lost, registered, untilMs }).keys();
      if (this.#expiries.size > outageLimits.trackedMax) this.#expiries.delete(oldest);
    }
  }

  #lost(name: ServiceName, registered: number): number {
    const known = this.#expiries.get(serviceTarget(name));
    if (known === undefined || known.untilMs <= this.#options.clock.monotonicMs()) return 0;
    return Math.max(0, known.lost - Math.max(0, registered - known.registered));
  }

  #missing(name?: ServiceName): number {
    return countMissing(this.#options.replica.state.table(missingTableName), name);
  }

  #registered({ namespace, service }: ServiceName): number {
    const [summary] = this.#options.replica.state.services(namespace, service, '', 1).services;
    return summary?.service === service ? summary.instances : 0;
  }
}

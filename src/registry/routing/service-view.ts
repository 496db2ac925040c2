import type { AppliedTurn, Replica } from '../../core/replica/types.ts';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import { drainedSince, drainTableName } from '../../core/state-machine/tables/drain-table.ts';
import { answerPoliciesChangedAt, policyTableName } from '../../core/state-machine/tables/policy-table.ts';
import { type ServiceSet, ServiceSets, type SetQuery } from './service-sets.ts';
import { countMissing, missingChangedSince, missingTableName } from '../../core/state-machine/tables/missing-table.ts';
import { marksChangedAt } from './missing-instances.ts';

export interface ServiceViewOptions {
  readonly replica: Pick<Replica, 'state' | 'onApplied' | 'onReplaced'>;
}

type Listeners = Set<() => void>;

/** The callable instances and their changes, shared by all front ends. It checks no permissions. */
export class ServiceView {
  readonly #replica: ServiceViewOptions['replica'];
  readonly #sets = new ServiceSets();
  /** By namespace and service. */
  readonly #listeners = new Map<string, Map<string, Listeners>>();
  #policyRevision = 0;
  /** Listeners know of all changes up to this revision. */
  #notifiedTo = 0;

  constructor({ replica }: ServiceViewOptions) {
    this.#replica = replica;
    replica.onApplied((turn) => this.#applied(turn));
    replica.onReplaced((revision) => {
      this.#notifiedTo = revision;
      this.#sets.clear();
      this.#notifyAll();
    });
  }

  /** Reads the applied state. Equal queries share the result, which is valid until the next change. */
  read(query: SetQuery): ServiceSet {
    return this.#sets.of(this.#replica.state, query);
  }

  /**
   * Calls the listener after each change of the service. It runs within apply, so it should leave the evaluation of
   * its query for later. Returns an unsubscribe function.
   */
  follow({ namespace, service }: ServiceName, listener: () => void): () => void {
    const services = this.#listeners.get(namespace) ?? new Map<string, Listeners>();
    const listeners = services.get(service) ?? new Set();
    this.#listeners.set(namespace, services.set(service, listeners.add(listener)));
    return () => {
      if (!listeners.delete(listener)) return;
      if (listeners.size === 0) services.delete(service);
      if (services.size === 0) this.#listeners.delete(namespace);
    };
  }

  /** Hot path: runs for every registration. */
  #applied({ events }: AppliedTurn): void {
    const { state } = this.#replica;
    const since = this.#notifiedTo;
    this.#notifiedTo = state.position.revision;
    const before = this.#policyRevision;
    this.#policyRevision = answerPoliciesChangedAt(state.table(policyTableName));
    if (this.#listeners.size === 0) return;
    const table = state.table(missingTableName);
    const missing = missingChangedSince(table, since);
    if (this.#policyRevision !== before || missing === undefined) return this.#notifyAll();
    const changed = new Set<Listeners>();
    const add = (name: ServiceName): void => {
      const listeners = this.#listeners.get(name.namespace)?.get(name.service);
      if (listeners !== undefined) changed.add(listeners);
    };
    for (const { name } of events) add(name);
    missing.forEach(add);
    // A service without instances has no events, but its callers may keep some from before a restore.
    drainedSince(state.table(drainTableName), since).forEach(add);
    for (const [namespace, services] of countMissing(table) > 0 && marksChangedAt(state) > since
      ? this.#listeners
      : []) {
      for (const [service, own] of services) if (countMissing(table, { namespace, service }) > 0) changed.add(own);
    }
    notify(changed);
  }

  #notifyAll(): void {
    notify([...this.#listeners.values()].flatMap((services) => [...services.values()]));
  }
}

function notify(changed: Iterable<Listeners>): void {
  // A copy, since a listener may subscribe again.
  for (const listeners of changed) for (const listener of Array.from(listeners)) listener();
}

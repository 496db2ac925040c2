import type { AppliedTurn, Replica } from '../../../core/replica/types.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { failOpenChangedAt, policyTableName } from '../../../core/state-machine/tables/policy-table.ts';
import { type ServiceSet, ServiceSets, type SetQuery } from './service-sets.ts';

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

  constructor({ replica }: ServiceViewOptions) {
    this.#replica = replica;
    replica.onApplied((turn) => this.#applied(turn));
    replica.onReplaced(() => {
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
    const before = this.#policyRevision;
    this.#policyRevision = failOpenChangedAt(this.#replica.state.table(policyTableName));
    if (this.#listeners.size === 0) return;
    if (this.#policyRevision !== before) return this.#notifyAll();
    const changed = new Set<Listeners>();
    for (const { name } of events) {
      const listeners = this.#listeners.get(name.namespace)?.get(name.service);
      if (listeners !== undefined) changed.add(listeners);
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

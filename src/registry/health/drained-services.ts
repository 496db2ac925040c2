import type { StoredCondition } from '../../core/state-machine/codecs/condition-codec.ts';
import type { ServiceName } from '../../core/state-machine/tables/drain-table.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import type { InstanceReader } from './state-follower.ts';

export function serviceKey({ namespace, service }: ServiceName): string {
  return `${namespace}/${service}`;
}

/** Services with an instance that was marked as drained, whether or not the drain is still there. */
export class DrainedServices implements InstanceReader {
  readonly #services = new Map<string, ServiceName>();

  all(): Iterable<ServiceName> {
    return this.#services.values();
  }

  /** A false positive costs the next leader one command. */
  put(name: InstanceName, _view: Uint8Array, condition: StoredCondition | undefined): void {
    if (condition?.drain !== undefined) this.#services.set(serviceKey(name), name);
  }

  /** No drain is left, and no instance is marked. */
  forget(service: ServiceName): void {
    this.#services.delete(serviceKey(service));
  }
}

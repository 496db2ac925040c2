import { pendingFailure } from '../../domain/instances/check-failures.ts';
import type { StoredCondition } from '../../core/state-machine/codecs/condition-codec.ts';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import { serviceKey } from './drained-services.ts';
import type { InstanceReader } from './state-follower.ts';

export interface FailingService {
  readonly name: ServiceName;
  readonly ids: ReadonlySet<string>;
}

/** The instances with failing checks, by service. */
export class FailingServices implements InstanceReader {
  readonly #services = new Map<string, { readonly name: ServiceName; readonly ids: Set<string> }>();

  all(): Iterable<FailingService> {
    return this.#services.values();
  }

  put(name: InstanceName, _view: Uint8Array, condition: StoredCondition | undefined): void {
    if (!condition?.failure || condition.failure === pendingFailure) return this.gone(name);
    const service = this.#services.get(serviceKey(name)) ?? { name, ids: new Set() };
    service.ids.add(name.id);
    this.#services.set(serviceKey(name), service);
  }

  /** Hot path: runs for every registration. */
  gone(name: InstanceName): void {
    if (this.#services.size === 0) return;
    const ids = this.#services.get(serviceKey(name))?.ids;
    if (ids?.delete(name.id) === true && ids.size === 0) this.#services.delete(serviceKey(name));
  }

  rereads(): void {
    this.#services.clear();
  }
}

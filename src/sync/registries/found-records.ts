import type { Found, News } from '../connector.ts';

/** The records of a source that reports each change. A record has any number of instances of one service. */
export class FoundRecords {
  readonly #serviceOf = new Map<string, string>();
  readonly #services = new Map<string, Map<string, readonly Found[]>>();
  readonly #changed = new Set<string>();

  get size(): number {
    return this.#serviceOf.size;
  }

  set(key: string, service: string, found: readonly Found[]): void {
    if (this.#serviceOf.get(key) !== service) this.delete(key);
    this.#serviceOf.set(key, service);
    const records = this.#services.get(service) ?? new Map<string, readonly Found[]>();
    this.#services.set(service, records.set(key, found));
    this.#changed.add(service);
  }

  delete(key: string): void {
    const service = this.#serviceOf.get(key);
    if (service === undefined) return;
    this.#serviceOf.delete(key);
    const records = this.#services.get(service);
    records?.delete(key);
    if (records?.size === 0) this.#services.delete(service);
    this.#changed.add(service);
  }

  /** All services. */
  list(): News {
    this.#changed.clear();
    return { kind: 'list', services: this.#whole([...this.#services.keys()]) };
  }

  /** The services that have changed since the last update. */
  events(): News {
    const services = this.#whole([...this.#changed]);
    this.#changed.clear();
    return { kind: 'events', services };
  }

  #whole(names: readonly string[]): News['services'] {
    return new Map(names.map((name) => [name, [...(this.#services.get(name)?.values() ?? [])].flat()]));
  }
}

import type { SourceRecord, SourceUpdate } from '../connector.ts';

/** The records of a source that reports each change. A record has any number of instances of one service. */
export class SourceRecords {
  readonly #serviceOf = new Map<string, string>();
  readonly #services = new Map<string, Map<string, readonly SourceRecord[]>>();
  readonly #changed = new Set<string>();

  get size(): number {
    return this.#serviceOf.size;
  }

  set(key: string, service: string, found: readonly SourceRecord[]): void {
    if (this.#serviceOf.get(key) !== service) this.delete(key);
    this.#serviceOf.set(key, service);
    const records = this.#services.get(service) ?? new Map<string, readonly SourceRecord[]>();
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
  list(): SourceUpdate {
    this.#changed.clear();
    return { kind: 'list', services: this.#whole([...this.#services.keys()]) };
  }

  /** The services that have changed since the last update. */
  events(): SourceUpdate {
    const services = this.#whole([...this.#changed]);
    this.#changed.clear();
    return { kind: 'events', services };
  }

  #whole(names: readonly string[]): SourceUpdate['services'] {
    return new Map(names.map((name) => [name, [...(this.#services.get(name)?.values() ?? [])].flat()]));
  }
}

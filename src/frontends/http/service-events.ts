import type { ServiceCount, ServiceCounts } from '../../registry/api/registry/service-counts.ts';
import type { Caller } from '../../registry/api/types.ts';
import { type EventSource, eventText } from './event-streams.ts';

/** Streams the registered and callable instance counts: first for all services, then for those that change. */
export class ServiceEvents implements EventSource {
  readonly #counts: Pick<ServiceCounts, 'of'>;
  readonly #caller: Caller;
  readonly #leave: () => void;
  #told: ReadonlyMap<string, ServiceCount> | undefined;
  #revision = -1;

  constructor(counts: Pick<ServiceCounts, 'of' | 'follow'>, caller: Caller, wake: () => void) {
    this.#counts = counts;
    this.#caller = caller;
    this.#leave = counts.follow(wake);
  }

  async take(): Promise<string> {
    const before = this.#told;
    const { revision, services: found } = await this.#counts.of(this.#caller);
    if (revision === this.#revision) return '';
    this.#revision = revision;
    const now = new Map(found.map((count) => [nameOf(count), count]));
    this.#told = now;
    // Unchanged services keep the same count object.
    const services = before === undefined ? found : found.filter((count) => before.get(nameOf(count)) !== count);
    const removed = [...(before?.keys() ?? [])].filter((name) => !now.has(name));
    if (before !== undefined && services.length + removed.length === 0) return '';
    return eventText(JSON.stringify({ revision: String(revision), services, removed }));
  }

  close(): void {
    this.#leave();
  }
}

function nameOf({ namespace, service }: ServiceCount): string {
  return `${namespace}/${service}`;
}

import type { IncomingMessage } from 'node:http';
import type { ServiceCount, ServiceCounts } from '../../registry/api/registry/service-counts.ts';
import type { Caller, RegistryApi } from '../../registry/api/types.ts';
import { RollcallError } from '../../domain/errors.ts';
import { ConfigEvents, type ConfigEventsOptions, configWatchQuery } from './config-events.ts';
import {
  type EventSource,
  EventStreams,
  type EventStreamsOptions,
  eventText,
  rejectedStream,
} from './event-streams.ts';
import { JsonApi, type JsonApiOptions, orProblem } from './json-api.ts';
import type { Page } from '../../daemon/http/routes.ts';
import { WatchEvents, watchQuery } from './watch-events.ts';

export interface JsonFrontEndOptions extends JsonApiOptions, EventStreamsOptions, ConfigEventsOptions {
  readonly registry: Pick<RegistryApi, 'openWatch'>;
  readonly counts: ServiceCounts;
}

/** Streams the registered and callable instance counts: first for all services, then for those that change. */
class ServiceEvents implements EventSource {
  readonly #counts: Pick<ServiceCounts, 'of'>;
  readonly #caller: Caller;
  readonly #leave: () => void;
  #reported: ReadonlyMap<string, ServiceCount> | undefined;
  #revision = -1;

  constructor(counts: Pick<ServiceCounts, 'of' | 'follow'>, caller: Caller, wake: () => void) {
    this.#counts = counts;
    this.#caller = caller;
    this.#leave = counts.follow(wake);
  }

  async take(): Promise<string> {
    const before = this.#reported;
    const { revision, services: found } = await this.#counts.of(this.#caller);
    if (revision === this.#revision) return '';
    this.#revision = revision;
    const now = new Map(found.map((count) => [nameOf(count), count]));
    this.#reported = now;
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

/** The JSON API: unary calls and event streams. */
export class JsonFrontEnd {
  readonly api: JsonApi;
  readonly #options: JsonFrontEndOptions;
  readonly #streams: EventStreams;

  constructor(options: JsonFrontEndOptions) {
    this.#options = options;
    this.api = new JsonApi(options);
    this.#streams = new EventStreams(options);
  }

  watch(request: IncomingMessage): Promise<Page> {
    const { types } = this.api;
    return streamed(request, async () => {
      const create = watchQuery(new URL(request.url ?? '', 'http://member').searchParams, types);
      return this.#streams.page(request, (caller, wake) => new WatchEvents(this.#options, types, create, caller, wake));
    });
  }

  watchConfig(request: IncomingMessage): Promise<Page> {
    const { types } = this.api;
    return streamed(request, async () => {
      const lastId = [request.headers['last-event-id'] ?? ''].flat().join();
      const requested = configWatchQuery(new URL(request.url ?? '', 'http://member').searchParams, lastId, types);
      return this.#streams.page(
        request,
        (caller, wake) => new ConfigEvents(this.#options, types, requested, caller, wake),
      );
    });
  }

  watchServices(request: IncomingMessage): Promise<Page> {
    return streamed(request, async () => {
      // Rejects an unauthorized caller before the stream starts.
      await this.#options.counts.of(await this.#options.callerOf(request));
      return this.#streams.page(request, (caller, wake) => new ServiceEvents(this.#options.counts, caller, wake));
    });
  }
}

function streamed(request: IncomingMessage, open: () => Promise<Page>): Promise<Page> {
  return orProblem(async () => {
    try {
      return await open();
    } catch (error) {
      const page = error instanceof RollcallError ? rejectedStream(request, error) : undefined;
      if (page === undefined) throw error;
      return page;
    }
  });
}

function nameOf({ namespace, service }: ServiceCount): string {
  return `${namespace}/${service}`;
}

import type { IncomingMessage } from 'node:http';
import type { ServiceCounts } from '../../registry/api/registry/service-counts.ts';
import type { RegistryApi } from '../../registry/api/types.ts';
import { RollcallError } from '../../domain/errors.ts';
import { ConfigEvents, type ConfigEventsOptions, configWatchQuery } from './config-events.ts';
import { EventStreams, type EventStreamsOptions, rejectedStream } from './event-streams.ts';
import { JsonApi, type JsonApiOptions, orProblem } from './json-api.ts';
import type { Page } from '../../daemon/http/routes.ts';
import { ServiceEvents } from './service-events.ts';
import { WatchEvents, watchQuery } from './watch-events.ts';

export interface JsonFrontEndOptions extends JsonApiOptions, EventStreamsOptions, ConfigEventsOptions {
  readonly registry: Pick<RegistryApi, 'openWatch'>;
  readonly counts: ServiceCounts;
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
      const asked = configWatchQuery(new URL(request.url ?? '', 'http://member').searchParams, lastId, types);
      return this.#streams.page(request, (caller, wake) => new ConfigEvents(this.#options, types, asked, caller, wake));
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

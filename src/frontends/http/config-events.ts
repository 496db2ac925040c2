import type { ConfigBatch, WatchConfigRequest } from '../../registry/api/config/config-types.ts';
import { parseWatchConfig } from '../../registry/api/config/parse-config.ts';
import type { Caller } from '../../registry/api/types.ts';
import { invalidField } from '../../domain/errors.ts';
import type { TimeSlices } from '../../base/time-slices.ts';
import { type ApiTypes, messageNamed } from './api-types.ts';
import { type EventSource, eventText } from './event-streams.ts';
import { encoded, queried } from './json-api.ts';
import { jsonText } from './json-pieces.ts';
import type { ConfigApi } from '../../registry/api/config/config-api.ts';

export interface ConfigEventsOptions {
  readonly config: Pick<ConfigApi, 'watch'>;
  readonly slices: TimeSlices;
  /** Encodes a batch as a WatchConfigResponse. */
  readonly renderBatch: (batch: ConfigBatch) => Uint8Array;
}

/**
 * Parses a WatchConfigRequest from a query string such as `prefix=web/`.
 *
 * @param lastId The Last-Event-ID of a reconnecting client. It overrides the query string.
 */
export function configWatchQuery(query: URLSearchParams, lastId: string, types: ApiTypes): WatchConfigRequest {
  const type = messageNamed('WatchConfigRequest', types);
  const request = parseWatchConfig(encoded(type, queried(type, query), types));
  if (lastId === '') return request;
  const [, revision, clusterId] = /^(\d{1,16})-([\da-f]*)$/.exec(lastId) ?? [];
  if (!Number.isSafeInteger(Number(revision)) || clusterId === undefined) {
    throw invalidField('last-event-id', 'must be the id of an event of this stream');
  }
  return { ...request, resumeRevision: Number(revision), clusterId };
}

/** One config watch. The next batch is built once the connection has accepted the previous one. */
export class ConfigEvents implements EventSource {
  readonly #options: ConfigEventsOptions;
  readonly #types: ApiTypes;
  readonly #wake: () => void;
  readonly #stop = new AbortController();
  readonly #batches: AsyncIterator<ConfigBatch, unknown>;
  #isRequested = false;
  /** Returns the next batch, or throws the watch's error. */
  #respond: (() => IteratorResult<ConfigBatch, unknown>) | undefined;

  constructor(
    options: ConfigEventsOptions,
    types: ApiTypes,
    request: WatchConfigRequest,
    caller: Caller,
    wake: () => void,
  ) {
    this.#options = options;
    this.#types = types;
    this.#wake = wake;
    this.#batches = options.config.watch(request, caller, this.#stop.signal)[Symbol.asyncIterator]();
  }

  async take(): Promise<string | undefined> {
    const respond = this.#respond;
    if (respond === undefined) {
      this.#request();
      return '';
    }
    this.#respond = undefined;
    const { done, value } = respond();
    return done === true ? undefined : this.#text(value);
  }

  close(): void {
    this.#stop.abort();
    // Otherwise the watch would count against the limit for ever.
    void this.#batches.return?.();
  }

  #request(): void {
    if (this.#isRequested) return;
    this.#isRequested = true;
    const onResponse = (respond: () => IteratorResult<ConfigBatch, unknown>): void => {
      this.#isRequested = false;
      this.#respond = respond;
      this.#wake();
    };
    this.#batches.next().then(
      (result) => onResponse(() => result),
      (error: unknown) =>
        onResponse(() => {
          throw error;
        }),
    );
  }

  async #text(batch: ConfigBatch): Promise<string> {
    const { header, more, toRevision } = batch;
    const type = messageNamed('WatchConfigResponse', this.#types);
    const { registry } = this.#types;
    const json = await jsonText(type, this.#options.renderBatch(batch), { registry }, this.#options.slices);
    // Only the last part has an id, so a client with an incomplete batch receives all of it again.
    return eventText(json, more ? {} : { id: `${toRevision}-${header.clusterId}` });
  }
}

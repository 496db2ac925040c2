import { type DescMessage, fromBinary, type Message } from '@bufbuild/protobuf';
import { parseWatch } from '../../registry/api/registry/parse-reads.ts';
import type { Caller, RegistryApi, WatchCreateRequest, WatchSession } from '../../registry/api/types.ts';
import { type Reason, RollcallError } from '../../domain/errors.ts';
import type { TimeSlices } from '../../base/time-slices.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { WatchSink } from '../../core/watch/types.ts';
import { type ApiTypes, messageNamed } from './api-types.ts';
import { type EventSource, eventText } from './event-streams.ts';
import { encoded, queried } from './json-api.ts';
import { jsonText, splitLists } from './json-pieces.ts';

const { WatchBatchKind } = rollcall.v1;

/** Backpressure threshold: a stream gets no more batches until its queue has drained. */
const queueBytesMax = 1024 * 1024;
const watchId = 1;

type Response = Message & {
  readonly kind: number;
  readonly more: boolean;
  readonly toRevision: bigint;
  readonly errorReason: '' | Reason;
  readonly errorMessage: string;
};

/** The fields of WatchCreate in a query, such as `service=web&filter.tags=blue`. */
export function watchQuery(query: URLSearchParams, types: ApiTypes): WatchCreateRequest {
  const create = queried(messageNamed('WatchCreate', types), query);
  const command = parseWatch(
    encoded(messageNamed('WatchRequest', types), { create: { ...create, watchId: String(watchId) } }, types),
  );
  if (command.kind !== 'create') throw new Error('the command is not the one that was encoded');
  return command.request;
}

/** One watch. Event streams are one-way, so a batch counts as acknowledged once the connection accepts it. */
export class WatchEvents implements EventSource, WatchSink {
  readonly #types: ApiTypes;
  readonly #response: DescMessage;
  readonly #session: WatchSession;
  readonly #slices: TimeSlices;
  readonly #wake: () => void;
  readonly #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #isBlocked = false;
  #isEnded = false;
  /** Revision of the last batch taken from the queue. */
  #revision = 0;

  constructor(
    { registry, slices }: { readonly registry: Pick<RegistryApi, 'openWatch'>; readonly slices: TimeSlices },
    types: ApiTypes,
    request: WatchCreateRequest,
    caller: Caller,
    wake: () => void,
  ) {
    this.#types = types;
    this.#response = messageNamed('WatchResponse', types);
    this.#slices = slices;
    this.#wake = wake;
    this.#session = registry.openWatch(this, caller);
    this.#session.create(request);
  }

  send(response: Uint8Array): boolean {
    this.#queue.push(response);
    this.#queuedBytes += response.length;
    this.#isBlocked = this.#queuedBytes >= queueBytesMax;
    this.#wake();
    return !this.#isBlocked;
  }

  async take(): Promise<string | undefined> {
    if (this.#isEnded) return undefined;
    if (this.#revision > 0) this.#session.ack(watchId, this.#revision);
    this.#revision = 0;
    const bytes = this.#queue.shift();
    if (bytes === undefined) return '';
    this.#queuedBytes -= bytes.length;
    const response = fromBinary(this.#response, splitLists(this.#response, bytes).rest) as Response;
    const { errorMessage, errorReason, kind, more, toRevision } = response;
    if (errorReason !== '') throw new RollcallError(errorReason, errorMessage);
    this.#isEnded = kind === Number(WatchBatchKind.WATCH_BATCH_KIND_ENDED);
    if (!more && !this.#isEnded) this.#revision = Number(toRevision);
    if (this.#isBlocked && this.#queue.length === 0) {
      this.#isBlocked = false;
      this.#session.drained();
    }
    const { registry } = this.#types;
    return eventText(await jsonText(this.#response, bytes, { registry }, this.#slices));
  }

  close(): void {
    this.#session.close();
  }
}

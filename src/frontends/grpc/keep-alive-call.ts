import type { ServerDuplexStream } from '@grpc/grpc-js';
import { type KeepAliveRequest, parseKeepAlive } from '../../registry/api/registry/parse-writes.ts';
import type { Caller, RegistryApi, RenewResponse } from '../../registry/api/types.ts';
import { assertEqual, must } from '../../base/assert.ts';
import type { Timer } from '../../base/clock.ts';
import type { RollcallError } from '../../domain/errors.ts';
import type { CallContext } from './call-context.ts';
import { callerOfStream, outcomeOf, StreamRecord, toCallerError } from './call-context.ts';
import { asBuffer } from './method-table.ts';
import { writeKeepAliveResponse } from '../../gen/responses.ts';
import { encode } from '../../registry/api/methods/encode.ts';
import { callStatusOf } from './status-errors.ts';

/** One request, and its response once available. */
interface Renewal {
  readonly leaseIds: readonly number[];
  response: Uint8Array | undefined;
}

/**
 * One KeepAlive stream. Each request gets one response, in order. Requests from the same event loop turn are renewed as
 * one batch. A request is in flight until HTTP/2 accepts its response. At `keepAliveUnansweredMax` such requests,
 * reading pauses and flow control holds back the client.
 */
export class KeepAliveCall {
  readonly caller: Caller;
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #registry: RegistryApi;
  readonly #context: CallContext;
  readonly #record: StreamRecord;
  readonly #onClosed: () => void;
  /** In request order. `#unsent` is the tail that has not been submitted yet. */
  readonly #waiting: Renewal[] = [];
  #unsent: Renewal[] = [];
  /** Invariant: #pending >= #waiting.length; the difference is written and not yet taken by HTTP/2. */
  #pending = 0;
  #turn: Timer | undefined;
  /** The client has finished sending, or its input is now ignored. */
  #inputEnded = false;
  #failure: RollcallError | undefined;
  #ended = false;

  constructor(
    call: ServerDuplexStream<Buffer, Buffer>,
    registry: RegistryApi,
    context: CallContext,
    onClosed: () => void,
  ) {
    this.#call = call;
    this.#registry = registry;
    this.#context = context;
    this.caller = callerOfStream(context, call);
    this.#record = new StreamRecord(context, 'KeepAlive');
    this.#onClosed = onClosed;
    call.on('data', (bytes: Buffer) => this.#receive(bytes));
    // Also if the client cancels: without unanswered requests, that is a normal end.
    call.on('end', () => this.#endInput(undefined));
    // Emitted at the end of every call, even a successful one.
    call.on('cancelled', () => this.#close());
  }

  /** Stops accepting requests, responds to those in flight, then ends the stream with `error`. */
  endWith(error: RollcallError): void {
    this.#endInput(error);
  }

  #receive(bytes: Uint8Array): void {
    this.#context.countRequest?.('grpc', this.caller);
    if (this.#inputEnded) return;
    try {
      this.#take(parseKeepAlive(bytes));
    } catch (thrown) {
      this.#endInput(toCallerError(this.#context, thrown));
    }
  }

  #take({ leaseIds, clusterId }: KeepAliveRequest): void {
    const renewal: Renewal = { leaseIds, response: undefined };
    this.#waiting.push(renewal);
    this.#pending += 1;
    if (this.#pending >= this.#context.limits.keepAliveUnansweredMax) this.#call.pause();
    if (this.#registry.isOfAnother(clusterId)) {
      // Ids count from 1 in every cluster: here they may belong to leases of other clients.
      const results = leaseIds.map((leaseId) => ({ leaseId, status: 'unknown', ttlMs: 0 }) as const);
      renewal.response = encode(writeKeepAliveResponse, { results });
      this.#sendInOrder();
      return;
    }
    this.#unsent.push(renewal);
    this.#turn ??= this.#context.clock.nextTurn(() => this.#request());
  }

  /** Renews the leases of this turn, in batches of at most `renewBatchIdsMax` ids or one request. */
  #request(): void {
    this.#turn = undefined;
    const requested = this.#unsent;
    this.#unsent = [];
    let batch: Renewal[] = [];
    let ids: number[] = [];
    for (const renewal of requested) {
      if (ids.length > 0 && ids.length + renewal.leaseIds.length > this.#context.limits.renewBatchIdsMax) {
        this.#renew(batch, ids);
        batch = [];
        ids = [];
      }
      batch.push(renewal);
      for (const id of renewal.leaseIds) ids.push(id);
    }
    if (batch.length > 0) this.#renew(batch, ids);
  }

  #renew(batch: readonly Renewal[], ids: readonly number[]): void {
    this.#registry
      .renew(ids, this.caller)
      .then((results) => this.#respond(batch, ids, results))
      .catch((thrown: unknown) => {
        // Responses must stay in order, so none can follow a failed batch.
        this.#waiting.length = Math.min(this.#waiting.length, this.#positionOf(batch));
        this.#endInput(toCallerError(this.#context, thrown));
      });
  }

  #positionOf(batch: readonly Renewal[]): number {
    const at = this.#waiting.indexOf(must(batch[0], 'a batch of renewals'));
    return at === -1 ? this.#waiting.length : at;
  }

  #respond(batch: readonly Renewal[], ids: readonly number[], results: readonly RenewResponse[]): void {
    assertEqual(results.length, ids.length, 'answers to renewals');
    let at = 0;
    for (const renewal of batch) {
      const to = at + renewal.leaseIds.length;
      renewal.response = encode(writeKeepAliveResponse, { results: results.slice(at, to) });
      at = to;
    }
    this.#sendInOrder();
  }

  #sendInOrder(): void {
    while (!this.#ended) {
      const response = this.#waiting[0]?.response;
      if (response === undefined) break;
      this.#waiting.shift();
      this.#call.write(asBuffer(response), () => this.#written());
    }
    this.#endIfDone();
  }

  #written(): void {
    this.#pending -= 1;
    if (!this.#inputEnded && this.#pending < this.#context.limits.keepAliveUnansweredMax) this.#call.resume();
  }

  #endInput(failure: RollcallError | undefined): void {
    this.#failure ??= failure;
    this.#inputEnded = true;
    // Reads and drops the rest, so that the client's half of the stream can end.
    if (failure !== undefined && !this.#ended) this.#call.resume();
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (this.#ended || !this.#inputEnded || this.#waiting.length > 0) return;
    this.#ended = true;
    this.#record.end(this.#failure?.code ?? 'OK');
    if (this.#failure === undefined) this.#call.end();
    else this.#call.emit('error', callStatusOf(this.#failure));
  }

  #close(): void {
    this.#record.end(outcomeOf(this.#context, this.#call, this.#failure));
    this.#ended = true;
    this.#inputEnded = true;
    this.#waiting.length = 0;
    this.#unsent = [];
    this.#turn?.cancel();
    this.#onClosed();
  }
}

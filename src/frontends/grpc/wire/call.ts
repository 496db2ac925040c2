import { EventEmitter } from 'node:events';
import { type Metadata, type ServiceDefinition, status } from '@grpc/grpc-js';
import type { GrpcLimits } from '../limits.ts';
import type { ResponseHeaders, WireStatus } from './response-headers.ts';
import { errorCodes } from './frames.ts';
import type { RequestHead } from './request-head.ts';
import type { Stream, StreamListener } from './stream.ts';

/** An error as grpc-js handlers report it. */
type Failure = Partial<WireStatus> & { readonly message?: string };
type Respond = (failure: Failure | null, response?: unknown, trailers?: Metadata) => void;

export interface WireMethod {
  readonly definition: ServiceDefinition[string];
  readonly handle: (call: WireCall, respond: Respond) => void;
}

/** State shared by all calls on a connection. */
export interface CallOrigin {
  readonly limits: GrpcLimits;
  readonly responseHeaders: ResponseHeaders;
  /** address:port */
  readonly peer: string;
  /** The result of `connectionIdOf`. */
  readonly connectionId: string;
}

/** High-water mark at which `write` returns false. */
const unsentBytesMax = 64 * 1024;
/** Minimum accounted size of a queued message. */
const messageBytesMin = 256;
const ok: WireStatus = { code: status.OK };

/**
 * One call, as its handler sees it: the part of a call of grpc-js that handlers use. Its events are `data`, `end`,
 * `drain`, and `cancelled`, which comes at the end of every call. A handler emits `error` to end it with a status.
 */
export class WireCall extends EventEmitter implements StreamListener {
  /** Set for methods that take a single request. */
  request: unknown;
  cancelled = false;
  writableNeedDrain = false;
  readonly metadata: RequestHead;
  readonly #stream: Stream;
  readonly #method: WireMethod;
  readonly #origin: CallOrigin;
  readonly #deadlineMs: number;
  #isStarted = false;
  /** Undefined: nobody listens for messages yet. */
  #isFlowing: boolean | undefined;
  #hasNotifiedEnd = false;
  #hasHeaders = false;
  #hasStatus = false;
  #unsentBytes = 0;

  /** @param deadlineMs By the wall clock. */
  constructor(stream: Stream, head: RequestHead, method: WireMethod, origin: CallOrigin, deadlineMs: number) {
    super();
    this.metadata = head;
    this.#stream = stream;
    this.#method = method;
    this.#origin = origin;
    this.#deadlineMs = deadlineMs;
    if (method.definition.responseStream) this.on('error', (failure: Failure) => this.#finish(statusOf(failure)));
  }

  get connectionId(): string {
    return this.#origin.connectionId;
  }

  getPath(): string {
    return this.metadata.path;
  }

  getPeer(): string {
    return this.#origin.peer;
  }

  getHost(): string {
    return this.metadata.get(':authority').join();
  }

  getDeadline(): number {
    return this.#deadlineMs;
  }

  override on(event: string, listener: Parameters<EventEmitter['on']>[1]): this {
    if (event === 'data' && this.#isFlowing === undefined) this.resume();
    return super.on(event, listener);
  }

  /** The client can then send only what the window has left. */
  pause(): void {
    this.#isFlowing = false;
  }

  resume(): void {
    if (this.#isFlowing !== true) this.#stream.wake();
    this.#isFlowing = true;
  }

  sendMetadata(metadata?: Metadata): void {
    if (this.#hasHeaders || this.#hasStatus) return;
    this.#hasHeaders = true;
    this.#stream.sendHeaders(this.#origin.responseHeaders.headers(metadata));
  }

  /** @returns False: wait for `drain`. */
  write(response: unknown, onSent?: () => void): boolean {
    const bytes = this.#encoded(response);
    if (bytes === undefined) return false;
    const cost = Math.max(bytes.length, messageBytesMin);
    this.#unsentBytes += cost;
    if (this.#unsentBytes >= unsentBytesMax) this.writableNeedDrain = true;
    this.#stream.sendMessage(bytes, () => {
      const isDrained = (this.#unsentBytes -= cost) === 0 && this.writableNeedDrain;
      if (isDrained) this.writableNeedDrain = false;
      onSent?.();
      if (isDrained) this.emit('drain');
    });
    return !this.writableNeedDrain;
  }

  end(trailers?: Metadata): void {
    this.#finish(trailers === undefined ? ok : { code: status.OK, metadata: trailers });
  }

  readable(): void {
    if (this.#hasStatus) return;
    if (!this.#method.definition.requestStream) return this.#readRequest();
    if (!this.#isStarted) this.#start();
    while (this.#isFlowing === true && !this.#hasStatus) {
      const message = this.#next();
      if (message !== undefined) {
        this.emit('data', message);
        continue;
      }
      if (!this.#stream.hasEnded || this.#hasNotifiedEnd || this.#hasStatus) return;
      this.#hasNotifiedEnd = true;
      this.emit('end');
    }
  }

  closed(): void {
    this.cancelled = this.#hasStatus = true;
    // Deferred, to avoid re-entering the code that ended the call.
    if (this.listenerCount('cancelled') > 0) queueMicrotask(() => this.emit('cancelled'));
  }

  expired(): void {
    // The status would be stuck behind data that the client is not reading.
    if (this.#stream.isBlocked) this.#stream.reset(errorCodes.cancel);
    else this.#finish({ code: status.DEADLINE_EXCEEDED, details: 'Deadline exceeded' });
  }

  #readRequest(): void {
    for (let message = this.#next(); message !== undefined; message = this.#next()) {
      if (this.request !== undefined)
        return this.#finish({ code: status.UNIMPLEMENTED, details: 'the method takes one request, and got more' });
      this.request = message;
    }
    if (!this.#stream.hasEnded || this.#isStarted || this.#hasStatus) return;
    if (this.request !== undefined) this.#start();
    else this.#finish({ code: status.UNIMPLEMENTED, details: 'the method takes one request, and got none' });
  }

  /** The next message, or undefined if none has arrived or an invalid one ended the call. */
  #next(): unknown {
    const { receiveBytesMax } = this.#origin.limits;
    const length = this.#stream.nextLength ?? 0;
    if (length > receiveBytesMax) {
      const details = `Received message larger than max (${length} vs ${receiveBytesMax})`;
      return this.#finish({ code: status.RESOURCE_EXHAUSTED, details });
    }
    const bytes = this.#stream.take();
    try {
      return bytes && this.#method.definition.requestDeserialize(bytes);
    } catch {
      return this.#finish({ code: status.INTERNAL, details: 'Error deserializing request' });
    }
  }

  #start(): void {
    this.#isStarted = true;
    try {
      this.#method.handle(this, (failure, response, trailers) => this.#respond(failure, response, trailers));
    } catch {
      this.#finish({ code: status.UNKNOWN, details: 'Unknown error' });
    }
  }

  #respond(failure: Failure | null, response: unknown, trailers: Metadata | undefined): void {
    if (failure) return this.#finish(statusOf(trailers === undefined ? failure : { ...failure, metadata: trailers }));
    const bytes = this.#encoded(response);
    if (bytes === undefined) return;
    this.#stream.sendMessage(bytes, undefined);
    this.end(trailers);
  }

  /** Sends the headers too. Undefined: the call is over. */
  #encoded(response: unknown): Uint8Array | undefined {
    if (this.#hasStatus) return undefined;
    const { sendBytesMax } = this.#origin.limits;
    let bytes: Uint8Array;
    try {
      bytes = this.#method.definition.responseSerialize(response);
    } catch {
      this.#finish({ code: status.INTERNAL, details: 'Error serializing response' });
      return undefined;
    }
    if (bytes.length > sendBytesMax) {
      const details = `Sent message larger than max (${bytes.length} vs. ${sendBytesMax})`;
      this.#finish({ code: status.RESOURCE_EXHAUSTED, details });
      return undefined;
    }
    this.sendMetadata();
    return bytes;
  }

  #finish(end: WireStatus): void {
    if (this.#hasStatus) return;
    this.#hasStatus = true;
    this.#stream.finish(this.#origin.responseHeaders.trailers(end, !this.#hasHeaders));
  }
}

function statusOf({ code = status.UNKNOWN, details, message, metadata }: Failure): WireStatus {
  return { code, details: details ?? message, metadata };
}

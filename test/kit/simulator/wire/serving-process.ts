import { RollcallError } from '../../../../src/domain/errors.ts';
import type { CallContext } from '../../../../src/frontends/grpc/call-context.ts';
import type { GrpcService } from '../../../../src/frontends/grpc/grpc-service.ts';
import type { GrpcLimits } from '../../../../src/frontends/grpc/limits.ts';
import { grpcLimits } from '../../../../src/frontends/grpc/limits.ts';
import type { GrpcObserver } from '../../../../src/frontends/grpc/observer.ts';
import type { EndableStream, OpenStreams } from '../../../../src/frontends/grpc/open-streams.ts';
import { type OwnApis, ownServices } from '../../../../src/frontends/grpc/router.ts';
import type { MemoryConnection } from './memory-connection.ts';
import type { HostClock } from './pipe.ts';
import type { ServerStreamWire } from './server-calls.ts';
import { MemoryServerStream } from './server-calls.ts';
import { runUnary } from './unary-server.ts';

export interface ServeOptions extends OwnApis {
  /** The clock of the member's serving side. */
  readonly clock: HostClock;
  readonly limits?: Partial<GrpcLimits>;
  /** Additional services. */
  readonly services?: readonly Service[];
  readonly observer?: GrpcObserver;
  /** Reports an internal error. The owner then ends the process. */
  readonly onFatal: (error: unknown) => void;
}

/** One call at the member, as its connection knows it. */
export interface ServerCall {
  receive(bytes: Buffer | undefined): void;
  credit(bytes: number): void;
  reset(): void;
}

/** A grpc-js service whose messages are raw bytes. */
export type Service = Pick<GrpcService, 'definition' | 'implementation'>;

interface Method {
  readonly isStream: boolean;
  /** The client sends one message. */
  readonly hasRequest: boolean;
  readonly handler: unknown;
}

const silent: GrpcObserver = {
  callEnded: () => undefined,
  streamsChanged: () => undefined,
  connectionsChanged: () => undefined,
  connectionRejected: () => undefined,
  unknownFields: () => undefined,
};

/** The retry delay sent on streams that a shutdown ends, as in the real gRPC front end. */
const stoppingRetryAfterMs = 100;
const drainPollMs = 10;

/** The gRPC front end of one member process: the real handlers and their connections. */
export class ServingProcess {
  readonly clock: HostClock;
  readonly limits: GrpcLimits;
  readonly #methods = new Map<string, Method>();
  readonly #streams: readonly OpenStreams<EndableStream>[];
  readonly #connections = new Set<MemoryConnection>();
  readonly #onGone: () => void;
  #state: 'listening' | 'draining' | 'gone' = 'listening';

  constructor(options: ServeOptions, onGone: () => void) {
    this.clock = options.clock;
    this.limits = { ...grpcLimits, ...options.limits };
    this.#onGone = onGone;
    const context: CallContext = {
      clock: options.clock,
      limits: this.limits,
      observer: options.observer ?? silent,
      onError: options.onFatal,
    };
    const own = ownServices(context, options);
    this.#streams = own.flatMap(({ streams = [] }) => streams);
    for (const service of [...own, ...(options.services ?? [])]) this.#add(service);
  }

  get connections(): number {
    return this.#connections.size;
  }

  get isListening(): boolean {
    return this.#state === 'listening';
  }

  /**
   * Shuts down gracefully: accepts no new connections, notifies streams, and cancels the calls that remain after
   * `graceMs`. Resolves when the last connection has closed.
   */
  close(graceMs: number = 0): Promise<void> {
    if (this.#state !== 'listening') return Promise.resolve();
    this.#state = 'draining';
    this.#onGone();
    const stopping = new RollcallError('NOT_SERVING', 'this member is stopping; go on with another one', {
      retryAfterMs: stoppingRetryAfterMs,
    });
    for (const streams of this.#streams) streams.endAll(stopping);
    for (const connection of this.#connections) connection.goAway();
    return new Promise((resolve) => this.#awaitEmpty(this.clock.monotonicMs() + graceMs, resolve));
  }

  /** Kills the process. Its kernel resets the connections, if the links allow it. */
  kill(): void {
    if (this.#state === 'gone') return;
    if (this.#state === 'listening') this.#onGone();
    this.#state = 'gone';
    for (const connection of this.#connections) connection.killServer(true);
  }

  // Methods for the connections.

  enter(connection: MemoryConnection): void {
    this.#connections.add(connection);
  }

  exit(connection: MemoryConnection): void {
    this.#connections.delete(connection);
  }

  /** Returns undefined if the call has already completed or was rejected. */
  accept(
    path: string,
    request: Buffer | undefined,
    timeoutMs: number | undefined,
    peer: string,
    wire: ServerStreamWire,
  ): ServerCall | undefined {
    const method = this.#methods.get(path);
    const origin = { peer, clock: this.clock, timeoutMs };
    if (request !== undefined)
      return runUnary(method?.isStream === false ? method.handler : path, request, origin, this.limits, wire);
    const stream = new MemoryServerStream(origin, wire);
    if (method?.isStream !== true) return runUnary(path, undefined, origin, this.limits, wire);
    const handle = method.handler as (call: MemoryServerStream) => void;
    if (method.hasRequest) stream.on('data', (bytes: Buffer) => handle(Object.assign(stream, { request: bytes })));
    else handle(stream);
    return stream;
  }

  #add(service: Service): void {
    for (const [name, { path, requestStream, responseStream }] of Object.entries(service.definition)) {
      const isStream = requestStream || responseStream;
      this.#methods.set(path, { isStream, hasRequest: !requestStream, handler: service.implementation[name] });
    }
  }

  #awaitEmpty(endMs: number, done: () => void): void {
    if (this.#connections.size > 0 && this.clock.monotonicMs() >= endMs) {
      for (const connection of this.#connections) connection.killServer(false);
    }
    if (this.#connections.size === 0) done();
    else this.clock.setTimer(drainPollMs, () => this.#awaitEmpty(endMs, done));
  }
}

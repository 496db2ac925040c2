import type { OutgoingHttpHeaders } from 'node:http';
import { type ClientHttp2Stream, constants, type IncomingHttpHeaders } from 'node:http2';
import type { Readable } from 'node:stream';
import type { CalledService } from '../http/http-call.ts';
import { isErrorReason, type Outcome, reasonOfGrpcStatus } from '../../domain/balance/outcome.ts';
import { reasonOfError } from '../../domain/call-failure.ts';
import type { CallSpan } from '../../domain/call-span.ts';
import type { Clock } from '../../base/clock.ts';
import { Attempts } from '../../client/resolve/attempts.ts';
import { parseLoad, trailerKey } from '../../client/grpc-js/load-trailer.ts';
import type { PickedEndpoint, PickOptions } from '../../client/resolve/resolver-types.ts';
import { forHttp2, headersOf, type RawHeaders } from '../header-fields.ts';
import { type InstanceConnection, InstanceConnections } from '../instance-connections.ts';
import { InstanceProblem, Problem } from '../problem.ts';
import { statusIn } from './grpc-status.ts';

const { NGHTTP2_CANCEL, NGHTTP2_FLAG_END_STREAM, NGHTTP2_NO_ERROR, NGHTTP2_REFUSED_STREAM } = constants;

/** Request bytes buffered for a retry until the response starts: a stopping instance rejects calls already sent. */
const retryBufferBytesMax: number = 64 * 1024;

export interface GrpcCall {
  /** With `:path`. */
  readonly headers: OutgoingHttpHeaders;
  readonly body: Readable;
  /** Aborted when the caller disconnects, or with a Problem when the gateway's own timeout expires. */
  readonly signal: AbortSignal;
  /** Default: the call is not sent to remote gateways. */
  readonly wish?: Pick<PickOptions, 'reach'>;
  /** Default: any instance of the service. */
  readonly resolver?: CalledService['resolver'];
  readonly span?: CallSpan | undefined;
}

/** An instance has ended a call without a status. */
export class ResetByInstance extends Error {
  /** The HTTP/2 error code. */
  readonly code: number;

  constructor(code: number) {
    super(`the instance reset the call with HTTP/2 error code ${code}`);
    this.code = code;
  }
}

/** Calls one service over gRPC. */
export class GrpcCalls {
  readonly #service: CalledService;
  readonly #connections: InstanceConnections;
  readonly #clock: Clock;
  #instances = '';
  /** Incremented when instances are added or removed. */
  generation = 0;

  constructor(service: CalledService, clock: Clock) {
    this.#service = service;
    this.#clock = clock;
    this.#connections = new InstanceConnections(clock);
  }

  /**
   * Resolves when a response starts. Retries on another instance only if the call was never sent, or the instance
   * reports that it did not process it. Rejects with Problem or ResetByInstance.
   */
  async begin(call: GrpcCall): Promise<GrpcResponse> {
    const { budget, name } = this.#service;
    const { resolver = this.#service.resolver } = call;
    const request = new Request(call.body);
    const attempts = new Attempts(resolver, budget, call.wish, call.span);
    const hasExpired = deadlineOf(call.headers['grpc-timeout'], this.#clock);
    const isLate = (): boolean => hasExpired() || call.signal.reason instanceof Problem;
    for (;;) {
      const server = attempts.next();
      const outcome = await this.#attempt(server, call, request, isLate);
      if (outcome instanceof GrpcResponse) return outcome;
      if (call.signal.aborted) throw new Problem(499, 'the caller disconnected');
      const { error, isUntouched } = outcome;
      const problem = new InstanceProblem(503, name, server, error);
      if (isUntouched && request.isWhole && attempts.takeRetry(problem.code)) continue;
      throw error instanceof ResetByInstance ? error : problem;
    }
  }

  /** Called when the service's instances change. */
  update(): void {
    const { endpoints, reachable = endpoints } = this.#service.resolver;
    this.#connections.keep(reachable);
    const instances = endpoints
      .map(({ id }) => id)
      .sort()
      .join();
    if (instances !== this.#instances) this.generation++;
    this.#instances = instances;
  }

  /** Closes the connections once their calls finish. */
  leave(): void {
    this.#connections.keep([]);
  }

  close(): void {
    this.#connections.close();
  }

  async #attempt(
    server: PickedEndpoint,
    call: GrpcCall,
    request: Request,
    isLate: () => boolean,
  ): Promise<GrpcResponse | Failure> {
    const { findHop, name } = this.#service;
    const hop = findHop?.(server, name);
    let connection: InstanceConnection;
    try {
      connection = await this.#connections.open(server, hop);
    } catch (error) {
      server.done({ reason: reasonOfError(error) });
      return { error: error as Error, isUntouched: true };
    }
    if (call.signal.aborted) {
      server.done({ failed: false, abandoned: true, reason: isLate() ? 'timeout' : undefined });
      return { error: new Error('the caller disconnected'), isUntouched: true };
    }
    const stream = connection.call(hop ? { ...call.headers, ...hop.headers } : call.headers);
    const left = (): void => stream.close(NGHTTP2_CANCEL);
    call.signal.addEventListener('abort', left);
    const response = new GrpcResponse(stream, connection);
    // The stream stays paused until its reader is ready.
    if (server.received) stream.pause().on('response', server.received).on('data', server.received);
    void response.ended.then(() => {
      call.signal.removeEventListener('abort', left);
      const load = response.trailers?.[trailerKey];
      server.done({
        load: load === undefined ? undefined : parseLoad(Buffer.from(String(load), 'base64')),
        ...outcomeOf(response, call.signal.aborted, isLate()),
      });
      server.bodyEnded?.();
    });
    request.sendTo(stream);
    await Promise.race([response.begun, response.ended]);
    if (response.headers !== undefined) {
      server.measured?.(Number(response.trailers?.['grpc-status']) > 0);
      request.forget();
      return response;
    }
    const isUntouched = stream.rstCode === NGHTTP2_REFUSED_STREAM;
    const error = response.isLost ? new Error('the connection was lost') : new ResetByInstance(stream.rstCode);
    return { error, isUntouched };
  }
}

/** Callers choose their deadlines, so an expired one does not avoid the instance at once. */
function outcomeOf(response: GrpcResponse, hasLeft: boolean, isLate: boolean): Outcome {
  const { error, headers, isLost, trailers } = response;
  const failed = !hasLeft && response.isFailure;
  const abandoned = hasLeft && headers === undefined;
  const reason = reasonOfGrpcStatus(Number(trailers?.['grpc-status']));
  // At the deadline, the caller or the instance cancels the call, whichever is first.
  const isCancelled = trailers === undefined ? hasLeft || (failed && !isLost) : reason === 'abandoned';
  if (isCancelled && isLate) return { failed: false, erred: true, reason: 'timeout' };
  if (trailers !== undefined || !failed) return { failed, erred: isErrorReason(reason), abandoned, reason };
  return { failed, erred: false, reason: isLost && headers === undefined ? reasonOfError(error) : 'serverError' };
}

interface Failure {
  readonly error: Error;
  /** The instance did not process the call. */
  readonly isUntouched: boolean;
}

/** An instance's response to one call. */
export class GrpcResponse {
  readonly stream: ClientHttp2Stream;
  readonly begun: Promise<void>;
  /** Resolves when the stream closes. */
  readonly ended: Promise<void>;
  /** Undefined until the response starts. */
  headers: OutgoingHttpHeaders | undefined;
  /** Undefined until they arrive. Same as `headers` for a trailers-only response. */
  trailers: OutgoingHttpHeaders | undefined;
  isLost = false;
  error: Error | undefined;

  constructor(stream: ClientHttp2Stream, connection: InstanceConnection) {
    this.stream = stream;
    this.begun = new Promise((resolve) => {
      stream.once('response', (_headers: IncomingHttpHeaders, flags: number, raw: readonly string[] = []) => {
        this.headers = metadataOf(raw);
        if ((flags & NGHTTP2_FLAG_END_STREAM) !== 0) this.trailers = this.headers;
        resolve();
      });
    });
    stream.once('trailers', (_headers: IncomingHttpHeaders, _flags: number, raw: readonly string[] = []) => {
      this.trailers = metadataOf(raw);
    });
    stream.on('error', (error: Error) => (this.error = error));
    this.ended = new Promise((resolve) => {
      stream.once('close', () => {
        this.isLost = this.trailers === undefined && connection.isLost;
        resolve();
      });
    });
  }

  /** The instance was unavailable or aborted the call. */
  get isFailure(): boolean {
    const { isLost, stream, trailers } = this;
    if (trailers !== undefined) return statusIn(trailers)?.code === 'UNAVAILABLE';
    return isLost || stream.rstCode !== NGHTTP2_NO_ERROR;
  }
}

/** Preserves repeated metadata entries. Node joins them, which clients in other languages would notice. */
export function metadataOf(raw: RawHeaders): OutgoingHttpHeaders {
  return forHttp2(headersOf(raw));
}

/** A caller's request stream. Its start is buffered for retries until an instance responds. */
class Request {
  readonly #source: Readable;
  #kept: Buffer[] | undefined = [];
  #bytes = 0;
  readonly #keep = (part: Buffer): void => {
    this.#bytes += part.length;
    if (this.#bytes > retryBufferBytesMax) this.forget();
    else this.#kept?.push(part);
  };

  constructor(source: Readable) {
    this.#source = source;
  }

  get isWhole(): boolean {
    return this.#kept !== undefined;
  }

  sendTo(stream: ClientHttp2Stream): void {
    for (const part of this.#kept ?? []) stream.write(part);
    this.#source.off('data', this.#keep).on('data', this.#keep).pipe(stream);
  }

  forget(): void {
    this.#kept = undefined;
    this.#source.off('data', this.#keep);
  }
}

const unitMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };
/** The caller's timer began before the request arrived, so its reset may come this much before the deadline. */
const earlyPart = 0.2;
const earlyMsMax = 1_000;

/** Returns a function that says whether the `grpc-timeout` of a call that arrives now has expired. */
function deadlineOf(timeout: unknown, clock: Clock): () => boolean {
  const [, count, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(String(timeout)) ?? [];
  const ms = Number(count) * (unitMs[unit] ?? Number.NaN);
  if (Number.isNaN(ms)) return () => false;
  const dueMs = clock.monotonicMs() + ms - Math.min(ms * earlyPart, earlyMsMax);
  return () => clock.monotonicMs() >= dueMs;
}

import type { OutgoingHttpHeaders } from 'node:http';
import { type ClientHttp2Stream, constants, type IncomingHttpHeaders } from 'node:http2';
import type { Readable } from 'node:stream';
import type { CallSpan } from '../../base/call-span.ts';
import type { Clock } from '../../base/clock.ts';
import { Attempts } from '../../client/resolve/attempts.ts';
import { parseLoad, trailerKey } from '../../client/grpc-js/load-trailer.ts';
import { faultCodes } from '../../client/grpc-js/observed-picker.ts';
import type { PickedEndpoint, PickOptions } from '../../client/resolve/resolver-types.ts';
import type { CalledService } from '../http/http-forwarder.ts';
import { type InstanceConnection, InstanceConnections } from '../instance-connections.ts';
import { InstanceProblem, Problem } from '../problem.ts';
import { statusIn } from './grpc-status.ts';

const { NGHTTP2_CANCEL, NGHTTP2_FLAG_END_STREAM, NGHTTP2_NO_ERROR, NGHTTP2_REFUSED_STREAM } = constants;

/** What is kept of a request until its answer begins: an instance that stops refuses calls that were sent to it. */
export const keptBytesMax: number = 64 * 1024;

export interface GrpcCall {
  /** With `:path`. */
  readonly headers: OutgoingHttpHeaders;
  readonly body: Readable;
  /** Aborted: the caller has left. */
  readonly signal: AbortSignal;
  /** Default: no gateway of another cluster gets it. */
  readonly wish?: Pick<PickOptions, 'reach'>;
  /** Default: any instance of the service. */
  readonly resolver?: CalledService['resolver'];
  readonly span?: CallSpan | undefined;
}

/** An instance has ended a call without a status. */
export class ResetByInstance extends Error {
  /** Of HTTP/2. */
  readonly code: number;

  constructor(code: number) {
    super(`the instance has reset the call with code ${code} of HTTP/2`);
    this.code = code;
  }
}

/** Calls one service over gRPC. */
export class GrpcCalls {
  readonly #service: CalledService;
  readonly #connections: InstanceConnections;
  #instances = '';
  /** Rises when instances have come or gone. */
  generation = 0;

  constructor(service: CalledService, clock: Clock) {
    this.#service = service;
    this.#connections = new InstanceConnections(clock);
  }

  /**
   * Resolves when an instance has begun to answer. A call goes to another one only if it was never sent, or if the
   * instance says that it has not looked at it. Rejects with Problem or ResetByInstance.
   */
  async begin(call: GrpcCall): Promise<GrpcAnswer> {
    const { budget, name } = this.#service;
    const { resolver = this.#service.resolver } = call;
    const request = new Request(call.body);
    const attempts = new Attempts(resolver, budget, call.wish, call.span);
    for (;;) {
      const server = attempts.next();
      const outcome = await this.#attempt(server, call, request);
      if (outcome instanceof GrpcAnswer) return outcome;
      if (call.signal.aborted) throw new Problem(499, 'the caller has left');
      const { error, isUntouched } = outcome;
      const problem = new InstanceProblem(503, name, server, error);
      if (isUntouched && request.isWhole && attempts.takeRetry(problem.code)) continue;
      throw error instanceof ResetByInstance ? error : problem;
    }
  }

  /** The registry says something new about the instances. */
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

  close(): void {
    this.#connections.close();
  }

  async #attempt(server: PickedEndpoint, call: GrpcCall, request: Request): Promise<GrpcAnswer | Failure> {
    const { legOf, name } = this.#service;
    const leg = legOf?.(server, name);
    let connection: InstanceConnection;
    try {
      connection = await this.#connections.open(server, leg);
    } catch (error) {
      server.done({ failed: true });
      return { error: error as Error, isUntouched: true };
    }
    if (call.signal.aborted) {
      server.done();
      return { error: new Error('the caller has left'), isUntouched: true };
    }
    const stream = connection.call(leg ? { ...call.headers, ...leg.headers } : call.headers);
    const left = (): void => stream.close(NGHTTP2_CANCEL);
    call.signal.addEventListener('abort', left);
    const answer = new GrpcAnswer(stream, connection);
    void answer.ended.then(() => {
      call.signal.removeEventListener('abort', left);
      const load = answer.trailers?.[trailerKey];
      server.done({
        failed: !call.signal.aborted && answer.isFailure,
        erred: faultCodes.has(Number(answer.trailers?.['grpc-status'])),
        load: load === undefined ? undefined : parseLoad(Buffer.from(String(load), 'base64')),
      });
    });
    request.sendTo(stream);
    await Promise.race([answer.begun, answer.ended]);
    if (answer.headers !== undefined) {
      request.forget();
      return answer;
    }
    const isUntouched = stream.rstCode === NGHTTP2_REFUSED_STREAM;
    const error = answer.isLost ? new Error('the connection broke off') : new ResetByInstance(stream.rstCode);
    return { error, isUntouched };
  }
}

interface Failure {
  readonly error: Error;
  /** The instance has not looked at the call. */
  readonly isUntouched: boolean;
}

/** What an instance answers to one call. */
export class GrpcAnswer {
  readonly stream: ClientHttp2Stream;
  readonly begun: Promise<void>;
  /** Resolves when nothing more comes. */
  readonly ended: Promise<void>;
  /** Undefined: it has not begun. */
  headers: OutgoingHttpHeaders | undefined;
  /** Undefined: they have not come. They are the headers if there is no message. */
  trailers: OutgoingHttpHeaders | undefined;
  isLost = false;

  constructor(stream: ClientHttp2Stream, connection: InstanceConnection) {
    this.stream = stream;
    this.begun = new Promise((resolve) => {
      stream.once('response', (headers: IncomingHttpHeaders, flags: number, raw: readonly string[] = []) => {
        this.headers = metadataOf(headers, raw);
        if ((flags & NGHTTP2_FLAG_END_STREAM) !== 0) this.trailers = this.headers;
        resolve();
      });
    });
    stream.once('trailers', (headers: IncomingHttpHeaders, _flags: number, raw: readonly string[] = []) => {
      this.trailers = metadataOf(headers, raw);
    });
    stream.on('error', () => undefined);
    this.ended = new Promise((resolve) => {
      stream.once('close', () => {
        this.isLost = this.trailers === undefined && connection.isLost;
        resolve();
      });
    });
  }

  /** The instance could not take the call, or broke it off. */
  get isFailure(): boolean {
    const { isLost, stream, trailers } = this;
    if (trailers !== undefined) return statusIn(trailers)?.code === 'UNAVAILABLE';
    return isLost || stream.rstCode !== NGHTTP2_NO_ERROR;
  }
}

/** Metadata as it came: Node joins entries of the same name, and clients of other languages would notice. */
export function metadataOf(headers: IncomingHttpHeaders, raw: readonly string[]): OutgoingHttpHeaders {
  const metadata: OutgoingHttpHeaders = {};
  for (let i = 0; i < raw.length; i += 2) {
    const [name = '', value = ''] = [raw[i], raw[i + 1]];
    const before = metadata[name];
    if (before === undefined) metadata[name] = value;
    // Of some headers Node takes the first alone, and sends no second one.
    else if (before !== headers[name]) metadata[name] = [before, value].flat() as string[];
  }
  return metadata;
}

/** The messages of a caller. Their beginning is kept until an instance answers. */
class Request {
  readonly #source: Readable;
  #kept: Buffer[] | undefined = [];
  #bytes = 0;
  readonly #keep = (part: Buffer): void => {
    this.#bytes += part.length;
    if (this.#bytes > keptBytesMax) this.forget();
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

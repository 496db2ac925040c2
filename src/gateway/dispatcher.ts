import { setMaxListeners } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from '../base/clock.ts';
import type { CalledEndpoint } from '../client/mutual-tls/mutual-tls.ts';
import type { StreamingResponse, Prepare, Send } from './http/instance-response.ts';
import { InstanceProblem, Problem, retrySoonHeaders } from './problem.ts';
import { readBody } from './http/request-body.ts';

/** Resource limits for dispatches: requests that fan out to all instances of a service. */
export const dispatchLimits = {
  /** Concurrent dispatches. */
  dispatchesMax: 16,
  /** Concurrent requests per dispatch. */
  callsMax: 32,
  responseBytesMax: 1024 * 1024,
  /** The total response size per dispatch. */
  responsesBytesMax: 16 * 1024 * 1024,
} as const;

/** An instance that returned no usable response. */
export interface Failure {
  readonly id: string;
  readonly error: string;
  /** The HTTP equivalent of `grpcStatus`. */
  readonly status?: number;
  readonly grpcStatus?: string;
}

/** One instance's response. */
export interface BufferedResponse extends Omit<StreamingResponse, 'body'> {
  readonly id: string;
  readonly body: Buffer;
}

export type DispatchResult = BufferedResponse | Failure;

/** One call to many instances. */
export interface Dispatch {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly endpoints: readonly CalledEndpoint[];
  readonly prepare: Prepare;
  /** Describes a connection failure, redacted as needed for the caller. */
  readonly describeFailure: (id: string, error: Error) => string;
  /** The timeout for the whole dispatch. */
  readonly timeoutMs: number;
}

/** Sends the same request to every instance and collects the responses. */
export class Dispatcher {
  readonly #clock: Clock;
  #running = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** One result for each endpoint, in the same order. Rejects with Problem if nothing was called. */
  async call(dispatch: Dispatch): Promise<readonly DispatchResult[]> {
    const { dispatchesMax } = dispatchLimits;
    if (this.#running === dispatchesMax) {
      throw new Problem(
        503,
        `${dispatchesMax} calls to all instances are in flight, the maximum; try again`,
        retrySoonHeaders,
      );
    }
    this.#running += 1;
    try {
      const body = await readBody(dispatch.request, this.#clock);
      return await new Round(dispatch, body, this.#clock).run();
    } finally {
      this.#running -= 1;
    }
  }
}

/** The calls of one dispatch. */
class Round {
  readonly #dispatch: Dispatch;
  readonly #body: Buffer;
  readonly #clock: Clock;
  readonly #end = new AbortController();
  #bytes = 0;

  constructor(dispatch: Dispatch, body: Buffer, clock: Clock) {
    this.#dispatch = dispatch;
    this.#body = body;
    this.#clock = clock;
    // Each request adds a listener, and Node warns above ten.
    setMaxListeners(0, this.#end.signal);
  }

  async run(): Promise<readonly DispatchResult[]> {
    const { endpoints, response, timeoutMs } = this.#dispatch;
    const timer = this.#clock.setTimer(timeoutMs, () => this.#end.abort());
    response.once('close', () => this.#end.abort());
    if (response.destroyed) this.#end.abort();
    const responses: DispatchResult[] = [];
    const left = endpoints.entries();
    try {
      const send = await this.#prepare();
      const lane = async (): Promise<void> => {
        for (const [i, endpoint] of left) responses[i] = await this.#call(endpoint, send);
      };
      await Promise.all(Array.from({ length: dispatchLimits.callsMax }, lane));
    } finally {
      timer.cancel();
    }
    return responses;
  }

  async #prepare(): Promise<Send> {
    const { signal } = this.#end;
    try {
      return await this.#dispatch.prepare(this.#body, signal);
    } catch (error) {
      const isRejected = error instanceof Problem && (error.status < 500 || error.status === 501);
      if (isRejected && !signal.aborted) throw error;
      // The instances are not responding: report the error for each one.
      return () => Promise.reject(error as Error);
    }
  }

  async #call(endpoint: CalledEndpoint, send: Send): Promise<DispatchResult> {
    const { id } = endpoint;
    const { signal } = this.#end;
    let hasResponded = false;
    try {
      signal.throwIfAborted();
      const { body, status, type } = await send(endpoint);
      hasResponded = true;
      return { id, status, type, body: await this.#read(body) };
    } catch (error) {
      if (signal.aborted) return { id, error: `no answer within ${this.#dispatch.timeoutMs} ms` };
      const isOfConnection = error instanceof Problem ? error instanceof InstanceProblem : !hasResponded;
      if (isOfConnection) return { id, error: this.#dispatch.describeFailure(id, error as Error) };
      const { message } = error as Error;
      if (!(error instanceof Problem) || !('grpcStatus' in error.more)) return { id, error: message };
      return { id, error: message, status: error.status, ...(error.more as Pick<Failure, 'grpcStatus'>) };
    }
  }

  async #read(body: AsyncIterable<Buffer>): Promise<Buffer> {
    const { responseBytesMax, responsesBytesMax } = dispatchLimits;
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of body) {
      chunks.push(chunk);
      bytes += chunk.length;
      this.#bytes += chunk.length;
      const isTooLarge = bytes > responseBytesMax;
      if (!isTooLarge && this.#bytes <= responsesBytesMax) continue;
      this.#bytes -= bytes;
      const [what, max] = isTooLarge
        ? ['its response has', responseBytesMax]
        : ['all responses together have', responsesBytesMax];
      throw new Error(`${what} more than ${max} bytes`);
    }
    return Buffer.concat(chunks);
  }
}

import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { Dispatcher } from 'undici';
import { type AttemptReason, isEventStream, reasonOfHttpStatus } from '../../domain/balance/outcome.ts';
import { isIdempotent, isUnavailable } from '../../domain/balance/retries.ts';
import { provesNoSpeed } from '../../domain/balance/call-cost.ts';
import { callFailure, reasonOfError } from '../../domain/call-failure.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { gatewayProtocol } from '../../client/resolve/fallback-places.ts';
import type { PickedEndpoint } from '../../client/resolve/resolver-types.ts';
import { forHttp1, forHttp2, type Headers, type RawHeaders } from '../header-fields.ts';
import { endToEnd } from '../headers.ts';
import { endConnectionAfter } from '../../daemon/http/early-response.ts';
import { InstanceProblem, Problem, timeoutError } from '../problem.ts';
import type { HttpCall } from './http-call.ts';

/** `stale`: the instance closed an idle connection as the request was sent, which does not count as a failure. */
export type Outcome = 'answered' | 'again' | 'stale';

export interface AttemptOptions {
  readonly call: HttpCall;
  readonly server: PickedEndpoint;
  /** The headers sent to the instance. */
  readonly sent: Headers;
  readonly clock: Clock;
  /** Call it last, because it charges the retry budget. */
  readonly mayRetry: (why: string) => boolean;
  /** Whether the call that begins now has a new connection. */
  readonly takeNew: () => boolean;
  readonly resolve: (outcome: Outcome) => void;
  readonly reject: (problem: Problem) => void;
}

/** One call to one instance. */
export class Attempt implements Dispatcher.DispatchHandler {
  readonly #options: AttemptOptions;
  #late: Timer | undefined;
  /** Undefined: there was no connection yet. */
  #upstream: Dispatcher.DispatchController | undefined;
  #isReused = false;
  #isLate = false;
  /** Undefined until a response is being forwarded to the caller. */
  #failed: boolean | undefined;
  #status = 0;
  #hasBody = false;
  #isEventStream = false;
  #closeBody: (() => void) | undefined;
  #awaitsCaller = false;
  /** The response to the caller has closed, so later errors are not the instance's fault. */
  #isClosed = false;
  #isOver = false;

  constructor(options: AttemptOptions) {
    this.#options = options;
    this.awaitInstance();
    options.call.response.on('close', this.#closed);
    options.server.cut?.addEventListener('abort', this.#cut);
  }

  /** Restarts the response timeout, unless the response has started. */
  awaitInstance(): void {
    this.#awaitsCaller = false;
    if (this.#failed !== undefined || this.#isOver) return;
    const { call, clock } = this.#options;
    this.#late?.cancel();
    this.#late = clock.setTimer(call.service.timeoutMs, () => {
      this.#isLate = true;
      this.#abort(timeoutError());
    });
  }

  /** Suspends the timeout while waiting for the request body: a slow upload is not the instance's fault. */
  awaitCaller(): void {
    this.#awaitsCaller = true;
    this.#late?.cancel();
  }

  onRequestStart(upstream: Dispatcher.DispatchController): void {
    this.#upstream = upstream;
    this.#isReused = !this.#options.takeNew();
    if (this.#isOver) upstream.abort(new Error('too late'));
  }

  onResponseStart(
    upstream: Dispatcher.DispatchController,
    status: number,
    headers: IncomingHttpHeaders,
    text: string = '',
  ): void {
    // Ignore interim responses.
    if (status < 200) return;
    this.#late?.cancel();
    const { call, clock, mayRetry, reject, resolve, server } = this.#options;
    const { request, response } = call;
    const failed = isUnavailable(status);
    this.#status = status;
    server.measured?.(provesNoSpeed(status));
    if (failed && this.#mayRepeat() && mayRetry(`${status}`)) {
      this.#end(true);
      resolve('again');
      return;
    }
    const isLast = !response.shouldKeepAlive || /\bclose\b/i.test(String(headers.connection));
    if (isLast) endConnectionAfter({ request, response, clock });
    const raw = rawOf(upstream.rawHeaders);
    try {
      writeHead(response, { status, text, headers: this.#responseHeaders(raw), raw });
    } catch (error) {
      this.#end(failed);
      reject(new Problem(502, `the response of ${call.service.name} cannot be passed on: ${(error as Error).message}`));
      return;
    }
    this.#failed = failed;
    this.#isEventStream = isEventStream(headers['content-type']);
    server.responded?.();
    if (status < 400) this.#closeBody = server.bodyOpened?.();
    server.received?.();
    // Most bodies arrive with their headers, so save a write. But flush for a stream that starts idle.
    setImmediate(() => {
      if (!this.#hasBody && !response.writableEnded && !response.destroyed) flushHead(response);
    });
  }

  /** A remote gateway has already retried; retrying here too would turn three attempts into nine. */
  #mayRepeat(): boolean {
    const { call, server } = this.#options;
    return server.protocol !== gatewayProtocol && isRepeatable(call.request);
  }

  #responseHeaders(given: RawHeaders): Headers {
    const { call, sent } = this.#options;
    const headers = endToEnd(given);
    const { location, vary } = headers;
    if (typeof location === 'string') headers['location'] = throughGateway(location, sent, call.isServed);
    // Merge, or the gateway's own Vary header would be overwritten.
    const ownVary = call.response.getHeader('vary');
    if (vary !== undefined && ownVary !== undefined) headers['vary'] = [vary, ownVary].flat().join(', ');
    return headers;
  }

  onResponseData(upstream: Dispatcher.DispatchController, part: Buffer): void {
    // Abort a discarded response, which may be endless.
    if (this.#isOver) return upstream.abort(new Error('not wanted'));
    const { response } = this.#options.call;
    this.#hasBody = true;
    this.#options.server.received?.();
    if (response.write(part)) return;
    upstream.pause();
    response.once('drain', () => upstream.resume());
  }

  onResponseEnd(upstream: Dispatcher.DispatchController): void {
    if (this.#isOver) return;
    const { request, response } = this.#options.call;
    const raw = rawOf(upstream.rawTrailers);
    if (raw.length > 0) {
      const trailers = endToEnd(raw);
      response.addTrailers(request.httpVersionMajor === 1 ? forHttp1(trailers, raw) : forHttp2(trailers));
    }
    response.end();
  }

  onResponseError(_upstream: Dispatcher.DispatchController | undefined, error: Error): void {
    if (this.#isOver) return;
    const { call, mayRetry, reject, resolve, server } = this.#options;
    const { request, response, service } = call;
    if (this.#failed !== undefined) {
      if (!this.#isClosed && !request.errored) {
        server.bodyFailed?.();
        call.span?.fail(callFailure(error).code);
      }
      // Abort, so that the caller cannot mistake a truncated response for a complete one.
      response.destroy();
      return;
    }
    const hasLeft = response.destroyed;
    const isStale = this.#isReused && !this.#isLate && isRepeatable(request);
    if (hasLeft) {
      // A caller that leaves during its upload was not waiting for the instance.
      this.#end(false, this.#awaitsCaller ? 'abandoned' : undefined, !this.#awaitsCaller);
      resolve('answered');
    } else if (isStale) {
      this.#end(false);
      resolve('stale');
    } else {
      this.#end(true, this.#isLate ? 'timeout' : reasonOfError(error));
      const problem = new InstanceProblem(this.#isLate ? 504 : 502, service.name, server, error);
      if ((this.#upstream === undefined || this.#mayRepeat()) && mayRetry(problem.code)) resolve('again');
      else reject(problem);
    }
  }

  readonly #closed = (): void => {
    this.#isClosed = true;
    const { call, resolve, server } = this.#options;
    const hasEnded = call.response.writableEnded;
    // Not `writableFinished`, which is also true after the reset of an HTTP/2 stream.
    if (!hasEnded) this.#abort(new Error('the caller disconnected'));
    if (this.#failed === undefined) return;
    this.#end(this.#failed);
    // A broken body is an error by now, and stays one.
    if (hasEnded || this.#isEventStream) server.bodyEnded?.();
    else server.bodyAbandoned?.();
    resolve('answered');
  };

  readonly #cut = (): void => {
    this.#isLate = true;
    if (this.#failed === undefined) this.#abort(this.#options.server.cut?.reason as Error);
  };

  #abort(error: Error): void {
    if (this.#upstream === undefined) this.onResponseError(undefined, error);
    else this.#upstream.abort(error);
  }

  #end(failed: boolean, reason: AttemptReason = reasonOfHttpStatus(this.#status), abandoned = false): void {
    this.#isOver = true;
    this.#closeBody?.();
    this.#late?.cancel();
    this.#options.call.response.off('close', this.#closed);
    this.#options.server.cut?.removeEventListener('abort', this.#cut);
    this.#options.server.done({ failed, abandoned, reason });
  }
}

/** Whether a retry is safe even if the instance has read the request. */
function isRepeatable(request: IncomingMessage): boolean {
  const { headers, method = 'GET' } = request;
  return !hasBody(request) && isIdempotent(method, headers['idempotency-key'] !== undefined);
}

export function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0';
}

/**
 * Rewrites an instance's Location header so that the redirect goes through the gateway.
 *
 * @param sent The headers sent to the instance.
 * @param isServed Whether the gateway serves a service of this name.
 */
function throughGateway(location: string, sent: Headers, isServed: (service: string) => boolean): string {
  const path = pathAt(location, String(sent['host']));
  if (path === undefined) return location;
  const prefix = String(sent['x-forwarded-prefix']);
  const [, outside = ''] = /^(.*?)(?:\/service)?\/[^/]*$/.exec(prefix) ?? [];
  // Some programs add the prefix themselves, and some redirect to other services.
  const [, name = ''] =
    /^\/(?:service\/)?([^/?#]*)/.exec(path.startsWith(`${outside}/`) ? path.slice(outside.length) : '') ?? [];
  return isServed(decoded(name)) ? path : prefix + path;
}

/** Returns undefined if the location is on another server or relative to the request path. */
function pathAt(location: string, host: string): string | undefined {
  if (/^\/(?!\/)/.test(location)) return location;
  const url = location.startsWith('//') ? `http:${location}` : location;
  if (!/^https?:/i.test(url) || !URL.canParse(url)) return undefined;
  const { hash, host: named, pathname, protocol, search } = new URL(url);
  return named === new URL(`${protocol}//${host}`).host ? pathname + search + hash : undefined;
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}

interface ResponseHead {
  readonly status: number;
  /** The reason phrase, which Undici has decoded as UTF-8. */
  readonly text: string;
  readonly headers: Headers;
  readonly raw: RawHeaders;
}

/** Throws if the caller's protocol cannot carry the head. The response can then still be used for an error. */
function writeHead(response: ServerResponse, { headers, raw, status, text }: ResponseHead): void {
  const { httpVersion, httpVersionMajor, method } = response.req;
  const own = response.getHeaders();
  // Node would encode the whole head as UTF-8.
  delete headers['expect'];
  try {
    if (httpVersionMajor !== 1) return void response.writeHead(status, forHttp2(headers));
    const hasBody = method !== 'HEAD' && status !== 204 && status !== 304;
    // Only a chunked body has trailers.
    if (!hasBody || httpVersion !== '1.1' || headers['content-length'] !== undefined) delete headers['trailer'];
    const phrase = text.includes('\uFFFD') ? undefined : Buffer.from(text).toString('latin1');
    response.writeHead(status, phrase, forHttp1(headers, raw));
  } catch (error) {
    for (const name of response.getHeaderNames()) response.removeHeader(name);
    for (const [name, value = ''] of Object.entries(own)) response.setHeader(name, value);
    if (httpVersionMajor === 1) response.statusMessage = '';
    throw error;
  }
}

/** Sends the head before the body. `flushHeaders` would encode it as UTF-8. */
function flushHead(response: ServerResponse): void {
  if (response.req.httpVersionMajor === 1) response.write('', 'latin1');
}

function rawOf(fields: Dispatcher.DispatchController['rawHeaders']): RawHeaders {
  return ((fields ?? []) as Buffer[]).map((each) => each.toString('latin1'));
}

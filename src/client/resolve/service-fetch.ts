import { isErrored } from 'node:stream';
import type { Agent } from 'undici';
import { isIdempotent, isUnavailable, RetryBudget } from '../../domain/balance/retries.ts';
import { callFailure } from '../../domain/call-failure.ts';
import { type CallSpan, tracedMethod } from '../../domain/call-span.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { Attempts, type Picking } from './attempts.ts';
import { ClientError } from '../client-error.ts';
import { forgivingAgent } from './forgiving-socket.ts';
import type { FetchOptions, PickedEndpoint } from './resolver-types.ts';

/** Calls one service over HTTP. Retries a failed request on another instance if that is safe. */
export class ServiceFetch {
  readonly #resolver: Picking;
  readonly #nameOf: () => string;
  readonly #budget = new RetryBudget();

  constructor(resolver: Picking, nameOf: () => string) {
    this.#resolver = resolver;
    this.#nameOf = nameOf;
  }

  async call(path: string, { key, ...init }: FetchOptions): Promise<Response> {
    if (typeof path !== 'string' || !path.startsWith('/')) throw ClientError.invalidField('path', 'must begin with /');
    const request = { dispatcher: agent ?? (await connections()), ...init } as RequestInit;
    request.signal?.throwIfAborted();
    const { spans } = this.#resolver;
    if (spans === undefined) return this.#tryInstances(path, request, key, undefined);
    const method = tracedMethod(init.method?.toUpperCase() ?? 'GET');
    const span = spans.begin(`${method} ${this.#nameOf()}`);
    try {
      addHeaders(request, span.headers());
      const response = await spans.alone(() => this.#tryInstances(path, request, key, span));
      const { status } = response;
      if (span.isRecording) span.set({ 'http.request.method': method, 'http.response.status_code': status });
      span.end(status >= 400 ? `${status}` : undefined);
      return response;
    } catch (error) {
      span.set({ 'http.request.method': method });
      span.end(codeOf(error));
      throw error;
    }
  }

  async #tryInstances(
    path: string,
    request: RequestInit,
    key: string | undefined,
    span: CallSpan | undefined,
  ): Promise<Response> {
    const attempts = new Attempts(this.#resolver, this.#budget, { key }, span);
    for (;;) {
      const server = attempts.next();
      const attempt = await attemptAt(server, path, request);
      const { error, response } = attempt;
      if (response !== undefined && !attempt.failed) return response;
      const mayContinue = attempt.failed && request.signal?.aborted !== true && mayRepeat(request, attempt);
      if (mayContinue && attempts.takeRetry(response === undefined ? codeOf(error) : `${response.status}`)) {
        // Frees its connection.
        await response?.body?.cancel();
      } else if (response !== undefined) return response;
      else throw attempt.failed ? named(attempt, server, this.#nameOf()) : error;
    }
  }
}

function addHeaders(request: RequestInit, added: Record<string, string>): void {
  const entries = Object.entries(added);
  if (entries.length === 0) return;
  if (request.headers === undefined) {
    request.headers = added;
    return;
  }
  const headers = (request.headers = new Headers(request.headers));
  for (const [name, value] of entries) headers.set(name, value);
}

function codeOf(error: unknown): string {
  if (error instanceof ClientError) return error.reason;
  return callFailure((Object(error) as { readonly cause?: unknown }).cause ?? error).code;
}

interface Attempt {
  readonly response?: Response;
  readonly error?: unknown;
  /** The instance was unreachable or unavailable. */
  readonly failed: boolean;
  /** The origin that failed after the instance had responded with a redirect. */
  readonly redirect?: string | undefined;
}

/** Records the origin of each request of one `fetch`, which follows redirects without reporting them in its errors. */
function recording(dispatcher: RequestInit['dispatcher'], origins: string[]): RequestInit['dispatcher'] {
  const inner = (dispatcher ?? agent) as unknown as Agent & { readonly isMockActive?: boolean };
  const dispatch: Agent['dispatch'] = (options, handler) => {
    origins.push(String(options.origin));
    return inner.dispatch(options, handler);
  };
  return { dispatch, isMockActive: inner.isMockActive } as unknown as RequestInit['dispatcher'];
}

async function attemptAt(server: PickedEndpoint, path: string, request: RequestInit): Promise<Attempt> {
  const { address, done, port, protocol } = server;
  const host = address.includes(':') ? `[${address}]` : address;
  const scheme = protocol === 'https' ? 'https' : 'http';
  // Listen only until the response starts: `cut` is long-lived and must not retain every request.
  const line = server.cut && new AbortController();
  const onCut = (): void => line?.abort(server.cut?.reason);
  server.cut?.addEventListener('abort', onCut);
  const signals = [line?.signal ?? [], request.signal ?? []].flat();
  const origins: string[] = [];
  const sent = { ...request, dispatcher: recording(request.dispatcher, origins) } as RequestInit;
  if (line) sent.signal = AbortSignal.any(signals);
  let attempt: Attempt;
  try {
    const response = await fetch(`${scheme}://${host}:${port}${path}`, sent);
    attempt = { response, failed: isUnavailable(response.status) };
  } catch (error) {
    const isBlocked = isPortBlocked(error);
    const redirect = isBlocked ? 'a port that fetch never calls' : origins.slice(1).at(-1);
    attempt =
      isBlocked && origins.length === 0
        ? { error: new TypeError(blockedText(server), { cause: error }), failed: true }
        : { error, redirect, failed: isBlocked || line?.signal.aborted === true || isOfInstance(error, request) };
  }
  server.cut?.removeEventListener('abort', onCut);
  const { failed, response } = attempt;
  done({ failed, erred: (response?.status ?? 0) >= 500, abandoned: !response && request.signal?.aborted === true });
  return attempt;
}

/** Adds an explanation to the cause. Programs compare the message, and the class and fields of the cause, so these stay. */
function named({ error, redirect }: Attempt, { address, id, port }: PickedEndpoint, service: string): unknown {
  if (!(error instanceof TypeError) || error.message !== 'fetch failed') return error;
  const original = error.cause;
  if (!(original instanceof Error) || original instanceof DOMException) return error;
  const { next, what } = callFailure(original);
  const problem =
    redirect === undefined
      ? `${what}; ${next}`
      : `it redirects to ${redirect}, which fails: ${what}; correct its Location header`;
  // A copy, because requests on one connection may fail with the same error object.
  const cause = new Error(`instance ${id} of ${service} at ${address}:${port}: ${problem}`, { cause: original });
  for (const key of Reflect.ownKeys(original)) {
    if (!Object.hasOwn(cause, key)) Reflect.set(cause, key, Reflect.get(original, key));
  }
  Reflect.setPrototypeOf(cause, Reflect.getPrototypeOf(original));
  return new TypeError(error.message, { cause });
}

/** Codes of undici for a request that it does not send. */
const callerCodes = new Set(['UND_ERR_INVALID_ARG', 'UND_ERR_NOT_SUPPORTED', 'UND_ERR_REQ_CONTENT_LENGTH_MISMATCH']);

/** Whether the failure is the instance's fault, rather than a cancellation or an invalid request. */
function isOfInstance(error: unknown, { body, signal }: RequestInit): boolean {
  // A timeout means that the instance was too slow.
  if (signal?.aborted === true) return signal.reason instanceof DOMException && signal.reason.name === 'TimeoutError';
  // Connection failures have a code. Validation errors from fetch, such as an invalid header, have none.
  const { code, name } = causeOf(error);
  if (name === 'HTTPParserError') return true;
  return code !== undefined && !callerCodes.has(code) && !isErrored(body as unknown as NodeJS.ReadableStream);
}

/** The Fetch standard blocks some ports, such as 6000, to keep web pages away from non-HTTP servers. */
function isPortBlocked(error: unknown): boolean {
  return causeOf(error).message === 'bad port';
}

function blockedText({ id, port }: PickedEndpoint): string {
  return `${id} has port ${port}, which fetch never calls; use another port, or a resolver with node:http`;
}

interface Cause {
  readonly code?: string;
  readonly errors?: readonly unknown[];
  readonly message?: string;
  readonly name?: string;
  readonly syscall?: string;
}

function causeOf(error: unknown): Cause {
  return Object((Object(error) as { readonly cause?: unknown }).cause) as Cause;
}

function mayRepeat({ body, headers, method = 'GET' }: RequestInit, { error, redirect }: Attempt): boolean {
  // A streamed body cannot be replayed.
  const isThere = !(body instanceof ReadableStream) && !(Symbol.asyncIterator in Object(body));
  return (
    isThere &&
    (isIdempotent(method, new Headers(headers).has('idempotency-key')) || (redirect === undefined && wasNotSent(error)))
  );
}

/** Whether the request failed before a connection was established. */
function wasNotSent(error: unknown): boolean {
  const { code, errors, syscall } = causeOf(error);
  if (errors !== undefined) return errors.every((each) => wasNotSent({ cause: each }));
  return (
    isPortBlocked(causeOf(error)) ||
    code === 'UND_ERR_CONNECT_TIMEOUT' ||
    syscall === 'connect' ||
    syscall === 'getaddrinfo'
  );
}

let agent: Agent | undefined;

/** Loads undici lazily: most programs do not use `fetch`. */
async function connections(): Promise<Agent> {
  const undici = await import('undici');
  agent ??= forgivingAgent(undici, new SystemClock());
  return agent;
}

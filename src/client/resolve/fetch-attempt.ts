import { subscribe } from 'node:diagnostics_channel';
import { finished, Readable } from 'node:stream';
import { ReadableStream } from 'node:stream/web';
import type { Agent } from 'undici';
import { isError } from '../../base/is-error.ts';
import { type AttemptReason, isEventStream, reasonOfHttpStatus } from '../../domain/balance/outcome.ts';
import { isUnavailable } from '../../domain/balance/retries.ts';
import { callFailure, reasonOfError } from '../../domain/call-failure.ts';
import type { MutualAgents } from '../mutual-tls/mutual-agents.ts';
import { type LinkedSignal, linkSignals } from '../linked-signal.ts';
import type { FetchOptions, PickedEndpoint } from './resolver-types.ts';
import type { StreamedBody } from './streamed-body.ts';

export interface FetchCall extends Pick<FetchOptions, 'hostHeader' | 'serverName'> {
  readonly path: string;
  readonly request: RequestInit;
  /** Replaces the request's body. */
  readonly body: StreamedBody | undefined;
  /** Set for an attempt with mutual TLS. */
  readonly secure?: {
    readonly agents: MutualAgents;
    readonly service: string;
    readonly instances: readonly Pick<PickedEndpoint, 'address' | 'port'>[];
  };
}

/** Errors up to the end of the TLS handshake. Every copy of undici reports them, also the program's own. */
const connectErrors = new WeakSet<object>();
subscribe('undici:client:connectError', (message) => connectErrors.add(Object((message as Attempt).error) as object));

export interface Attempt {
  readonly response?: Response;
  readonly error?: unknown;
  /** The instance was unreachable or unavailable. */
  readonly failed: boolean;
  /** The origin that failed after the instance had responded with a redirect. */
  readonly redirect?: string | undefined;
}

/**
 * Records the origin of each request of one `fetch`, which follows redirects without reporting them in its errors.
 * Requests for the instance get the call's names, also after a redirect.
 */
function dispatcherFor(server: PickedEndpoint, call: FetchCall, shownOrigin: string, origins: string[]): unknown {
  const { hostHeader: host, request, secure, serverName: servername } = call;
  const origin = originOf(server);
  const inner = request.dispatcher as unknown as Agent & { readonly isMockActive?: boolean };
  const renamed = (host ?? servername) === undefined ? undefined : new URL(shownOrigin).origin;
  const dispatch: Agent['dispatch'] = (options, handler) => {
    removeRepeatedLength(options.headers as Record<string, string>);
    origins.push(String(options.origin));
    observeParts(handler, server);
    if (secure && server.mutual) {
      const url = new URL(String(options.origin));
      const isPicked = url.host === new URL(shownOrigin).host || isNameOf(url, secure.service, server);
      if (isPicked || secure.instances.some((each) => isAddressOf(url, each))) {
        const headers = { ...(options.headers as Record<string, string>), ...(host && { host }) };
        return secure.agents.dispatch(server.mutual, { ...options, headers, ...(isPicked && { origin }) }, handler);
      }
    }
    if (origins.at(-1) !== renamed) return inner.dispatch(options, handler);
    const headers = { ...(options.headers as Record<string, string>), ...(host && { host }) };
    return inner.dispatch({ ...options, origin, headers, servername } as typeof options, handler);
  };
  return { dispatch, isMockActive: inner.isMockActive };
}

/** Each version of undici calls one of these methods of its handler. */
function observeParts(handler: object, { received }: PickedEndpoint): void {
  const methods = handler as Record<string, ((...parts: unknown[]) => unknown) | undefined>;
  const name = 'onResponseData' in handler ? 'onResponseData' : 'onData';
  const original = methods[name];
  methods[name] = function (this: unknown, ...parts): unknown {
    received?.();
    return original?.apply(this, parts);
  };
}

function originOf({ address, port, protocol }: Pick<PickedEndpoint, 'address' | 'port' | 'protocol'>): string {
  return `${protocol === 'https' ? 'https' : 'http'}://${address.includes(':') ? `[${address}]` : address}:${port}`;
}

function isNameOf({ hostname }: URL, service: string, { tls }: PickedEndpoint): boolean {
  return hostname === service || hostname === tls?.servername;
}

function isAddressOf({ host, protocol }: URL, instance: Pick<PickedEndpoint, 'address' | 'port'>): boolean {
  const origin = originOf({ ...instance, protocol: protocol.slice(0, -1) });
  return URL.canParse(origin) && new URL(origin).host === host;
}

/** The `fetch` of Node.js appends the body's length to the program's header, and a newer undici rejects the list. */
function removeRepeatedLength(headers: Record<string, string>): void {
  for (const name in headers) {
    if (name.toLowerCase() === 'content-length') headers[name] = String(headers[name]).replace(/^(\d+), \1$/, '$1');
  }
}

/**
 * The program's signal also aborts the body, which may be read late or never. The reference is weak, since that signal's
 * listeners or reason may hold the body.
 */
const linkedBodies = new FinalizationRegistry<WeakRef<() => void>>((unlink) => unlink.deref()?.());

/** Sends the call to one instance. */
export async function attemptAt(server: PickedEndpoint, call: FetchCall): Promise<Attempt> {
  const { body, hostHeader, path, request } = call;
  const scheme = server.protocol === 'https' ? 'https' : 'http';
  const shownOrigin = hostHeader === undefined ? originOf(server) : `${scheme}://${hostHeader}`;
  // Listen only until the response starts: `cut` is long-lived and must not retain every request.
  const line = server.cut && new AbortController();
  const onCut = (): void => line?.abort(server.cut?.reason);
  server.cut?.addEventListener('abort', onCut);
  const origins: string[] = [];
  let linked: LinkedSignal | undefined;
  let attempt: Attempt;
  try {
    const sent = { ...request, dispatcher: dispatcherFor(server, call, shownOrigin, origins) } as RequestInit;
    linked = line && linkSignals(line.signal, request.signal);
    if (linked) sent.signal = linked.signal;
    if (body) sent.body = body.open();
    const response = await fetch(shownOrigin + path, sent);
    attempt = { response, failed: isUnavailable(response.status) };
  } catch (error) {
    const isBlocked = isPortBlocked(error);
    const redirect = isBlocked ? 'a port that fetch never calls' : origins.slice(1).at(-1);
    attempt =
      isBlocked && origins.length === 0
        ? { error: new TypeError(blockedText(server), { cause: error }), failed: true }
        : { error, redirect, failed: isBlocked || line?.signal.aborted === true || isOfInstance(error, call) };
  }
  server.cut?.removeEventListener('abort', onCut);
  if (linked && attempt.response?.body) linkedBodies.register(attempt.response.body, new WeakRef(linked.unlink));
  else linked?.unlink();
  return attempt;
}

/** Gives the outcome to the resolver. */
export function report(server: PickedEndpoint, call: FetchCall, attempt: Attempt): void {
  const { signal } = call.request;
  const { failed, response } = attempt;
  const abandoned = !response && signal?.aborted === true;
  server.done({ failed, abandoned, reason: reasonOf(server, attempt, abandoned) });
  const body: unknown = response?.body;
  // A replaced `fetch` may have another kind of body.
  if (!(body instanceof ReadableStream)) return;
  const isEndless = isEventStream(response?.headers.get('content-type'));
  server.received?.();
  // This neither locks nor reads the stream.
  const stream = body as unknown as Readable;
  // A body that the program does not read stays open, even a complete one.
  const close = response !== undefined && response.status < 400 ? server.bodyOpened?.(() => body.locked) : undefined;
  finished(stream, (error) => {
    close?.();
    if (!error) return server.bodyEnded?.();
    const { code } = causeOf(error);
    if (signal?.aborted === true || code === 'UND_ERR_BODY_TIMEOUT') {
      // A signal also aborts a body that nobody reads, even a complete one.
      if (!Readable.isDisturbed(stream)) return;
      if (isEndless && !isOfInstance(error, call)) server.bodyEnded?.();
      else server.bodyAbandoned?.();
    } else if (code !== 'UND_ERR_DESTROYED' && isOfInstance(error, call)) server.bodyFailed?.();
  });
}

function reasonOf({ cut }: PickedEndpoint, { error, failed, response }: Attempt, isAborted: boolean): AttemptReason {
  if (response !== undefined) return reasonOfHttpStatus(response.status);
  if (!failed) return undefined;
  return isAborted || cut?.aborted === true ? 'timeout' : reasonOfError(causeOf(error));
}

/** Adds an explanation to the cause. Programs compare the message, and the class and fields of the cause, so these stay. */
export function named({ error, redirect }: Attempt, server: PickedEndpoint, service: string): unknown {
  const { address, id, identity, port } = server;
  if (!isError(error) || error.message !== 'fetch failed') return error;
  const original = error.cause;
  if (!isError(original) || original instanceof DOMException) return error;
  const { next, what } = callFailure(original, redirect === undefined ? identity : undefined);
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
function isOfInstance(error: unknown, { body, request: { signal } }: FetchCall): boolean {
  // A timeout means that the instance was too slow.
  if (signal?.aborted === true) return signal.reason instanceof DOMException && signal.reason.name === 'TimeoutError';
  // Connection failures have a code. Validation errors from fetch, such as an invalid header, have none.
  const { code, name } = causeOf(error);
  if (name === 'HTTPParserError') return true;
  return code !== undefined && !callerCodes.has(code) && body?.hasFailed !== true;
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

/** Whether no byte of the request has reached the instance. */
export function wasNotSent({ error, redirect }: Attempt): boolean {
  return redirect === undefined && (connectErrors.has(causeOf(error)) || isConnectError(error));
}

function isConnectError(error: unknown): boolean {
  const { code, errors, syscall } = causeOf(error);
  if (errors !== undefined) return errors.every((each) => isConnectError({ cause: each }));
  return (
    isPortBlocked(causeOf(error)) ||
    code === 'UND_ERR_CONNECT_TIMEOUT' ||
    syscall === 'connect' ||
    syscall === 'getaddrinfo'
  );
}

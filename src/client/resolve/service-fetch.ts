import { Readable } from 'node:stream';
import type { Dispatcher } from 'undici';
import { isIdempotent, RetryBudget } from '../../domain/balance/retries.ts';
import { callFailure } from '../../domain/call-failure.ts';
import { type CallSpan, tracedMethod } from '../../domain/call-span.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { Attempts, type Picking } from './attempts.ts';
import { ClientError } from '../client-error.ts';
import { MutualAgents } from '../mutual-tls/mutual-agents.ts';
import { type Attempt, attemptAt, type FetchCall, named, report, wasNotSent } from './fetch-attempt.ts';
import { forgivingAgent } from './forgiving-socket.ts';
import type { FetchOptions, PickedEndpoint } from './resolver-types.ts';
import { StreamedBody } from './streamed-body.ts';

const namedInstancesMax = 10_000;
/** A server that chooses its certificate by name has a placeholder for other names, or ends the handshake. */
const otherNameMayHelp = /ALTNAME_INVALID|SELF_SIGNED|^UNABLE_TO_|_ALERT_|UNRECOGNIZED_NAME/;
const optionNames = [
  'body',
  'cache',
  'credentials',
  'dispatcher',
  'duplex',
  'headers',
  'hostHeader',
  'integrity',
  'keepalive',
  'key',
  'method',
  'mode',
  'redirect',
  'referrer',
  'referrerPolicy',
  'serverName',
  'signal',
];

/** Calls one service over HTTP. Retries a failed request on another instance if that is safe. */
export class ServiceFetch {
  readonly #resolver: Picking;
  readonly #nameOf: () => string;
  readonly #budget = new RetryBudget();
  /** The addresses whose certificate is for the service's name. */
  readonly #named = new Set<string>();

  constructor(resolver: Picking, nameOf: () => string) {
    this.#resolver = resolver;
    this.#nameOf = nameOf;
  }

  async call(path: string, options: FetchOptions): Promise<Response> {
    const { hostHeader, key, serverName, ...init } = withInherited(options);
    if (typeof path !== 'string' || !path.startsWith('/')) throw ClientError.invalidField('path', 'must begin with /');
    checkName('hostHeader', hostHeader, /^(?:[\w.-]+|\[[\da-f:]+\])(?::\d{1,5})?$/i);
    checkName('serverName', serverName, /^(?![\d.]+$)[\w.-]+$/);
    const request = { ...init, dispatcher: init.dispatcher ?? agent ?? (await connections()) } as RequestInit;
    request.signal?.throwIfAborted();
    const call = { path, request, hostHeader, serverName, body: streamOf(init.body) };
    const { spans } = this.#resolver;
    if (spans === undefined) return this.#tryInstances(call, key, undefined);
    const method = tracedMethod(init.method?.toUpperCase() ?? 'GET');
    const span = spans.begin(`${method} ${this.#nameOf()}`);
    try {
      addHeaders(request, span.headers());
      const response = await spans.alone(() => this.#tryInstances(call, key, span));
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

  async #tryInstances(call: FetchCall, key: string | undefined, span: CallSpan | undefined): Promise<Response> {
    const attempts = new Attempts(this.#resolver, this.#budget, { key }, span);
    for (;;) {
      const server = attempts.next();
      const attempt = await this.#attempt(server, call);
      report(server, call, attempt);
      const { error, response } = attempt;
      if (response !== undefined && !attempt.failed) return response;
      const mayContinue = attempt.failed && call.request.signal?.aborted !== true && mayRepeat(call, attempt);
      if (mayContinue && attempts.takeRetry(response === undefined ? codeOf(error) : `${response.status}`)) {
        // Frees its connection.
        await response?.body?.cancel();
      } else if (response !== undefined) return response;
      else throw attempt.failed ? named(attempt, server, this.#nameOf()) : error;
    }
  }

  #attempt(server: PickedEndpoint, call: FetchCall): Promise<Attempt> {
    if (server.mutual === undefined) {
      return server.protocol === 'https' ? this.#attemptTls(server, call) : attemptAt(server, call);
    }
    const service = this.#nameOf();
    if (mutualAgents === undefined || (call.request.dispatcher as unknown) !== agent) {
      const problem = `cannot be used for ${service}, which is called with mutual TLS; remove it, or use pick().tls`;
      return Promise.resolve({ error: ClientError.invalidField('dispatcher', problem), failed: false });
    }
    const { endpoints, reachable: instances = endpoints } = this.#resolver;
    return attemptAt(server, { secure: { agents: mutualAgents, service, instances }, ...call });
  }

  /** Tries both names in turn, since a program's own dispatcher verifies only the name that it sends. */
  async #attemptTls(server: PickedEndpoint, call: FetchCall): Promise<Attempt> {
    if ((call.serverName ?? call.hostHeader) !== undefined) return attemptAt(server, call);
    const place = `${server.address} ${server.port}`;
    const byName = { ...call, serverName: this.#nameOf() };
    const wasNamed = this.#named.has(place);
    const first = await attemptAt(server, wasNamed ? byName : call);
    if (!wasNotSent(first) || !otherNameMayHelp.test(codeOf(first.error)) || !mayRepeat(call, first)) return first;
    const second = await attemptAt(server, wasNamed ? call : byName);
    if (wasNotSent(second)) return first;
    if (this.#named.size === namedInstancesMax) this.#named.clear();
    if (wasNamed) this.#named.delete(place);
    else this.#named.add(place);
    return second;
  }
}

/** The fields of a `Request` are inherited getters, which `fetch` reads but a spread omits. */
function withInherited(options: FetchOptions): FetchOptions {
  if (Object.getPrototypeOf(options) === Object.prototype) return options;
  const inherited = optionNames.filter((name) => name in Object(options));
  return { ...options, ...Object.fromEntries(inherited.map((name) => [name, Reflect.get(options, name)])) };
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

function mayRepeat({ body, request: { headers, method = 'GET' } }: FetchCall, attempt: Attempt): boolean {
  if (wasNotSent(attempt)) return body?.canRestart ?? true;
  return body === undefined && isIdempotent(method, new Headers(headers).has('idempotency-key'));
}

function checkName(field: string, name: unknown, pattern: RegExp): void {
  if (name === undefined || (typeof name === 'string' && pattern.test(name))) return;
  throw ClientError.invalidField(field, 'is not a host name; write one such as pay.example.com');
}

/** Leaves a stream that was already read to `fetch`, which rejects it. */
function streamOf(body: unknown): StreamedBody | undefined {
  const isStream = Symbol.asyncIterator in Object(body) && !Readable.isDisturbed(body as Readable);
  return isStream ? new StreamedBody(body as AsyncIterable<Uint8Array>) : undefined;
}

let agent: Dispatcher | undefined;
let mutualAgents: MutualAgents | undefined;

/** Loads undici lazily: most programs do not use `fetch`. */
async function connections(): Promise<Dispatcher> {
  // Loads Node's built-in undici first. Otherwise ours would become the dispatcher of the program's own `fetch`.
  new Headers().has('host');
  const undici = await import('undici');
  // The `fetch` of the executable's Node.js 24 has the handlers of undici 7.
  agent ??= new undici.Dispatcher1Wrapper(forgivingAgent(undici, new SystemClock()));
  mutualAgents ??= new MutualAgents(undici, new SystemClock());
  return agent;
}

import { setMaxListeners } from 'node:events';
import { pipeline } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import { createGunzip } from 'node:zlib';
import { Agent, type Dispatcher, ProxyAgent, request } from 'undici';
import type * as z from 'zod';
import type { Clock } from '../../base/clock.ts';
import { checkServerName, namedServer } from '../../base/net/server-name.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { RegistryConfig } from '../config.ts';
import { SyncError } from '../connector.ts';
import type { ServiceNames } from '../names.ts';
import { configuredConnection, type Connection } from './connection.ts';
import { socketPathIn } from './docker/docker-host.ts';
import { KubernetesConnection } from './kubernetes/kubernetes-connection.ts';
import { proxyFor } from '../../daemon/config/proxy.ts';
import { Throttle } from './throttle.ts';

/** Another registry, for the modules that read and write it. */
export interface Remote {
  readonly config: RegistryConfig;
  readonly http: RemoteHttp;
  readonly clock: Clock;
  /** The id of the cluster of Rollcall. */
  readonly cluster: string;
  /** Selects and renames the imported services. */
  readonly names: ServiceNames;
  /** The host of the only member that the sync knows; undefined if there are several. */
  readonly memberHost?: string | undefined;
}

export interface Call {
  /** URL-encoded, relative to the registry's URL. */
  readonly path: string;
  readonly signal: AbortSignal;
  /** Default: GET. */
  readonly method?: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** Empty values are left out. */
  readonly query?: Readonly<Record<string, string | number>>;
  /** JSON, or a form. */
  readonly body?: object | URLSearchParams;
  readonly headers?: Readonly<Record<string, string>>;
  /** The expected wait of a long poll. */
  readonly waitMs?: number;
}

const credentialsAdvice = '; check the credentials of the sync, and their permissions';
const advices: ReadonlyMap<number, string> = new Map([
  [401, credentialsAdvice],
  [403, credentialsAdvice],
  [404, "; check `url`: Eureka's usually ends in /eureka, and that of Nacos in /nacos"],
  [429, "; raise the registry's rate limit, or copy fewer services"],
]);

/** etcd reports these with 429, but a slower rate does not help. */
export const sizeErrors = /database space exceeded|message larger than max/;

/** The registry returned an error status. */
export class StatusError extends SyncError {
  readonly status: number;
  /** The beginning of the body. */
  readonly detail: string;

  constructor(what: string, status: number, detail: string) {
    const advice = sizeErrors.test(detail) ? '' : (advices.get(status) ?? '');
    super(`${what} was answered with ${status}${detail === '' ? '' : `: ${detail}`}${advice}`);
    this.status = status;
    this.detail = detail;
  }
}

/** For `catch`: undefined for these statuses. */
export function unlessStatus(...statuses: readonly number[]): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof StatusError && statuses.includes(error.status)) return undefined;
    throw error;
  };
}

export const remoteHttpLimits = {
  /** The size limit per response, or per line of a stream. */
  responseBytesMax: 256 * 1024 * 1024,
  connectMs: 3_000,
  /** For one request under a rate limit. */
  attemptsMax: 8,
  /** Tokens and certificates are read again after this time, and after a failure. */
  credentialsMs: 10_000,
  silentMsMax: 15_000,
  /** The long-poll duration. A dead connection is detected after this plus `silentMsMax`. */
  watchMs: 20_000,
} as const;

const detailUnitsMax = 200;
/** With these codes, the request was not sent. */
const connectErrors = /^(?:ENOTFOUND|EAI_AGAIN|ECONNREFUSED|E(?:NET|HOST)UNREACH|UND_ERR_CONNECT_TIMEOUT)$/;

interface OpenResponse {
  /** For messages. Without the query, which may have a token. */
  readonly what: string;
  readonly status: number;
  readonly headers: Dispatcher.ResponseData['headers'];
  readonly chunks: AsyncIterable<Buffer>;
}

/**
 * Calls a registry over HTTP. It repeats a request that hits a rate limit, and goes to the next server after a failure.
 * It follows no redirect.
 */
export class RemoteHttp {
  readonly #config: RegistryConfig;
  readonly #clock: Clock;
  readonly #throttle: Throttle;
  readonly #kubernetes: KubernetesConnection | undefined;
  /** The index of the current server. */
  #at = 0;
  #url: string;
  /** The server that has no direct connection, and is called through the proxy of the environment. */
  #proxied: string | undefined;
  /** The server refuses connections, or its name is gone. A proxy that is tried next would hide that. */
  hasStopped = false;
  /** The last success came through a proxy, so a direct failure says nothing about the server. */
  #needsProxy = false;
  #connection: { readonly value: Promise<Connection>; readonly untilMs: number } | undefined;
  #agent: { readonly value: Dispatcher; readonly settings: unknown } | undefined;

  constructor(config: RegistryConfig, clock: Clock = new SystemClock()) {
    this.#config = config;
    this.#clock = clock;
    this.#throttle = new Throttle(clock);
    this.#kubernetes = config.kind === 'kubernetes' ? new KubernetesConnection(config) : undefined;
    this.#url = config.url;
  }

  /** For display. If the configuration has none, it is known after the first request. */
  get url(): string {
    return this.#url;
  }

  get isRateLimited(): boolean {
    return this.#throttle.isLimited;
  }

  get warnings(): readonly string[] {
    return this.isRateLimited ? ['the registry reports a rate limit, so the sync has slowed its requests'] : [];
  }

  connection(): Promise<Connection> {
    const nowMs = this.#clock.monotonicMs();
    if (this.#connection === undefined || nowMs >= this.#connection.untilMs) {
      const value = this.#kubernetes?.load() ?? configuredConnection(this.#config);
      this.#connection = { value, untilMs: nowMs + remoteHttpLimits.credentialsMs };
      value.catch(() => (this.#connection = undefined));
    }
    return this.#connection.value;
  }

  /** For a response that is empty, or not JSON. */
  async text(call: Call): Promise<string> {
    return (await bodyOf(await this.#open(call))).toString();
  }

  /** For a response whose body does not matter. */
  async headers(call: Call): Promise<Dispatcher.ResponseData['headers']> {
    const response = await this.#open(call);
    await bodyOf(response);
    return response.headers;
  }

  /** @param shape Validates the response, so that a proxy's error page cannot count as an empty list. */
  async json<Shape extends z.ZodType>(
    call: Call,
    shape: Shape,
  ): Promise<{ readonly value: z.output<Shape>; readonly headers: Dispatcher.ResponseData['headers'] }> {
    const response = await this.#open(call);
    return { value: shaped(response.what, await bodyOf(response), shape), headers: response.headers };
  }

  /** Reads a JSON Lines response, yielding the values of each chunk. */
  async *lines<Shape extends z.ZodType>(
    call: Call,
    shape: Shape,
    onOpen?: () => void,
  ): AsyncGenerator<readonly z.output<Shape>[]> {
    // Compression may hold back the lines of a stream.
    const { chunks, what } = await this.#open({ ...call, headers: { 'accept-encoding': 'identity', ...call.headers } });
    onOpen?.();
    let parts: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of chunks) {
      const values: z.output<Shape>[] = [];
      let from = 0;
      for (let end = chunk.indexOf('\n'); end >= 0; end = chunk.indexOf('\n', from)) {
        values.push(shaped(what, Buffer.concat([...parts, chunk.subarray(from, end)]), shape));
        [parts, bytes, from] = [[], 0, end + 1];
      }
      parts.push(chunk.subarray(from));
      checkSize(what, (bytes += chunk.length - from));
      if (values.length > 0) yield values;
    }
  }

  async close(): Promise<void> {
    await this.#agent?.value.destroy();
  }

  async #open(call: Call): Promise<OpenResponse> {
    setMaxListeners(0, call.signal);
    for (let attempt = 1; ; attempt++) {
      const sentMs = await this.#throttle.turn(call.signal);
      const connection = await this.connection();
      const { length: servers } = connection.servers;
      const at = this.#at % servers;
      const moveOn = (): void => {
        if (at === this.#at) this.#at = (at + 1) % servers;
        this.#connection = undefined;
        this.#proxied = undefined;
      };
      const response = await this.#send(call, connection, at, moveOn);
      const { chunks, headers, status, what } = response;
      if (status < 300) return response;
      let text = '';
      for await (const chunk of chunks) if ((text += chunk.toString()).length > 64 * 1024) break;
      if (status === 429 && sizeErrors.test(text)) throw new StatusError(what, status, detailOf(text));
      const retryAfter = String(headers['retry-after'] ?? '');
      const isLimited = status === 429 || (status === 503 && retryAfter !== '');
      if (isLimited) this.#throttle.rejected(sentMs, retryAfter);
      if (status >= 500 || [401, 403, 407, 429].includes(status)) moveOn();
      if (status === 401 && this.#kubernetes !== undefined && attempt === 1) {
        this.#kubernetes.logOut();
        continue;
      }
      // A Eureka server returns 403 while it starts.
      const attemptsMax = isLimited ? remoteHttpLimits.attemptsMax : status === 403 ? servers : 1;
      if (attempt >= attemptsMax) throw new StatusError(what, status, detailOf(text));
    }
  }

  async #send(call: Call, connection: Connection, at: number, onFailed: () => void): Promise<OpenResponse> {
    const { body, method = 'GET', path, query = {}, signal, waitMs = 0 } = call;
    const server = connection.servers[at]?.replace(/\/+$/, '') ?? '';
    this.#url = this.#config.url || server;
    const socketPath = socketPathIn(server);
    const origin = socketPath === undefined ? server : 'http://localhost';
    const available = proxyFor(origin, connection.proxy, this.#config.environment);
    // The proxy of a machine often reaches only the internet, and released versions always connected directly.
    const proxy = connection.proxy !== '' || this.#proxied === server ? available : '';
    const failed = (error: unknown): never => {
      if (!signal.aborted) onFailed();
      throw unreachable(server, proxy !== '', error as NodeJS.ErrnoException);
    };
    const pairs = Object.entries(query).map(([name, value]): [string, string] => [name, String(value)]);
    const search = new URLSearchParams(pairs.filter(([, value]) => value !== '')).toString();
    const isForm = body instanceof URLSearchParams;
    const type = isForm ? 'application/x-www-form-urlencoded' : 'application/json';
    const response = await request(`${origin}${path}${search === '' ? '' : `?${search}`}`, {
      dispatcher: this.#agentFor(connection, proxy, socketPath),
      method,
      signal,
      headers: {
        accept: 'application/json',
        'accept-encoding': 'gzip',
        ...(body && { 'content-type': type }),
        ...connection.headers,
        ...call.headers,
      },
      body: body === undefined ? null : isForm ? body.toString() : JSON.stringify(body),
      headersTimeout: waitMs + remoteHttpLimits.silentMsMax,
      bodyTimeout: waitMs + remoteHttpLimits.silentMsMax,
    }).catch((error: NodeJS.ErrnoException) => {
      if (proxy === '') this.hasStopped = !this.#needsProxy && /^E(?:CONNREFUSED|NOTFOUND)$/.test(String(error.code));
      return proxy !== available && connectErrors.test(String(error.code)) ? undefined : failed(error);
    });
    if (response === undefined) {
      this.#proxied = server;
      return this.#send(call, connection, at, onFailed);
    }
    const { body: received, headers, statusCode: status } = response;
    if (proxy === '' || status < 300) [this.hasStopped, this.#needsProxy] = [false, proxy !== ''];
    async function* chunksOf(): AsyncGenerator<Buffer> {
      const isPacked = headers['content-encoding'] === 'gzip' && headers['content-length'] !== '0' && status !== 204;
      try {
        const stream = isPacked ? pipeline(received, createGunzip(), () => undefined) : received;
        yield* stream as AsyncIterable<Buffer>;
      } catch (error) {
        failed(error);
      }
    }
    return { what: `${method} ${server}${path}`, status, headers, chunks: chunksOf() };
  }

  /** Replaces the agent when a certificate was renewed, or the next server has another proxy. */
  #agentFor({ tls }: Connection, proxy: string, socketPath: string | undefined): Dispatcher {
    const settings = { tls, proxy };
    if (this.#agent !== undefined && isDeepStrictEqual(this.#agent.settings, settings)) return this.#agent.value;
    if (proxy !== '' && !URL.canParse(proxy))
      throw new SyncError('the proxy is not a URL; correct HTTPS_PROXY or HTTP_PROXY, or write `proxy: none`');
    void this.#agent?.value.close().catch(() => undefined);
    const timeout = remoteHttpLimits.connectMs;
    const { servername, ...rest } = tls;
    const connect = {
      timeout,
      allowH2: false,
      checkServerIdentity: checkServerName,
      ...rest,
      ...(servername && namedServer(servername)),
    };
    const value =
      proxy === ''
        ? new Agent({ connect: socketPath === undefined ? connect : { timeout, socketPath } })
        : new ProxyAgent({
            uri: proxy,
            requestTls: connect,
            proxyTls: { timeout, allowH2: false },
            proxyTunnel: false,
          });
    this.#agent = { value, settings };
    return value;
  }
}

function unreachable(server: string, hasProxy: boolean, error: NodeJS.ErrnoException): SyncError {
  const { code, message } = error;
  const advice =
    code === 'ERR_TLS_CERT_ALTNAME_INVALID'
      ? '; write a name of its certificate as `serverName`'
      : /SELF_SIGNED|UNABLE_TO_(?:VERIFY|GET_ISSUER)/.test(String(code))
        ? '; write the file of its certificate authority as `ca`'
        : '';
  const route = hasProxy ? ' through the proxy' : '';
  return new SyncError(`${server} does not answer${route}: ${message || code}${advice}`, { cause: error });
}

async function bodyOf({ chunks, what }: OpenResponse): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    checkSize(what, (bytes += chunk.length));
    parts.push(chunk);
  }
  return Buffer.concat(parts);
}

function checkSize(what: string, bytes: number): void {
  if (bytes <= remoteHttpLimits.responseBytesMax) return;
  throw new SyncError(
    `${what} was answered with more than ${remoteHttpLimits.responseBytesMax} bytes; copy fewer services`,
  );
}

function shaped<Shape extends z.ZodType>(what: string, bytes: Buffer, shape: Shape): z.output<Shape> {
  const value = jsonIn(bytes.toString());
  const parsed = shape.safeParse(value);
  if (parsed.success) return parsed.data;
  const wrong = value === undefined ? 'is no JSON' : `is wrong at "${parsed.error.issues[0]?.path.join('.')}"`;
  throw new SyncError(`the answer to ${what} ${wrong}; check \`url\` and \`kind\``);
}

/** Returns undefined for invalid JSON. */
export function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Kubernetes and etcd explain an error in `message`. Nacos 3 has only a category there, and the rest in `data`. */
function detailOf(text: string): string {
  const { data, message } = (jsonIn(text) ?? {}) as { readonly data?: unknown; readonly message?: unknown };
  const detail = [data || undefined, message].find((each) => typeof each === 'string') ?? text;
  return detail.slice(0, detailUnitsMax).replace(/\s+/g, ' ').trim();
}

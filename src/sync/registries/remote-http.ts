import { setMaxListeners } from 'node:events';
import { readFile } from 'node:fs/promises';
import { Agent, type Dispatcher, request } from 'undici';
import type * as z from 'zod';
import type { Clock } from '../../base/clock.ts';
import { type RegistryConfig, serversIn } from '../config.ts';
import { SyncError } from '../connector.ts';
import type { ServiceNames } from '../names.ts';

/** Another registry, for the modules that read and write it. */
export interface Remote {
  readonly config: RegistryConfig;
  readonly http: RemoteHttp;
  readonly clock: Clock;
  /** The id of the cluster of Rollcall. */
  readonly cluster: string;
  /** Selects and renames the imported services. */
  readonly names: ServiceNames;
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

const credentialsAdvice = '; check the credentials of the sync, and their rights';
const advices: ReadonlyMap<number, string> = new Map([
  [401, credentialsAdvice],
  [403, credentialsAdvice],
  [404, "; check `url`: Eureka's usually ends in /eureka, and that of Nacos in /nacos"],
]);

/** The registry returned an error status. */
export class StatusError extends SyncError {
  readonly status: number;
  /** The beginning of the body. */
  readonly detail: string;

  constructor(what: string, status: number, detail: string) {
    const advice = advices.get(status) ?? '';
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
  answerBytesMax: 256 * 1024 * 1024,
  connectMs: 3_000,
  silentMsMax: 15_000,
  /** The long-poll duration. A dead connection is detected after this plus `silentMsMax`. */
  watchMs: 20_000,
} as const;

const detailUnitsMax = 200;

/** Reads a secret. Called for each request, since programs such as Kubernetes rotate it. */
export async function secretIn(file: string): Promise<string> {
  return (await fileOf(file)).trim();
}

function fileOf(file: string): Promise<string> {
  return readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    throw new SyncError(`${file} cannot be read (${error.code}); correct the path in the configuration, or its rights`);
  });
}

/** Calls a registry over HTTP. After a failure it goes to the next server. It follows no redirect. */
export class RemoteHttp {
  readonly #config: RegistryConfig;
  readonly #servers: readonly string[];
  #at = 0;
  #agent: Promise<Agent> | undefined;

  constructor(config: RegistryConfig) {
    this.#config = config;
    this.#servers = serversIn(config.url).map((url) => url.replace(/\/+$/, ''));
  }

  /** @param shape Validates the response, so that a proxy's error page cannot count as an empty list. */
  async json<Shape extends z.ZodType>(
    call: Call,
    shape: Shape,
  ): Promise<{ readonly value: z.output<Shape>; readonly headers: Dispatcher.ResponseData['headers'] }> {
    const { chunks, headers, what } = await this.#open(call);
    const parts: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of chunks) {
      checkSize(what, (bytes += chunk.length));
      parts.push(chunk);
    }
    return { value: shaped(what, Buffer.concat(parts), shape), headers };
  }

  /** Reads a JSON Lines response, yielding the values of each chunk. */
  async *lines<Shape extends z.ZodType>(call: Call, shape: Shape): AsyncGenerator<readonly z.output<Shape>[]> {
    const { chunks, what } = await this.#open(call);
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
    const agent = await this.#agent?.catch(() => undefined);
    await agent?.destroy();
  }

  async #open({ body, headers, method = 'GET', path, query = {}, signal, waitMs = 0 }: Call) {
    const at = this.#at;
    const url = `${this.#servers[at]}${path}`;
    // Without the query, which may have a token.
    const what = `${method} ${url}`;
    const failed = (error: unknown): never => {
      if (at === this.#at && !signal.aborted) this.#moveOn();
      if (error instanceof SyncError) throw error;
      const { code, message } = error as NodeJS.ErrnoException;
      throw new SyncError(`${this.#servers[at]} does not answer: ${message || code}`, { cause: error });
    };
    const pairs = Object.entries(query).map(([name, value]): [string, string] => [name, String(value)]);
    const search = new URLSearchParams(pairs.filter(([, value]) => value !== '')).toString();
    const isForm = body instanceof URLSearchParams;
    const type = isForm ? 'application/x-www-form-urlencoded' : 'application/json';
    setMaxListeners(0, signal);
    const answer = await request(search === '' ? url : `${url}?${search}`, {
      dispatcher: await (this.#agent ??= this.#newAgent()).catch(failed),
      method,
      signal,
      headers: {
        accept: 'application/json',
        ...(body && { 'content-type': type }),
        ...(await this.#login()),
        ...headers,
      },
      body: body === undefined ? null : isForm ? body.toString() : JSON.stringify(body),
      headersTimeout: waitMs + remoteHttpLimits.silentMsMax,
      bodyTimeout: waitMs + remoteHttpLimits.silentMsMax,
    }).catch(failed);
    async function* chunksOf(): AsyncGenerator<Buffer> {
      try {
        yield* answer.body as AsyncIterable<Buffer>;
      } catch (error) {
        failed(error);
      }
    }
    if (answer.statusCode < 300) return { what, headers: answer.headers, chunks: chunksOf() };
    let text = '';
    for await (const chunk of chunksOf()) if ((text += chunk.toString()).length > 64 * 1024) break;
    const error = new StatusError(what, answer.statusCode, detailOf(text));
    throw answer.statusCode >= 500 ? failed(error) : error;
  }

  /** Switches to the next server, and reloads certificates in case they were renewed. */
  #moveOn(): void {
    this.#at = (this.#at + 1) % this.#servers.length;
    void this.#agent?.then((agent) => agent.close()).catch(() => undefined);
    this.#agent = undefined;
  }

  async #newAgent(): Promise<Agent> {
    const { ca, certificate, key } = this.#config;
    const connect = {
      timeout: remoteHttpLimits.connectMs,
      ...(ca === '' ? {} : { ca: await fileOf(ca) }),
      ...(certificate === '' ? {} : { cert: await fileOf(certificate), key: await fileOf(key) }),
    };
    return new Agent({ connect });
  }

  /** Builds the authentication headers. The etcd and Nacos modules exchange the password for a token themselves. */
  async #login(): Promise<Readonly<Record<string, string>>> {
    const { kind, passwordFile, tokenFile, user } = this.#config;
    const headers: Record<string, string> = {};
    if (user !== '' && kind !== 'etcd' && kind !== 'nacos') {
      headers['authorization'] = `Basic ${Buffer.from(`${user}:${await secretIn(passwordFile)}`).toString('base64')}`;
    }
    if (tokenFile === '') return headers;
    const token = await secretIn(tokenFile);
    return { ...headers, ...(kind === 'consul' ? { 'x-consul-token': token } : { authorization: `Bearer ${token}` }) };
  }
}

function checkSize(what: string, bytes: number): void {
  if (bytes <= remoteHttpLimits.answerBytesMax) return;
  throw new SyncError(
    `${what} was answered with more than ${remoteHttpLimits.answerBytesMax} bytes; copy fewer services`,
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

/** Kubernetes and etcd explain an error in a field of JSON. */
function detailOf(text: string): string {
  const { message } = (jsonIn(text) ?? {}) as { readonly message?: unknown };
  return (typeof message === 'string' ? message : text).slice(0, detailUnitsMax).replace(/\s+/g, ' ').trim();
}

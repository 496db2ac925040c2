import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect as connectHttp2, type IncomingHttpHeaders } from 'node:http2';
import { connect, isIP, type Socket } from 'node:net';
import { unescape as decode } from 'node:querystring';
import { connect as connectTls } from 'node:tls';
import { callFailure } from '../../domain/call-failure.ts';
import type { Clock } from '../../base/clock.ts';
import type { CalledEndpoint, MutualTls } from '../../client/mutual-tls/mutual-tls.ts';
import { grpcHeadBytes, grpcHealthPath, grpcResponseBytesMax, isServing } from '../../daemon/net/local-checks.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { counted } from '../../base/text/quantities.ts';
import { rejectionHeader, rejectionAdvice } from './rejected-caller.ts';
import { hostPort } from './resolve-command.ts';

export interface Step {
  readonly step: 'answer' | 'body' | 'connection' | 'instance' | 'left-out' | 'name' | 'redirect' | 'registry' | 'tls';
  readonly ms: number;
  readonly ok: boolean;
  readonly text: string;
}

export interface TracedCallOptions {
  readonly clock: Clock;
  readonly namespace: string;
  readonly service: string;
  readonly path: string;
  /** Timeout per step. */
  readonly timeoutMs: number;
}

type Destination = Pick<CalledEndpoint, 'address' | 'mutual' | 'port' | 'protocol'> & { readonly path: string };

const redirectsMax = 5;
const redirectStatuses: ReadonlySet<number | undefined> = new Set([301, 302, 303, 307, 308]);
const correctLocation = 'correct the Location header that the instance sends';
const rejectionUnitsMax = 1_000;
const bodyBytesMax = 16 * 1024 * 1024;

/** The instance responded with an error. */
class ErrorResponse extends Error {
  readonly next: string;

  constructor(what: string, next: string) {
    super(what);
    this.next = next;
  }
}

/** One call to one instance, step by step: a GET, a gRPC health check, or only a connection. */
export class TracedCall {
  readonly steps: Step[] = [];
  readonly #endpoint: CalledEndpoint;
  readonly #options: TracedCallOptions;
  #socket: Socket | undefined;
  readonly #redirects: string[] = [];

  constructor(endpoint: CalledEndpoint, options: TracedCallOptions) {
    this.#endpoint = endpoint;
    this.#options = options;
    const { id, protocol, zone } = endpoint;
    const text = `${id} at ${hostPort(endpoint)}, ${protocol}${zone && `, in ${zone}`}`;
    this.steps.push({ step: 'instance', ms: 0, ok: true, text });
  }

  /** Rejects with a CliError after the step that has failed. */
  async run(): Promise<void> {
    let next: Destination | undefined = { ...this.#endpoint, path: this.#options.path };
    while (next !== undefined) next = await this.#call(next);
  }

  /** Returns the destination of a redirect. */
  async #call(destination: Destination): Promise<Destination | undefined> {
    const { address: host, mutual, port, protocol } = destination;
    try {
      if (isIP(host) === 0) {
        await this.#step('name', async () => (await lookup(host, { all: true })).map(({ address }) => address).join());
      }
      let socket: Socket = (this.#socket = connect({ host, port }));
      await this.#step('connection', () => once(socket, 'connect').then(() => `from ${socket.localAddress}`));
      socket.on('error', () => undefined);
      if (mutual !== undefined) socket = await this.#authenticate(socket, protocol, mutual);
      else if (protocol === 'https') {
        const secure = connectTls({ socket, host, ...(isIP(host) === 0 && { servername: host }) });
        socket = this.#socket = secure.on('error', () => undefined);
        await this.#step('tls', async () => {
          await once(secure, 'secureConnect');
          return `${secure.getProtocol()}; its certificate is valid until ${secure.getPeerCertificate().valid_to}`;
        });
      }
      if (protocol === 'grpc')
        await this.#step('answer', () => checkHealth(socket, hostPort(destination), this.#advice));
      return /^https?$/.test(protocol) ? await this.#get(socket, destination) : undefined;
    } finally {
      this.#socket?.destroy();
    }
  }

  async #authenticate(socket: Socket, protocol: string, { options, rule, set }: MutualTls): Promise<Socket> {
    const alpn = protocol === 'grpc' ? ['h2'] : /^https?$/.test(protocol) ? ['http/1.1'] : undefined;
    const secure = connectTls({ socket, ALPNProtocols: alpn, ...options });
    this.#socket = secure.on('error', () => undefined);
    await this.#step('tls', async () => {
      await once(secure, 'secureConnect');
      const caller = set.id ?? 'a caller without a SPIFFE ID';
      if (set.expiresMs < this.#options.clock.wallMs()) {
        const what = `the certificate of ${caller} expired at ${new Date(set.expiresMs).toISOString()}`;
        throw new ErrorResponse(what, this.#advice('expired'));
      }
      const until = secure.getPeerCertificate().valid_to;
      return `${secure.getProtocol()}; ${caller} calls ${rule.identity}, whose certificate is valid until ${until}`;
    });
    return secure;
  }

  readonly #advice = (cause: string): string => rejectionAdvice(cause, this.#options, this.#endpoint.mutual?.set.id);

  async #get(socket: Socket, destination: Destination): Promise<Destination | undefined> {
    const responded = get(socket, destination);
    await this.#step('answer', async () => {
      const cause = (await responded).headers[rejectionHeader];
      if (cause === undefined) return statusText(await responded);
      const text = await textOf(await responded);
      throw new ErrorResponse(`it rejects this caller: ${text}`, this.#advice(String(cause)));
    });
    const response = await responded;
    const { location } = response.headers;
    if (location !== undefined && redirectStatuses.has(response.statusCode))
      return this.#redirect(destination, location);
    await this.#step('body', () => readBody(response));
    return undefined;
  }

  /** Stays on the instance's host: a registration must not send the operator's machine anywhere else. */
  async #redirect(from: Destination, location: string): Promise<Destination | undefined> {
    let next: Destination | undefined;
    await this.#step('redirect', async () => {
      const shown = location.slice(0, 200);
      const base = new URL(`${from.protocol}://${hostPort(from)}${from.path}`);
      const url = URL.canParse(location, base.href) ? new URL(location, base) : undefined;
      if (url === undefined || !/^https?:$/.test(url.protocol)) {
        throw new ErrorResponse(`it redirects to ${shown}, which is not an HTTP URL`, correctLocation);
      }
      if (url.hostname !== base.hostname) return `to ${shown}; not followed, since it is another host`;
      if (this.#redirects.push(shown) > redirectsMax) {
        throw new ErrorResponse(`it redirects more than ${redirectsMax} times`, correctLocation);
      }
      const protocol = url.protocol.slice(0, -1);
      const port = Number(url.port || (protocol === 'https' ? 443 : 80));
      next = { address: from.address, port, protocol, path: url.pathname + url.search };
      if (port === this.#endpoint.port && this.#endpoint.mutual) next = { ...next, mutual: this.#endpoint.mutual };
      return `to ${shown}`;
    });
    return next;
  }

  async #step(step: Step['step'], work: () => Promise<string>): Promise<void> {
    const { clock, service, timeoutMs } = this.#options;
    const startMs = clock.monotonicMs();
    const note = (ok: boolean, text: string): void =>
      void this.steps.push({ step, ms: Math.round(clock.monotonicMs() - startMs), ok, text });
    const code = { name: 'EAI_AGAIN', connection: 'ETIMEDOUT' }[step as string] ?? 'TIMEOUT';
    const late = Object.assign(new Error(code), { code });
    let cancel = (): void => undefined;
    const limit = new Promise<never>((_resolve, reject) => {
      const timer = clock.setTimer(timeoutMs, () => reject(late));
      cancel = () => timer.cancel();
    });
    try {
      note(true, await Promise.race([work(), limit]));
    } catch (error) {
      const { next, what } =
        error instanceof ErrorResponse
          ? { what: error.message, next: error.next }
          : callFailure(error, this.#endpoint.identity);
      note(false, what);
      const via = this.#redirects.length === 0 ? '' : `, redirected to ${this.#redirects.at(-1)}`;
      const hint = via !== '' && step === 'connection' ? correctLocation : next;
      const message = `instance ${this.#endpoint.id} of ${service} at ${hostPort(this.#endpoint)}${via}: ${what}`;
      throw new CliError(error === late ? exitCodes.timeout : exitCodes.unavailable, message, hint, {
        reason: 'CALL_FAILED',
      });
    } finally {
      cancel();
    }
  }
}

async function get(socket: Socket, destination: Destination): Promise<IncomingMessage> {
  const headers = { host: hostPort(destination) };
  const call = request({ createConnection: () => socket, headers, path: destination.path }).on(
    'error',
    () => undefined,
  );
  const [response] = (await once(call.end(), 'response')) as [IncomingMessage];
  return response;
}

async function readBody(response: IncomingMessage): Promise<string> {
  if (/^text\/event-stream/i.test(response.headers['content-type'] ?? '')) return 'an event stream; not read';
  let bytes = 0;
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > bodyBytesMax) return `more than ${bodyBytesMax} bytes; the rest is not read`;
    }
  } catch {
    throw new ErrorResponse(`its response breaks off after ${counted(bytes, 'byte')}`, nextAfter(0));
  }
  return counted(bytes, 'byte');
}

async function textOf(response: IncomingMessage): Promise<string> {
  let text = '';
  for await (const part of response.setEncoding('utf8') as AsyncIterable<string>) {
    text += part;
    if (text.length > rejectionUnitsMax) break;
  }
  return printable(text);
}

function printable(text: string): string {
  return text
    .slice(0, rejectionUnitsMax)
    .replace(/\p{Cc}+/gu, ' ')
    .trim();
}

function statusText({ statusCode: status = 0, statusMessage }: IncomingMessage): string {
  const text = `it answers GET with ${status} ${statusMessage?.slice(0, 80)}`;
  if (status < 400) return text;
  throw new ErrorResponse(text, nextAfter(status));
}

function nextAfter(status: number): string {
  if (status === 401 || status === 403) return 'it is reachable; give the caller the credentials that it requires';
  if (status === 404 || status === 405) return 'it is reachable; name a path that the service has with --path';
  if ([413, 414, 431].includes(status)) return 'the call is too large; send less, or raise the limit of the service';
  return 'it is reachable; look at the log of the instance';
}

function checkHealth(socket: Socket, authority: string, advice: (cause: string) => string): Promise<string> {
  return new Promise((resolve, reject) => {
    const session = connectHttp2(`http://${authority}`, { createConnection: () => socket }).on('error', reject);
    const type = { 'content-type': 'application/grpc', te: 'trailers' };
    const call = session.request({ ':method': 'POST', ':authority': authority, ':path': grpcHealthPath, ...type });
    let response = Buffer.alloc(0);
    const finish = ({ 'grpc-status': status, ...headers }: IncomingHttpHeaders): void => {
      if (status === '7') {
        const text = printable(decode(String(headers['grpc-message'] ?? 'PERMISSION_DENIED')));
        return reject(new ErrorResponse(`it rejects this caller: ${text}`, advice(String(headers[rejectionHeader]))));
      }
      if (status === '0' && isServing(response.subarray(grpcHeadBytes))) resolve('its health service says SERVING');
      else if (status === '12') resolve('it speaks gRPC, and has no health service');
      else if (status === undefined) return;
      const what = status === '0' ? 'does not say SERVING' : `answers with the status ${String(status).slice(0, 2)}`;
      reject(new ErrorResponse(`its health service ${what}`, nextAfter(0)));
    };
    call.on('data', (part: Buffer) => (response = Buffer.concat([response, part]).subarray(0, grpcResponseBytesMax)));
    call.on('response', finish).on('trailers', finish);
    call.on('error', (error: Error) => reject(error.cause ?? error));
    call.on('close', () => reject(Object.assign(new Error('no gRPC'), { code: 'ERR_HTTP2_ERROR' })));
    call.end(Buffer.alloc(grpcHeadBytes));
  });
}

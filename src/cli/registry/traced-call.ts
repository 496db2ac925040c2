import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect as connectHttp2, type IncomingHttpHeaders } from 'node:http2';
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { callFailure } from '../../base/call-failure.ts';
import type { Clock } from '../../base/clock.ts';
import type { ResolvedEndpoint } from '../../client/types.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { hostPort } from './resolve-command.ts';

export interface Step {
  readonly step: 'answer' | 'connection' | 'instance' | 'left-out' | 'name' | 'registry' | 'tls';
  readonly ms: number;
  readonly ok: boolean;
  readonly text: string;
}

export interface TracedCallOptions {
  readonly clock: Clock;
  readonly service: string;
  readonly path: string;
  /** Timeout per step. */
  readonly timeoutMs: number;
}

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
  readonly #endpoint: ResolvedEndpoint;
  readonly #options: TracedCallOptions;
  #socket: Socket | undefined;

  constructor(endpoint: ResolvedEndpoint, options: TracedCallOptions) {
    this.#endpoint = endpoint;
    this.#options = options;
  }

  /** Rejects with a CliError after the step that has failed. */
  async run(): Promise<void> {
    const { address: host, port, protocol } = this.#endpoint;
    try {
      if (isIP(host) === 0) {
        await this.#step('name', async () => (await lookup(host, { all: true })).map(({ address }) => address).join());
      }
      let socket: Socket = (this.#socket = connect({ host, port }));
      await this.#step('connection', () => once(socket, 'connect').then(() => `from ${socket.localAddress}`));
      socket.on('error', () => undefined);
      if (protocol === 'https') {
        const secure = connectTls({ socket, host, ...(isIP(host) === 0 && { servername: host }) });
        socket = this.#socket = secure.on('error', () => undefined);
        await this.#step('tls', async () => {
          await once(secure, 'secureConnect');
          return `${secure.getProtocol()}; its certificate is valid until ${secure.getPeerCertificate().valid_to}`;
        });
      }
      const authority = hostPort(this.#endpoint);
      if (protocol === 'grpc') await this.#step('answer', () => checkHealth(socket, authority));
      else if (/^https?$/.test(protocol)) await this.#step('answer', () => get(socket, authority, this.#options.path));
    } finally {
      this.#socket?.destroy();
    }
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
        error instanceof ErrorResponse ? { what: error.message, next: error.next } : callFailure(error);
      note(false, what);
      const message = `instance ${this.#endpoint.id} of ${service} at ${hostPort(this.#endpoint)}: ${what}`;
      throw new CliError(error === late ? exitCodes.timeout : exitCodes.unavailable, message, next, {
        reason: 'CALL_FAILED',
      });
    } finally {
      cancel();
    }
  }
}

async function get(socket: Socket, host: string, path: string): Promise<string> {
  const call = request({ createConnection: () => socket, headers: { host }, path }).on('error', () => undefined);
  const [{ statusCode: status = 0, statusMessage }] = (await once(call.end(), 'response')) as [IncomingMessage];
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

function checkHealth(socket: Socket, authority: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const session = connectHttp2(`http://${authority}`, { createConnection: () => socket }).on('error', reject);
    const type = { 'content-type': 'application/grpc', te: 'trailers' };
    const call = session.request({ ':method': 'POST', ':path': '/grpc.health.v1.Health/Check', ...type });
    let answer = Buffer.alloc(0);
    const finish = ({ 'grpc-status': status }: IncomingHttpHeaders): void => {
      // After the five-byte frame header: field 1 with the value 1, SERVING.
      if (status === '0' && answer.subarray(5).toString('hex') === '0801') resolve('its health service says SERVING');
      else if (status === '12') resolve('it speaks gRPC, and has no health service');
      else if (status === undefined) return;
      const what = status === '0' ? 'does not say SERVING' : `answers with the status ${String(status).slice(0, 2)}`;
      reject(new ErrorResponse(`its health service ${what}`, nextAfter(0)));
    };
    call.on('data', (part: Buffer) => (answer = Buffer.concat([answer, part]).subarray(0, 16)));
    call.on('response', finish).on('trailers', finish);
    call.on('error', (error: Error) => reject(error.cause ?? error));
    call.on('close', () => reject(Object.assign(new Error('no gRPC'), { code: 'ERR_HTTP2_ERROR' })));
    call.end(Buffer.alloc(5));
  });
}

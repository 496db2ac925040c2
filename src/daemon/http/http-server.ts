import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { internalError, RollcallError, type StatusCode } from '../../domain/errors.ts';
import { httpStatuses } from '../../base/net/http-statuses.ts';
import { firstBytes, TlsAcceptor, tlsHandshake, type ClientTlsOptions, mayBePlaintext } from '../net/tls.ts';
import { discardBody } from './early-response.ts';
import { type Page, type Route, textType } from './routes.ts';
import { sendPage } from './send-page.ts';
import type { Holding, Quotas } from '../../domain/limits/shared-quota.ts';

export interface HttpServerOptions {
  readonly routes: readonly Route[];
  /** Runs before each request, and rejects it with RollcallError. `route` is undefined for an unknown path. */
  readonly admit?: (request: IncomingMessage, route: Route | undefined) => Promise<void>;
  readonly clock: Clock;
  readonly limits?: HttpLimits;
  readonly quotas: Quotas;
  /** Default: plaintext only. Callers need no certificate. */
  readonly tls?: ClientTlsOptions | undefined;
  /** Only with `tls`: called for each connection before its first request, also for one in plaintext. */
  readonly onConnection?: ((socket: Socket) => void) | undefined;
  /** Only without `tls`: at the limit, a new connection replaces the one that has been idle the longest. */
  readonly closesIdleAtLimit?: boolean;
  /** Called for each connection that arrives at the limit. */
  readonly onConnectionLimit?: () => void;
  /** Called when a request fails with an internal error. */
  readonly onError: (error: unknown) => void;
}

/** Limits on the resources that clients can hold on the HTTP port. */
export interface HttpLimits {
  /** Default 256. */
  readonly connectionsMax: number;
  /** Default 100; the connection is closed after the last. */
  readonly requestsPerConnectionMax: number;
  /** Default 8 KiB. */
  readonly headerBytesMax: number;
  /** From the first byte of a request to its last header, and to its end. Defaults 5 s, 10 s. */
  readonly headersTimeoutMs: number;
  readonly requestTimeoutMs: number;
  /** Between two requests. Default 15 s, the usual interval of a scrape. */
  readonly keepAliveTimeoutMs: number;
  /** Idle timeout while a client sends a request or reads a response. Default 20 s. */
  readonly socketTimeoutMs: number;
}

export const httpLimits: HttpLimits = {
  connectionsMax: 256,
  requestsPerConnectionMax: 100,
  headerBytesMax: 8 * 1024,
  headersTimeoutMs: 5_000,
  requestTimeoutMs: 10_000,
  keepAliveTimeoutMs: 15_000,
  socketTimeoutMs: 20_000,
};

/** How often connections without complete headers are checked. */
const timeoutCheckMs = 1_000;

/** Status codes with which a well-formed request can be rejected. */
const rejections: ReadonlySet<StatusCode> = new Set([
  'UNAUTHENTICATED',
  'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED',
  'UNAVAILABLE',
]);

const readMethods = ['GET', 'HEAD'];

/** Tracks the connections that have no running handler. One whose client reads its response slowly counts as idle. */
class IdleConnections {
  readonly #open = new Map<Socket, { readonly holding: Holding; requests: number }>();
  /** The longest idle first. */
  readonly #idle = new Set<Socket>();

  add(socket: Socket, holding: Holding): void {
    this.#open.set(socket, { holding, requests: 0 });
    this.#idle.add(socket);
    socket.once('close', () => this.#forget(socket));
  }

  /** Records the start or the end of a handler. With pipelining, a connection has several. */
  count(socket: Socket, change: 1 | -1): void {
    const connection = this.#open.get(socket);
    if (connection === undefined) return;
    connection.requests += change;
    if (connection.requests === 0) this.#idle.add(socket);
    else this.#idle.delete(socket);
  }

  /** Closes the longest idle connection. Releases its quota at once, since `close` is emitted later. */
  closeOldest(): void {
    const [socket] = this.#idle;
    if (socket === undefined) return;
    this.#open.get(socket)?.holding.release();
    this.#forget(socket);
    socket.destroy();
  }

  #forget(socket: Socket): void {
    this.#open.delete(socket);
    this.#idle.delete(socket);
  }
}

/** An HTTP port of a member. `start` once, `stop` once. */
export class HttpServer {
  readonly #options: HttpServerOptions;
  readonly #server: Server;
  readonly #idle: IdleConnections | undefined;

  constructor(options: HttpServerOptions) {
    this.#options = options;
    this.#idle = options.closesIdleAtLimit === true ? new IdleConnections() : undefined;
    const limits = options.limits ?? httpLimits;
    this.#server = createServer({
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: limits.headersTimeoutMs,
      requestTimeout: limits.requestTimeoutMs,
      keepAliveTimeout: limits.keepAliveTimeoutMs,
      connectionsCheckingInterval: Math.min(timeoutCheckMs, limits.headersTimeoutMs),
      // TCP keepalive ends calls that wait for a lock if the client's machine is gone.
      keepAlive: true,
      keepAliveInitialDelay: limits.socketTimeoutMs,
    });
    secure(this.#server, options, limits.headersTimeoutMs);
    const connections = options.quotas.create('http_connections', limits.connectionsMax);
    this.#server.on('connection', (socket: Socket) => {
      if (connections.used >= connections.limit) {
        options.onConnectionLimit?.();
        this.#idle?.closeOldest();
      }
      const holding = connections.acquire(socket.remoteAddress ?? '', () => socket.destroy());
      if (holding === undefined) return void socket.destroy();
      socket.once('close', () => holding.release());
      this.#idle?.add(socket, holding);
    });
    this.#server.maxRequestsPerSocket = limits.requestsPerConnectionMax;
    this.#server.setTimeout(limits.socketTimeoutMs, (socket) => socket.destroy());
    this.#server.on('request', (request, response) => {
      this.#respond(request, response).catch((error: unknown) => {
        options.onError(error);
        response.destroy();
      });
    });
  }

  /** Resolves with the port; rejects if the address is not available. */
  start(host: string, port: number): Promise<number> {
    assert(!this.#server.listening, 'HTTP server started twice');
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen({ host, port }, () => {
        this.#server.off('error', reject);
        this.#server.on('error', this.#options.onError);
        resolve((this.#server.address() as AddressInfo).port);
      });
    });
  }

  /** Lets responses in flight finish for up to `graceMs`, then closes the remaining connections. */
  stop(graceMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(graceMs, () => this.#server.closeAllConnections());
      this.#server.close(() => {
        timer.cancel();
        resolve();
      });
      this.#server.closeIdleConnections();
    });
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { clock, limits = httpLimits, onError, routes } = this.#options;
    const [path = ''] = (request.url ?? '').split('?', 1);
    const route = routes.find((each) => (each.isPrefix === true ? path.startsWith(each.path) : each.path === path));
    // No idle timeout while the member handles the call, which may be waiting for a lock.
    request.socket.setTimeout(0);
    const send = async (page: Page): Promise<void> => {
      if (!request.complete) await discardBody({ request, response, clock });
      await sendPage(page, response, clock, limits.socketTimeoutMs);
    };
    try {
      await send(await this.#page(request, route));
    } catch (error) {
      // The client has left during its upload.
      if (error === request.errored) return;
      // After the status, only a closed connection tells the client that the response is incomplete.
      if (response.headersSent) throw error;
      onError(error);
      const failure = internalError();
      const page = route?.rejection?.(failure) ?? { status: 500, contentType: textType, body: `${failure.message}\n` };
      await send(page);
    }
  }

  async #page(request: IncomingMessage, route: Route | undefined): Promise<Page> {
    const { admit, routes } = this.#options;
    const { methods = readMethods, rejection = rejectionPage } = route ?? {};
    this.#idle?.count(request.socket, 1);
    try {
      await admit?.(request, route);
      if (!methods.includes(request.method ?? '')) {
        const headers = { Allow: methods.join(', '), Connection: 'close' };
        return { status: 405, contentType: textType, body: `Use ${methods.join(' or ')}.\n`, headers };
      }
      if (route === undefined) return { status: 404, contentType: textType, body: notFoundText(routes) };
      return await route.respond(request);
    } catch (error) {
      const page = error instanceof RollcallError ? rejection(error) : undefined;
      if (page === undefined) throw error;
      return page;
    } finally {
      this.#idle?.count(request.socket, -1);
    }
  }
}

/** Returns undefined if the error is an internal error rather than a rejection. */
function rejectionPage({ code, message, retryAfterMs }: RollcallError): Page | undefined {
  if (!rejections.has(code)) return undefined;
  const status = httpStatuses[code];
  const headers: Record<string, string> = {};
  if (status === 401) headers['WWW-Authenticate'] = 'Bearer';
  if (retryAfterMs !== undefined) headers['Retry-After'] = String(Math.ceil(retryAfterMs / 1_000));
  return { status, contentType: textType, body: `${message}\n`, headers };
}

/** Accepts TLS on the port, and plaintext where that is allowed. */
function secure(server: Server, { tls, clock, onConnection }: HttpServerOptions, silentMsMax: number): void {
  if (tls === undefined) return;
  const [serve] = server.listeners('connection');
  assert(serve !== undefined, 'the HTTP server has no connection listener');
  server.removeAllListeners('connection');
  const hand = (socket: Socket): void => {
    onConnection?.(socket);
    serve.call(server, socket);
  };
  const acceptor = new TlsAcceptor({
    source: tls.source,
    callers: 'clients',
    protocol: 'http/1.1',
    onConnection: hand,
  });
  server.on('connection', (socket: Socket) => {
    firstBytes(socket, { clock, count: 1, withinMs: silentMsMax }, ([byte]) => {
      if (byte === tlsHandshake) acceptor.take(socket);
      else if (tls.acceptsPlaintextTokens === true || mayBePlaintext(tls, socket)) hand(socket);
      else socket.destroy();
    });
  });
}

function notFoundText(routes: readonly Route[]): string {
  return `Not found. Available paths:\n${routes.map(({ path, text }) => `  ${path}  ${text}\n`).join('')}`;
}

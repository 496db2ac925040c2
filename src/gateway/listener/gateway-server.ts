import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  STATUS_CODES,
} from 'node:http';
import type { Duplex } from 'node:stream';
import type { CalledService, HttpCall } from '../http/http-call.ts';
import { must } from '../../base/assert.ts';
import { httpStatuses } from '../../base/net/http-statuses.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Network } from '../../daemon/net/targets.ts';
import type { Caller, KnownCallers, RateLimit } from '../known-callers.ts';
import { CallRecord, type CallRecordOptions } from '../telemetry/call-record.ts';
import { type Forwarded, fromGatewayHeader, isLoop, tokenHeader } from '../headers.ts';
import { HttpForwarder } from '../http/http-forwarder.ts';
import { endConnectionAfter, linger } from '../../daemon/http/early-response.ts';
import { isFromOtherSite } from './other-sites.ts';
import { Problem, problemOfRegistry } from '../problem.ts';
import { jsonBody, send, sendProblem } from '../send-json.ts';
import { type PlainRoute, type ServiceTarget, targetOf } from '../target.ts';
import { UnreadResponses } from '../http/unread-responses.ts';
import { forwardUpgrade } from '../http/upgrade-forwarder.ts';

/** A service that callers may reach. */
export interface ServedService extends CalledService {
  readonly gate: RateLimit;
  /** The `Host` header sent to its instances; '': their address. */
  readonly host: string;
  readonly serverName?: string;
}

export interface PlainCall {
  readonly route: PlainRoute;
  readonly query: URLSearchParams;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly caller: Caller;
  /** Associates the request with a service. Rejects with Problem if it is not served, or above its rate limit. */
  readonly enter: (service: string) => Promise<void>;
  readonly describeFailure: CallRecord['describeFailure'];
  /** Returns the data for a service's forwarding headers. */
  readonly forwarded: (service: string) => Forwarded & Pick<HttpCall, 'isServed'>;
}

export interface PlainResponse {
  readonly status: number;
  /** May hold numbers preserved by `parseExactly`. */
  readonly json: unknown;
}

/** Tells the server to forward the request to an instance. */
export interface PlainForward {
  readonly service: string;
  readonly resolver: CalledService['resolver'];
  readonly path: string;
}

export interface GatewayServerOptions extends CallRecordOptions {
  readonly services: {
    readonly open: ReadonlyMap<string, ServedService>;
    isListed(name: string): boolean;
    find(name: string): Promise<ServedService> | ServedService | undefined;
  };
  readonly callers: KnownCallers;
  /** Handles the gateway's built-in routes. Rejects with Problem or ClientError. */
  readonly respondPlain: (call: PlainCall) => Promise<PlainResponse | PlainForward>;
  /** Transcodes a request for a gRPC-only service. Rejects like `respondPlain`. */
  readonly forwardJson: (call: HttpCall, respond: (json: Buffer) => void) => Promise<void>;
  /** Name of this gateway in `Via`. */
  readonly pseudonym: string;
  readonly isSecure: boolean;
  readonly trustedProxies: readonly Network[];
  /** The origins allowed by CORS. */
  readonly allowedOrigins: readonly string[];
  /** Whether pages of other sites may call without a token. */
  readonly acceptsOtherSites?: boolean;
  /** Called for unexpected errors. */
  readonly onFault: (error: unknown) => void;
}

/** Resource limits for incoming connections. */
export const gatewayLimits = {
  headerBytesMax: 32 * 1024,
  /** From the first byte of a request to its last header. */
  headersMsMax: 10_000,
  /** Load balancers close idle connections after 60 s, and must be the first to do so. */
  keepAliveMs: 75_000,
  connectionsMax: 10_000,
  /** The idle time before TCP keepalive probes start. */
  silentMsMax: 30_000,
} as const;

/** Other versions of HTTP itself. Java's standard client offers one with each call. */
const versionsOfHttp = /^(?:h2c|http\/[\d.]+|tls\/[\d.]+)$/i;

/** How long browsers cache a preflight response, s. */
const corsMaxAgeSeconds = 600;

/** Handles HTTP/1.1 requests. */
export class GatewayServer {
  readonly server: Server;
  readonly #options: GatewayServerOptions;
  readonly #forwarder: HttpForwarder;
  readonly #unread: UnreadResponses;

  constructor(options: GatewayServerOptions) {
    this.#options = options;
    this.#forwarder = new HttpForwarder(options.clock);
    this.#unread = new UnreadResponses(options.clock);
    const { connectionsMax, headerBytesMax, headersMsMax, keepAliveMs, silentMsMax } = gatewayLimits;
    this.server = createServer({
      maxHeaderSize: headerBytesMax,
      headersTimeout: headersMsMax,
      connectionsCheckingInterval: headersMsMax,
      keepAliveTimeout: keepAliveMs,
      // Request bodies have no timeout.
      requestTimeout: 0,
      keepAlive: true,
      keepAliveInitialDelay: silentMsMax,
      shouldUpgradeCallback: (request) => !isOptionalUpgrade(request),
    });
    this.server.maxConnections = connectionsMax;
    // Node would drop further headers silently. Their size is limited anyway.
    this.server.maxHeadersCount = 0;
    this.server.on('request', (request, response) => void this.#respond(request, response));
    this.server.on('upgrade', (request, socket, head) => void this.#upgrade(request, socket, head));
  }

  close(): void {
    this.#forwarder.close();
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const report = this.recordOf(request);
    const { allowedOrigins, clock } = this.#options;
    try {
      if (handleCors(request, response, allowedOrigins)) return report.end(response.statusCode);
      const target = targetOf(request.url ?? '', request.headers[fromGatewayHeader]);
      const caller = this.callerOf(request);
      report.admit(caller);
      if ('route' in target) {
        await this.#respondPlain({ ...target, request, response, caller }, report);
      } else {
        const service = await this.serviceOf(target.service, report);
        await this.#forward({ ...this.#forwarded(target), service, request, response, span: report.span });
      }
    } catch (error) {
      const problem = report.reject(this.problemOf(error));
      endConnectionAfter({ request, response, clock });
      sendProblem(response, problem);
    }
    // There is no status if the caller disconnected before the response started.
    report.end(response.headersSent ? response.statusCode : httpStatuses.CANCELLED);
  }

  async #respondPlain(
    call: Omit<PlainCall, 'describeFailure' | 'enter' | 'forwarded'>,
    report: CallRecord,
  ): Promise<void> {
    const { request, response } = call;
    // The /service prefix also works for a service named like a built-in route.
    const forwarded = (service: string) => this.#forwarded({ service, path: '', prefix: `/service/${service}` });
    const enter = async (service: string): Promise<void> => {
      await this.serviceOf(service, report);
    };
    const describeFailure = (id: string, error: Error): string => report.describeFailure(id, error);
    const reply = await this.#options.respondPlain({ ...call, describeFailure, enter, forwarded });
    if ('json' in reply) {
      this.#send(response, reply.status, jsonBody(reply.json));
      return;
    }
    const { path, resolver } = reply;
    const service = { ...must(this.#options.services.open.get(reply.service), reply.service), resolver };
    await this.#forward({ ...forwarded(reply.service), path, service, request, response, span: report.span });
  }

  #forward(call: HttpCall): Promise<void> {
    // The caller has left while its service was looked up.
    if (call.response.destroyed) return Promise.resolve();
    if (!isGrpcOnly(call.service.resolver)) return this.#forwarder.forward(call);
    return this.#options.forwardJson(call, (body) => this.#send(call.response, 200, body));
  }

  /** Sends JSON that the gateway has in memory. */
  #send(response: ServerResponse, status: number, body: Buffer): void {
    this.#unread.add(response, body.length);
    send(response, status, 'application/json', body);
  }

  async #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    const report = this.recordOf(request);
    socket.on('error', () => socket.destroy());
    try {
      const target = targetOf(request.url ?? '', request.headers[fromGatewayHeader]);
      report.admit(this.callerOf(request), true);
      if ('route' in target) throw new Problem(400, `/${target.route} does not support upgrades; use /SERVICE/path`);
      const service = await this.serviceOf(target.service, report);
      if (socket.destroyed) return report.end(httpStatuses.CANCELLED);
      const { clock } = this.#options;
      report.end(await forwardUpgrade({ ...this.#forwarded(target), service, request, socket, head, clock }));
    } catch (error) {
      const { headers, message, status } = report.reject(this.problemOf(error));
      const all = { ...headers, 'content-type': 'text/plain; charset=utf-8', connection: 'close' };
      const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
      socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join('')}\r\n${message}\n`);
      linger(socket.resume(), this.#options.clock);
      report.end(status);
    }
  }

  /** Converts an error to the problem sent to the caller. */
  problemOf(error: unknown): Problem {
    if (error instanceof Problem) return error;
    if (error instanceof ClientError) return problemOfRegistry(error);
    this.#options.onFault(error);
    return new Problem(500, 'internal gateway error; see the gateway log');
  }

  /** @throws Problem */
  callerOf({ headers }: { readonly headers: IncomingHttpHeaders }): Caller {
    const { acceptsOtherSites, allowedOrigins, callers, pseudonym } = this.#options;
    if (isLoop(headers, pseudonym)) throw new Problem(508, 'the call has come through this gateway before');
    const token = headers[tokenHeader];
    const caller = callers.callerWith(typeof token === 'string' ? token : undefined);
    if (!acceptsOtherSites && token === undefined && isFromOtherSite(headers, allowedOrigins))
      throw new Problem(
        403,
        "pages of other sites may not call; use localhost, or add the page's origin to `allowedOrigins` in the gateway's configuration",
      );
    caller.gate.pass(`caller ${caller.name}`);
    return caller;
  }

  /** Rejects with Problem or ClientError. */
  async serviceOf(name: string, report: CallRecord): Promise<ServedService> {
    const service = await this.#options.services.find(name);
    if (service === undefined) {
      if (['healthz', 'livez', 'metrics'].includes(name)) {
        throw new Problem(404, `the gateway answers /${name} at the address \`metrics\` of its configuration`);
      }
      throw new Problem(404, `this gateway does not serve ${name}; add it to \`services\` in its configuration`);
    }
    report.service = name;
    service.gate.pass(`service ${name}`);
    return service;
  }

  #forwarded({ path, prefix, service }: ServiceTarget): Forwarded & Pick<HttpCall, 'isServed' | 'path'> {
    const { isSecure, pseudonym, services, trustedProxies } = this.#options;
    const { host = '', serverName } = services.open.get(service) ?? {};
    return {
      path,
      prefix,
      isSecure,
      pseudonym,
      host,
      serverName,
      trustedProxies,
      // Not every open service, or a redirect would depend on what others have called.
      isServed: (name) => name === service || services.isListed(name),
    };
  }

  recordOf(call: ConstructorParameters<typeof CallRecord>[1]): CallRecord {
    return new CallRecord(this.#options, call);
  }
}

/** No instance has an endpoint for HTTP: calls with JSON are translated. */
export function isGrpcOnly({ endpoints }: Pick<CalledService['resolver'], 'endpoints'>): boolean {
  return endpoints.length > 0 && endpoints.every(({ protocol }) => protocol === 'grpc');
}

/** Whether the upgrade is optional, so that a normal response will do (RFC 9110, 7.8). */
function isOptionalUpgrade({ headers }: IncomingMessage): boolean {
  // An unknown length would leave unclear where the other protocol begins.
  if (headers['transfer-encoding'] !== undefined) return true;
  return (headers.upgrade ?? '').split(',').every((each) => versionsOfHttp.test(each.trim()));
}

/**
 * Sets CORS headers for allowed origins. Returns true if it has responded to a preflight request, which carries no
 * token.
 */
function handleCors(request: IncomingMessage, response: ServerResponse, origins: readonly string[]): boolean {
  if (origins.length === 0) return false;
  const { origin = '', 'access-control-request-method': method } = request.headers;
  response.setHeader('vary', 'Origin');
  if (!origins.includes(origin)) return false;
  response.setHeader('access-control-allow-origin', origin);
  response.setHeader('access-control-expose-headers', '*');
  if (request.method !== 'OPTIONS' || method === undefined) return false;
  response.setHeader('access-control-allow-methods', method);
  response.setHeader('access-control-allow-headers', request.headers['access-control-request-headers'] ?? '');
  response.setHeader('access-control-max-age', corsMaxAgeSeconds);
  response.writeHead(204).end();
  return true;
}

import type { OutgoingHttpHeaders } from 'node:http';
import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { httpStatuses } from '../../base/net/http-statuses.ts';
import { isWithin, type Network } from '../../daemon/net/targets.ts';
import type { CallRecord } from '../telemetry/call-record.ts';
import type { GatewayServer } from '../listener/gateway-server.ts';
import { type GrpcResponse, type GrpcCalls, metadataOf, ResetByInstance } from './grpc-calls.ts';
import { statusIn, statusTrailers } from './grpc-status.ts';
import { fromGatewayHeader, hopByHop, reachOf, tokenHeader } from '../headers.ts';
import { externalUrlOf, urlHeaders } from '../listener/proxies.ts';
import type { Problem } from '../problem.ts';

/** The metadata key that selects the service. Without it, `:authority` does. */
const serviceKey = 'rollcall-service';

const { NGHTTP2_INTERNAL_ERROR } = constants;

/** Headers that the gateway replaces or consumes. */
const own = [
  ':authority',
  ':scheme',
  'host',
  'via',
  'x-forwarded-for',
  ...urlHeaders,
  tokenHeader,
  fromGatewayHeader,
  serviceKey,
];

export interface GrpcProxyOptions {
  /** Looks up callers and services. */
  readonly server: GatewayServer;
  readonly services: ReadonlyMap<string, { readonly grpc: GrpcCalls }>;
  readonly pseudonym: string;
  readonly trustedProxies: readonly Network[];
}

/** Proxies gRPC calls to instances without parsing their messages. */
export class GrpcProxy {
  readonly #options: GrpcProxyOptions;

  constructor(options: GrpcProxyOptions) {
    this.#options = options;
  }

  async respond(caller: ServerHttp2Stream, headers: IncomingHttpHeaders, raw: readonly string[]): Promise<void> {
    const { server } = this.#options;
    const report = server.recordOf({ method: 'POST', url: headers[':path'], headers });
    const left = new AbortController();
    const closed = new Promise<void>((resolve) => caller.once('close', resolve));
    void closed.then(() => left.abort());
    let response: GrpcResponse | undefined;
    try {
      const calls = await this.#admit(headers, report);
      const call = {
        headers: { ...this.#headersFor(headers, raw, caller), ...report.span?.headers() },
        span: report.span,
        body: caller,
        signal: left.signal,
        wish: reachOf(headers),
      };
      response = await calls.begin(call);
      passOn(response, caller);
    } catch (error) {
      if (error instanceof ResetByInstance) caller.close(error.code || NGHTTP2_INTERNAL_ERROR);
      else reject(caller, report.reject(server.problemOf(error)));
    }
    await closed;
    const { problem } = report;
    const code = statusIn(problem ? statusTrailers(problem) : (response?.trailers ?? {}))?.code ?? 'CANCELLED';
    report.end(problem?.status ?? httpStatuses[code], code);
  }

  /** Rejects with Problem or ClientError. */
  async #admit(headers: IncomingHttpHeaders, report: CallRecord): Promise<GrpcCalls> {
    const { server, services } = this.#options;
    report.admit(server.callerOf({ headers }));
    const { ':authority': authority = '' } = headers;
    const named = headers[fromGatewayHeader] ?? headers[serviceKey];
    // Some clients add a port to any authority.
    const name = typeof named === 'string' ? named : authority.replace(/:\d+$/, '');
    await server.serviceOf(name, report);
    const found = services.get(name)?.grpc;
    if (found === undefined) throw new Error(`${name} is served, but not over gRPC`);
    return found;
  }

  #headersFor(
    headers: IncomingHttpHeaders,
    raw: readonly string[],
    { session }: ServerHttp2Stream,
  ): OutgoingHttpHeaders {
    const metadata = metadataOf(raw);
    for (const name of own) delete metadata[name];
    // Services use it to tell whether the caller understands trailers.
    for (const name of hopByHop) if (name !== 'te') delete metadata[name];
    const peer = session?.socket.remoteAddress;
    if (!isWithin(peer ?? '', this.#options.trustedProxies)) delete metadata['forwarded'];
    for (const [part, value] of Object.entries(externalUrlOf(headers, peer ?? '', this.#options.trustedProxies))) {
      if (typeof value === 'string') metadata[`x-forwarded-${part}`] = value;
    }
    const { via, 'x-forwarded-for': before } = headers;
    const join = (...parts: readonly (string | string[] | undefined)[]): string =>
      parts.flatMap((part) => part ?? []).join(', ');
    return {
      ...metadata,
      via: join(via, `2 ${this.#options.pseudonym}`),
      'x-forwarded-for': join(before, peer),
    };
  }
}

function passOn(response: GrpcResponse, caller: ServerHttp2Stream): void {
  if (caller.destroyed) return;
  const { headers = {}, stream, trailers } = response;
  // Send a Date header only if the service did.
  const own = { sendDate: false };
  if (trailers === headers) {
    caller.respond(headers, { ...own, endStream: true });
    caller.resume();
    return;
  }
  caller.respond(headers, { ...own, waitForTrailers: true });
  const end = (): void => {
    if (caller.destroyed) return;
    if (response.trailers === undefined) caller.close(stream.rstCode || NGHTTP2_INTERNAL_ERROR);
    else caller.sendTrailers(response.trailers);
  };
  caller.once('wantTrailers', () => {
    if (response.trailers === undefined) void response.ended.then(end);
    else end();
  });
  void response.ended.then(() => {
    // Unread request data would keep the caller's stream open.
    caller.resume();
    if (response.trailers !== undefined) return;
    if (response.isLost) {
      response.trailers = statusTrailers({ status: 503, message: 'the connection to the instance was lost' });
      caller.end();
    } else end();
  });
  stream.pipe(caller);
}

function reject(caller: ServerHttp2Stream, problem: Problem): void {
  if (caller.destroyed) return;
  const headers = { ':status': 200, 'content-type': 'application/grpc', ...statusTrailers(problem) };
  caller.respond(headers, { endStream: true });
  caller.resume();
}

import { type ClientRequest, type IncomingMessage, request as sendPlainly } from 'node:http';
import { request as sendSecurely } from 'node:https';
import type { Duplex } from 'node:stream';
import type { CalledService } from './http-call.ts';
import { provesNoSpeed } from '../../domain/balance/call-cost.ts';
import { reasonOfHttpStatus } from '../../domain/balance/outcome.ts';
import { isIdempotent } from '../../domain/balance/retries.ts';
import { reasonOfError } from '../../domain/call-failure.ts';
import type { Clock } from '../../base/clock.ts';
import { Attempts } from '../../client/resolve/attempts.ts';
import { answerHeadBytesMax } from '../../client/resolve/forgiving-socket.ts';
import { gatewayProtocol } from '../../client/resolve/fallback-places.ts';
import type { PickedEndpoint } from '../../client/resolve/resolver-types.ts';
import { whenConnected } from '../connected.ts';
import { confirmHost, hostOf, lookUpHost } from '../container-addresses.ts';
import { fieldLines, forHttp1, type Headers } from '../header-fields.ts';
import { endToEnd, type Forwarded, headersFor, reachOf } from '../headers.ts';
import { InstanceProblem, timeoutError, Problem } from '../problem.ts';
import { endWith, framed } from './instance-response.ts';
import { httpOptions, instanceTls } from './instance-tls.ts';
import { bodyLimits } from './request-body.ts';

/** A request to switch protocols, for example to WebSocket. */
export interface UpgradeCall extends Forwarded {
  readonly service: CalledService;
  readonly request: IncomingMessage;
  readonly socket: Duplex;
  /** Bytes already received after the request head. */
  readonly head: Buffer;
  readonly path: string;
  readonly clock: Clock;
}

/** An attempt that got no response. */
interface Miss {
  readonly error: Error;
  readonly isLate: boolean;
  readonly wasSent: boolean;
}

/**
 * Tunnels between the caller and an instance until either closes, then resolves to the instance's status code. Rejects
 * with Problem only before the response starts.
 */
export async function forwardUpgrade(call: UpgradeCall): Promise<number> {
  const { budget, name, resolver } = call.service;
  const { method = 'GET' } = call.request;
  const body = await bodyOf(call);
  const attempts = new Attempts(resolver, budget, reachOf(call.request.headers));
  for (;;) {
    const server = attempts.next();
    const result = await attempt(call, server, body);
    if (typeof result === 'number') {
      server.done(result === 499 ? { abandoned: true } : { reason: reasonOfHttpStatus(result) });
      return result;
    }
    const { error, isLate, wasSent } = result;
    server.done({ reason: reasonOfError(error) });
    const isRepeatable =
      !wasSent || (server.protocol !== gatewayProtocol && body.length === 0 && isIdempotent(method, false));
    const problem = new InstanceProblem(isLate ? 504 : 502, name, server, error);
    if (!isRepeatable || !attempts.takeRetry(problem.code)) throw problem;
  }
}

/** Reads the request body that precedes the new protocol, such as Docker's exec options. */
async function bodyOf({ head, request, socket }: UpgradeCall): Promise<Buffer> {
  const length = Number(request.headers['content-length'] ?? 0);
  const { bytesMax } = bodyLimits;
  if (length > bytesMax) throw new Problem(413, `an upgrade request may have at most ${bytesMax} bytes`);
  if (head.length > 0) socket.unshift(head);
  const hasLeft = (): never => {
    throw new Problem(400, 'the caller left before the end of the body');
  };
  const parts = (await request.toArray().catch(hasLeft)) as Buffer[];
  // The executable's Node.js 24 leaves the body in the socket instead.
  let left = parts.reduce((rest, part) => rest - part.length, length);
  while (left > 0) {
    const part = socket.read(Math.min(left, socket.readableLength)) as Buffer | null;
    if (part === null) {
      await new Promise((resolve) => socket.once('readable', resolve).once('end', resolve).once('close', resolve));
      if (socket.destroyed || socket.readableEnded) hasLeft();
      continue;
    }
    parts.push(part);
    left -= part.length;
  }
  return Buffer.concat(parts);
}

/** Resolves with the response status when the connection has ended. */
function attempt(call: UpgradeCall, server: PickedEndpoint, body: Buffer): Promise<number | Miss> {
  const { clock, path, request, service, socket } = call;
  const { method, headers: requestHeaders } = request;
  const hop = service.findHop?.(server, service.name);
  const own = { ...headersFor(request, server, hop ? { ...call, host: '' } : call), ...hop?.headers };
  const switching = { ...own, trailer: undefined, connection: 'Upgrade', upgrade: requestHeaders.upgrade ?? '' };
  const headers = forHttp1(framed(switching, body), request.rawHeaders);
  const { port, protocol } = server;
  const mutual = hop ? undefined : server.tls;
  const send = protocol === 'https' || hop || mutual ? sendSecurely : sendPlainly;
  return new Promise((resolve) => {
    const options = {
      host: hostOf(server),
      lookup: lookUpHost,
      port,
      method,
      path,
      headers,
      setHost: false,
      agent: false,
    } as const;
    const tls = hop ? hop.ca && { ca: hop.ca } : mutual ? httpOptions(mutual) : instanceTls(service.name, call);
    const upstream = send({ ...options, ...tls, maxHeaderSize: answerHeadBytesMax });
    upstream.maxHeadersCount = 0;
    let [wasSent, isLate] = [false, false];
    const begin = (error: Error | null): void => {
      if (error !== null) upstream.destroy(error);
      if (upstream.destroyed) return;
      wasSent = true;
      endWith(upstream.setTimeout(service.timeoutMs), body);
    };
    whenConnected(upstream, clock, () => confirmHost(options.host, begin), mutual !== undefined);
    const left = (): void => void upstream.destroy();
    socket.once('close', left);
    upstream.once('timeout', () => {
      isLate = true;
      upstream.destroy(timeoutError());
    });
    upstream.once('error', (error) => {
      socket.off('close', left);
      resolve(socket.destroyed ? 499 : { error, isLate, wasSent });
    });
    upstream.once('upgrade', () => server.measured?.(false));
    upstream.once('response', ({ statusCode = 502 }) => server.measured?.(provesNoSpeed(statusCode)));
    relayResponse(upstream, socket, resolve);
  });
}

function relayResponse(upstream: ClientRequest, socket: Duplex, ended: (status: number) => void): void {
  upstream.once('upgrade', (response, far, farHead) => {
    far.setTimeout(0);
    socket.write(statusAndHeaders(response, { connection: 'Upgrade', upgrade: response.headers.upgrade }), 'latin1');
    socket.write(farHead);
    connect(socket, far, () => ended(101));
  });
  // The instance declined the upgrade; forward its response.
  upstream.once('response', (response) => {
    upstream.setTimeout(0);
    socket.write(statusAndHeaders(response, { connection: 'close', trailer: undefined }), 'latin1');
    response.pipe(socket);
    socket.once('close', () => ended(response.statusCode ?? 502));
  });
}

function statusAndHeaders({ rawHeaders, statusCode = 502, statusMessage = '' }: IncomingMessage, own: Headers): string {
  return `HTTP/1.1 ${statusCode} ${statusMessage}\r\n${fieldLines({ ...endToEnd(rawHeaders), ...own }, rawHeaders)}`;
}

/** Whatever ends one side ends the other. */
function connect(near: Duplex, far: Duplex, closed: () => void): void {
  near.pipe(far).pipe(near);
  near.once('error', () => far.destroy()).once('close', () => far.destroy());
  far.once('error', () => near.destroy()).once('close', () => near.destroy());
  near.once('close', closed);
}

import type { IncomingMessage, Server as HttpServer, ServerResponse } from 'node:http';
import {
  createServer,
  type Http2Server,
  Http2ServerRequest,
  Http2ServerResponse,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { Clock } from '../../base/clock.ts';
import { gatewayBounds } from './gateway-server.ts';

export const http2Bounds = {
  /** Calls of one connection at a time. Clients are told, and let further calls wait. */
  streamsMax: 256,
  /** What HTTP/2 may hold for one connection, MB (10^6). */
  sessionMemoryMb: 32,
  /** What a caller may send before the gateway has read it, for all calls of a connection and for one. */
  connectionWindowBytes: 1024 * 1024,
  streamWindowBytes: 64 * 1024,
  /** After so much time a connection is asked whether its caller is still there, and how long the answer may take. */
  pingEveryMs: 30_000,
  pingMsMax: 10_000,
} as const;

/** Not `application/grpc-web`, which is another protocol. */
const grpcType = /^application\/grpc(?:[+;\s]|$)/i;

export interface Http2ServerOptions {
  readonly clock: Clock;
  /** Answers what is no gRPC: browsers use HTTP/2 wherever they find it with TLS. */
  readonly http1: HttpServer;
  readonly onGrpc: (stream: ServerHttp2Stream, headers: IncomingHttpHeaders, raw: readonly string[]) => void;
}

/** Takes calls over HTTP/2. It has no port of its own: connections are handed to it. */
export function createHttp2Server({ clock, http1, onGrpc }: Http2ServerOptions): Http2Server {
  const { connectionWindowBytes, sessionMemoryMb, streamsMax, streamWindowBytes } = http2Bounds;
  const server = createServer({
    maxSessionMemory: sessionMemoryMb,
    settings: {
      maxConcurrentStreams: streamsMax,
      maxHeaderListSize: gatewayBounds.headerBytesMax,
      initialWindowSize: streamWindowBytes,
    },
  });
  server.on('session', (session) => {
    session.setLocalWindowSize(connectionWindowBytes);
    keepAlive(session, clock);
  });
  server.on('stream', (stream, headers, _flags, raw: readonly string[] = []) => {
    stream.on('error', () => undefined);
    if (grpcType.test(headers['content-type'] ?? '')) {
      onGrpc(stream, headers, raw);
      return;
    }
    // Node answers it for listeners of `request` alone.
    if (headers.expect?.toLowerCase() === '100-continue') stream.additionalHeaders({ ':status': 100 });
    http1.emit('request', ...asHttp1(stream, headers, raw));
  });
  return server;
}

/** TCP notices a machine that is gone, but not a process that stands still. */
function keepAlive(session: ServerHttp2Session, clock: Clock): void {
  const { pingEveryMs, pingMsMax } = http2Bounds;
  const ping = (): void => {
    timer = clock.setTimer(pingMsMax, () => session.destroy(), { unref: true });
    session.ping((error) => {
      timer.cancel();
      if (error === null) arm();
    });
  };
  const arm = (): void => void (timer = clock.setTimer(pingEveryMs, ping, { unref: true }));
  let timer = clock.setTimer(pingEveryMs, ping, { unref: true });
  session.once('close', () => timer.cancel());
}

/** Node's own classes, with the headers that HTTP/1.1 has. */
function asHttp1(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  raw: readonly string[],
): [IncomingMessage, ServerResponse] {
  const { ':authority': host = '' } = headers;
  const hasLength = stream.endAfterHeaders || headers['content-length'] !== undefined;
  const both = { host, ...headers, ...(hasLength ? {} : { 'transfer-encoding': 'chunked' }) };
  const request = new Http2ServerRequest(stream, both, {}, raw);
  const response = new Http2ServerResponse(stream);
  // Node leaves these out.
  Object.defineProperties(response, { req: { value: request }, destroyed: { get: () => stream.destroyed } });
  return [request, response] as unknown as [IncomingMessage, ServerResponse];
}

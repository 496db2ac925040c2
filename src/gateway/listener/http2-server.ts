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
import { gatewayLimits } from './gateway-server.ts';

export const http2Limits = {
  /** Concurrent calls per connection. Advertised to clients, which queue further calls. */
  streamsMax: 256,
  /** HTTP/2 counts 32 bytes for each field, so no more fit into `headerBytesMax`. Node's default is 128. */
  fieldsMax: 1024,
  /** The memory limit per connection, MB (10^6). */
  sessionMemoryMb: 32,
  /** Flow control windows, per connection and per stream. */
  connectionWindowBytes: 1024 * 1024,
  streamWindowBytes: 64 * 1024,
  /** The keepalive ping interval and timeout. */
  pingEveryMs: 30_000,
  pingMsMax: 10_000,
} as const;

/** Not `application/grpc-web`, which is another protocol. */
const grpcType = /^application\/grpc(?:[+;\s]|$)/i;

export interface Http2ServerOptions {
  readonly clock: Clock;
  /** Handles non-gRPC requests: browsers use HTTP/2 whenever TLS offers it. */
  readonly http1: HttpServer;
  readonly onGrpc: (stream: ServerHttp2Stream, headers: IncomingHttpHeaders, raw: readonly string[]) => void;
}

/** Accepts calls over HTTP/2. It has no port of its own: connections are handed to it. */
export function createHttp2Server({ clock, http1, onGrpc }: Http2ServerOptions): Http2Server {
  const { connectionWindowBytes, sessionMemoryMb, streamsMax, streamWindowBytes } = http2Limits;
  const server = createServer({
    maxSessionMemory: sessionMemoryMb,
    maxHeaderListPairs: http2Limits.fieldsMax,
    settings: {
      maxConcurrentStreams: streamsMax,
      maxHeaderListSize: gatewayLimits.headerBytesMax,
      initialWindowSize: streamWindowBytes,
    },
  });
  server.on('session', (session) => {
    session.setLocalWindowSize(connectionWindowBytes);
    keepAlive(session, clock);
  });
  server.on(
    'stream',
    (stream: ServerHttp2Stream, headers: IncomingHttpHeaders, _flags: number, raw: readonly string[] = []) => {
      stream.on('error', () => undefined);
      if (grpcType.test(headers['content-type'] ?? '')) {
        onGrpc(stream, headers, raw);
        return;
      }
      // Node handles `expect` only if there is a `request` listener.
      if (headers.expect?.toLowerCase() === '100-continue') stream.additionalHeaders({ ':status': 100 });
      http1.emit('request', ...asHttp1(stream, headers, raw));
    },
  );
  return server;
}

/** TCP keepalive detects a dead machine, but not a stalled process. */
function keepAlive(session: ServerHttp2Session, clock: Clock): void {
  const { pingEveryMs, pingMsMax } = http2Limits;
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

/** Wraps a stream in Node's compatibility classes, adding the HTTP/1.1 headers. */
function asHttp1(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  raw: readonly string[],
): [IncomingMessage, ServerResponse] {
  const { ':authority': host = '' } = headers;
  // HTTP/2 allows trailers after a body with a length, but HTTP/1.1 does not.
  const hasLength =
    stream.endAfterHeaders || (headers['content-length'] !== undefined && headers.trailer === undefined);
  const both = { host, ...headers, ...(hasLength ? {} : { 'transfer-encoding': 'chunked' }) };
  const request = new Http2ServerRequest(stream, both, {}, raw);
  const response = new Http2ServerResponse(stream);
  // Node leaves these out.
  Object.defineProperties(response, { req: { value: request }, destroyed: { get: () => stream.destroyed } });
  // Node reports the end of a HEAD request only after `response.end()`.
  if (headers[':method'] === 'HEAD') stream.once('close', () => response.writableEnded || response.emit('close'));
  return [request, response] as unknown as [IncomingMessage, ServerResponse];
}

import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2';
import { type Server, status } from '@grpc/grpc-js';
import { isError } from '../../base/is-error.ts';
import { assert } from '../../base/assert.ts';

type StreamHandler = (extraInterceptors: unknown, stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;
type SessionHandler = (http2Server: unknown) => (session: ServerHttp2Session) => void;
/** The status of a call that is rejected before anything of it is read. */
export interface StreamRejection {
  readonly code: status;
  readonly message: string;
}

type PingCallback = (error: Error | null, durationMs: number, payload: Buffer) => void;

/**
 * Rejects compressed requests, and protects the process from streams that end before their call begins. A client may
 * open a stream and reset it within one read of its socket. grpc-js (1.14.7) then answers a destroyed stream if it does
 * not know the method or content type, and HTTP/2 throws out of the event. This guard ignores such streams. Other
 * errors of HTTP/2 end only their stream. Errors of our own handlers pass.
 *
 * Call it before the first connection. It wraps a private method, and asserts that the installed version has it.
 *
 * @param rejection Returns why a call to this path is rejected; undefined: it is accepted.
 */
export function guardStreams(
  server: Server,
  rejection: (
    path: string,
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
  ) => StreamRejection | undefined = () => undefined,
): void {
  const guarded = server as unknown as { _streamHandler?: StreamHandler };
  const original = guarded._streamHandler;
  assert(typeof original === 'function', 'this version of grpc-js takes streams by another method');
  guarded._streamHandler = function guardedStreamHandler(this: Server, extraInterceptors, stream, headers) {
    if (stream.destroyed || stream.closed) {
      stream.on('error', ignore);
      return;
    }
    const encoding = headers['grpc-encoding'];
    try {
      const rejected = rejection(headers[':path'] ?? '', stream, headers);
      if (rejected !== undefined) return reject(stream, rejected);
      // grpc-js inflates each message as soon as it arrives, for all streams of a connection at once. A kilobyte
      // becomes a megabyte: 1.2 MB over 20 connections took 680 MB of a member's memory. Requests are small, so no
      // client needs compression.
      if (encoding !== undefined && encoding !== 'identity') {
        return reject(stream, { code: status.UNIMPLEMENTED, message: 'compressed requests are not supported' });
      }
      original.call(this, extraInterceptors, stream, headers);
    } catch (error) {
      if (!isOfHttp2(error)) throw error;
      stream.on('error', ignore);
      stream.destroy();
    }
  };
}

/**
 * Keeps grpc-js from cutting running calls while a connection closes. Its keepalive still pings there, HTTP/2 rejects
 * the ping, and grpc-js takes that for a dead client. This guard answers such pings itself. TCP detects a client that
 * is really gone, or the connection is cut when the grace period is over.
 *
 * Call it before the first connection. It wraps a private method, too.
 */
export function guardSessions(server: Server, onSession?: (session: ServerHttp2Session) => void): void {
  const guarded = server as unknown as { _sessionHandler?: SessionHandler };
  const original = guarded._sessionHandler;
  assert(typeof original === 'function', 'this version of grpc-js takes connections by another method');
  guarded._sessionHandler = function guardedSessionHandler(this: Server, http2Server) {
    const handle = original.call(this, http2Server);
    return (session) => {
      const ping = session.ping.bind(session) as (callback: PingCallback) => boolean;
      const guardedPing = (callback: PingCallback): boolean => {
        if (!session.closed) return ping(callback);
        queueMicrotask(() => callback(null, 0, Buffer.alloc(0)));
        return true;
      };
      Object.assign(session, { ping: guardedPing });
      onSession?.(session);
      handle(session);
    };
  };
}

function reject(stream: ServerHttp2Stream, { code, message }: StreamRejection): void {
  stream.on('error', ignore);
  stream.respond(
    {
      ':status': 200,
      'content-type': 'application/grpc+proto',
      'grpc-status': code,
      'grpc-message': encodeURI(message),
      'grpc-accept-encoding': 'identity',
    },
    { endStream: true },
  );
  // Reads and drops further data, so that the client's half of the stream can end.
  stream.resume();
}

function isOfHttp2(error: unknown): boolean {
  return isError(error) && 'code' in error && String(error.code).startsWith('ERR_HTTP2_');
}

function ignore(): void {
  // The client has gone.
}

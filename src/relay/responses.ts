// What a relay says itself. No byte of these connections reaches the program.
import { createServer as createHttp2Server, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { Rejection } from './verdict.ts';

const permissionDenied = 7;

/** Rejects the first request in the caller's protocol, or closes the connection. The owner limits its time. */
export function reject(socket: Socket, { reason, text }: Rejection): void {
  socket.once('end', () => socket.end());
  socket.once('readable', () => {
    const first = socket.read() as Buffer | null;
    const start = first?.toString('latin1', 0, 16) ?? '';
    if (start.startsWith('PRI * ')) {
      socket.unshift(first);
      rejectHttp2(socket, { reason, text });
    } else if (/^[A-Z]{3,9} /.test(start))
      respond(socket, '403 Forbidden', text, start.startsWith('HEAD '), `Rollcall-Rejected: ${reason}\r\n`);
    else socket.destroy();
  });
}

/** Reads on, since a caller that still sends a body would otherwise get a reset instead of the response. */
export function respond(
  socket: Socket,
  status: string,
  text: string,
  isHead: boolean = false,
  headers: string = '',
): void {
  const body = `${text}\n`;
  const head = `HTTP/1.1 ${status}\r\n${headers}Content-Type: text/plain\r\nContent-Length: ${Buffer.byteLength(body)}\r\nConnection: close\r\n\r\n`;
  socket.resume().end(isHead ? head : head + body);
}

function rejectHttp2(socket: Socket, { reason, text }: Rejection): void {
  const server = createHttp2Server({ settings: { maxConcurrentStreams: 100 }, maxSessionMemory: 1 });
  server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    stream.on('error', () => undefined).resume();
    if (stream.destroyed || stream.closed) return;
    const marked = { 'rollcall-rejected': reason };
    if (headers['content-type']?.startsWith('application/grpc')) {
      const status = { 'grpc-status': permissionDenied, 'grpc-message': encodeURIComponent(text) };
      stream.respond({ ':status': 200, 'content-type': 'application/grpc', ...status, ...marked }, { endStream: true });
    } else {
      stream.respond({ ':status': 403, 'content-type': 'text/plain', ...marked });
      if (stream.writable) stream.end(`${text}\n`);
    }
    // The next call needs a new connection, since the rule may have changed by then.
    stream.session?.close();
  });
  server.emit('connection', socket);
}

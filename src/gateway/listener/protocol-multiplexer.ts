import type { Server as HttpServer } from 'node:http';
import type { Http2Server } from 'node:http2';
import type { Socket } from 'node:net';
import { createServer, type Server as TlsServer, type TLSSocket } from 'node:tls';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { firstBytes, tlsHandshake } from '../../daemon/net/tls.ts';
import type { CertificateFiles } from './certificate-files.ts';
import { gatewayLimits } from './gateway-server.ts';

export interface MultiplexerOptions {
  readonly http1: HttpServer;
  readonly http2: Http2Server;
  readonly clock: Clock;
  /** Undefined: callers use no TLS. */
  readonly certificate: CertificateFiles | undefined;
}

/** The start of the HTTP/2 connection preface (RFC 9113, 3.4). */
const preface = 'PRI';

const plainText = 'This port speaks TLS; use https://\n';
const plainResponse = [
  'HTTP/1.1 400 Bad Request',
  'Content-Type: text/plain; charset=utf-8',
  `Content-Length: ${plainText.length}`,
  'Connection: close',
  '',
  plainText,
].join('\r\n');

/** Adds HTTP/2 and TLS to the HTTP/1.1 server's port. */
export function multiplexProtocols({ certificate, clock, http1, http2 }: MultiplexerOptions): void {
  const [serve] = http1.listeners('connection');
  assert(serve !== undefined, 'an HTTP server that accepts connections');
  http1.removeAllListeners('connection');
  const hand = (socket: Socket, isHttp2: boolean): void => {
    if (!isHttp2) {
      serve.call(http1, socket);
      return;
    }
    // HTTP/1.1 servers still respond after a half-close. In HTTP/2 it means that the caller has disconnected.
    socket.allowHalfOpen = false;
    http2.emit('connection', socket);
  };
  const tls = certificate && tlsServer(certificate, hand);
  http1.on('connection', (socket: Socket) => {
    firstBytes(socket, { clock, count: preface.length, withinMs: gatewayLimits.headersMsMax }, (bytes) => {
      if (tls === undefined) hand(socket, bytes.toString('latin1') === preface);
      else if (bytes[0] === tlsHandshake) tls.emit('connection', socket);
      else socket.end(plainResponse, () => socket.destroy());
    });
  });
}

function tlsServer(files: CertificateFiles, hand: (socket: TLSSocket, isHttp2: boolean) => void): TlsServer {
  const options = { ALPNProtocols: ['h2', 'http/1.1'], handshakeTimeout: gatewayLimits.headersMsMax };
  const server = createServer({ ...files.content, ...options, minVersion: 'TLSv1.2' });
  server.on('secureConnection', (socket) => hand(socket, socket.alpnProtocol === 'h2'));
  server.on('tlsClientError', (_error, socket) => socket.destroy());
  files.onChange(() => server.setSecureContext(files.content));
  return server;
}

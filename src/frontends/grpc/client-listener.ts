import type { AddressInfo, Server, Socket } from 'node:net';
import { createServer } from 'node:net';
import { TLSSocket } from 'node:tls';
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { TlsAcceptor, type TlsSource } from '../../daemon/net/tls.ts';
import type { GrpcLimits } from './limits.ts';
import type { GrpcObserver, RejectionCause } from './observer.ts';
import type { DetectedProtocol } from './preface.ts';
import { http1Response, detectProtocol } from './preface.ts';

export interface ClientListenerOptions {
  readonly clock: Clock;
  readonly limits: GrpcLimits;
  readonly observer: GrpcObserver;
  /** Default: none; a caller with TLS is rejected. */
  readonly tls?: TlsSource | undefined;
  /** Takes over a connection that speaks HTTP/2, decrypted. Its first bytes are back in its buffer. */
  readonly onConnection: (socket: Socket) => void;
}

/** Grace period for flushing a connection's last frames. */
const leaveMs = 100;

/**
 * The TCP side of the gRPC front end. Limits the connections in total and from one address, and the time until the
 * first HTTP/2 frame, which grpc-js cannot. Before that frame, a connection costs only its socket.
 */
export class ClientListener {
  readonly #options: ClientListenerOptions;
  readonly #server: Server;
  readonly #acceptor: TlsAcceptor | undefined;
  readonly #sockets = new Set<Socket>();
  /** Origins of the connections that are about to be closed. */
  readonly #leaving = new Set<string>();
  /** Open connections by address; no entry is zero. */
  readonly #perAddress = new Map<string, number>();

  constructor(options: ClientListenerOptions) {
    this.#options = options;
    // HTTP/2 sends no pings on a closing connection: TCP keep-alive detects a lost client there.
    const keepAlive = { keepAlive: true, keepAliveInitialDelay: options.limits.keepaliveTimeMs };
    const onConnection = (socket: Socket): void => this.#awaitPreface(socket, socket.remoteAddress ?? '');
    const { tls: source } = options;
    this.#acceptor = source && new TlsAcceptor({ source, callers: 'clients', protocol: 'h2', onConnection });
    this.#server = createServer({ noDelay: true, ...keepAlive }, (socket) => this.#accept(socket));
  }

  /** Open connections, including those without any data so far. */
  get connections(): number {
    return this.#sockets.size;
  }

  /** Resolves with the port; rejects if the address is not available. */
  listen(host: string, port: number): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen({ host, port, backlog: this.#options.limits.acceptBacklogMax }, () => {
        this.#server.off('error', reject);
        // A failed accept, for example without free file descriptors, only loses that connection.
        this.#server.on('error', () => this.#options.observer.connectionRejected('broken', ''));
        resolve((this.#server.address() as AddressInfo).port);
      });
    });
  }

  /** Accepts no more connections. Open ones stay. */
  close(): void {
    if (this.#server.listening) this.#server.close();
  }

  /** Closes one connection soon. @param origin The address and port of its client. */
  disconnect(origin: string): void {
    if (this.#leaving.size === 0) this.#options.clock.setTimer(leaveMs, () => this.#disconnectAll(), { unref: true });
    this.#leaving.add(origin.replace(/[[\]]/g, ''));
  }

  #disconnectAll(): void {
    for (const socket of this.#sockets) {
      if (this.#leaving.has(`${socket.remoteAddress}:${socket.remotePort}`)) socket.destroy();
    }
    this.#leaving.clear();
  }

  destroyAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(socket: Socket): void {
    const address = socket.remoteAddress ?? '';
    const rejection = this.#rejectionFor(address);
    if (rejection !== undefined) {
      socket.on('error', ignore);
      socket.destroy();
      this.#options.observer.connectionRejected(rejection, address);
      return;
    }
    this.#count(socket, address);
    this.#awaitPreface(socket, address);
  }

  #rejectionFor(address: string): RejectionCause | undefined {
    const { limits } = this.#options;
    if (this.#sockets.size >= limits.connectionsMax) return 'connections';
    return (this.#perAddress.get(address) ?? 0) >= limits.connectionsPerAddressMax ? 'address' : undefined;
  }

  #count(socket: Socket, address: string): void {
    this.#sockets.add(socket);
    this.#perAddress.set(address, (this.#perAddress.get(address) ?? 0) + 1);
    this.#options.observer.connectionsChanged(this.#sockets.size);
    socket.once('close', () => {
      const left = (this.#perAddress.get(address) ?? 0) - 1;
      assert(left >= 0 && this.#sockets.delete(socket), () => `${left} connections counted for one that closes`);
      if (left === 0) this.#perAddress.delete(address);
      else this.#perAddress.set(address, left);
      this.#options.observer.connectionsChanged(this.#sockets.size);
    });
  }

  #awaitPreface(socket: Socket, address: string): void {
    const { clock, limits, observer, onConnection } = this.#options;
    let seen: Buffer = Buffer.alloc(0);
    const reject = (cause: RejectionCause): void => {
      release();
      observer.connectionRejected(cause, address);
      socket.on('error', ignore);
      if (cause === 'http1') socket.end(http1Response, () => socket.destroy());
      else socket.destroy();
    };
    const onReadable = (): void => {
      const chunk = socket.read() as Buffer | null;
      if (chunk === null) return;
      seen = seen.length === 0 ? chunk : Buffer.concat([seen, chunk]);
      const protocol: DetectedProtocol = detectProtocol(seen);
      if (protocol === 'more') return;
      const isEncrypted = protocol === 'tls' && this.#acceptor !== undefined && !(socket instanceof TLSSocket);
      if (protocol !== 'http2' && !isEncrypted) return reject(protocol);
      release();
      socket.unshift(seen);
      if (isEncrypted) this.#acceptor?.take(socket);
      else onConnection(socket);
    };
    const onError = (): void => reject('broken');
    const onEnd = (): void => reject(seen.length === 0 ? 'silent' : 'garbage');
    const timer: Timer = clock.setTimer(limits.firstFrameTimeoutMs, () => reject('silent'), { unref: true });
    const release = (): void => {
      timer.cancel();
      socket.off('readable', onReadable).off('error', onError).off('end', onEnd).off('close', release);
    };
    socket.on('readable', onReadable).on('error', onError).on('end', onEnd).on('close', release);
  }
}

function ignore(): void {
  // Errors of a rejected connection do not matter.
}

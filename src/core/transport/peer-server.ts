import { memberIn } from '../../domain/security/certificate-names.ts';
import { createServer, type Server as NetServer, type Socket } from 'node:net';
import {
  type ChannelOptions,
  Metadata,
  type sendUnaryData,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerErrorResponse,
  type ServerReadableStream,
  type ServerUnaryCall,
  status,
} from '@grpc/grpc-js';
import type { TLSSocket } from 'node:tls';
import type { Clock } from '../../base/clock.ts';
import type { MemberId } from '../raft/types.ts';
import type { TransportLimits } from './transport-limits.ts';
import { asBuffer, identityHeader, peerService, rejecterHeader } from './peer-service.ts';
import type { IncomingMessages, WireAcceptor } from './peer-wire.ts';
import { PeerRejection } from './peer-rejection.ts';
import { guardSessions, guardStreams, type StreamRejection } from './stream-guard.ts';
import { firstBytes, TlsAcceptor, tlsHandshake, type TlsOptions } from '../../daemon/net/tls.ts';

/** Each peer needs two connections. Further connections are closed at once. */
const connectionsMax = 128;

type Call = { getPeer(): string };

/**
 * Listens on the peer port. grpc-js does not limit silent connections, so this class accepts the sockets itself. It
 * closes a connection that does not make a call in time, whatever it has sent.
 */
export class PeerServer {
  readonly #clock: Clock;
  readonly #limits: TransportLimits;
  readonly #server: Server;
  readonly #listener: NetServer;
  /** By remote address. */
  readonly #sockets = new Map<string, Socket>();
  /** Sockets that have made a call. */
  readonly #spoken = new WeakSet<Socket>();
  /** By remote address: the member that the certificate names. */
  readonly #certified = new Map<string, MemberId>();

  constructor(acceptor: WireAcceptor, clock: Clock, limits: TransportLimits, tls?: TlsOptions) {
    this.#clock = clock;
    this.#limits = limits;
    this.#server = new Server(serverOptions(limits));
    guardSessions(this.#server);
    guardStreams(this.#server, (path) => misledClient(path, acceptor.clientAddress));
    this.#server.addService(peerService, {
      messages: (call: ServerDuplexStream<Uint8Array, Uint8Array>) => {
        this.#heard(call);
        serveMessages(call, acceptor, this.#certified.get(call.getPeer()));
      },
      installSnapshot: (call: ServerReadableStream<Uint8Array, Uint8Array>, respond: sendUnaryData<Uint8Array>) => {
        this.#heard(call);
        serveSnapshot(call, acceptor, respond, this.#certified.get(call.getPeer()));
      },
      form: (call: ServerUnaryCall<Uint8Array, Uint8Array>, respond: sendUnaryData<Uint8Array>) => {
        this.#heard(call);
        serveForm(call, acceptor, respond);
      },
    });
    const injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    const serve = (socket: Socket): void => injector.injectConnection(socket);
    const tlsAcceptor = tls === undefined ? undefined : this.#acceptor(tls, serve);
    this.#listener = createServer({ noDelay: true }, (socket) => {
      this.#watch(socket);
      if (tlsAcceptor === undefined) return serve(socket);
      firstBytes(socket, { clock, count: 1, withinMs: limits.silentMsMax }, ([byte]) => {
        if (byte === tlsHandshake) tlsAcceptor.take(socket);
        else if (tls?.allowsPlaintext === true) serve(socket);
        else socket.destroy();
      });
    });
    this.#listener.maxConnections = connectionsMax;
  }

  /** Resolves with the port. Rejects if the port is not available. */
  async listen(host: string, port: number): Promise<number> {
    return new Promise<number>((resolve, reject) => {
      this.#listener.once('error', reject);
      this.#listener.listen({ host, port }, () => {
        this.#listener.removeListener('error', reject);
        // A failed accept (no file descriptor left) must not end the listener.
        this.#listener.on('error', () => {});
        const address = this.#listener.address();
        if (address === null || typeof address === 'string') reject(new Error(`no port of ${host}:${port}`));
        else resolve(address.port);
      });
    });
  }

  /** Gives running calls `graceMs` to end, then ends them. Resolves when every socket is closed. */
  async close(graceMs: number): Promise<void> {
    const listenerClosed = new Promise<void>((resolve) => {
      if (this.#listener.listening) this.#listener.close(() => resolve());
      else resolve();
    });
    // Its callback does not wait for the calls, so the sockets tell when they have ended.
    this.#server.tryShutdown(() => undefined);
    for (const socket of this.#sockets.values()) if (!this.#spoken.has(socket)) socket.destroy();
    const timer = this.#clock.setTimer(graceMs, () => {
      for (const socket of this.#sockets.values()) socket.destroy();
    });
    await listenerClosed;
    timer.cancel();
    this.#server.forceShutdown();
  }

  #watch(socket: Socket): void {
    const remote = `${socket.remoteAddress}:${socket.remotePort}`;
    this.#sockets.set(remote, socket);
    const timer = this.#clock.setTimer(
      this.#limits.silentMsMax,
      () => {
        if (!this.#spoken.has(socket)) socket.destroy();
      },
      { unref: true },
    );
    socket.on('error', () => socket.destroy());
    socket.once('close', () => {
      timer.cancel();
      if (this.#sockets.get(remote) === socket) this.#sockets.delete(remote);
    });
  }

  #acceptor({ source }: TlsOptions, serve: (socket: Socket) => void): TlsAcceptor {
    const onConnection = (socket: TLSSocket): void => {
      const member = memberIn(socket.getPeerX509Certificate()?.subjectAltName);
      socket.on('error', () => socket.destroy());
      if (member === undefined) return void socket.destroy();
      const remote = `${socket.remoteAddress}:${socket.remotePort}`;
      this.#certified.set(remote, member);
      socket.once('close', () => this.#certified.delete(remote));
      serve(socket);
    };
    return new TlsAcceptor({ source, callers: 'members', protocol: 'h2', onConnection });
  }

  #heard(call: Call): void {
    const socket = this.#sockets.get(call.getPeer());
    if (socket !== undefined) this.#spoken.add(socket);
  }
}

/** The response to a client that has connected to this port by mistake. */
function misledClient(path: string, clientAddress: string): StreamRejection | undefined {
  if (!/^\/(?:rollcall\.v1|grpc\.health\.v1)\./.test(path)) return undefined;
  const where = clientAddress === '' ? 'another port of this member' : clientAddress;
  const message = `this is the peer port; clients connect to ${where}`;
  return { code: status.UNIMPLEMENTED, message };
}

function serverOptions(limits: TransportLimits): ChannelOptions {
  return {
    'grpc.enable_channelz': 0,
    'grpc.max_receive_message_length': limits.messageBytesMax,
    'grpc.max_send_message_length': limits.messageBytesMax,
    'grpc.max_concurrent_streams': 16,
    // Megabytes.
    'grpc-node.max_session_memory': 64,
    'grpc.keepalive_time_ms': limits.keepaliveMs,
    'grpc.keepalive_timeout_ms': limits.keepaliveAnswerMsMax,
    'grpc.max_connection_idle_ms': 60_000,
  };
}

function serveMessages(
  call: ServerDuplexStream<Uint8Array, Uint8Array>,
  acceptor: WireAcceptor,
  certified: MemberId | undefined,
): void {
  let over = false;
  const stream: IncomingMessages = {
    certified,
    accept: (identity) => {
      const metadata = new Metadata();
      metadata.set(identityHeader, asBuffer(identity));
      call.sendMetadata(metadata);
    },
    reject: (rejection) => {
      if (over) return;
      over = true;
      // The stream turns an error with a code into the status of the call.
      call.emit('error', asServerError(rejection));
    },
  };
  const events = acceptor.messages(stream);
  const end = (): void => {
    if (over) return;
    over = true;
    events.onEnded();
    call.end();
  };
  call.on('data', (batch: Uint8Array) => {
    if (!over) events.onBatch(batch);
  });
  call.on('end', end);
  call.on('cancelled', end);
  call.on('close', end);
}

function serveSnapshot(
  call: ServerReadableStream<Uint8Array, Uint8Array>,
  acceptor: WireAcceptor,
  respond: sendUnaryData<Uint8Array>,
  certified: MemberId | undefined,
): void {
  call.on('error', () => {});
  // Do not destroy the stream when the iteration stops early: it still has to carry the response.
  const chunks: AsyncIterable<Uint8Array> = {
    [Symbol.asyncIterator]: () => call.iterator({ destroyOnReturn: false }) as AsyncIterator<Uint8Array>,
  };
  acceptor.snapshot(chunks, certified).then(
    (bytes) => respond(null, bytes),
    (error: unknown) => {
      if (error instanceof PeerRejection) respond(asServerError(error));
      else crash(error);
    },
  );
}

function serveForm(
  call: ServerUnaryCall<Uint8Array, Uint8Array>,
  acceptor: WireAcceptor,
  respond: sendUnaryData<Uint8Array>,
): void {
  try {
    respond(null, acceptor.form(call.request));
  } catch (error) {
    if (error instanceof PeerRejection) respond(asServerError(error));
    else crash(error);
  }
}

function asServerError(rejection: PeerRejection): ServerErrorResponse {
  const metadata = new Metadata();
  if (rejection.rejecter !== undefined) metadata.set(rejecterHeader, asBuffer(rejection.rejecter));
  return Object.assign(new Error(rejection.message), {
    code: status[rejection.code],
    details: rejection.message,
    metadata,
  });
}

/** If a handler throws, grpc-js answers the caller and continues. A broken invariant must end the process instead. */
function crash(error: unknown): void {
  queueMicrotask(() => {
    throw error;
  });
}

import type { Socket } from 'node:net';
import { memberIn } from '../../domain/security/certificate-names.ts';
import {
  ChannelCredentials,
  type ChannelOptions,
  Client,
  type ClientDuplexStream,
  type ClientWritableStream,
  credentials,
  type Metadata,
  type ServiceError,
  status,
  type StatusObject,
} from '@grpc/grpc-js';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { connectFailure } from '../../base/net/connect-failure.ts';
import { certifies } from '../../domain/member-ids.ts';
import type { MemberId } from '../raft/types.ts';
import type { TransportLimits } from './transport-limits.ts';
import { asBuffer, identityHeader, peerService, rejecterHeader } from './peer-service.ts';
import { onCaChange, type TlsOptions } from '../../daemon/net/tls.ts';
import type { OutgoingEvents, OutgoingMessages, OutgoingSnapshot } from './peer-wire.ts';
import { printable } from './peer-rejection.ts';

const anyName = 'member.rollcall';

interface Cancellable {
  cancel(): void;
}

type ConnectorParameters = Parameters<ChannelCredentials['_createSecureConnector']>;
type Connector = ReturnType<ChannelCredentials['_createSecureConnector']>;

/**
 * Wraps credentials and remembers the sockets that are made with them. grpc-js does not close a connection on which the
 * other side never answered, even if the channel is closed. Each attempt to dial a stopped process would leave a socket
 * open.
 */
class HeldConnection extends ChannelCredentials {
  readonly #wrapped: ChannelCredentials;
  readonly #sockets = new Set<Socket>();
  #released = false;

  constructor(wrapped: ChannelCredentials) {
    super();
    this.#wrapped = wrapped;
  }

  /** Closes all open sockets, and later ones as soon as they open. */
  release(): void {
    this.#released = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  override _isSecure(): boolean {
    return this.#wrapped._isSecure();
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(...parameters: ConnectorParameters): Connector {
    const connector = this.#wrapped._createSecureConnector(...parameters);
    return {
      connect: (socket) => {
        this.#hold(socket);
        return connector.connect(socket);
      },
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
      destroy: () => connector.destroy(),
    };
  }

  #hold(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    if (this.#released) socket.destroy();
  }
}

/**
 * Dials peers. Each stream has its own connection, which ends with it. So this transport decides when to dial again,
 * not the backoff of a gRPC channel. Each attempt looks up the name again, and no stream waits behind another.
 */
export class GrpcDialer {
  readonly #clock: Clock;
  readonly #options: ChannelOptions;
  readonly #tls: TlsOptions | undefined;
  /** Addresses to dial without TLS next. If plaintext is allowed, each failed attempt switches between the two. */
  readonly #plain = new Set<string>();
  readonly #open = new Set<Cancellable>();
  #onNoneOpen: (() => void) | undefined;

  constructor(clock: Clock, limits: TransportLimits, tls?: TlsOptions) {
    this.#clock = clock;
    this.#tls = tls;
    this.#options = dialOptions(limits);
    if (tls === undefined) return;
    onCaChange(tls.source, 'members', (isWithdrawn) => {
      if (isWithdrawn) this.#cancelAll();
    });
  }

  openMessages(address: string, events: OutgoingEvents, to: MemberId): OutgoingMessages {
    const { client, connection } = this.#dial(address, to);
    const { path } = peerService.messages;
    const call: ClientDuplexStream<Uint8Array, Uint8Array> = client.makeBidiStreamRequest(path, asBuffer, asBuffer);
    const over = this.#opened(client, connection, call);
    let silent = false;
    let hasResponse = false;
    call.on('metadata', (metadata: Metadata) => {
      hasResponse = true;
      const [identity] = metadata.get(identityHeader);
      // A rejection has no identity header; its status follows.
      if (!silent && Buffer.isBuffer(identity)) events.onAccepted(identity);
    });
    // The status event reports the error. Without a listener, 'error' would end the process.
    call.on('error', () => {});
    call.on('status', ({ code, details, metadata }: StatusObject) => {
      over();
      if (!hasResponse && code === status.UNAVAILABLE) this.#togglePlaintext(address);
      if (silent) return;
      silent = true;
      const [rejecter] = metadata.get(rejecterHeader);
      const reason = details === 'OK' ? 'ended by the peer' : connectFailure(printable(details));
      if (Buffer.isBuffer(rejecter)) events.onEnded(reason, rejecter);
      else events.onEnded(reason);
    });
    call.resume();
    return {
      write: (batch, written) => {
        // The link counts the unwritten bytes by this callback. That limit is stricter than `drain`, which only counts
        // 16 messages.
        call.write(batch, (error: Error | null | undefined) => {
          if (!silent && (error === null || error === undefined)) written();
        });
      },
      end: () => {
        silent = true;
        call.end();
      },
      cancel: () => {
        silent = true;
        call.cancel();
      },
    };
  }

  openSnapshot(address: string, to: MemberId): OutgoingSnapshot {
    const { client, connection } = this.#dial(address, to);
    return new GrpcSnapshot(client, (call) => this.#opened(client, connection, call));
  }

  async requestBootstrapState(address: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const { client, connection } = this.#dial(address);
    return new Promise<Uint8Array>((resolve, reject) => {
      const { path } = peerService.form;
      const call = client.makeUnaryRequest(
        path,
        asBuffer,
        asBuffer,
        request,
        (error: ServiceError | null, response) => {
          timer.cancel();
          over();
          if (error?.code === status.UNAVAILABLE) this.#togglePlaintext(address);
          if (error === null && response !== undefined) resolve(response);
          else
            reject(new Error(printable(late ? `no answer within ${timeoutMs} ms` : (error?.details ?? 'no answer'))));
        },
      );
      let late = false;
      const over = this.#opened(client, connection, call);
      const timer = this.#clock.setTimer(timeoutMs, () => {
        late = true;
        call.cancel();
      });
    });
  }

  /** Gives ended streams `graceMs` to finish, then cancels the rest. */
  async close(graceMs: number): Promise<void> {
    if (this.#open.size === 0) return;
    await new Promise<void>((resolve) => {
      const timer = this.#clock.setTimer(graceMs, () => this.#cancelAll());
      this.#onNoneOpen = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #cancelAll(): void {
    for (const call of this.#open) call.cancel();
  }

  /** @param to Default: any member, for forming a cluster. */
  #dial(address: string, to?: MemberId): { readonly client: Client; readonly connection: HeldConnection } {
    const tls = this.#tls === undefined || this.#plain.has(address) ? undefined : this.#tls;
    const connection = new HeldConnection(tls === undefined ? credentials.createInsecure() : secured(tls, to));
    // The URI in a certificate identifies the member. Without a name here, Node would warn that an address is not a
    // valid one.
    const options = tls === undefined ? this.#options : { ...this.#options, 'grpc.ssl_target_name_override': anyName };
    return { client: new Client(address, connection, options), connection };
  }

  #togglePlaintext(address: string): void {
    if (this.#tls?.allowsPlaintext === true && !this.#plain.delete(address)) this.#plain.add(address);
  }

  /** Registers a call. Call the returned function once when the call is over. */
  #opened(client: Client, connection: HeldConnection, call: Cancellable): () => void {
    this.#open.add(call);
    return () => {
      client.close();
      connection.release();
      assert(this.#open.delete(call), 'call already finished');
      if (this.#open.size === 0) this.#onNoneOpen?.();
    };
  }
}

class GrpcSnapshot implements OutgoingSnapshot {
  readonly failed: Promise<never>;
  readonly #call: ClientWritableStream<Uint8Array>;
  readonly #response: Promise<Uint8Array>;
  #abortReason = '';

  constructor(client: Client, opened: (call: Cancellable) => () => void) {
    let respond: (bytes: Uint8Array) => void = () => {};
    let fail: (error: Error) => void = () => {};
    this.#response = new Promise((resolve) => (respond = resolve));
    this.failed = new Promise((_resolve, reject) => (fail = reject));
    const { path } = peerService.installSnapshot;
    this.#call = client.makeClientStreamRequest(path, asBuffer, asBuffer, (error: ServiceError | null, bytes) => {
      over();
      if (error === null && bytes !== undefined) respond(bytes);
      else fail(new Error(printable(this.#abortReason || (error?.details ?? 'no answer'))));
    });
    this.#call.on('error', () => {});
    const over = opened(this.#call);
  }

  async write(chunk: Uint8Array): Promise<void> {
    const written = new Promise<void>((resolve) => {
      // If a write fails, the status of the call follows and says why.
      this.#call.write(chunk, (error: Error | null | undefined) => {
        if (error === null || error === undefined) resolve();
      });
    });
    await Promise.race([written, this.failed]);
  }

  async finish(): Promise<Uint8Array> {
    this.#call.end();
    return Promise.race([this.#response, this.failed]);
  }

  abort(reason: string): void {
    if (this.#abortReason === '') this.#abortReason = reason;
    this.#call.cancel();
  }
}

function secured({ source }: TlsOptions, to: MemberId | undefined): ChannelCredentials {
  const { certificate, key, memberAuthorities } = source.material;
  const pem = (text: string): Buffer => Buffer.from(text);
  return credentials.createSsl(pem(memberAuthorities.join('\n')), pem(key), pem(certificate), {
    checkServerIdentity: (_name, { subjectaltname }) => {
      const found = memberIn(subjectaltname);
      if (found !== undefined && (to === undefined || certifies(found, to))) return undefined;
      return new Error(`the peer's certificate names ${found === undefined ? 'no member' : `member ${found}`}`);
    },
  });
}

function dialOptions(limits: TransportLimits): ChannelOptions {
  return {
    'grpc.enable_channelz': 0,
    'grpc.enable_retries': 0,
    // Proxies of the environment are for outgoing traffic, not for peers.
    'grpc.enable_http_proxy': 0,
    'grpc.service_config_disable_resolution': 1,
    'grpc.use_local_subchannel_pool': 1,
    'grpc.max_receive_message_length': limits.messageBytesMax,
    'grpc.max_send_message_length': limits.messageBytesMax,
    // Megabytes.
    'grpc-node.max_session_memory': 64,
    'grpc.keepalive_time_ms': limits.keepaliveMs,
    'grpc.keepalive_timeout_ms': limits.keepaliveAnswerMsMax,
  };
}

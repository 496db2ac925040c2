import type { Socket } from 'node:net';
import {
  type CallOptions,
  ChannelCredentials,
  Client,
  connectivityState,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { SystemClock } from '../../base/system-clock.ts';
import type { AnswerCallback, ByteStream, CallHeaders, Channel, Connect, RunningCall } from './channel.ts';
import type { ClientOptions } from '../client-options.ts';
import { type ClientTls, TlsCredentials, tlsFrom } from './client-tls.ts';
import { checkTokenIsSafe, ClientToken, tokenFrom } from './client-token.ts';
import { HeldSockets, heldTarget } from './held-sockets.ts';
import { clientLimits } from '../limits.ts';
import { inBackground } from '../tracing/background.ts';

const channelOptions = {
  'grpc.max_receive_message_length': clientLimits.receiveBytesMax,
  'grpc.max_send_message_length': clientLimits.receiveBytesMax,
  'grpc-node.flow_control_window': clientLimits.receiveWindowBytes,
  // Disables automatic reconnects. Otherwise every client would connect to every member after a full outage.
  'grpc.initial_reconnect_backoff_ms': 3_600_000,
  'grpc.max_reconnect_backoff_ms': 3_600_000,
  // Pings detect half-open connections, even without calls.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  'grpc.keepalive_permit_without_calls': 1,
  // This client retries by itself, because it knows what is safe.
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
  // Contacts only addresses that the user named.
  'grpc.enable_http_proxy': 0,
  'grpc.service_config_disable_resolution': 1,
  // Connections are not shared, so that close() ends them.
  'grpc.use_local_subchannel_pool': 1,
};
const callOptions: CallOptions = {};
const clock = new SystemClock();

type CreateConnector = ChannelCredentials['_createSecureConnector'];

/** Counts the bytes that a channel receives. Credentials are the only hook of grpc-js that sees the socket. */
class MeteredCredentials extends ChannelCredentials {
  readonly #inner: ChannelCredentials;
  #socket: Socket | undefined;

  constructor(inner: ChannelCredentials) {
    super();
    this.#inner = inner;
  }

  /** The bytes received on the latest connection. */
  get receivedBytes(): number {
    return this.#socket?.bytesRead ?? 0;
  }

  override _isSecure(): boolean {
    return this.#inner._isSecure();
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(...parameters: Parameters<CreateConnector>): ReturnType<CreateConnector> {
    const connector = this.#inner._createSecureConnector(...parameters);
    return {
      connect: (socket) => connector.connect((this.#socket = socket)),
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
      destroy: () => connector.destroy(),
    };
  }
}

/**
 * @param isRenewing True while a new token is expected in the file.
 * @throws ClientError for files that cannot be used, and for servers that must not get the token.
 */
export function grpcChannels(
  options: Pick<ClientOptions, 'tls' | 'token' | 'tokenFile'>,
  servers: readonly string[],
  isRenewing?: () => boolean,
): Connect {
  const tls = tlsFrom(options.tls);
  const token = tokenFrom(options);
  if (token === undefined) return (address) => grpcChannel(address, tls);
  for (const server of servers) checkTokenIsSafe(server, tls);
  return (address) => {
    // The address may not be in `servers`.
    checkTokenIsSafe(address, tls);
    return withToken(grpcChannel(address, tls), token, isRenewing);
  };
}

/** Creates a channel with only these credentials, ignoring the environment. Throws like `grpcChannels`. */
export function channelWith(address: string, tls: ClientTls | undefined, tokenFile: string | undefined): Channel {
  if (tokenFile === undefined) return grpcChannel(address, tls);
  checkTokenIsSafe(address, tls);
  return withToken(grpcChannel(address, tls), ClientToken.ofFile('remoteTokens', tokenFile));
}

/** A channel that can send an `authorization` with each call and stream. */
interface PlainChannel extends Channel {
  stream(path: string, headers?: CallHeaders): ByteStream;
  isConnected(): boolean;
}

/** Attaches the token. If a member rejects a token that has since been rotated, retries with the new one. */
function withToken(channel: PlainChannel, token: ClientToken, isRenewing = (): boolean => false): Channel {
  let isClosed = false;
  const isOutdated = (sent: string, { code }: ServiceError): boolean =>
    (code === status.UNAUTHENTICATED || code === status.PERMISSION_DENIED) && token.text !== sent;
  return {
    call: (path, request, callback, headers) => {
      const sent = token.text;
      let isCancelled = false;
      const onResponse: AnswerCallback = (error, response) => {
        // The member has not processed the request, so even a write is safe to retry.
        if (error !== null && !isClosed && !isCancelled && isOutdated(sent, error)) {
          running = channel.call(path, request, callback, authorization(token.text, headers));
        } else callback(error, response);
      };
      let running = channel.call(path, request, onResponse, authorization(sent, headers));
      return {
        cancel: () => {
          isCancelled = true;
          running.cancel();
        },
        progress: () => running.progress?.() ?? 0,
      };
    },
    stream: (path) => {
      const sent = token.text;
      const stream = channel.stream(path, authorization(sent));
      // This listener runs first. The others then see only a broken stream, and reopen it.
      stream.on('error', (error) => {
        if (isOutdated(sent, error) || (error.code === status.UNAUTHENTICATED && isRenewing()))
          error.code = status.UNAVAILABLE;
      });
      return stream;
    },
    isConnected: () => channel.isConnected(),
    close: () => {
      isClosed = true;
      channel.close();
    },
  };
}

function authorization(token: string, headers?: CallHeaders): CallHeaders {
  return { ...headers, authorization: `Bearer ${token}` };
}

function metadataOf(headers: CallHeaders = {}): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
  return metadata;
}

/**
 * A channel of grpc-js: one HTTP/2 connection, opened by the first call and again after it has ended. If connecting has
 * failed, the next call starts another connection, at most one in `reconnectMsMin`. It also does so if connecting takes
 * longer than `connectMsMax`: the kernel retries a machine that was off only once a minute.
 */
export function grpcChannel(address: string, tls?: ClientTls): PlainChannel {
  let connection = new Connection(address, tls);
  let connectingSinceMs = clock.monotonicMs();
  const current = (): Connection => {
    const nowMs = clock.monotonicMs();
    const { patienceMs } = connection;
    if (patienceMs === undefined) {
      connectingSinceMs = nowMs;
    } else if (nowMs - connectingSinceMs >= patienceMs) {
      connection.retire();
      connection = new Connection(address, tls);
      connectingSinceMs = nowMs;
    }
    return connection;
  };
  return {
    call: (path, request, callback, headers) => current().call(path, request, callback, metadataOf(headers)),
    stream: (path, headers) => current().stream(path, metadataOf(headers)),
    isConnected: () => connection.isReady,
    close: () => connection.close(),
  };
}

/** A grpc-js client that closes all its sockets. */
class Connection {
  readonly #sockets = new HeldSockets();
  readonly #client: Client;
  readonly #credentials: MeteredCredentials;
  #callsInFlight = 0;
  #isLast = false;

  constructor(address: string, tls: ClientTls | undefined) {
    const { target, options } = heldTarget(address, this.#sockets);
    const secured = tls && new TlsCredentials(tls, address);
    const all = { ...channelOptions, ...options, ...secured?.channelOptions };
    this.#credentials = new MeteredCredentials(secured ?? credentials.createInsecure());
    this.#client = new Client(target, this.#credentials, all);
  }

  get isReady(): boolean {
    return this.#client.getChannel().getConnectivityState(false) === connectivityState.READY;
  }

  /** The time from the start of connecting until this connection may be replaced; undefined: keep it. */
  get patienceMs(): number | undefined {
    const state = this.#client.getChannel().getConnectivityState(false);
    if (state === connectivityState.TRANSIENT_FAILURE) return clientLimits.reconnectMsMin;
    return state === connectivityState.CONNECTING ? clientLimits.connectMsMax : undefined;
  }

  call(path: string, request: Buffer, callback: AnswerCallback, metadata: Metadata): RunningCall {
    const call = this.#counted(
      this.#client.makeUnaryRequest(path, same, same, request, metadata, callOptions, callback),
    );
    let hasBegun = false;
    call.on('metadata', () => (hasBegun = true));
    return { cancel: () => call.cancel(), progress: () => (hasBegun ? this.#credentials.receivedBytes : 0) };
  }

  stream(path: string, metadata: Metadata): ByteStream {
    const stream = inBackground(() => this.#client.makeBidiStreamRequest(path, same, same, metadata, callOptions));
    // Events may have the context of the request that has opened the connection.
    const emit = stream.emit.bind(stream) as (...event: unknown[]) => boolean;
    stream.emit = (...event: unknown[]) => inBackground(() => emit(...event));
    return this.#counted(stream);
  }

  /** Closes the connection after the last call that uses it or waits for it. */
  retire(): void {
    this.#isLast = true;
    this.#endIfDone();
  }

  /** Calls that wait for the connection fail at once. */
  close(): void {
    this.#client.close();
    this.retire();
  }

  #counted<C extends { on(event: 'status', listener: () => void): unknown }>(call: C): C {
    this.#callsInFlight += 1;
    call.on('status', () => {
      this.#callsInFlight -= 1;
      this.#endIfDone();
    });
    return call;
  }

  #endIfDone(): void {
    if (!this.#isLast || this.#callsInFlight > 0) return;
    this.#client.close();
    this.#sockets.close();
  }
}

function same(bytes: Buffer): Buffer {
  return bytes;
}

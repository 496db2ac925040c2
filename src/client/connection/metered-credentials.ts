import type { Socket } from 'node:net';
import { ChannelCredentials } from '@grpc/grpc-js';

type CreateConnector = ChannelCredentials['_createSecureConnector'];

/** Counts the bytes that a channel receives. Credentials are the only hook of grpc-js that sees the socket. */
export class MeteredCredentials extends ChannelCredentials {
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

import type { Socket } from 'node:net';
import { ChannelCredentials } from '@grpc/grpc-js';

type ConnectorParameters = Parameters<ChannelCredentials['_createSecureConnector']>;
type Connector = ReturnType<ChannelCredentials['_createSecureConnector']>;

/**
 * Wraps credentials and remembers the sockets that are made with them. grpc-js does not close a connection on which the
 * other side never answered, even if the channel is closed. Each attempt to dial a stopped process would leave a socket
 * open.
 */
export class HeldConnection extends ChannelCredentials {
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

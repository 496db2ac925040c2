import type { Socket } from 'node:net';
import type { Holding } from '../../domain/limits/shared-quota.ts';

/** Tracks the connections that have no running handler. One whose client reads its response slowly counts as idle. */
export class IdleConnections {
  readonly #open = new Map<Socket, { readonly holding: Holding; requests: number }>();
  /** The longest idle first. */
  readonly #idle = new Set<Socket>();

  add(socket: Socket, holding: Holding): void {
    this.#open.set(socket, { holding, requests: 0 });
    this.#idle.add(socket);
    socket.once('close', () => this.#forget(socket));
  }

  /** Records the start or the end of a handler. With pipelining, a connection has several. */
  count(socket: Socket, change: 1 | -1): void {
    const connection = this.#open.get(socket);
    if (connection === undefined) return;
    connection.requests += change;
    if (connection.requests === 0) this.#idle.add(socket);
    else this.#idle.delete(socket);
  }

  /** Closes the longest idle connection. Releases its quota at once, since `close` is emitted later. */
  closeOldest(): void {
    const [socket] = this.#idle;
    if (socket === undefined) return;
    this.#open.get(socket)?.holding.release();
    this.#forget(socket);
    socket.destroy();
  }

  #forget(socket: Socket): void {
    this.#open.delete(socket);
    this.#idle.delete(socket);
  }
}

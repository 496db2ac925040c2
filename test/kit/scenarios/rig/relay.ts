import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { freePortRange } from '../../fixtures/free-ports.ts';

interface Connection {
  readonly sockets: readonly [near: Socket, far: Socket];
  /** Deliveries that wait for their delay, or for the end of a cut. */
  readonly queue: { readonly dueMs: number; readonly deliver: () => void }[];
  isCut: boolean;
  timer?: NodeJS.Timeout;
}

/** A TCP relay on 127.0.0.1 that can be cut, delayed or closed. */
export class Relay {
  readonly port: number;
  roundTripMs = 0;
  readonly #target: () => number;
  readonly #connections = new Set<Connection>();
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  #isCut: (socket: Socket) => boolean = () => false;

  private constructor(port: number, target: () => number) {
    this.port = port;
    this.#target = target;
  }

  /** Creates a relay that does not listen yet. `target` returns the port for each new connection. */
  static async to(target: () => number): Promise<Relay> {
    return new Relay(await freePortRange(1), target);
  }

  async listen(): Promise<void> {
    if (!this.#server.listening) await once(this.#server.listen(this.port, '127.0.0.1'), 'listening');
  }

  /** Silences the selected connections, present and future. The others deliver their backlog, as TCP would. */
  cut(isCut: (socket: Socket) => boolean): void {
    this.#isCut = isCut;
    for (const connection of this.#connections) {
      connection.isCut = isCut(connection.sockets[0]);
      this.#flush(connection);
    }
  }

  /** Breaks all connections and refuses new ones, until `listen`. */
  close(): void {
    this.#server.close();
    for (const { sockets, timer } of this.#connections) {
      clearTimeout(timer);
      for (const socket of sockets) socket.destroy();
    }
    this.#connections.clear();
  }

  #accept(near: Socket): void {
    const far = connect({ host: '127.0.0.1', port: this.#target(), noDelay: true });
    const connection: Connection = { sockets: [near, far], queue: [], isCut: this.#isCut(near) };
    this.#connections.add(connection);
    const send = (deliver: () => void): void => {
      connection.queue.push({ dueMs: performance.now() + this.roundTripMs / 2, deliver });
      this.#flush(connection);
    };
    const forward = (from: Socket, to: Socket): void => {
      from.on('error', () => undefined);
      from.on('data', (bytes: Buffer) => send(() => to.write(bytes)));
      from.on('close', () => (to.destroyed ? this.#connections.delete(connection) : send(() => to.destroySoon())));
    };
    forward(near, far);
    forward(far, near);
  }

  #flush(connection: Connection): void {
    const { isCut, queue, timer } = connection;
    clearTimeout(timer);
    if (isCut) return;
    const nowMs = performance.now();
    while (queue[0] !== undefined && queue[0].dueMs <= nowMs) queue.shift()?.deliver();
    if (queue[0] !== undefined) connection.timer = setTimeout(() => this.#flush(connection), queue[0].dueMs - nowMs);
  }
}

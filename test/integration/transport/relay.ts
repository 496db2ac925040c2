import { connect, createServer, type Server, type Socket } from 'node:net';

/** Passes bytes on to a port, until it is cut. */
export class Relay {
  port = 0;
  #isCut = false;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #passing = new Set<Socket>();

  constructor(to: number) {
    this.#server = createServer((near) => {
      const far = connect(to, '127.0.0.1');
      for (const [from, into] of [
        [near, far],
        [far, near],
      ] as const) {
        this.#sockets.add(from);
        if (!this.#isCut) this.#passing.add(from);
        from.on('error', () => {});
        from.on('data', (bytes: Buffer) => {
          if (this.#passing.has(from)) into.write(bytes);
        });
        from.on('close', () => {
          if (this.#passing.has(from)) into.destroy();
        });
      }
    });
  }

  async start(): Promise<this> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    const address = this.#server.address();
    this.port = typeof address === 'object' && address !== null ? address.port : 0;
    return this;
  }

  /** Black-holes the open connections: they stay open, but forward neither data nor a close. */
  cut(): void {
    this.#isCut = true;
    this.#passing.clear();
  }

  /** New connections work again. */
  mend(): void {
    this.#isCut = false;
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}

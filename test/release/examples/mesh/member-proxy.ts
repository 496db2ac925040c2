import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** A load balancer before the members: a test decides which one the callers reach. */
export class MemberProxy {
  /** Connections so far. */
  accepted = 0;
  #target = 0;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((outer) => {
    this.accepted++;
    const inner = connect(this.#target, '127.0.0.1');
    for (const [one, other] of [
      [outer, inner],
      [inner, outer],
    ] as const) {
      this.#sockets.add(one);
      one.on('error', () => undefined).pipe(other);
      one.on('close', () => {
        this.#sockets.delete(one);
        other.destroy();
      });
    }
  });

  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** Breaks all connections. New ones go to this port. */
  leadTo(port: number): void {
    this.#target = port;
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.#server.close();
    this.leadTo(0);
  }
}

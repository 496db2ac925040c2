import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

const host = '127.0.0.1';

/** A caller's connection and the matching connection to the member. */
interface ProxiedConnection {
  readonly caller: Socket;
  readonly member: Socket;
}

/** A TCP proxy in front of the member. It simulates outages and freezes, which an in-process member cannot have. */
export class Gate {
  /** Half-closes are forwarded in each direction. */
  readonly #server = createServer({ noDelay: true, allowHalfOpen: true }, (caller) => this.#accept(caller));
  readonly #lines = new Set<ProxiedConnection>();
  readonly #memberPort: () => number;
  #isConnected = true;
  #isHeld = false;

  constructor(memberPort: () => number) {
    this.#memberPort = memberPort;
  }

  /** Resolves with the address, as `host:port`. */
  async listen(): Promise<string> {
    this.#server.listen(0, host);
    await once(this.#server, 'listening');
    return `${host}:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Drops all connections, including new ones. The port stays bound, so that no other process takes it. */
  disconnect(): void {
    this.#isConnected = false;
    for (const { caller, member } of this.#lines) {
      caller.destroy();
      member.destroy();
    }
  }

  reconnect(): void {
    this.#isConnected = true;
  }

  /** Stops forwarding. Data from callers stays buffered in their connections. */
  hold(): void {
    if (this.#isHeld) return;
    this.#isHeld = true;
    for (const { caller, member } of this.#lines) {
      caller.unpipe(member);
      member.unpipe(caller);
    }
  }

  release(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    for (const line of this.#lines) join(line);
  }

  async close(): Promise<void> {
    this.disconnect();
    const closed = once(this.#server, 'close');
    this.#server.close();
    await closed;
  }

  #accept(caller: Socket): void {
    if (!this.#isConnected) {
      caller.destroy();
      return;
    }
    const member = connect({ host, port: this.#memberPort(), noDelay: true, allowHalfOpen: true });
    const line = { caller, member };
    this.#lines.add(line);
    const follow = (one: Socket, other: Socket): void => {
      // The other side sees the error as a closed connection.
      one.on('error', () => undefined);
      one.once('close', () => {
        if (other.destroyed) this.#lines.delete(line);
        else other.destroySoon();
      });
    };
    follow(caller, member);
    follow(member, caller);
    if (!this.#isHeld) join(line);
  }
}

function join({ caller, member }: ProxiedConnection): void {
  caller.pipe(member);
  member.pipe(caller);
}

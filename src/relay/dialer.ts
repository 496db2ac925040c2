import { once } from 'node:events';
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import type { Clock } from '../base/clock.ts';

/** Linux reuses a connection in TIME_WAIT on loopback after one second. */
const reuseAfterMs = 1_500;

/**
 * Connects from a chosen address. For such a socket, Linux picks no port that is still in TIME_WAIT, so 500 short
 * connections a second would use up the ports of the whole machine. The dialer therefore names its former ports.
 */
export class Dialer {
  readonly #clock: Clock;
  /** When each port was freed, the oldest first. */
  readonly #freedMs = new Map<number, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Never connects from another address than `localAddress`. */
  async connect({ localAddress, ...options }: TcpNetConnectOpts): Promise<Socket> {
    if (localAddress === undefined || localAddress === options.host) return connected(options);
    const attempt = (localPort: number): Promise<Socket> => connected({ localAddress, localPort, ...options });
    const former = this.#takePort();
    const socket = await attempt(former).catch((error: NodeJS.ErrnoException) => {
      if (former !== 0 && (error.code === 'EADDRINUSE' || error.code === 'EADDRNOTAVAIL')) return attempt(0);
      throw error;
    });
    const { localPort = 0 } = socket;
    return socket.once('close', () => this.#freedMs.set(localPort, this.#clock.monotonicMs()));
  }

  /** 0: the system chooses. */
  #takePort(): number {
    const [[port, freedMs] = [0, Infinity]] = this.#freedMs;
    if (this.#clock.monotonicMs() - freedMs < reuseAfterMs) return 0;
    this.#freedMs.delete(port);
    return port;
  }
}

async function connected(options: TcpNetConnectOpts): Promise<Socket> {
  const socket = connect(options);
  await once(
    socket.on('error', () => undefined),
    'connect',
  );
  return socket;
}

import { assert } from '../../../../src/base/assert.ts';
import type { ClientSockets, ClientWire, Reading } from './client-wire.ts';
import { MemoryChannel } from './memory-channel.ts';
import type { KeepAlive } from './memory-connection.ts';
import { MemoryConnection } from './memory-connection.ts';
import type { HostClock, Links } from './pipe.ts';
import { windowBytes } from './send-queue.ts';
import type { ServeOptions } from './serving-process.ts';
import { ServingProcess } from './serving-process.ts';

export interface MemoryWireOptions extends Links {
  /** The clients' keepalive settings. Default: 10 s and 5 s, as in the client library. */
  readonly clientKeepAlive?: KeepAlive;
}

/** One process of a client on this wire. */
export interface MemorySockets extends ClientSockets {
  open(address: string): MemoryChannel;
}

const defaultKeepAlive: KeepAlive = { timeMs: 10_000, timeoutMs: 5_000 };

/**
 * Simulates HTTP/2 between clients and members, with the real handlers on one side and a fake of grpc-js on the other.
 * Connections keep order, have latency, stall while a link is cut, and close like TCP. Nothing here is random:
 * `delayMs` decides.
 */
export class MemoryWire implements ClientWire {
  readonly #options: MemoryWireOptions;
  readonly #members = new Map<string, ServingProcess>();
  #connections = 0;

  constructor(options: MemoryWireOptions) {
    this.#options = options;
  }

  /** A member's process listens on a host, until it is closed or killed. */
  serve(host: string, options: ServeOptions): ServingProcess {
    assert(!this.#members.has(host), () => `two members listen on host ${host}`);
    const process: ServingProcess = new ServingProcess(options, () => {
      if (this.#members.get(host) === process) this.#members.delete(host);
    });
    this.#members.set(host, process);
    return process;
  }

  /** A process of a client on a host; addresses are `host:port` with any port. */
  connector(clientHost: string, clientClock: HostClock, reading: Reading = {}): MemorySockets {
    const channels = new Set<MemoryChannel>();
    const open = (address: string): MemoryChannel => {
      const channel = this.#channel(clientHost, clientClock, address, reading);
      channels.add(channel);
      return channel;
    };
    return {
      connect: open,
      open,
      kill: () => {
        for (const channel of channels) channel.kill();
        channels.clear();
      },
    };
  }

  #channel(clientHost: string, clientClock: HostClock, address: string, reading: Reading): MemoryChannel {
    const serverHost = address.slice(0, address.lastIndexOf(':'));
    const { clientKeepAlive = defaultKeepAlive } = this.#options;
    return new MemoryChannel({
      clock: clientClock,
      address,
      pauseMs: reading.pauseMs ?? (() => 0),
      dial: (events) =>
        new MemoryConnection({
          ...events,
          links: this.#options,
          clientHost,
          clientClock,
          clientKeepAlive,
          clientWindowBytes: reading.windowBytes ?? windowBytes,
          serverHost,
          listener: () => this.#members.get(serverHost),
          number: ++this.#connections,
        }),
    });
  }
}

import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { Clock, Timer } from '../../base/clock.ts';

type OnDatagram = (bytes: Buffer, sender: string, respond: (response: Buffer) => void) => void;

/** A floating address may move to this machine at any time. */
const scanMs = 2_000;
const socketsMax = 256;

/**
 * Receives datagrams, and responds from the address that they were sent to (RFC 2181, 4.1). Node does not report that
 * address, so a wildcard gets a further socket for each address of the machine.
 */
export class UdpListener {
  readonly #clock: Clock;
  readonly #onDatagram: OnDatagram;
  readonly #sockets = new Map<string, Socket>();
  #timer: Timer | undefined;

  constructor(clock: Clock, onDatagram: OnDatagram) {
    this.#clock = clock;
    this.#onDatagram = onDatagram;
  }

  /** Rejects if the address is not available. */
  async listen({ address, port }: AddressInfo): Promise<void> {
    const isWildcard = address === '0.0.0.0' || address === '::';
    await this.#bind(address, port, isWildcard);
    if (isWildcard) await this.#scan(address, port);
  }

  close(): void {
    this.#timer?.cancel();
    for (const address of this.#sockets.keys()) this.#unbind(address);
  }

  async #scan(wildcard: string, port: number): Promise<void> {
    this.#timer = this.#clock.setTimer(scanMs, () => void this.#scan(wildcard, port), { unref: true });
    const addresses = new Set([wildcard, ...localAddresses(wildcard === '::').slice(0, socketsMax)]);
    for (const address of this.#sockets.keys()) if (!addresses.has(address)) this.#unbind(address);
    const added = [...addresses].filter((address) => !this.#sockets.has(address));
    // The wildcard serves an address that cannot be bound, and the next scan tries it again.
    await Promise.all(added.map((address) => this.#bind(address, port, true).catch(() => this.#unbind(address))));
  }

  async #bind(address: string, port: number, reuseAddr: boolean): Promise<void> {
    const socket = createSocket({ type: isIPv6(address) ? 'udp6' : 'udp4', reuseAddr });
    this.#sockets.set(address, socket);
    socket.on('error', ignore).on('message', (bytes, from) => {
      // Only a forged sender has no port.
      if (from.port === 0) return;
      this.#onDatagram(bytes, from.address, (response) => {
        if (this.#sockets.get(address) === socket) socket.send(response, from.port, from.address, ignore);
      });
    });
    await once(socket.bind({ address, port }), 'listening');
  }

  #unbind(address: string): void {
    this.#sockets.get(address)?.close();
    this.#sockets.delete(address);
  }
}

function localAddresses(includesV6: boolean): string[] {
  try {
    return Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .filter(({ family, scopeid }) => family === 'IPv4' || (includesV6 && scopeid === 0))
      .map(({ address }) => address);
  } catch {
    // A sandbox may forbid listing the interfaces.
    return [];
  }
}

function ignore(): void {
  // The client retries if it still needs a response.
}

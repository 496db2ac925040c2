import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { SharedQuota } from '../domain/limits/shared-quota.ts';
import { ownCertificateOf } from '../identity-keeper/own-certificate.ts';
import { type Arrival, type ArrivalOptions, Arrivals, isHttp } from './arrivals.ts';
import { Dialer } from './dialer.ts';
import { relayLimits } from './limits.ts';
import { reject, respond } from './responses.ts';
import { plainAddress } from './source-address.ts';
import { Leg, splice } from './splice.ts';
import { admits, type Peer, rejectionOf } from './verdict.ts';

export interface ConnectionOptions extends ArrivalOptions {
  readonly service: string;
  /** Where the program listens, and the address from which to connect for a caller that has reached this one. */
  readonly program: (reached: string) => {
    readonly host: string;
    readonly port: number;
    readonly localAddress: string;
  };
  /** The result of each attempt to connect there. */
  readonly onProgram: (accepts: boolean) => void;
  readonly onCaller: (peer: Peer, isRejected: boolean) => void;
  /** Resolves with why the program is not healthy, for anybody to read; undefined: it is. */
  readonly check: () => Promise<string | undefined>;
  /** The number of relays in this process, which share its file descriptors. */
  readonly relays: number;
}

interface Connection {
  readonly peer: Peer;
  /** At the last call of `peers`. */
  last?: { readonly bytes: number; readonly wasIdle: boolean };
}

const keepAliveMs = 30_000;
/** For the registry's connections, checks and files. */
const reservedDescriptors = 100;

/** Admits the callers of one relay by its rule, and connects them to the program. */
export class RelayConnections {
  readonly #options: ConnectionOptions;
  readonly #arrivals: Arrivals;
  readonly #quota: SharedQuota;
  readonly #dialer: Dialer;
  readonly #open = new Map<Leg, Connection>();

  constructor(options: ConnectionOptions) {
    const descriptors = Math.max(16, (descriptorsMax() - reservedDescriptors) / options.relays);
    const pendingMax = Math.min(relayLimits.pendingMax, Math.floor(descriptors / 4));
    this.#options = options;
    this.#arrivals = new Arrivals(options, pendingMax);
    this.#quota = new SharedQuota(Math.min(relayLimits.connectionsMax, Math.floor((descriptors - pendingMax) / 2)));
    this.#dialer = new Dialer(options.clock);
  }

  /** The callers whose connections were in use since the last call. */
  *peers(): Generator<Peer> {
    for (const [{ stream }, connection] of this.#open) {
      const wasIdle = this.#isIdle(stream, connection);
      connection.last = { bytes: bytesOf(stream), wasIdle };
      if (!wasIdle) yield connection.peer;
    }
  }

  /** Some caller has not been sent all that the program has written. */
  get isSending(): boolean {
    return [...this.#open.keys()].some(({ stream }) => !stream.writableFinished);
  }

  /** @param socket Must allow a half-open connection. */
  take(socket: Socket): void {
    const [address, reached] = [plainAddress(socket.remoteAddress ?? ''), plainAddress(socket.localAddress ?? '')];
    socket.on('error', () => socket.destroy());
    if (address === '' || reached === '') return void socket.destroy();
    this.#arrivals.identify(socket, address, (arrival) => {
      if (arrival.kind === 'caller') this.#admit(socket, reached, arrival);
      else void this.#respondToCheck(socket, arrival.isHead);
    });
  }

  /** Closes the connections whose rule or root was withdrawn. */
  review(): void {
    const { identity, onCaller, rule } = this.#options;
    const [present, set] = [rule(), identity()];
    const rootIds = set === undefined ? [] : ownCertificateOf(set).rootIds;
    for (const [leg, connection] of this.#open) {
      const { last, peer } = connection;
      const isAdmitted = admits(present, peer);
      if (isAdmitted && (peer.root === undefined || rootIds.includes(peer.root))) continue;
      // `peers` has run only a moment ago, so the bytes since then say too little.
      if (!isAdmitted && !(last?.wasIdle && this.#isIdle(leg.stream, connection))) onCaller(peer, true);
      this.#open.delete(leg);
      leg.abort();
    }
  }

  closeAll(): void {
    this.#arrivals.closeAll();
    for (const leg of this.#open.keys()) leg.abort();
  }

  /** An HTTP or gRPC caller that has changed to TLS may leave its former connections in a pool for good. */
  #isIdle(socket: Socket, { last, peer }: Connection): boolean {
    const { protocol } = this.#options;
    return peer.proof !== 'identity' && isHttp(protocol) && protocol !== 'ws' && bytesOf(socket) === last?.bytes;
  }

  async #respondToCheck(socket: Socket, isHead: boolean): Promise<void> {
    const why = await this.#options.check();
    respond(socket, why ? '503 Service Unavailable' : '200 OK', why ? `down: ${why}` : 'up', isHead);
  }

  /** @param reached The relay's own address on this connection. */
  #admit(tcp: Socket, reached: string, { peer: shown, socket }: Extract<Arrival, { kind: 'caller' }>): void {
    const { clock, onCaller, onLimit, onProgram, program, protocol, rule, service } = this.#options;
    const peer = shown.proof === 'plaintext' && rule()?.mode === 'open' ? { beforeReport: true, ...shown } : shown;
    const isAdmitted = admits(rule(), peer);
    onCaller(peer, !isAdmitted);
    if (!isAdmitted)
      return isHttp(protocol) ? reject(socket, rejectionOf(service, rule(), peer)) : void socket.destroy();
    this.#arrivals.release(tcp);
    const leg = new Leg(socket, tcp);
    const drop = (): void => {
      onLimit(`${this.#quota.limit} connections`);
      leg.abort();
    };
    const holding = this.#quota.acquire(peer.name, drop);
    if (holding === undefined) return drop();
    const connection = { peer };
    this.#open.set(leg, connection);
    socket.setKeepAlive(true, keepAliveMs).once('close', () => {
      holding.release();
      if (this.#open.delete(leg) && !this.#isIdle(socket, connection)) onCaller(peer, false);
    });
    const options = { noDelay: true, allowHalfOpen: true, ...program(reached) };
    splice(leg, (onread) => this.#dialer.connect({ onread, ...options }), clock).then(
      () => onProgram(true),
      ({ code, message }: NodeJS.ErrnoException) => (code === 'ECONNREFUSED' ? onProgram(false) : onLimit(message)),
    );
  }
}

function bytesOf(socket: Socket): number {
  return socket.bytesRead + socket.bytesWritten;
}

/** Node.js has raised the soft limit to the hard one. */
function descriptorsMax(): number {
  try {
    return Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? Infinity);
  } catch {
    return Infinity;
  }
}

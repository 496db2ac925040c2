import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import type { Clock } from '../base/clock.ts';
import type { IdentitySet } from '../client/mutual-tls/identity-files.ts';
import { tlsHandshake } from '../daemon/net/tls.ts';
import { SharedQuota } from '../domain/limits/shared-quota.ts';
import type { CallerRule } from '../domain/security/caller-rule.ts';
import { relayHealthPath } from '../domain/security/relays.ts';
import { ownCertificateOf } from '../identity-keeper/own-certificate.ts';
import { Dialer } from './dialer.ts';
import { HandshakeQueue, Handshakes } from './handshakes.ts';
import { relayLimits } from './limits.ts';
import { reject, respond } from './responses.ts';
import { plainAddress } from './source-address.ts';
import { Leg, splice } from './splice.ts';
import { admits, type Peer, peerOf, rejectionOf } from './verdict.ts';

export interface ConnectionOptions {
  readonly clock: Clock;
  readonly service: string;
  /** Of the endpoint. */
  readonly protocol: string;
  readonly rule: () => CallerRule | undefined;
  readonly identity: () => IdentitySet | undefined;
  /** Where the program listens, and the address from which to connect for a caller that has reached this one. */
  readonly program: (reached: string) => {
    readonly host: string;
    readonly port: number;
    readonly localAddress: string;
  };
  /** The result of each attempt to connect there. */
  readonly onProgram: (accepts: boolean) => void;
  readonly onCaller: (peer: Peer, isRejected: boolean) => void;
  /** A limit has closed a connection. */
  readonly onLimit: (what: string) => void;
  /** Resolves with why the program is not healthy, for anybody to read; undefined: it is. */
  readonly check: () => Promise<string | undefined>;
  /** The number of relays in this process, which share its file descriptors. */
  readonly relays: number;
}

/** A connection without a verdict yet. */
interface Arrival {
  readonly tcp: Socket;
  readonly address: string;
  /** The relay's own address on this connection. */
  readonly reached: string;
  /** Frees its place among those, and ends their timeout. */
  readonly settle: () => void;
}

const healthRequest = new RegExp(`^(GET|HEAD) ${relayHealthPath.replace('.', '\\.')}[ ?]`);
const keepAliveMs = 30_000;
/** For the registry's connections, checks and files. */
const reservedDescriptors = 100;

/** The connections of one relay, from their first byte to their end. */
export class RelayConnections {
  readonly #options: ConnectionOptions;
  readonly #isHttp: boolean;
  readonly #pending: SharedQuota;
  readonly #admitted: SharedQuota;
  readonly #queue: HandshakeQueue;
  readonly #handshakes: Handshakes;
  readonly #dialer: Dialer;
  readonly #waiting = new Set<Socket>();
  readonly #open = new Map<Leg, Peer>();
  readonly #bytes = new WeakMap<Socket, number>();
  /** Those that `peers` has last left out. */
  readonly #unused = new WeakSet<Socket>();

  constructor(options: ConnectionOptions) {
    const { protocol, relays } = options;
    const descriptors = Math.max(16, (descriptorsMax() - reservedDescriptors) / relays);
    const pendingMax = Math.min(relayLimits.pendingMax, Math.floor(descriptors / 4));
    this.#options = options;
    this.#queue = new HandshakeQueue(options.clock);
    this.#dialer = new Dialer(options.clock);
    this.#isHttp = /^(?:http|grpc|ws|h2c|http2)$/.test(protocol);
    this.#handshakes = new Handshakes(/^(?:grpc|h2c|http2)$/.test(protocol) ? 'h2' : 'http/1.1');
    this.#pending = new SharedQuota(pendingMax);
    this.#admitted = new SharedQuota(Math.min(relayLimits.connectionsMax, Math.floor((descriptors - pendingMax) / 2)));
  }

  /** The callers with an open connection. One of HTTP or gRPC without an identity counts only while it is used. */
  *peers(): Generator<Peer> {
    for (const [{ stream: socket }, peer] of this.#open) {
      this.#unused.delete(socket);
      if (peer.proof === 'identity' || !this.#isIdle(socket)) yield peer;
      else this.#unused.add(socket);
    }
  }

  /** Some caller has not been sent all that the program has written. */
  get isSending(): boolean {
    return [...this.#open.keys()].some(({ stream }) => !stream.writableFinished);
  }

  /** @param socket Must allow a half-open connection. */
  take(socket: Socket): void {
    const { clock, onLimit, rule } = this.#options;
    const [address, reached] = [plainAddress(socket.remoteAddress ?? ''), plainAddress(socket.localAddress ?? '')];
    const drop = (): void => {
      onLimit(`${this.#pending.limit} connections that wait for their handshake`);
      socket.destroy();
    };
    socket.on('error', () => socket.destroy());
    if (address === '' || reached === '') return void socket.destroy();
    const holding = this.#pending.acquire(address, drop);
    if (holding === undefined) return drop();
    const timeout = clock.setTimer(relayLimits.pendingMsMax, () => socket.destroy());
    const settle = (): void => {
      timeout.cancel();
      silence.cancel();
      holding.release();
      this.#waiting.delete(socket);
    };
    const arrival = { tcp: socket, address, reached, settle };
    const onReadable = (): void => {
      silence.cancel();
      const first = socket.read() as Buffer | null;
      // A check of the port is no caller.
      if (first === null) return void socket.destroy();
      socket.unshift(first);
      this.#begin(socket, first, arrival);
    };
    // The caller may wait for the server to speak, or keep the connection for later.
    const silence = clock.setTimer(this.#isHttp ? relayLimits.pendingMsMax / 2 : relayLimits.silentMs, () => {
      if (rule()?.mode === 'enforce') return;
      socket.off('readable', onReadable);
      this.#judge(socket, { proof: 'plaintext', name: address }, arrival);
    });
    this.#waiting.add(socket);
    socket.once('close', settle).once('readable', onReadable);
  }

  /** Closes the connections whose rule or root was withdrawn. */
  review(): void {
    const { identity, onCaller, rule } = this.#options;
    const [present, set] = [rule(), identity()];
    const rootIds = set === undefined ? [] : ownCertificateOf(set).rootIds;
    for (const [leg, peer] of this.#open) {
      const isAdmitted = admits(present, peer);
      if (isAdmitted && (peer.root === undefined || rootIds.includes(peer.root))) continue;
      // `peers` has run only a moment ago, so the bytes since then say too little.
      if (!isAdmitted && !(this.#unused.has(leg.stream) && this.#isIdle(leg.stream))) onCaller(peer, true);
      this.#open.delete(leg);
      leg.abort();
    }
  }

  closeAll(): void {
    for (const socket of this.#waiting) socket.destroy();
    for (const leg of this.#open.keys()) leg.abort();
  }

  /** A caller that has changed to TLS may leave its former connections in a pool for good. */
  #isIdle(socket: Socket): boolean {
    const [before, bytes] = [this.#bytes.get(socket), socket.bytesRead + socket.bytesWritten];
    this.#bytes.set(socket, bytes);
    return this.#isHttp && this.#options.protocol !== 'ws' && bytes === before;
  }

  #begin(socket: Socket, first: Buffer, arrival: Arrival): void {
    const { check, identity } = this.#options;
    const { address } = arrival;
    const [, method] = healthRequest.exec(first.toString('latin1', 0, 64)) ?? [];
    if (method !== undefined) {
      void check().then((why) =>
        respond(socket, why ? '503 Service Unavailable' : '200 OK', why ? `down: ${why}` : 'up', method === 'HEAD'),
      );
    } else if (first[0] !== tlsHandshake || (first[1] ?? 3) !== 3)
      this.#judge(socket, { proof: 'plaintext', name: address }, arrival);
    else {
      const leaveQueue = this.#queue.add(address, () => {
        const set = identity();
        if (set === undefined || socket.destroyed) return void socket.destroy();
        this.#handshakes.begin(socket, set, (secured) => {
          leaveQueue();
          secured.on('error', () => secured.destroy());
          this.#judge(secured, peerOf(secured, address, ownCertificateOf(identity() ?? set).roots), arrival);
        });
      });
      socket.once('close', leaveQueue);
    }
  }

  #judge(socket: Socket, shown: Peer, { reached, settle, tcp }: Arrival): void {
    const { clock, onCaller, onLimit, onProgram, program, rule, service } = this.#options;
    const peer = shown.proof === 'plaintext' && rule()?.mode === 'open' ? { beforeReport: true, ...shown } : shown;
    const isAdmitted = admits(rule(), peer);
    onCaller(peer, !isAdmitted);
    if (!isAdmitted) return this.#isHttp ? reject(socket, rejectionOf(service, rule(), peer)) : void socket.destroy();
    settle();
    const leg = new Leg(socket, tcp);
    const drop = (): void => {
      onLimit(`${this.#admitted.limit} connections`);
      leg.abort();
    };
    const holding = this.#admitted.acquire(peer.name, drop);
    if (holding === undefined) return drop();
    this.#open.set(leg, peer);
    socket.setKeepAlive(true, keepAliveMs).once('close', () => {
      holding.release();
      if (this.#open.delete(leg) && !this.#isIdle(socket)) onCaller(peer, false);
    });
    const options = { noDelay: true, allowHalfOpen: true, ...program(reached) };
    splice(leg, (onread) => this.#dialer.connect({ onread, ...options }), clock).then(
      () => onProgram(true),
      ({ code, message }: NodeJS.ErrnoException) => (code === 'ECONNREFUSED' ? onProgram(false) : onLimit(message)),
    );
  }
}

/** Node.js has raised the soft limit to the hard one. */
function descriptorsMax(): number {
  try {
    return Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? Infinity);
  } catch {
    return Infinity;
  }
}

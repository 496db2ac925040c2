import type { Socket } from 'node:net';
import type { Clock } from '../base/clock.ts';
import type { IdentitySet } from '../client/mutual-tls/identity-files.ts';
import { tlsHandshake } from '../daemon/net/tls.ts';
import { SharedQuota } from '../domain/limits/shared-quota.ts';
import type { CallerRule } from '../domain/security/caller-rule.ts';
import { relayHealthPath } from '../domain/security/relays.ts';
import { ownCertificateOf } from '../identity-keeper/own-certificate.ts';
import { HandshakeQueue, Handshakes } from './handshakes.ts';
import { relayLimits } from './limits.ts';
import { type Peer, peerOf } from './verdict.ts';

export interface ArrivalOptions {
  readonly clock: Clock;
  /** Of the endpoint. */
  readonly protocol: string;
  readonly rule: () => CallerRule | undefined;
  readonly identity: () => IdentitySet | undefined;
  /** A limit has closed a connection. */
  readonly onLimit: (what: string) => void;
}

/** What a connection has turned out to be. A caller's `socket` is the decrypted one, if it uses TLS. */
export type Arrival =
  | { readonly kind: 'health'; readonly isHead: boolean }
  | { readonly kind: 'caller'; readonly socket: Socket; readonly peer: Peer };

const healthRequest = new RegExp(`^(GET|HEAD) ${relayHealthPath.replace('.', '\\.')}[ ?]`);

export function isHttp(protocol: string): boolean {
  return /^(?:http|grpc|ws|h2c|http2)$/.test(protocol);
}

/** Finds out who has connected, and ends TLS. A connection has a time limit and a place here until it is released. */
export class Arrivals {
  readonly #options: ArrivalOptions;
  readonly #quota: SharedQuota;
  readonly #queue: HandshakeQueue;
  readonly #handshakes: Handshakes;
  readonly #releases = new Map<Socket, () => void>();

  constructor(options: ArrivalOptions, countMax: number) {
    this.#options = options;
    this.#quota = new SharedQuota(countMax);
    this.#queue = new HandshakeQueue(options.clock);
    this.#handshakes = new Handshakes(/^(?:grpc|h2c|http2)$/.test(options.protocol) ? 'h2' : 'http/1.1');
  }

  /** Calls the listener at most once. */
  identify(socket: Socket, address: string, onArrival: (arrival: Arrival) => void): void {
    const { clock, onLimit, protocol, rule } = this.#options;
    const drop = (): void => {
      onLimit(`${this.#quota.limit} connections that wait for their handshake`);
      socket.destroy();
    };
    const holding = this.#quota.acquire(address, drop);
    if (holding === undefined) return drop();
    const plaintext: Arrival = { kind: 'caller', socket, peer: { proof: 'plaintext', name: address } };
    const onReadable = (): void => {
      silence.cancel();
      const first = socket.read() as Buffer | null;
      // A check of the port is no caller.
      if (first === null) return void socket.destroy();
      socket.unshift(first);
      if (first[0] === tlsHandshake && (first[1] ?? 3) === 3) return this.#secure(socket, address, onArrival);
      const [, method] = healthRequest.exec(first.toString('latin1', 0, 64)) ?? [];
      onArrival(method === undefined ? plaintext : { kind: 'health', isHead: method === 'HEAD' });
    };
    // The caller may wait for the server to speak, or keep the connection for later.
    const silence = clock.setTimer(isHttp(protocol) ? relayLimits.pendingMsMax / 2 : relayLimits.silentMs, () => {
      if (rule()?.mode === 'enforce') return;
      socket.off('readable', onReadable);
      onArrival(plaintext);
    });
    const timeout = clock.setTimer(relayLimits.pendingMsMax, () => socket.destroy());
    this.#releases.set(socket, () => {
      timeout.cancel();
      silence.cancel();
      holding.release();
    });
    socket.once('close', () => this.release(socket)).once('readable', onReadable);
  }

  release(socket: Socket): void {
    this.#releases.get(socket)?.();
    this.#releases.delete(socket);
  }

  closeAll(): void {
    for (const socket of this.#releases.keys()) socket.destroy();
  }

  #secure(socket: Socket, address: string, onArrival: (arrival: Arrival) => void): void {
    const { identity } = this.#options;
    const leaveQueue = this.#queue.add(address, () => {
      const set = identity();
      if (set === undefined || socket.destroyed) return void socket.destroy();
      this.#handshakes.begin(socket, set, (secured) => {
        leaveQueue();
        secured.on('error', () => secured.destroy());
        const peer = peerOf(secured, address, ownCertificateOf(identity() ?? set).roots);
        onArrival({ kind: 'caller', socket: secured, peer });
      });
    });
    socket.once('close', leaveQueue);
  }
}

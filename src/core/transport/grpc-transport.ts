import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { MemberId } from '../raft/types.ts';
import { GrpcDialer } from './grpc-dialer.ts';
import { type TransportLimits, transportDefaults } from './transport-limits.ts';
import { PeerServer } from './peer-server.ts';
import { PeerTransport, type PeerTransportOptions } from './peer-transport.ts';
import type { OutgoingEvents, OutgoingMessages, OutgoingSnapshot, PeerWire, WireAcceptor } from './peer-wire.ts';
import { PeerProber } from './peer-prober.ts';
import type { TlsOptions } from '../../daemon/net/tls.ts';
import type { ProbeResult } from './types.ts';

export interface GrpcTransportOptions extends PeerTransportOptions {
  readonly host: string;
  /** 0: any free port; `start` resolves with it. */
  readonly port: number;
  /** Default: no TLS. Then only members may be able to reach the host. */
  readonly tls?: TlsOptions | undefined;
}

export class GrpcTransport extends PeerTransport {
  constructor(options: GrpcTransportOptions) {
    super(new GrpcWire(options), options);
  }
}

class GrpcWire implements PeerWire {
  readonly #host: string;
  readonly #port: number;
  readonly #clock: Clock;
  readonly #limits: TransportLimits;
  readonly #dialer: GrpcDialer;
  readonly #prober: PeerProber;
  readonly #tls: TlsOptions | undefined;
  #server: PeerServer | undefined;

  constructor(options: GrpcTransportOptions) {
    this.#host = options.host;
    this.#port = options.port;
    this.#clock = options.clock;
    this.#limits = { ...transportDefaults, ...options.limits };
    this.#tls = options.tls;
    this.#dialer = new GrpcDialer(this.#clock, this.#limits, this.#tls);
    this.#prober = new PeerProber(this.#clock, this.#tls !== undefined);
  }

  async listen(acceptor: WireAcceptor): Promise<number> {
    assert(this.#server === undefined, 'peer port listened on twice');
    this.#server = new PeerServer(acceptor, this.#clock, this.#limits, this.#tls);
    return this.#server.listen(this.#host, this.#port);
  }

  openMessages(address: string, events: OutgoingEvents, to: MemberId): OutgoingMessages {
    return this.#dialer.openMessages(address, events, to);
  }

  openSnapshot(address: string, to: MemberId): OutgoingSnapshot {
    return this.#dialer.openSnapshot(address, to);
  }

  probe(address: string, withinMs: number): Promise<ProbeResult> {
    return this.#prober.probe(address, withinMs);
  }

  async requestBootstrapState(address: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#dialer.requestBootstrapState(address, request, timeoutMs);
  }

  async close(graceMs: number): Promise<void> {
    this.#prober.close();
    await Promise.all([this.#dialer.close(graceMs), this.#server?.close(graceMs)]);
  }
}

import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import type { Clock, Timer } from '../../base/clock.ts';
import type { SharedQuota, Quotas } from '../../domain/limits/shared-quota.ts';
import type { Network } from '../../daemon/net/targets.ts';
import type { QuerySource, DnsResult, DnsResponder } from './responder.ts';
import { NetworkLimits } from './network-limits.ts';
import { readQuery, type ResponseCode } from './query.ts';
import { UdpListener } from './udp-listener.ts';
import type { UpstreamForwarder } from './upstream-forwarder.ts';

/** The response code of a query, or why it was not served: an unlisted network, or the rate limit. */
export type QueryOutcome = ResponseCode | 'unlisted' | 'limited';

export interface DnsServerOptions {
  readonly responder: Pick<DnsResponder, 'answer' | 'failure' | 'rejection'>;
  /** Default: names of other domains get REFUSED. */
  readonly forwarder?: UpstreamForwarder | undefined;
  readonly clock: Clock;
  readonly networks: readonly Network[];
  /** Rate limit per network, counted separately for UDP and TCP. */
  readonly queriesPerSecondMax: number;
  readonly onQuery: (outcome: QueryOutcome, address: string) => void;
  /** Called when a query fails with an internal error. */
  readonly onError: (error: unknown) => void;
  readonly quotas: Quotas;
}

export const dnsLimits = {
  connectionsMax: 1_000,
  /** A connection is closed after this long without a complete query. */
  idleMsMax: 10_000,
  queryBytesMax: 4_096,
} as const;

/** With port 0, the port that TCP gets may be taken for UDP. */
const attemptsMax = 10;

/** Serves DNS queries over UDP and TCP on one port. */
export class DnsServer {
  readonly #options: DnsServerOptions;
  /** UDP source addresses can be spoofed, so UDP must not consume the TCP allowance of real clients. */
  readonly #limits: Readonly<Record<'udp' | 'tcp', NetworkLimits>>;
  readonly #connections = new Set<Socket>();
  readonly #quota: SharedQuota;
  #tcp: Server | undefined;
  #udp: UdpListener | undefined;
  #limited = 0;

  constructor(options: DnsServerOptions) {
    this.#options = options;
    this.#quota = options.quotas.create('dns_connections', dnsLimits.connectionsMax);
    const limits = (): NetworkLimits => new NetworkLimits(options.networks, options.queriesPerSecondMax, options.clock);
    this.#limits = { udp: limits(), tcp: limits() };
  }

  /** Resolves with the port. Rejects if the address is not available. */
  async start(host: string, port: number): Promise<number> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#listen(host, port);
      } catch (error) {
        this.stop();
        if (port !== 0 || attempt === attemptsMax) throw error;
      }
    }
  }

  stop(): void {
    this.#tcp?.close();
    this.#udp?.close();
    this.#tcp = this.#udp = undefined;
    for (const socket of this.#connections) socket.destroy();
  }

  async #listen(host: string, wanted: number): Promise<number> {
    const tcp = (this.#tcp = createServer({ noDelay: true }, (socket) => this.#accept(socket)));
    await once(tcp.listen({ host, port: wanted }), 'listening');
    tcp.on('error', ignore);
    const bound = tcp.address() as AddressInfo;
    this.#udp = new UdpListener(this.#options.clock, (bytes, address, respond) => {
      this.#answer(bytes, { address, isTcp: false }, respond);
    });
    await this.#udp.listen(bound);
    return bound.port;
  }

  #accept(socket: Socket): void {
    const { clock, onQuery } = this.#options;
    const address = socket.remoteAddress ?? '';
    socket.on('error', ignore);
    if (this.#limits.tcp.of(address) === undefined) {
      onQuery('unlisted', address);
      socket.destroy();
      return;
    }
    const holding = this.#quota.acquire(address, () => socket.destroy());
    if (holding === undefined) return void socket.destroy();
    const idle = (): Timer => clock.setTimer(dnsLimits.idleMsMax, () => socket.destroy(), { unref: true });
    let timer = idle();
    let unread: Buffer = Buffer.alloc(0);
    const send = (answer: Buffer): void => {
      socket.write(Buffer.concat([Buffer.of(answer.length >> 8, answer.length & 0xff), answer]));
    };
    const respondToAll = (): void => {
      while (unread.length >= 2 && !socket.writableNeedDrain) {
        const end = 2 + unread.readUInt16BE(0);
        if (end > dnsLimits.queryBytesMax) return void socket.destroy();
        if (unread.length < end) break;
        if (!this.#answer(unread.subarray(2, end), { address, isTcp: true }, send)) return void socket.destroy();
        unread = unread.subarray(end);
        timer.cancel();
        timer = idle();
      }
      if (socket.writableNeedDrain) socket.pause();
      else socket.resume();
    };
    this.#connections.add(socket);
    socket.on('drain', respondToAll).on('data', (bytes: Buffer) => {
      unread = Buffer.concat([unread, bytes]);
      respondToAll();
    });
    socket.on('close', () => {
      timer.cancel();
      holding.release();
      this.#connections.delete(socket);
    });
  }

  /** Returns false if the bytes are not a query, or come from an unlisted network. */
  #answer(bytes: Buffer, source: QuerySource, send: (answer: Buffer) => void): boolean {
    const { responder, clock, forwarder, onError, onQuery } = this.#options;
    const allowance = this.#limits[source.isTcp ? 'tcp' : 'udp'].of(source.address);
    if (allowance === undefined) onQuery('unlisted', source.address);
    const query = allowance && readQuery(bytes);
    if (allowance === undefined || query === undefined) return false;
    if (!allowance.isLeft) {
      onQuery('limited', source.address);
      // Every second UDP query is redirected to TCP, with a response no larger than the query.
      if (source.isTcp || this.#limited++ % 2 === 0) send(responder.rejection(query, !source.isTcp).bytes);
      return true;
    }
    const end = ({ bytes: answer, code }: DnsResult): void => {
      onQuery(code, source.address);
      send(answer);
    };
    const fail = (error: unknown): void => {
      onError(error);
      end(responder.failure(query));
    };
    const endOrForward = (result: DnsResult): void => {
      if (!result.isForeign || !forwarder?.accepts(query, source)) return end(result);
      const forwarded = forwarder.forward(query, source);
      forwarded.then((response) => end(response ?? responder.failure(query)), fail).catch(onError);
    };
    const startMs = clock.monotonicMs();
    try {
      const answer = responder.answer(query, source);
      allowance.spend(clock.monotonicMs() - startMs);
      if (answer instanceof Promise) answer.then(endOrForward, fail).catch(onError);
      else endOrForward(answer);
    } catch (error) {
      allowance.spend(clock.monotonicMs() - startMs);
      fail(error);
    }
    return true;
  }
}

function ignore(): void {
  // The client retries if it still needs a response.
}

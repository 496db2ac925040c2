import { assert, must } from '../../../src/base/assert.ts';
import type { Clock } from '../../../src/base/clock.ts';
import type { WireAcceptor } from '../../../src/core/transport/peer-wire.ts';

/** What one packet of a memory network carries. */
export type PacketKind = 'open' | 'accept' | 'batch' | 'end' | 'chunk' | 'credit' | 'answer' | 'form' | 'probe';

export interface Packet {
  readonly from: string;
  readonly to: string;
  readonly kind: PacketKind;
  readonly bytes: Uint8Array;
}

export interface MemoryNetworkOptions {
  readonly clock: Clock;
  /** If true, only `deliver` moves packets. By default the clock does. */
  readonly manual?: boolean;
  /** Returns each packet's latency. Default: 0, which delivers in the next turn. */
  readonly delayMs?: (packet: Packet) => number;
  /** Returns true to drop a packet silently, which a real stream never does. Default: no loss. */
  readonly loses?: (packet: Packet) => boolean;
  /** A stream breaks at both ends once its link has been cut for this long. Default: 6,000 ms. */
  readonly halfOpenMs?: number;
  /** The newest batches that are kept for `replay`. Default 0. */
  readonly archiveMax?: number;
  /** Resolves a host name dialed by `from`. Default: the name itself. */
  readonly resolve?: (from: string, host: string) => string;
}

/** The network endpoint of one member process. */
export interface Station {
  readonly host: string;
  readonly port: number;
  readonly acceptor: WireAcceptor;
  alive: boolean;
}

/** A stream or call between two stations. */
export interface Passage {
  readonly dialer: Station;
  /** The accepting station, or undefined until the 'open' packet arrives. */
  readonly taker: Station | undefined;
  /** The destination host. */
  readonly toHost: string;
  /** Breaks the stream and notifies its live ends. */
  broken(reason: string): void;
  /** Delivers an archived batch as if it had been delayed. */
  inject?(bytes: Uint8Array): void;
}

interface Waiting {
  readonly packet: Packet;
  readonly arrive: () => void;
}

/** One direction of one stream: what is posted arrives in order or not at all. */
export class Lane {
  readonly from: string;
  readonly to: string;
  readonly #network: MemoryNetwork;
  readonly #waiting: Waiting[] = [];
  /** The arrival time of the latest packet, which later packets must not overtake. */
  #dueMs = 0;
  /** Packets that were due while the link was cut. */
  #held = 0;

  constructor(network: MemoryNetwork, from: string, to: string) {
    this.#network = network;
    this.from = from;
    this.to = to;
  }

  post(kind: PacketKind, bytes: Uint8Array, arrive: () => void): void {
    const packet = { from: this.from, to: this.to, kind, bytes };
    const delayMs = this.#network.admit(packet);
    if (delayMs === undefined) return;
    this.#waiting.push({ packet, arrive });
    this.#dueMs = Math.max(this.#dueMs, this.#network.nowMs + delayMs);
    this.#network.schedule(this, this.#dueMs - this.#network.nowMs);
  }

  get head(): Packet | undefined {
    return this.#waiting[0]?.packet;
  }

  /** The next packet arrives, or waits for the link to be healed. */
  arrive(): void {
    if (this.#waiting.length === 0) return;
    if (this.#network.isCut(this.from, this.to)) this.#held += 1;
    else this.#waiting.shift()?.arrive();
  }

  /** Reschedules held packets after the link heals. */
  release(): void {
    for (; this.#held > 0; this.#held -= 1) this.#network.schedule(this, 0);
  }

  clear(): void {
    this.#waiting.length = 0;
    this.#held = 0;
  }
}

/**
 * A simulated network of named hosts, deterministic for a given clock and options. As in TCP, packets are ordered
 * within one direction of a stream, but not across streams. Packets on a cut link wait until it heals or the stream
 * breaks.
 */
export class MemoryNetwork {
  readonly #options: MemoryNetworkOptions;
  readonly #stations = new Map<string, Station>();
  readonly #passages = new Set<Passage>();
  readonly #lanes = new Set<Lane>();
  readonly #cuts = new Set<string>();
  readonly #archive: Packet[] = [];
  /** In manual mode, one entry per deliverable packet. */
  readonly #ready: Lane[] = [];
  #nextPort = 1;

  constructor(options: MemoryNetworkOptions) {
    this.#options = options;
  }

  get nowMs(): number {
    return this.#options.clock.monotonicMs();
  }

  /** The newest batches, oldest first. */
  get archive(): readonly Packet[] {
    return this.#archive;
  }

  /** In manual mode, the deliverable packets, indexed as for `deliver`. */
  get pending(): readonly Packet[] {
    return this.#ready.map((lane) => must(lane.head, 'packet that may arrive'));
  }

  /** In manual mode, delivers one packet, preserving stream order. Returns false if there is none. */
  deliver(index: number = 0): boolean {
    const [lane] = this.#ready.splice(index, 1);
    lane?.arrive();
    return lane !== undefined;
  }

  /** Cuts one direction of a link. In-flight packets are held. */
  cut(from: string, to: string): void {
    this.#cuts.add(linkOf(from, to));
    this.#options.clock.setTimer(this.#options.halfOpenMs ?? 6_000, () => {
      if (this.isCut(from, to)) this.breakStreams(from, to, 'keepalive timeout');
    });
  }

  heal(from: string, to: string): void {
    if (!this.#cuts.delete(linkOf(from, to))) return;
    for (const passage of this.#passages) {
      // The surviving end of a half-open stream now gets a reset.
      if (isBetween(passage, from, to) && hasDeadEnd(passage)) this.#break(passage, 'connection reset');
    }
    for (const lane of this.#lanes) if (lane.from === from && lane.to === to) lane.release();
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.has(linkOf(from, to));
  }

  /** Breaks every stream between two hosts. In-flight packets are lost. */
  breakStreams(a: string, b: string, reason: string = 'connection reset'): void {
    for (const passage of this.#passages) if (isBetween(passage, a, b)) this.#break(passage, reason);
  }

  /** Kills the process on a host. Peers get a reset unless their link is cut. */
  crash(host: string): void {
    const station = this.#stations.get(host);
    if (station !== undefined) this.leave(station);
  }

  /**
   * Redelivers an archived batch on the current stream (`later`) or on a new one (`open`). Returns false if the
   * recipient or the stream does not exist.
   */
  replay(packet: Packet, how: 'open' | 'later'): boolean {
    const taker = this.#stations.get(packet.to);
    if (taker === undefined) return false;
    if (how === 'open') {
      const events = taker.acceptor.messages({ accept: () => {}, reject: () => {} });
      events.onBatch(packet.bytes);
      return true;
    }
    for (const passage of this.#passages) {
      if (passage.dialer.host !== packet.from || passage.taker !== taker || passage.inject === undefined) continue;
      passage.inject(packet.bytes);
      return true;
    }
    return false;
  }

  // The methods below are for the in-memory transport.

  /** @param port 0: any free one. */
  join(host: string, port: number, acceptor: WireAcceptor): Station {
    assert(!this.#stations.has(host), () => `two live members on host ${host}`);
    const station = { host, port: port === 0 ? this.#nextPort++ : port, acceptor, alive: true };
    this.#stations.set(host, station);
    return station;
  }

  /** Stops listening and resets the station's remaining streams. */
  leave(station: Station): void {
    if (this.#stations.get(station.host) === station) this.#stations.delete(station.host);
    station.alive = false;
    for (const passage of this.#passages) {
      if (passage.dialer !== station && passage.taker !== station) continue;
      const other = passage.dialer === station ? passage.toHost : passage.dialer.host;
      if (!this.isCut(station.host, other)) this.#break(passage, 'connection reset');
    }
  }

  /** Resolves a host:port dialed by `from`. */
  dial(from: string, address: string): { readonly host: string; readonly port: number } {
    const colon = address.lastIndexOf(':');
    const host = address.slice(0, colon);
    return { host: this.#options.resolve?.(from, host) ?? host, port: Number(address.slice(colon + 1)) };
  }

  find(host: string, port: number): Station | undefined {
    const station = this.#stations.get(host);
    return station?.port === port ? station : undefined;
  }

  lane(from: string, to: string): Lane {
    const lane = new Lane(this, from, to);
    this.#lanes.add(lane);
    return lane;
  }

  enter(passage: Passage): void {
    this.#passages.add(passage);
  }

  /** Unregisters a finished stream. Its in-flight packets still arrive. */
  exit(passage: Passage, lanes: readonly Lane[]): void {
    this.#passages.delete(passage);
    for (const lane of lanes) this.#lanes.delete(lane);
  }

  /** The delay of a packet; undefined where it is lost. */
  admit(packet: Packet): number | undefined {
    const { archiveMax = 0, loses, delayMs } = this.#options;
    if (packet.kind === 'batch' && archiveMax > 0) {
      this.#archive.push(packet);
      if (this.#archive.length > archiveMax) this.#archive.shift();
    }
    if (loses?.(packet) === true) return undefined;
    return delayMs?.(packet) ?? 0;
  }

  schedule(lane: Lane, delayMs: number): void {
    if (this.#options.manual === true) this.#ready.push(lane);
    else if (delayMs <= 0) this.#options.clock.nextTurn(() => lane.arrive());
    else this.#options.clock.setTimer(delayMs, () => lane.arrive());
  }

  /** Removes a lane and discards its packets. */
  abandon(lane: Lane): void {
    this.forget(lane);
    this.#lanes.delete(lane);
  }

  forget(lane: Lane): void {
    lane.clear();
    for (let at = this.#ready.length - 1; at >= 0; at -= 1) if (this.#ready[at] === lane) this.#ready.splice(at, 1);
  }

  /** Deferred to a later turn, because the caller may be one of the stream's ends. */
  #break(passage: Passage, reason: string): void {
    this.#passages.delete(passage);
    this.#options.clock.nextTurn(() => passage.broken(reason));
  }
}

function linkOf(from: string, to: string): string {
  return `${from} ${to}`;
}

function isBetween(passage: Passage, a: string, b: string): boolean {
  const { dialer, toHost } = passage;
  return (dialer.host === a && toHost === b) || (dialer.host === b && toHost === a);
}

function hasDeadEnd(passage: Passage): boolean {
  return !passage.dialer.alive || passage.taker?.alive === false;
}

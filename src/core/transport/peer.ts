import type { Clock } from '../../base/clock.ts';
import type { LevelRange } from '../../domain/feature-levels.ts';
import type { IncomingBatches } from './incoming-batches.ts';
import type { PeerLink } from './peer-link.ts';
import type { OutgoingSnapshot } from './peer-wire.ts';
import type { PeerAddress, ProbeResult } from './types.ts';

/** The transport's state for one peer, with the streams from and to it. */
export class Peer {
  readonly link: PeerLink;
  readonly ends: DisconnectDeduplicator;
  /** The address from the log or the configuration, or the one that a caller announced. */
  address: PeerAddress;
  /** The only stream from which batches are accepted. */
  incoming: IncomingBatches | undefined;
  /** The boot of the peer's start that has accepted the link's last stream. */
  linkedBoot = 0;
  /** The first bytes of each batch to the peer. `heard` is the start for which they were encoded. */
  head: { readonly heard: object; readonly bytes: Uint8Array } | undefined;
  clientAddress = '';
  /** The feature levels of the peer's latest known boot. */
  levels: LevelRange | undefined;
  lastHeardMs: number | undefined;
  sendingSnapshot = false;
  /** Set while `sendingSnapshot`. */
  snapshot: OutgoingSnapshot | undefined;
  probing: Promise<ProbeResult> | undefined;

  constructor(address: PeerAddress, link: PeerLink, ends: DisconnectDeduplicator) {
    this.address = address;
    this.link = link;
    this.ends = ends;
  }

  /** Changes the address or directory, and ends what is being sent to the old one. Returns false if nothing changes. */
  change(address: PeerAddress): boolean {
    const before = this.address;
    this.address = address;
    if (before.directoryId === address.directoryId) {
      // The peer had named this address itself, and the link already uses it.
      const isThere = this.link.connected && this.link.address === address.address;
      if (isThere || before.address === address.address) return false;
    }
    this.snapshot?.abort('the address or the directory of the peer has changed');
    // Later callers ask about the new address.
    this.probing = undefined;
    this.link.redial(address.address, 'changed: the peer has another address or directory');
    return true;
  }

  /** The peer has opened a stream in this start, so it is running. */
  callsAs(boot: number): void {
    if (!this.link.connected) this.link.wake();
    else if (this.linkedBoot < boot) {
      // The machine of the peer died silently and returned before the old stream timed out.
      this.link.redial(this.link.address, 'restarted: the stream was to an earlier start of the peer');
    }
  }

  /** The member is no longer a peer. */
  close(): void {
    this.snapshot?.abort('the receiver is no longer a peer');
    this.link.close();
  }
}

/**
 * Decides which ends of a peer's streams to report. When a process dies, its two streams end shortly after each other:
 * that is reported once. It is another event if a stream was opened in between, or if the second end comes late: one
 * stream may have broken before the peer died.
 */
export class DisconnectDeduplicator {
  readonly #clock: Clock;
  readonly #sameEndMsMax: number;
  #reported: { readonly boot: number; readonly atMs: number } | undefined;

  constructor(clock: Clock, sameEndMsMax: number) {
    this.#clock = clock;
    this.#sameEndMsMax = sameEndMsMax;
  }

  /** A stream from or to the peer was opened. */
  opened(): void {
    this.#reported = undefined;
  }

  /**
   * Whether to report the end of a stream.
   *
   * @param boot The boot of the peer when the stream was opened.
   * @param present The peer's boot that was heard last. Streams of earlier starts are not reported.
   */
  ended(boot: number, present: number): boolean {
    if (boot !== present) return false;
    const nowMs = this.#clock.monotonicMs();
    const reported = this.#reported;
    if (reported !== undefined && reported.boot === boot && nowMs - reported.atMs <= this.#sameEndMsMax) return false;
    this.#reported = { boot, atMs: nowMs };
    return true;
  }
}

import { must } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { WireError } from '../../base/encoding/wire-reader.ts';
import type { MemberId } from '../raft/types.ts';
import type { IncomingBatches } from './incoming-batches.ts';
import { decodeIdentity, encodeBatchHead, encodeIdentity, type PeerIdentity } from './peer-codec.ts';
import { PeerGate, type StreamStage, type Admission } from './peer-gate.ts';
import { PeerLink } from './peer-link.ts';
import { PeerRejection, printable, type RejectionCounter, type PeerRejectionReason } from './peer-rejection.ts';
import type { PeerWire } from './peer-wire.ts';
import { Peer, DisconnectDeduplicator } from './peer.ts';
import type { TransportLimits } from './transport-limits.ts';
import type { LocalIdentity, PeerAddress, TransportHandlers } from './types.ts';

export interface PeerTableOptions {
  readonly wire: PeerWire;
  readonly clock: Clock;
  readonly random: Random;
  readonly limits: TransportLimits;
  readonly counter: RejectionCounter;
  readonly handlers: TransportHandlers;
  /** Whether this member accepts a peer with this identity now. */
  readonly check: (identity: PeerIdentity, stage: StreamStage) => Admission;
  readonly isStopping: () => boolean;
}

/** The peers of a member, with the links to them and what they have said about themselves. */
export class PeerTable {
  readonly gate: PeerGate;
  readonly #options: PeerTableOptions;
  readonly #peers = new Map<MemberId, Peer>();
  #notifiedRemoved = false;

  constructor(local: LocalIdentity, options: PeerTableOptions) {
    const { handlers, limits } = options;
    this.#options = options;
    this.gate = new PeerGate(local, [], (peer) => handlers.acknowledged(peer), limits.callersMax);
  }

  get all(): readonly Peer[] {
    return [...this.#peers.values()];
  }

  get(member: MemberId): Peer | undefined {
    return this.#peers.get(member);
  }

  /** Replaces the peers: see Transport.setPeers. */
  set(peers: readonly PeerAddress[], removedIds: readonly MemberId[]): void {
    this.gate.setPeers(peers, removedIds);
    const named = new Set(peers.map(({ memberId }) => memberId));
    for (const [memberId, peer] of this.#peers) {
      if (named.has(memberId) || this.gate.isCaller(memberId)) continue;
      this.#peers.delete(memberId);
      peer.close();
      peer.incoming?.reject(this.gate.absence(memberId));
    }
    for (const address of peers) {
      const known = this.#peers.get(address.memberId);
      if (known !== undefined) {
        this.#changePeer(known, address);
        continue;
      }
      const peer = this.#newPeer(address);
      this.#peers.set(address.memberId, peer);
      peer.link.start();
    }
  }

  opened(stream: IncomingBatches, identity: PeerIdentity): Uint8Array {
    this.#admit(identity);
    this.learn(identity);
    const peer = must(this.#peers.get(identity.memberId), 'peer that opened a stream');
    const older = peer.incoming;
    peer.incoming = stream;
    peer.ends.opened();
    // Order holds only within one stream, so nothing may arrive on the older one any more.
    older?.reject(new PeerRejection('replaced', `member ${identity.memberId} opened a newer stream`));
    peer.callsAs(identity.boot);
    return encodeIdentity(this.gate.identityFor(identity.memberId));
  }

  /** The log of this member does not name the caller. This member answers at the address that the caller has sent. */
  #admit(identity: PeerIdentity): void {
    const address = this.gate.admit(identity);
    if (address === undefined) return;
    const peer = this.#newPeer(address);
    this.#peers.set(address.memberId, peer);
    peer.link.start();
  }

  incomingBroken(stream: IncomingBatches, sender: PeerIdentity): void {
    const peer = this.#peers.get(sender.memberId);
    // A newer stream has replaced this one, or the sender is no longer a peer.
    if (peer?.incoming !== stream) return;
    peer.incoming = undefined;
    this.#streamEnded(peer, sender.boot);
  }

  /** The connection to a caller ends with the stream of the caller. */
  release(stream: IncomingBatches): void {
    const caller = stream.sender?.memberId;
    if (caller === undefined || !this.gate.isCaller(caller)) return;
    const peer = must(this.#peers.get(caller), 'disconnected caller');
    if (peer.incoming !== undefined && peer.incoming !== stream) return;
    this.gate.dismiss(caller);
    this.#peers.delete(caller);
    peer.close();
  }

  heard(identity: PeerIdentity): void {
    const peer = must(this.#peers.get(identity.memberId), 'peer that was heard');
    peer.lastHeardMs = this.#options.clock.monotonicMs();
  }

  learn(identity: PeerIdentity): void {
    this.gate.record(identity);
    const peer = must(this.#peers.get(identity.memberId), 'peer that the gate let pass');
    peer.clientAddress = identity.clientAddress;
    if (identity.peerAddress !== '') peer.link.alsoAt(identity.peerAddress);
    peer.levels = identity.levels;
  }

  #changePeer(peer: Peer, address: PeerAddress): void {
    if (!peer.change(address)) return;
    // The peer may have called from another directory than the one that is known now.
    const sender = peer.incoming?.sender;
    const admission = sender === undefined ? undefined : this.#options.check(sender, 'later');
    if (admission?.kind === 'reject') peer.incoming?.reject(admission.rejection);
  }

  #newPeer(address: PeerAddress): Peer {
    const { memberId } = address;
    const { clock, handlers, limits } = this.#options;
    const link = new PeerLink({
      ...this.#options,
      to: memberId,
      address: address.address,
      owner: {
        batchHead: () => this.#batchHead(peer),
        onResponse: (identity) => this.#checkResponse(memberId, identity),
        onConnected: () => {
          // The boot of the start that has just answered.
          peer.linkedBoot = this.gate.heardOf(memberId).boot;
          peer.ends.opened();
          handlers.onConnected(memberId);
        },
        onStreamEnded: () => this.#streamEnded(peer, peer.linkedBoot),
        onRejected: (reason, rejecter) => this.#checkRejection(memberId, reason, rejecter),
        onUnreachable: (reason) => handlers.onUnreachable(memberId, reason),
      },
    });
    const peer = new Peer(address, link, new DisconnectDeduplicator(clock, limits.sameEndMsMax));
    return peer;
  }

  #streamEnded(peer: Peer, boot: number): void {
    const { memberId } = peer.address;
    if (this.#options.isStopping()) return;
    if (peer.ends.ended(boot, this.gate.heardOf(memberId).boot)) this.#options.handlers.onStreamEnded(memberId, boot);
  }

  /** Each batch begins with it. It changes only when the peer restarts. */
  #batchHead(peer: Peer): Uint8Array {
    const { memberId } = peer.address;
    const heard = this.gate.heardOf(memberId);
    if (peer.head?.heard !== heard) peer.head = { heard, bytes: encodeBatchHead(this.gate.identityFor(memberId)) };
    return peer.head.bytes;
  }

  /**
   * Checks the identity of the member that has accepted our stream. An address may lead to another member, or to a copy
   * of the right one.
   */
  #checkResponse(peer: MemberId, bytes: Uint8Array): PeerRejection | undefined {
    try {
      const identity = decodeIdentity(bytes);
      const admission = this.#options.check(identity, 'open');
      if (admission.kind === 'reject') return this.#counted(admission.rejection);
      if (identity.memberId !== peer) {
        const text = `the address of member ${peer} leads to ${printable(identity.memberId)}`;
        return this.#counted(new PeerRejection('wrong-addressee', text));
      }
      this.learn(identity);
      return undefined;
    } catch (error) {
      if (error instanceof WireError) return this.#counted(new PeerRejection('malformed', error.message));
      throw error;
    }
  }

  /**
   * Only a rejection because of removal names its sender. The address may lead to another cluster that has removed a
   * member with the same id.
   */
  #checkRejection(peer: MemberId, reason: string, bytes: Uint8Array): void {
    const prefix = `${'removed' satisfies PeerRejectionReason}: `;
    if (this.#notifiedRemoved || !reason.startsWith(prefix)) return;
    try {
      if (!this.gate.isFrom(peer, decodeIdentity(bytes))) return;
    } catch (error) {
      if (error instanceof WireError) return;
      throw error;
    }
    this.#notifiedRemoved = true;
    this.#options.handlers.onRemoved(peer, reason.slice(prefix.length));
  }

  #counted(rejection: PeerRejection): PeerRejection {
    this.#options.counter.add(rejection.reason);
    return rejection;
  }
}

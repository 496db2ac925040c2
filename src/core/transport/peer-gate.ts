import { assert } from '../../base/assert.ts';
import type { MemberId } from '../raft/types.ts';
import { encodeIdentity, type PeerIdentity } from './peer-codec.ts';
import { transportDefaults } from './transport-limits.ts';
import { type DropReason, PeerRejection, printable } from './peer-rejection.ts';
import type { LocalIdentity, PeerAddress } from './types.ts';

/** `open`: the first batch of a stream, or a snapshot. `later`: a later batch of an accepted stream. */
export type StreamStage = 'open' | 'later';

/** `drop`: the stream stays open, but the content of the batch is ignored. */
export type Admission =
  | { readonly kind: 'accept' }
  | { readonly kind: 'drop'; readonly reason: DropReason }
  | { readonly kind: 'reject'; readonly rejection: PeerRejection };

interface Start {
  /** 0 before any was heard. */
  readonly boot: number;
  readonly startId: number;
}

interface Heard extends Start {
  readonly directoryId: string;
}

const unheard: Start = { boot: 0, startId: 0 };

/**
 * Checks the sender of a batch before its content is processed. `check` is pure. `record` remembers the newest start of
 * each member, in memory only.
 *
 * If two starts use the same boot number, one of them runs on a copy of the directory. The gate accepts the one it
 * heard first until a higher boot number appears, even if that is the copy. Votes and acknowledgements of the first
 * start may already be counted, so the second must never pass for the same one. Also, a stray copy must not stop a
 * working member. The right member is accepted again after one more start.
 *
 * Members may have heard different starts first; then each start is rejected by some members only. The same happens
 * with a copy that has a lower boot number, at members that have not heard the later one.
 *
 * So during one start of this member, a directory and boot number identify one start of a peer. The Raft core and the
 * forwarder rely on that.
 */
export class PeerGate {
  readonly #local: LocalIdentity;
  readonly #acknowledged: (member: MemberId) => number;
  #peers: ReadonlyMap<MemberId, PeerAddress> = new Map();
  /** Accepted members that the log does not name: see Transport.setPeers. They are neither peers nor removed. */
  readonly #callers = new Map<MemberId, PeerAddress>();
  readonly #callersMax: number;
  #removedIds: ReadonlySet<MemberId> = new Set();
  /** Includes former peers: if a membership change is undone, they return, and what they have said still counts. */
  readonly #heard = new Map<MemberId, Heard>();

  /** @param acknowledged See TransportHandlers. */
  constructor(
    local: LocalIdentity,
    peers: readonly PeerAddress[],
    acknowledged: (member: MemberId) => number = () => 0,
    callersMax: number = transportDefaults.callersMax,
  ) {
    this.#acknowledged = acknowledged;
    this.#callersMax = callersMax;
    assert(local.boot >= 1 && local.startId >= 1 && local.memberId !== '', 'identity of this member');
    this.#local = local;
    this.setPeers(peers, []);
  }

  /** Replaces the peers: see Transport. */
  setPeers(peers: readonly PeerAddress[], removedIds: readonly MemberId[]): void {
    const byId = new Map<MemberId, PeerAddress>();
    const removed = new Set(removedIds);
    for (const peer of peers) {
      const { memberId } = peer;
      assert(memberId !== this.#local.memberId, 'this member among its peers');
      assert(!byId.has(memberId), () => `peer ${memberId} named twice`);
      assert(!removed.has(memberId), () => `member ${memberId}, which was removed, among the peers`);
      byId.set(memberId, peer);
    }
    this.#peers = byId;
    this.#removedIds = removed;
    for (const id of this.#callers.keys()) if (byId.has(id) || removed.has(id)) this.#callers.delete(id);
  }

  /**
   * Makes the sender of an accepted identity a caller until `dismiss`. Returns its address and directory as it says, or
   * undefined if it is already a peer or a caller.
   */
  admit({ memberId, directoryId, peerAddress }: PeerIdentity): PeerAddress | undefined {
    if (this.#known(memberId) !== undefined) return undefined;
    assert(peerAddress !== '' && this.#callers.size < this.#callersMax, () => `caller ${memberId} was not accepted`);
    const caller = { memberId, address: peerAddress, directoryId };
    this.#callers.set(memberId, caller);
    return caller;
  }

  isCaller(member: MemberId): boolean {
    return this.#callers.has(member);
  }

  dismiss(caller: MemberId): void {
    this.#callers.delete(caller);
  }

  /** Why a member that is not a peer is rejected. */
  absence(member: MemberId): PeerRejection {
    assert(!this.#peers.has(member), () => `absence of ${member}, which is a peer`);
    const caller = quoted(member);
    if (!this.#removedIds.has(member))
      return new PeerRejection('unknown-member', `${caller} is not a member of this cluster`);
    const { clusterId, memberId } = this.#local;
    const text = `member ${caller} was removed from cluster ${clusterId} for good, says member ${memberId}`;
    return new PeerRejection('removed', text, encodeIdentity(this.identityFor(member)));
  }

  identityFor(member: MemberId): PeerIdentity {
    const { boot: toBoot, startId: toStartId } = this.heardOf(member);
    return { ...this.#local, toBoot, toStartId, toMemberId: member };
  }

  /**
   * Whether the identity really belongs to this peer: it is of this cluster, has the recorded directory, and is not
   * known as an old copy. Returns false while the directory of the peer is unknown.
   */
  isFrom(peer: MemberId, identity: PeerIdentity): boolean {
    if (identity.memberId !== peer || this.#peers.get(peer)?.directoryId !== identity.directoryId) return false;
    return this.check(identity, 'open').kind !== 'reject';
  }

  /** The newest start of a member that was heard; boot and start id are 0 before. */
  heardOf(member: MemberId): Start {
    return this.#heard.get(member) ?? unheard;
  }

  check(identity: PeerIdentity, stage: StreamStage): Admission {
    const rejection = this.#stranger(identity);
    if (rejection !== undefined) return { kind: 'reject', rejection };
    return this.#copy(identity, stage) ?? this.#toWhichLife(identity, stage);
  }

  /** Remembers the start of an accepted identity. */
  record({ memberId, directoryId, boot, startId }: PeerIdentity): void {
    assert(this.#known(memberId) !== undefined, () => `boot of ${memberId}, which is neither peer nor caller`);
    const seen = this.#seen(memberId, directoryId);
    if (boot < seen.boot) return;
    assert(boot > seen.boot || startId === seen.startId, () => `two starts of ${memberId} with boot ${boot} let pass`);
    // Keep the object: PeerTable encodes the head of its batches again only for another one.
    if (boot === seen.boot) return;
    this.#heard.set(memberId, { directoryId, boot, startId });
  }

  /** Returns undefined unless the sender runs on an old copy, as far as is known. */
  #copy(identity: PeerIdentity, stage: StreamStage): Admission | undefined {
    const { memberId, directoryId, boot } = identity;
    const seen = this.#seen(memberId, directoryId);
    if (boot < seen.boot) {
      // On an open stream, this is a late batch of an earlier start. A new stream comes from a running process, so that
      // process uses an old directory.
      if (stage === 'later') return { kind: 'drop', reason: 'late-boot' };
      return oldCopy(`member ${memberId} claims boot ${boot}, but boot ${seen.boot} was already seen`);
    }
    if (boot === seen.boot && identity.startId !== seen.startId) {
      if (stage === 'later') return { kind: 'drop', reason: 'other-start' };
      const what = `member ${memberId} claims boot ${boot}, another start with that number was heard before`;
      return oldCopy(`${what}: one of them has an old copy of the directory; end it, and start the right one again`);
    }
    if (stage === 'open' && boot > seen.boot && this.#hasLost(identity)) {
      const found = `has found its log up to index ${identity.startIndex}`;
      const acknowledged = `it had acknowledged ${this.#acknowledged(memberId)}`;
      return oldCopy(`member ${memberId}, started as boot ${boot}, ${found}, ${acknowledged}`);
    }
    return undefined;
  }

  #toWhichLife({ toBoot, toStartId }: PeerIdentity, stage: StreamStage): Admission {
    const { memberId, boot, startId } = this.#local;
    if (toBoot > boot) {
      const text = `member ${memberId} runs as boot ${boot}, but boot ${toBoot} was already seen`;
      return { kind: 'reject', rejection: new PeerRejection('receiver-old-copy', text) };
    }
    if (toBoot !== 0 && toBoot < boot) return { kind: 'drop', reason: 'earlier-life' };
    if (toBoot === boot && toStartId !== startId) {
      if (stage === 'later') return { kind: 'drop', reason: 'other-start' };
      const text = `member ${memberId} runs as boot ${boot}, another start with that number was heard before`;
      return { kind: 'reject', rejection: new PeerRejection('receiver-old-copy', text) };
    }
    return { kind: 'accept' };
  }

  #stranger(identity: PeerIdentity): PeerRejection | undefined {
    const local = this.#local;
    const caller = (): string => quoted(identity.memberId);
    if (identity.toMemberId !== local.memberId) {
      const text = `this is member ${local.memberId}, called for ${quoted(identity.toMemberId)}`;
      return new PeerRejection('wrong-addressee', text);
    }
    if (identity.clusterId !== local.clusterId) {
      const text = `member ${caller()} is of cluster ${quoted(identity.clusterId)}, this one of ${local.clusterId}`;
      return new PeerRejection('wrong-cluster', text);
    }
    if (identity.memberId === local.memberId) {
      return new PeerRejection('own-member-id', `two members run as ${local.memberId}`);
    }
    const peer = this.#known(identity.memberId);
    if (peer === undefined) return this.#mayCall(identity) ? undefined : this.absence(identity.memberId);
    if (peer.directoryId !== '' && identity.directoryId !== peer.directoryId) {
      const text = `member ${caller()} has directory ${quoted(identity.directoryId)}, expected ${peer.directoryId}`;
      return new PeerRejection('wrong-directory', text);
    }
    return undefined;
  }

  #known(member: MemberId): PeerAddress | undefined {
    return this.#peers.get(member) ?? this.#callers.get(member);
  }

  /**
   * The log of this member may lack the entry that added the sender. If all members that it names are gone, the cluster
   * may need its vote, and only a leader can send it the missing entries. The Raft core checks what the caller says.
   */
  #mayCall({ memberId, peerAddress }: PeerIdentity): boolean {
    return peerAddress !== '' && !this.#removedIds.has(memberId) && this.#callers.size < this.#callersMax;
  }

  /**
   * The member has acknowledged more entries than it has found on its disk, so it was started on an old copy of its
   * directory. Only the leader that got the acknowledgements can know that (docs/architecture/storage.md, Old copies
   * of a directory).
   */
  #hasLost({ memberId, startIndex }: PeerIdentity): boolean {
    return startIndex < this.#acknowledged(memberId);
  }

  /** Boots count the starts of one directory, so those of another directory say nothing. */
  #seen(memberId: MemberId, directoryId: string): Start {
    const heard = this.#heard.get(memberId);
    return heard?.directoryId === directoryId ? heard : unheard;
  }
}

function oldCopy(text: string): Admission {
  return { kind: 'reject', rejection: new PeerRejection('old-copy', text) };
}

function quoted(text: string): string {
  return printable(JSON.stringify(text));
}

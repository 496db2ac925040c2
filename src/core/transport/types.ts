import type { LevelRange } from '../../domain/feature-levels.ts';
import type { LogBase, MemberId, Message } from '../raft/types.ts';

/** The identity of this member, sent with each batch. See PeerIdentity in proto/rollcall/raft/v1/peer.proto. */
export interface LocalIdentity {
  readonly clusterId: string;
  readonly memberId: MemberId;
  readonly directoryId: string;
  readonly boot: number;
  /** Random in [1, 2^53), new at each start. It distinguishes this start from that of a copy with the same boot. */
  readonly startId: number;
  readonly clientAddress: string;
  /** Where it listens for members, host:port; '' if it does not know. */
  readonly peerAddress: string;
  /** The last index of its log at this start. */
  readonly startIndex: number;
  /** Feature levels that this build supports. */
  readonly levels: LevelRange;
}

/** How to reach another member of the cluster. */
export interface PeerAddress {
  readonly memberId: MemberId;
  readonly address: string;
  /** '' while unknown, as during forming: then any directory id is accepted. */
  readonly directoryId: string;
}

/** A request or a response between the serving sides of two members. The receiver owns `body`. */
export interface Forwarded {
  readonly id: number;
  readonly isResponse: boolean;
  readonly body: Uint8Array;
}

/**
 * How a member describes itself to members that form or look for a cluster. `joining`: it has an empty directory and
 * joins a running cluster, so it never forms one.
 */
export interface FormState {
  readonly memberId: MemberId;
  readonly directoryId: string;
  readonly phase: 'empty' | 'forming' | 'formed' | 'joining';
  readonly clusterId: string;
  readonly initialMembers: readonly { readonly id: string; readonly peerAddress: string }[];
  /** Only if formed: all recorded members, including learners. */
  readonly members: readonly FormMember[];
  /** Feature levels that its build supports. */
  readonly levels: LevelRange;
  /** The cluster whose state this member was restored from: its own cluster takes the place of that one. '': none. */
  readonly replaces: string;
}

export interface FormMember {
  readonly id: MemberId;
  readonly directoryId: string;
  readonly peerAddress: string;
}

/**
 * The result of a new connection to a member's peer port. `refused`: nobody listens. `reset`: the connection was
 * accepted and dropped without a byte, as a middlebox does if its target is gone. `open`: the member answered.
 * `silent`: none of these within `probeMsMax`, or the host cannot be reached, or its name has no address. `silent` says
 * nothing about the member.
 */
export type ProbeResult = 'refused' | 'reset' | 'open' | 'silent';

export interface IncomingSnapshot {
  readonly from: MemberId;
  readonly fromBoot: number;
  readonly term: number;
  readonly snapshot: LogBase;
  /** The bodies in order. Throws if the stream breaks. While nobody reads, the sender waits. */
  readonly body: AsyncIterable<Uint8Array>;
}

/** The transport calls these methods on the event loop of its owner, and never from within one of its own methods. */
export interface TransportHandlers {
  /** One batch of an accepted peer. Its messages are in the order in which they were sent. */
  onBatch(from: MemberId, messages: readonly Message[], forwarded: readonly Forwarded[]): void;
  /** The peer has accepted a stream from this member. Its boot is known if it has sent anything. */
  onConnected(peer: MemberId): void;
  /**
   * The stream to the peer broke or was rejected, or the queue was full and a batch was dropped. A full queue is
   * reported once until it is empty, and repeated failures with the same reason are reported once. A reason that starts
   * with `receiver-old-copy` means that this member itself runs on an old copy of its directory.
   */
  onUnreachable(peer: MemberId, reason: string): void;
  /**
   * A stream from or to the current start of the peer has ended, and not because of this member. If both streams end
   * together, as when a process dies, this is reported once. The peer may still live, and can be dialed at once. If it
   * was the stream to the peer, `onUnreachable` follows.
   */
  onStreamEnded(peer: MemberId, boot: number): void;
  /**
   * A peer has rejected this member because the cluster has removed it permanently. Reported once, and only if the peer
   * belongs to the same cluster and has its recorded directory.
   */
  onRemoved(by: MemberId, text: string): void;
  /** Resolves with the index that this member has then reached. Rejects to refuse the snapshot. One at a time. */
  onSnapshot(incoming: IncomingSnapshot): Promise<number>;
  /**
   * The greatest index that the peer has acknowledged to this member as the leader of the current term; 0 if it does
   * not lead. After a restart, the log of the peer must reach at least this index.
   */
  acknowledged(peer: MemberId): number;
  /** How this member describes itself while a cluster forms. Also called later. */
  onForm(requested: FormState): FormState;
}

export interface PeerStatus {
  readonly memberId: MemberId;
  /** The address of the last accepted stream, or the one being dialed. */
  readonly address: string;
  readonly connected: boolean;
  /** The boot that was heard last; 0 before. */
  readonly boot: number;
  readonly clientAddress: string;
  /** The feature levels of its build; undefined before it was heard. */
  readonly levels: LevelRange | undefined;
  /** When the last batch arrived from it, in monotonic ms; undefined before. */
  readonly lastHeardMs: number | undefined;
  readonly queuedBytes: number;
  /** Batches that `send` has rejected. */
  readonly droppedBatches: number;
}

/**
 * Carries batches between members. It keeps the order within one connection, never sends anything twice, and reports
 * losses by `onUnreachable`.
 *
 * It checks each incoming batch:
 * - The sender is a member of this cluster, with its recorded directory, and means this member.
 * - Its boot is not lower than one heard before, and its start id is the first one heard with this boot. Otherwise a
 * new stream is rejected, and a late batch is dropped.
 * - After a restart, its log has everything that it had acknowledged to this leader. Otherwise it runs on an old copy,
 * and is rejected.
 * - The batch is not for an earlier start of this member. Otherwise it is dropped.
 */
export interface Transport {
  /** Listens, and resolves with the port. Before `setIdentity`, it only answers `Form`. */
  start(handlers: TransportHandlers): Promise<number>;
  /** Sets the identity with which this member dials and sends from now on. Call it only once. */
  setIdentity(local: LocalIdentity, peers: readonly PeerAddress[]): void;
  /**
   * Replaces the peers, at any time after `setIdentity`. New peers are dialed. The streams of former peers end, their
   * queues are lost, and no further events follow; only an incoming snapshot continues. A peer with another address or
   * directory is dialed again, and `onUnreachable` reports the loss. Other peers are not affected. The transport
   * remembers the boot and start id of former peers.
   *
   * A newer log may name members that this list lacks. They may need the vote of this member, or lead. If they call and
   * send their address, they become *callers*: the transport treats them like peers while their stream is open. There
   * are at most `callersMax` of them.
   *
   * @param removedIds Members that the cluster has removed permanently. They learn so when they call. None may be a
   * peer.
   */
  setPeers(peers: readonly PeerAddress[], removedIds: readonly MemberId[]): void;
  /**
   * Queues a batch. All batches of one turn leave together, up to the size of a batch on the wire. Returns false, and
   * drops the batch with its forwarded calls, if the peer is not connected or its queue would exceed `queueBytesMax`.
   * Do not change entry data and bodies afterwards.
   */
  send(to: MemberId, messages: readonly Message[], forwarded: readonly Forwarded[]): boolean;
  /**
   * Resolves with the index that the receiver has then reached. One at a time for each peer. Rejects with RollcallError
   * UNAVAILABLE; errors of `body` are passed on unchanged.
   */
  sendSnapshot(to: MemberId, term: number, snapshot: LogBase, body: AsyncIterable<Uint8Array>): Promise<number>;
  /**
   * Tests the peer's address with a new connection, for at most `probeMsMax`. Concurrent callers share the result.
   * Never rejects; 'silent' if the member is not a peer, or the transport stops.
   */
  probe(peer: MemberId): Promise<ProbeResult>;
  /** Asks the member at this address for its form state. Rejects with RollcallError UNAVAILABLE. */
  form(address: string, own: FormState, timeoutMs: number): Promise<FormState>;
  /** The boot of the peer that was heard last; 0 before. */
  bootOf(peer: MemberId): number;
  status(): readonly PeerStatus[];
  /** Sends what is queued, for at most `graceMs`, then closes everything. */
  stop(graceMs: number): Promise<void>;
}

import type { Membership, MemberId } from './membership.ts';

export type { MemberId } from './membership.ts';

/**
 * The inputs and outputs of the Raft core: entries, messages between members, and the `Ready` for the host. All are
 * plain values.
 */

/**
 * Hash of the log's prefix up to and including an entry: 16 lowercase hex digits, the first 64 bits of a SHA-256 over
 * the previous prefix hash, the entry's index, term and data. Two logs that agree on (index, term, hash) agree on
 * every entry up to there.
 */
export type PrefixHash = string;

/** Where a log (or its retained part) begins: the last entry that is *not* in it any more. */
export interface LogBase {
  readonly index: number;
  readonly term: number;
  readonly hash: PrefixHash;
}

/** One log entry. Empty `data` marks the no-op with which a leader starts its term. */
export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly hash: PrefixHash;
  readonly data: Uint8Array;
}

/** Evicted entries that a peer needs, from `first` to `last` inclusive. */
export interface EntryRequest {
  readonly peer: MemberId;
  readonly first: number;
  readonly last: number;
}

/** State that must be durable before any message that depends on it is sent. `vote` is '' if none was cast. */
export interface HardState {
  readonly term: number;
  readonly vote: MemberId;
}

/** Identity of one linearizable read, never reused: the asking member, its boot and a counter within that boot. */
export interface ReadContext {
  readonly member: MemberId;
  readonly boot: number;
  readonly counter: number;
  /** A piggybacked read: it starts no round, but joins the next, at the latest with the next heartbeat. */
  readonly piggybacked?: true;
}

interface MessageHead {
  readonly from: MemberId;
  readonly to: MemberId;
  /** Boot number of the sender. */
  readonly fromBoot: number;
  /** Boot number of the addressee as the sender last heard it; 0 = not heard yet (allowed on requests only). */
  readonly toBoot: number;
  readonly term: number;
}

/** `term` of a pre-vote request is the term that the sender would campaign in (its own plus one). */
export interface VoteRequest extends MessageHead {
  readonly kind: 'vote-request';
  readonly preVote: boolean;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The vote is for a leadership transfer, so it is processed even if the leader is alive (thesis, section 4.2.3). */
  readonly transfer?: true;
}

/** A granted pre-vote echoes the requested term; a rejected one carries the voter's own term. */
export interface VoteReply extends MessageHead {
  readonly kind: 'vote-reply';
  readonly preVote: boolean;
  readonly granted: boolean;
}

export interface AppendRequest extends MessageHead {
  readonly kind: 'append';
  readonly prevIndex: number;
  readonly prevTerm: number;
  readonly prevHash: PrefixHash;
  /** Contiguous from prevIndex + 1; may be empty (a probe). */
  readonly entries: readonly Entry[];
  readonly commit: number;
}

/** Accepted: the sender's log is durable and equal to the leader's up to `matchIndex`. */
export interface AppendReply extends MessageHead {
  readonly kind: 'append-reply';
  readonly accepted: boolean;
  /** Accepted only; otherwise 0. */
  readonly matchIndex: number;
  /** Rejections only: the prevIndex that did not match. */
  readonly rejectedIndex: number;
  /** Rejections only: the highest index at which the logs may match, and the follower's term there. */
  readonly hintIndex: number;
  readonly hintTerm: number;
}

export interface Heartbeat extends MessageHead {
  readonly kind: 'heartbeat';
  /** min(leader's commit, what this follower is known to hold). */
  readonly commit: number;
  /** Number of the newest read round of this leader in this term; a reply confirms every round up to it. */
  readonly round: number;
}

export interface HeartbeatReply extends MessageHead {
  readonly kind: 'heartbeat-reply';
  readonly round: number;
}

/** Passed to the core only after the host has verified the whole snapshot and synced it to a staging directory. */
export interface SnapshotMessage extends MessageHead {
  readonly kind: 'snapshot';
  readonly snapshot: LogBase;
  /** The membership at the snapshot's index. */
  readonly membership: Membership;
}

/** Tells the target of a leadership transfer to campaign immediately (thesis, section 3.10). */
interface TimeoutNow extends MessageHead {
  readonly kind: 'timeout-now';
  /** The target campaigns only if its log matches the leader's up to this index. Earlier versions send 0. */
  readonly index: number;
}

export interface ReadIndexRequest extends MessageHead {
  readonly kind: 'read-index';
  readonly contexts: readonly ReadContext[];
}

/** An `index` of 0 means that the leader could not confirm the reads, and they are aborted. */
export interface ReadIndexReply extends MessageHead {
  readonly kind: 'read-index-reply';
  readonly contexts: readonly ReadContext[];
  readonly index: number;
}

export type Message =
  | VoteRequest
  | VoteReply
  | AppendRequest
  | AppendReply
  | Heartbeat
  | HeartbeatReply
  | SnapshotMessage
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexReply;

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/** State that is not persisted. It is reported whenever it changes. */
export interface SoftState {
  readonly role: Role;
  readonly term: number;
  /** '' where unknown. */
  readonly leader: MemberId;
  /** Leader only: an entry of its own term is committed, so reads and leases may be served. */
  readonly ownTermCommitted: boolean;
}

/** One durable step. The host persists `hardState`, then `snapshot`, then `entries`, in the order of `sequence`. */
export interface Persist {
  readonly sequence: number;
  readonly hardState: HardState | undefined;
  /** The log restarts at this base: everything before and after it in the log is dropped. */
  readonly snapshot: LogBase | undefined;
  /** With a snapshot: the membership at its index. */
  readonly snapshotMembership: Membership | undefined;
  /** Contiguous; the first may lie at or below the last index handed out before (it supersedes from there). */
  readonly entries: readonly Entry[];
  /** Commit index known when this was handed out; to be written into the frame. */
  readonly commit: number;
}

export interface ConfirmedRead {
  readonly context: ReadContext;
  /** Reading is linearizable once this index is applied. */
  readonly index: number;
}

/**
 * The outcome of a leadership transfer. `transferred`: the target leads. `timed-out`: it did not win within an election
 * timeout. `replaced`: another transfer superseded it. `not-voter`: the target lost its vote. `other-leader`: another
 * member was elected.
 */
export interface TransferEnd {
  readonly to: MemberId;
  readonly outcome: 'transferred' | 'timed-out' | 'replaced' | 'not-voter' | 'other-leader';
}

export interface Ready {
  readonly softState: SoftState | undefined;
  /** The effective membership, if it has changed. It determines which peers to connect to. */
  readonly membership: Membership | undefined;
  /** The latest committed membership, if it has changed. */
  readonly committedMembership: Membership | undefined;
  readonly persist: Persist | undefined;
  /** Safe to send at once: what depends on unsynced state is held back inside the core until `reportDurable`. */
  readonly messages: readonly Message[];
  /** Newly committed entries in order, each exactly once; bounded by `applyBytesMax` a call. */
  readonly committed: readonly Entry[];
  readonly confirmedReads: readonly ConfirmedRead[];
  readonly abortedReads: readonly ReadContext[];
  /** Peers that need a snapshot. The host streams one, then calls `reportSnapshot`. */
  readonly snapshotsWanted: readonly MemberId[];
  /** The host reads each range from disk, and responds with `reportEntries`. */
  readonly entriesWanted: readonly EntryRequest[];
  /** The outcomes of `transferLeadership`, in order. */
  readonly transfersEnded: readonly TransferEnd[];
}

export type ProposeResult =
  | { readonly accepted: true; readonly index: number; readonly term: number }
  | { readonly accepted: false; readonly reason: 'not-leader' | 'uncommitted-full' | 'ineligible' | 'transferring' };

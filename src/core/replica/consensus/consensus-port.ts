import type { Membership } from '../../raft/membership.ts';
import type { MembershipChange } from '../../raft/membership-plan.ts';
import type { ChangeOptions, MembershipChangeResult } from '../../raft/reconfigure.ts';
import type { RaftStatus } from '../../raft/status.ts';
import type { TransferResult } from '../../raft/transfer.ts';
import type { LogBase, MemberId, ReadContext, SnapshotMessage } from '../../raft/types.ts';
import type { MembershipRecord, RecoveredLog } from '../../storage/log/entry-log.ts';
import type {
  Forwarded,
  FormState,
  IncomingSnapshot,
  LocalIdentity,
  PeerAddress,
  PeerStatus,
} from '../../transport/types.ts';
import type { ConsensusTurn } from './consensus-turn.ts';
import type { FlushedState } from '../storage.ts';
import type { LateKind } from './lateness.ts';

/** The state that the consensus side recovered from disk. */
export interface RecoveredConsensus {
  /** Increased for this start, and durable. */
  readonly boot: number;
  /** The latest membership in the log, committed or not. */
  readonly membership: MembershipRecord;
  readonly entries: number;
  /** The recovered log begins after `baseIndex`. */
  readonly baseIndex: number;
  /** The consensus side hands out the entries after this one. */
  readonly appliedIndex: number;
  readonly commit: number;
  readonly lastIndex: number;
  readonly torn: RecoveredLog['torn'];
  readonly repaired: RecoveredLog['repaired'];
  /** See OpenedLog: the member only votes again after `endRepair`. */
  readonly corruption: string | undefined;
}

export interface ConsensusStart {
  readonly identity: LocalIdentity;
  /** The configured addresses of members. They take precedence until the log records a new address. */
  readonly addresses: ReadonlyMap<MemberId, string>;
  /** For a joining member that knows nobody yet: the members that may call it, with their addresses. */
  readonly sponsors: readonly PeerAddress[];
}

/** The status of the consensus side, for operators and the flusher. It crosses threads as JSON. */
export interface ConsensusStatus {
  /** Undefined before the start. */
  readonly core: RaftStatus | undefined;
  readonly logBytes: number;
  readonly peers: readonly PeerStatus[];
}

/** The events of the consensus side, in order. They arrive on the event loop of the serving side. */
export interface ConsensusEvents {
  onTurn(turn: ConsensusTurn): void;
  /**
   * A tick has passed on both sides. Everything that the consensus side had received before the tick has arrived.
   * `stalled`: one of the sides has paused for more than half an election timeout.
   */
  onTick(stalled: boolean): void;
  /** The serving side has paused. Confirmations that arrived meanwhile are not valid for earlier reads. */
  onStall(): void;
  /**
   * A snapshot with this base replaces the state. Load the state once the snapshot is durable. Called before the next
   * turn.
   */
  onStateReplaced(base: LogBase): void;
  /** Makes the offered snapshot with this base the active state. Resolves when that is durable. */
  activateSnapshot(base: LogBase): Promise<MembershipRecord>;
  /** Both the state and the log have durably reached this base. */
  onSnapshotDurable(base: LogBase): void;
  /** `boot` is the sender's boot number. */
  onForwarded(from: MemberId, boot: number, forwarded: readonly Forwarded[]): void;
  onConnected(peer: MemberId): void;
  onUnreachable(peer: MemberId, reason: string): void;
  /** Entries that this peer needs cannot be read from disk, so it gets a snapshot. */
  onLogUnreadable(peer: MemberId, problem: string): void;
  /** The leader of this term seems to be gone. */
  onSuspected(leader: MemberId, term: number): void;
  /** A peer reports that the cluster has removed this member permanently. */
  onRemoved(by: MemberId, text: string): void;
  /** `forward` could not reach this peer, so requests to it get no response. */
  onUnsent(peer: MemberId): void;
  onSnapshot(incoming: IncomingSnapshot): Promise<number>;
  /** For metrics: how late a tick or heartbeat was, ms. */
  onLate(kind: LateKind, ms: number): void;
  /** An invariant is broken or a write has failed: the member must exit. */
  onFatal(error: unknown): void;
}

/**
 * The interface of the consensus side: Raft core, log, hard state, peers and ticks. It runs on the same thread
 * (local-consensus.ts) or on another one (remote-consensus.ts). Only bytes and numbers pass, in batches, and no call
 * blocks.
 *
 * Order of use: `attach`; `listen`, `create` if the cluster forms, and `recover`; `start`, then the rest; `settle`,
 * `close` and `stop` at the end. Do not change bytes after passing them.
 */
export interface ConsensusPort {
  /** Sets the receiver of all events. Call it first, and only once. */
  attach(events: ConsensusEvents): void;
  /** Listens for peers. Resolves with the port. */
  listen(): Promise<number>;
  /** Sets this member's response to cluster bootstrap requests. Call it before `listen`, and after each change. */
  setFormState(state: FormState): void;
  /** Requests the bootstrap state of the member at this address. Rejects with RollcallError UNAVAILABLE. */
  requestBootstrapState(address: string, own: FormState, timeoutMs: number): Promise<FormState>;
  /** Creates an empty log and hard state for a new cluster. */
  create(membership: MembershipRecord): Promise<void>;
  /** Reads the log for `recover`, while the caller loads the state. */
  readAhead(): Promise<void>;
  /**
   * Opens the log and the hard state, and increases the boot. Rejects with StorageError if the member must not start.
   */
  recover(memberId: MemberId, state: FlushedState): Promise<RecoveredConsensus>;
  start(start: ConsensusStart): void;
  /** The corrupt log has durably recovered everything that was acknowledged, so this member votes again. */
  endRepair(): Promise<void>;

  /** The outcome arrives in `ConsensusTurn.proposed` with the same id, in order. */
  propose(id: number, data: Uint8Array): void;
  /** The result arrives in `confirmedReads` or `abortedReads`. */
  readIndex(context: ReadContext): void;
  reportApplied(index: number): void;
  /** Leader: proposes these changes. `ConsensusTurn.membership` reports the outcome. */
  changeMembership(changes: readonly MembershipChange[], options: ChangeOptions): Promise<MembershipChangeResult>;
  /** Leader: starts a transfer. `ConsensusTurn.transfersEnded` reports the outcome. */
  transferLeadership(to: MemberId): Promise<TransferResult>;
  /**
   * Leader: proposes the highest feature level that all members support, if it is above the applied level `present`.
   * Call it repeatedly, since it has no effect until all members are connected.
   */
  raiseLevel(present: number): void;
  /**
   * The membership at a committed index; undefined if the log does not reach back so far, or the index is not
   * committed.
   */
  membershipAt(index: number): Promise<Membership | undefined>;
  /** With false, this member neither leads nor campaigns. Used for fenced members. */
  setEligible(eligible: boolean): void;
  /**
   * Sends requests or responses to the serving side of a peer. Returns false if they are not sent. `onUnreachable`
   * reports later losses.
   *
   * @param boot Send only to this start of the peer; 0: to any.
   */
  forward(to: MemberId, boot: number, forwarded: readonly Forwarded[]): boolean;
  /** As Transport.sendSnapshot. The caller must also pass the outcome to `reportSnapshot`. */
  sendSnapshot(to: MemberId, term: number, base: LogBase, body: AsyncIterable<Uint8Array>): Promise<number>;
  reportSnapshot(peer: MemberId, result: { readonly ok: true; readonly index: number } | { readonly ok: false }): void;
  /**
   * Offers a complete received snapshot to the Raft core. True: the core has accepted it, and `activateSnapshot` is
   * called. False: the snapshot is of an earlier term or not ahead of this member. One at a time.
   */
  offerSnapshot(message: SnapshotMessage): Promise<boolean>;
  /**
   * Returns the base up to which the log can be dropped, at most `upto`, if this share (0 to 1) of it must remain.
   * Undefined: nothing can be dropped.
   */
  compactable(share: number, upto: number): Promise<LogBase | undefined>;
  /** Durably drops the log up to `base`. The state must already be flushed durably beyond it. */
  compact(base: LogBase): Promise<void>;

  /** The last durable index of the log, as last reported. */
  readonly durableIndex: number;
  /** Bytes of the log on disk, as last reported. */
  readonly keptBytes: number;
  /** The last reported status. It is at most one tick old, or two while nothing is committed. */
  status(): ConsensusStatus;

  /** Stops all ticks, messages and proposals at once, because the member ends. */
  halt(): void;
  /** Halts, and resolves once everything passed to the log is durable. */
  settle(): Promise<void>;
  /** Closes the log and the hard state if they are open. */
  close(): Promise<void>;
  /** Sends what is queued, for at most `graceMs`, then closes the connections to peers. */
  stop(graceMs: number): Promise<void>;
}

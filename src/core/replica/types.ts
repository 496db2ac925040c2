import type { PeerQueryTopic, PeerQueryHandler } from './query-topics.ts';
import type { RollcallError } from '../../domain/errors.ts';
import type { LevelRange } from '../../domain/feature-levels.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import type { Command, CommandResult, SessionChange } from '../state-machine/types.ts';
import type { MemberId, Role } from '../raft/types.ts';
import type { PeerStatus } from '../transport/types.ts';
import type { WatchTurn } from '../watch/types.ts';
import type { ClusterAdmin } from './membership/cluster-admin.ts';

export type WriteOutcome =
  { readonly ok: true; readonly result: CommandResult } | { readonly ok: false; readonly error: RollcallError };

/** The result of renewing one lease. */
export interface RenewResult {
  readonly leaseId: number;
  readonly status: 'renewed' | 'unknown' | 'unavailable';
  readonly ttlMs: number;
}

export interface ReplicaStatus {
  readonly clusterId: string;
  readonly memberId: MemberId;
  readonly directoryId: string;
  readonly boot: number;
  readonly phase: 'forming' | 'starting' | 'serving' | 'stopping' | 'failed';
  readonly waitingFor: string;
  readonly role: Role;
  readonly leader: MemberId;
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly durableIndex: number;
  readonly flushedIndex: number;
  readonly firstKeptIndex: number;
  readonly revision: number;
  readonly stateHash: string;
  /** The feature level of the cluster at `applied`; 0 before the state is read. */
  readonly featureLevel: number;
  /** Feature levels that this build supports. */
  readonly levels: LevelRange;
  readonly fenced: boolean;
  readonly diskFreeBytes: number;
  /** This leader rejects writes that need disk space, because too few members have any. */
  readonly writesLimited: boolean;
  /** The memory that counts against the budget. */
  readonly memoryUsedBytes: number;
  /** 0: the member has no budget. */
  readonly memoryBudgetBytes: number;
  /** This leader rejects writes that add data, because members have used up their memory budgets. */
  readonly memoryLimited: boolean;
  /** Voters that have not joined since the cluster was restored or recovered on this member. */
  readonly awaitedMembers: readonly string[];
  /** 0: the cluster was never restored. */
  readonly restoredRevision: number;
  /** Members that run a second cluster after a restore or recovery. */
  readonly splitMembers: readonly string[];
  /** Why the last scheduled backup failed; '' if it did not. */
  readonly backupError: string;
  readonly logBytes: number;
  readonly uptimeMs: number;
  readonly peers: readonly (PeerStatus & { readonly matchIndex: number; readonly replicationState: string })[];
}

/** The applied changes of one turn, and the revision that it has reached. */
export interface AppliedTurn extends WatchTurn {
  /** Changes that session streams must report. */
  readonly sessions: readonly SessionChange[];
}

/** A part of a backup file, at most 256 KiB. */
export interface BackupPart {
  /** The estimated file size in the first part; 0 in the others. */
  readonly expectedBytes: number;
  readonly data: Uint8Array;
}

/**
 * The running replica of one member, as the use cases (api) see it. Promises reject with RollcallError: NO_LEADER,
 * NOT_PROPOSED, OUTCOME_UNKNOWN, MEMBER_BEHIND, MEMBER_FENCED, NOT_SERVING, OVERLOADED or DEADLINE. No call hangs:
 * without a leader, it fails within two election timeouts.
 */
export interface Replica {
  readonly memberId: MemberId;
  /** '' until the member has formed or joined a cluster. */
  readonly clusterId: string;
  /** The applied state of this member. After a barrier, read it synchronously. Do not keep what it returns. */
  readonly state: Registry;
  /** The operations of an operator on the cluster. */
  readonly admin: ClusterAdmin;
  /**
   * Proposes a command, through the leader if that is another member. Resolves with the result of `apply`.
   *
   * @param deadlineMs On the monotonic clock. If the command is not proposed by then, it is rejected with NOT_PROPOSED,
   * also at the leader. Default: only the replica's own deadline.
   */
  execute(command: Command, deadlineMs?: number): Promise<CommandResult>;
  /** Renews leases at the leader. A quorum confirms its leadership after the request has arrived. */
  renew(leaseIds: readonly number[]): Promise<readonly RenewResult[]>;
  /**
   * The time since the last renewal, or since this member became leader. Undefined if it does not lead, or the lease
   * does not exist.
   */
  leaseAgeMs(leaseId: number): number | undefined;
  /**
   * Queries the handler of a topic on a member, which may be this one. Resolves with undefined on timeout. Never
   * rejects.
   */
  request(member: MemberId, topic: PeerQueryTopic, query: Uint8Array): Promise<Uint8Array | undefined>;
  /**
   * Sets the handler of a topic on this member. If it throws a RollcallError or WireError, the caller gets no response.
   */
  onQuery(topic: PeerQueryTopic, respond: PeerQueryHandler): void;
  /** Resolves once this member has applied everything that any member had acknowledged before the call. */
  readBarrier(): Promise<void>;
  /** Resolves once `revision` is applied. Rejects with MEMBER_BEHIND after one election timeout. */
  waitForRevision(revision: number): Promise<void>;
  /** How old a stale response may be, ms; `unknownAgeMs` if this member has not heard a leader since its start. */
  ageMs(): number;
  /**
   * Throws NOT_SERVING or MEMBER_FENCED if this member must not serve even stale reads. The other calls check that
   * themselves.
   */
  assertServing(): void;
  /**
   * Streams a backup of everything acknowledged before the call, without blocking writes. A stale backup needs no
   * leader, and has only what this member has applied.
   *
   * @param version The Rollcall version.
   */
  backup(version: string, isStale?: boolean): AsyncGenerator<BackupPart, void, undefined>;
  /** Called after each turn that applied entries, even if they have no events. */
  onApplied(listener: (turn: AppliedTurn) => void): () => void;
  /** A snapshot has replaced the state. Every watch needs a reset at the new revision. */
  onReplaced(listener: (revision: number) => void): () => void;
  status(): ReplicaStatus;
  /** The longest election timeout, ms: the unit of waiting. */
  readonly electionTimeoutMs: number;
}

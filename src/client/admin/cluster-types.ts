import type { CallOptions, Consistency } from '../registry-types.ts';
import type { ServiceOutage } from '../../domain/instances/service-outage.ts';

export type MemberRole = 'follower' | 'candidate' | 'leader' | 'forming' | 'starting' | 'unrecognised';

/** One member's view of itself and the others; fields as in cluster.proto. */
export interface MemberReport {
  /** Only from `statusOf` with `withActivity`. Older members do not report it. */
  readonly activity?: MemberActivity;
  readonly clusterId: string;
  readonly memberId: string;
  readonly directoryId: string;
  readonly boot: number;
  readonly role: MemberRole;
  readonly leaderId: string;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  /** The term of the last log entry; 0 if there is none or the member is too old to report it. */
  readonly lastTerm: number;
  readonly durableIndex: number;
  readonly flushedIndex: number;
  readonly firstKeptIndex: number;
  readonly revision: number;
  readonly stateHash: string;
  readonly fenced: boolean;
  readonly members: readonly PeerReport[];
  readonly version: string;
  readonly uptimeMs: number;
  readonly instances: number;
  readonly services: number;
  readonly leases: number;
  readonly sessions: number;
  readonly watches: number;
  readonly sessionStreams: number;
  readonly configKeys: number;
  /** Includes previous versions. */
  readonly configBytes: number;
  /** Callable instances that DNS or xDS omitted in the last minute, with the reason; one for each service. */
  readonly omittedInstances: readonly string[];
  /** Parts of Consul checks that members do not honour; one check for each of at most 10 services. */
  readonly checkLimitations: readonly string[];
  /** At most 10 services with a mass expiry, or whose callers get failing instances. */
  readonly serviceOutages: readonly ServiceOutage[];
  readonly diskFreeBytes: number;
  /** This leader rejects writes that need disk space, because too few members have enough. */
  readonly writesLimited: boolean;
  /** The memory that counts against the budget. */
  readonly memoryUsedBytes: number;
  /** 0: the member has no budget. */
  readonly memoryBudgetBytes: number;
  /** This leader rejects writes that add data, because members have used up their memory budgets. */
  readonly memoryLimited: boolean;
  /** Voters that have not joined since the cluster was restored or recovered on this member. */
  readonly awaitedMembers: readonly string[];
  /** The revision at which the cluster was restored or recovered, if it was. */
  readonly restoredRevision?: number;
  /** Members that run a second cluster after a restore or recovery. */
  readonly splitMembers: readonly string[];
  /** Why the last scheduled backup failed; '' if it did not. */
  readonly backupError: string;
  readonly logBytes: number;
  readonly waitingFor: string;
  /** 0 during bootstrap, or if the member is too old to report it. */
  readonly featureLevel: number;
  readonly featureLevelMax: number;
  /** Unix ms; 0: the member has no certificate. */
  readonly certificateExpiresMs: number;
  /** Unix ms; 0: the member has no certificate, or is too old to report it. */
  readonly certificateValidFromMs?: number;
  /** The member does not enforce permissions. False if it is too old to report it. */
  readonly unenforced?: boolean;
}

export interface PeerReport {
  readonly memberId: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
  readonly reachable: boolean;
  readonly matchIndex: number;
  readonly replicationState: string;
  readonly lastContactMs: number;
  readonly kind: MemberKind;
  /** A learner that becomes a voter only if an operator promotes it. */
  readonly readReplica: boolean;
}

/** `unknown`: the member does not report it, because of an old version or before it belongs to a cluster. */
export type MemberKind = 'voter' | 'learner' | 'outgoing' | 'unknown';

/** The members of a cluster; fields as in cluster.proto. */
export interface Membership {
  readonly clusterId: string;
  readonly index: number;
  readonly members: readonly ClusterMember[];
  readonly joint: boolean;
  readonly removedIds: readonly string[];
}

export interface ClusterMember {
  readonly memberId: string;
  readonly directoryId: string;
  readonly peerAddress: string;
  readonly kind: MemberKind;
  readonly autoPromote: boolean;
}

/** A part of a backup. Joined, the `data` of all parts is a file as `rollcall snapshot save` writes it. */
export interface BackupPart {
  /** The estimated file size; 0 in all parts but the first. */
  readonly expectedBytes: number;
  readonly data: Uint8Array;
}

export interface AddMemberOptions extends CallOptions {
  /** Where the new member listens for other members, `host:port`. */
  readonly peerAddress: string;
  /** Keep the member a learner. Default false: it becomes a voter once it has caught up. */
  readonly learnerOnly?: boolean | undefined;
  readonly force?: boolean | undefined;
  /** Why you make the change; at most 256 bytes. */
  readonly reason?: string | undefined;
}

export interface ChangeMemberOptions extends CallOptions {
  readonly memberId: string;
  /** Make the change even if it risks losing quorum. Default false. */
  readonly force?: boolean | undefined;
  /** Why you make the change; at most 256 bytes. */
  readonly reason?: string | undefined;
}

export interface ReplaceMemberOptions extends ChangeMemberOptions {
  /** The learner that takes the place of `memberId`. */
  readonly byMemberId: string;
}

export interface BackupOptions extends CallOptions {
  /** Default `linearizable`. A `stale` backup needs no leader, but may lack acknowledged writes. */
  readonly consistency?: Consistency | undefined;
}

/** The busiest callers of a member and the flapping services, counted over the given periods. */
export interface MemberActivity {
  readonly callers: readonly {
    readonly identity: string;
    readonly address: string;
    readonly via: string;
    readonly requests: number;
  }[];
  readonly callersPeriodMs: number;
  readonly flapping: readonly {
    readonly namespace: string;
    readonly service: string;
    /** The instance with most changes. */
    readonly id: string;
    readonly instances: number;
    readonly changes: number;
  }[];
  readonly flappingPeriodMs: number;
}

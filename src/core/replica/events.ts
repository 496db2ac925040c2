import type { MembershipCause } from '../raft/membership.ts';
import type { LogBase, MemberId, Role, TransferEnd } from '../raft/types.ts';
import type { LateKind } from './consensus/lateness.ts';

/** Events of a replica, for logs and metrics. */
export type ReplicaEvent =
  | { readonly kind: 'forming'; readonly waitingFor: string }
  | { readonly kind: 'formed'; readonly clusterId: string }
  | {
      readonly kind: 'recovered';
      readonly boot: number;
      readonly index: number;
      readonly revision: number;
      readonly entries: number;
      readonly ms: number;
      /** The number of threads that loaded the state. */
      readonly threads: number;
      readonly torn: string;
    }
  /** A record on disk was corrupt; its second copy was intact. */
  | { readonly kind: 'record-mended'; readonly problem: string }
  /** The end of the log may be lost. The member does not vote until it has recovered it from the others. */
  | { readonly kind: 'log-damaged'; readonly lastIndex: number; readonly problem: string }
  /** The stored state is unusable. It is rebuilt from the log, or sent by the leader. */
  | { readonly kind: 'state-lost'; readonly from: 'log' | 'leader'; readonly problem: string }
  /** The member has recovered everything, and serves. */
  | { readonly kind: 'state-restored'; readonly index: number }
  | { readonly kind: 'startup-cache-skipped'; readonly problem: string }
  | { readonly kind: 'role'; readonly role: Role; readonly term: number; readonly leader: MemberId }
  | { readonly kind: 'leading'; readonly term: number; readonly leases: number }
  /** The members of the cluster have changed, and the change is committed. Names its cause if the log has one. */
  | ({
      readonly kind: 'membership';
      readonly index: number;
      readonly voters: string;
      readonly learners: string;
    } & Partial<MembershipCause>)
  /** The cluster now uses a higher feature level. Members of older versions are rejected from now on. */
  | { readonly kind: 'feature-level'; readonly level: number }
  | { readonly kind: 'transferred'; readonly to: MemberId; readonly outcome: TransferEnd['outcome'] }
  | { readonly kind: 'joined'; readonly clusterId: string }
  /** The directory of member `lost` is lost. The member joins its cluster again as `memberId`. */
  | { readonly kind: 'rejoins'; readonly lost: MemberId; readonly memberId: MemberId }
  /** A member that has rejoined does not get its former vote yet. */
  | { readonly kind: 'place-refused'; readonly former: MemberId; readonly problem: string }
  /** The cluster has removed this member, which will end soon. */
  | { readonly kind: 'removed'; readonly by: MemberId }
  /** The leader's streams have ended and its port refuses connections. An election begins before the timeout. */
  | { readonly kind: 'suspected'; readonly leader: MemberId; readonly term: number }
  | { readonly kind: 'stalled'; readonly stallMsMin: number }
  /** This cluster and one restored from it are both running; `member` belongs to the other one. */
  | { readonly kind: 'two-clusters'; readonly other: string; readonly member: MemberId }
  | { readonly kind: 'connected'; readonly peer: MemberId }
  | { readonly kind: 'unreachable'; readonly peer: MemberId; readonly reason: string }
  | { readonly kind: 'expired'; readonly leases: number }
  | { readonly kind: 'disk-nearly-full' | 'disk-has-room'; readonly freeBytes: number }
  | {
      readonly kind: 'memory-nearly-full' | 'memory-recovered';
      readonly usedBytes: number;
      readonly budgetBytes: number;
    }
  /** This leader rejects growth, because these members have used up their memory budgets. */
  | { readonly kind: 'memory-limited'; readonly members: readonly MemberId[] }
  | { readonly kind: 'memory-unlimited' }
  | { readonly kind: 'log-unreadable'; readonly peer: MemberId; readonly problem: string }
  /** Too few members have free disk space, so this leader accepts only writes that need none. */
  | { readonly kind: 'writes-limited'; readonly members: readonly MemberId[] }
  | { readonly kind: 'writes-unlimited' }
  | { readonly kind: 'flushed'; readonly index: number; readonly keys: number; readonly ms: number }
  | { readonly kind: 'compacted'; readonly index: number }
  | { readonly kind: 'snapshot-sent'; readonly peer: MemberId; readonly base: LogBase; readonly ms: number }
  | { readonly kind: 'snapshot-failed'; readonly peer: MemberId; readonly reason: string }
  | { readonly kind: 'snapshot-receiving'; readonly from: MemberId; readonly base: LogBase }
  | { readonly kind: 'snapshot-installed'; readonly index: number; readonly revision: number }
  | { readonly kind: 'hashes-compared'; readonly index: number; readonly answers: number }
  | { readonly kind: 'fenced'; readonly index: number; readonly own: string; readonly majority: string }
  | { readonly kind: 'hash-split'; readonly index: number; readonly hashes: string }
  /** This member asks the others whether they have applied an entry that it should skip. Entries are `INDEX:HASH`. */
  | { readonly kind: 'skip-asked'; readonly entry: string }
  /** Another member has applied the entry, so this one gets its state and skips nothing. */
  | { readonly kind: 'skip-refused'; readonly entry: string; readonly appliedBy: MemberId }
  /** The log does not have the entry that should be skipped. */
  | { readonly kind: 'skip-void'; readonly entry: string; readonly problem: string }
  /** The flushed state is already past the entry, so the setting has no effect any more. */
  | { readonly kind: 'skip-over'; readonly entry: string }
  | { readonly kind: 'entry-skipped'; readonly entry: string; readonly commands: string }
  /** One for each command of a skipped entry. */
  | {
      readonly kind: 'command-skipped';
      readonly actor: string;
      readonly origin: string;
      readonly reason: string;
      readonly command: string;
      /** The records that the command would have changed. */
      readonly names: string;
    }
  | { readonly kind: 'forward-failed'; readonly to: MemberId; readonly problem: string }
  | { readonly kind: 'malformed-forward'; readonly from: MemberId; readonly problem: string };

export interface ReplicaObserver {
  event(event: ReplicaEvent): void;
  /** For metrics, called often: how late the consensus side was, ms. */
  late?(kind: LateKind, ms: number): void;
  /** A leader task has a bug. The member continues. */
  taskFailed(error: unknown): void;
  /**
   * The member cannot continue: a write has failed, data is corrupt, or an invariant is broken. End the process. Called
   * once.
   */
  fatal(error: unknown): void;
}

import type { Clock } from '../../base/clock.ts';
import type { LevelRange } from '../../domain/feature-levels.ts';
import type { Random } from '../../base/random.ts';
import type { MemberId } from '../raft/types.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import type { InitialMember } from '../storage/directory/directory-identity.ts';
import type { ConsensusPort } from './consensus/consensus-port.ts';
import type { LeaderTask, LeaderTaskContext } from './leader-task.ts';
import type { ReplicaObserver } from './events.ts';
import type { AutoJoinOptions, JoinOptions } from './membership/joining.ts';
import type { MemoryGauge } from './serving/memory-guard.ts';
import type { EntryName } from './serving/skipped-entries.ts';
import type { ServingStorage } from './storage.ts';
import type { ReplicaTimes } from './times.ts';

export interface MemberReplicaOptions {
  readonly memberId: MemberId;
  /** The members that form a new cluster. Later, only their addresses matter. */
  readonly initialMembers: readonly InitialMember[];
  /** If set, an empty directory joins a running cluster instead of forming one. */
  readonly join?: JoinOptions;
  /** If set, a member whose directory is lost joins its cluster again. */
  readonly rejoin?: JoinOptions;
  /** If set, an empty member joins a cluster that other initial members have without it. */
  readonly autoJoin?: AutoJoinOptions;
  /** host:port at which other members reach this one. Default: as in `initialMembers`. */
  readonly peerAddress?: string;
  /** host:port at which this member serves clients. Sent to its peers. */
  readonly clientAddress: string;
  readonly clock: Clock;
  readonly random: Random;
  /** The consensus side, on this thread or on another. */
  readonly consensus: ConsensusPort;
  readonly storage: ServingStorage;
  readonly observer: ReplicaObserver;
  readonly times: ReplicaTimes;
  /** Feature levels that this build supports. */
  readonly levels: LevelRange;
  readonly createState: () => Registry;
  /** For the status: why the last scheduled backup failed, or ''. */
  readonly backupError?: () => string;
  /** Additional leader tasks. Default: none. */
  readonly leaderTasks?: (parts: LeaderTaskContext) => readonly LeaderTask[];
  /** Default 100: changes are collected for this long before they are written. */
  readonly flushIntervalMs: number;
  /** Default 64 MiB: log kept for slow followers. */
  readonly logKeepBytes: number;
  /** Default 256 MiB: above this, no entries are applied until some are flushed. */
  readonly unflushedBytesMax: number;
  /** Default 2 GiB: above this, a leader rejects writes that grow the state. */
  readonly stateBytesMax: number;
  /** Default: no budget. */
  readonly memory?: MemoryGauge | undefined;
  /** Entries that no member can apply. All members treat them as empty. Default: none. */
  readonly skipEntries?: readonly EntryName[];
}

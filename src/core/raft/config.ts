import { type LevelRange, supportedLevels } from '../../domain/feature-levels.ts';
import type { Random } from '../../base/random.ts';
import type { Membership } from './membership.ts';
import type { Entry, HardState, LogBase, MemberId } from './types.ts';

/** Settings of one core. All times are in ticks; the host decides how long a tick is (50 ms by default). */
export interface RaftConfig {
  readonly id: MemberId;
  /** Boot number of this start, greater than that of every earlier start of the same directory; >= 1. */
  readonly boot: number;
  readonly random: Random;
  /** Default 2. */
  readonly heartbeatTicks: number;
  /** The election timeout is randomized in [min, max) ticks each time. Defaults 10 and 20. */
  readonly electionTicksMin: number;
  readonly electionTicksMax: number;
  /** Window per peer: unacknowledged append messages and their bytes. Defaults 64 and 8 MiB. */
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  /** Entry bytes of one append message; a single larger entry still goes alone. Default 1 MiB. */
  readonly appendBytesMax: number;
  /**
   * A follower with an empty log gets a snapshot instead of the log if more than this many entries are applied. The
   * snapshot is no slower, and usually far smaller. Default 5,000.
   */
  readonly newFollowerEntriesMax: number;
  /** Limit on uncommitted bytes; further proposals are rejected as 'uncommitted-full'. Default 64 MiB. */
  readonly uncommittedBytesMax: number;
  /** Entry bytes handed out in one `Ready.committed`; a single larger entry still goes alone. Default 4 MiB. */
  readonly applyBytesMax: number;
  /** Limit on a leader's read rounds in flight; further reads wait for the next round. Default 4. */
  readonly readRoundsMax: number;
  /** Limit on pending reads per member; further reads are aborted immediately. Default 65,536. */
  readonly pendingReadsMax: number;
  /** Feature levels of this build; a log with a higher one is rejected. */
  readonly levels: LevelRange;
}

/** The state loaded from disk at startup. */
export interface RaftInitial {
  readonly hardState: HardState;
  readonly base: LogBase;
  /** The membership at the log base. It has no voters on a joining member that has not heard from its cluster yet. */
  readonly membership: Membership;
  /** Contiguous from base.index + 1, already durable. Those up to `applied` may be evicted. */
  readonly entries: readonly Entry[];
  /** Greatest commit index known to be on disk, base.index <= commit <= last index. */
  readonly commit: number;
  /** The applied index of the loaded state; base.index <= applied <= commit. */
  readonly applied: number;
  /** False: the end of the log may be lost, so this member neither votes nor leads until `endRepair`. Default true. */
  readonly mayVote?: boolean;
}

export const raftDefaults = {
  heartbeatTicks: 2,
  electionTicksMin: 10,
  electionTicksMax: 20,
  inflightMessagesMax: 64,
  inflightBytesMax: 8 * 1024 * 1024,
  appendBytesMax: 1024 * 1024,
  newFollowerEntriesMax: 5_000,
  uncommittedBytesMax: 64 * 1024 * 1024,
  applyBytesMax: 4 * 1024 * 1024,
  readRoundsMax: 4,
  pendingReadsMax: 65_536,
  levels: supportedLevels,
} as const;

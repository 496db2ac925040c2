import type { Clock } from '../../../base/clock.ts';
import type { Random } from '../../../base/random.ts';
import type { MemberId } from '../../raft/types.ts';
import type { Registry } from '../../state-machine/interfaces.ts';
import type { MembershipRecord } from '../../storage/log/entry-log.ts';
import type { FormState } from '../../transport/types.ts';
import type { MembershipUpdate } from '../consensus/consensus-turn.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import type { LeaderTask, LeaderTaskContext } from '../leader-task.ts';
import type { ReplicaObserver } from '../events.ts';
import type { PeerQueries } from '../peer-queries.ts';
import type { Recovered } from '../recovery.ts';
import type { ServingStorage } from '../storage.ts';
import type { ReplicaTimes } from '../times.ts';
import type { AppliedTurn } from '../types.ts';
import type { MemoryGauge } from './memory-guard.ts';
import type { EntryName } from './skipped-entries.ts';

export interface ServingOptions {
  readonly memberId: MemberId;
  readonly clusterId: string;
  /** The membership at the start. */
  readonly membership: MembershipRecord;
  /** The configured address of this member for its peers; '' if unknown. */
  readonly ownAddress: string;
  /** How this member describes itself to others. */
  readonly formState: () => FormState;
  /** The effective membership or the committed one has changed. */
  readonly onMembership: (news: MembershipUpdate) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly consensus: ConsensusPort;
  readonly observer: ReplicaObserver;
  readonly times: ReplicaTimes;
  readonly recovered: Recovered;
  readonly storage: Pick<ServingStorage, 'fence' | 'space'>;
  readonly createState: () => Registry;
  readonly flushIntervalMs: number;
  readonly logKeepBytes: number;
  readonly unflushedBytesMax: number;
  readonly stateBytesMax: number;
  readonly memory?: MemoryGauge | undefined;
  /** See MemberReplicaOptions. */
  readonly skipEntries?: readonly EntryName[];
  /** Additional leader tasks. Default: none. */
  readonly leaderTasks?: (parts: LeaderTaskContext) => readonly LeaderTask[];
  readonly queries: PeerQueries;
  readonly onApplied: (turn: AppliedTurn) => void;
  readonly onReplaced: (revision: number) => void;
}

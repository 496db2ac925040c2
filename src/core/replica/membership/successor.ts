import type { Clock } from '../../../base/clock.ts';
import { StorageError } from '../../../domain/errors.ts';
import type { MemberId } from '../../raft/types.ts';
import type { FormState } from '../../transport/types.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import type { ReplicaEvent } from '../events.ts';

const requestTimeoutMs = 1_000;
/** A cluster counts as replaced only after this many election timeouts without a leader. */
const silentTimeouts = 10;
/** The polling interval while there is a leader. */
const lookEveryMs = 60_000;
/** The interval during a restore or a split, when an operator is watching the status. */
const lookOftenMs = 2_000;

export interface SuccessorOptions {
  readonly clock: Clock;
  readonly consensus: Pick<ConsensusPort, 'requestBootstrapState'>;
  readonly memberId: MemberId;
  readonly clusterId: string;
  readonly electionTimeoutMs: number;
  readonly own: () => FormState;
  /** Voters that have not joined since the cluster was restored on this member. */
  readonly awaited: () => readonly MemberId[];
  /** Called after each round with the members that run a second cluster. */
  readonly onSplit: (members: readonly MemberId[]) => void;
  readonly hasLeader: () => boolean;
  readonly isStopping: () => boolean;
  readonly onEvent: (event: ReplicaEvent) => void;
  /** The cluster of this member was replaced: it must exit. */
  readonly onReplaced: (error: StorageError) => void;
}

/**
 * Polls the other members to detect whether one was restored as a new cluster. If so, a member of the former cluster
 * that has no leader must exit: with other returning members it could elect a second leader. A member that has a leader
 * keeps running, since the restore may be a mistake, and both clusters warn the operator.
 *
 * A restored member also reports peers that were restored separately, or that formed a cluster instead of joining.
 */
export function watchForSuccessor(options: SuccessorOptions): void {
  const { clock, clusterId, electionTimeoutMs, hasLeader, isStopping, memberId, onEvent, onReplaced } = options;
  let isSplit = false;
  let reportedMs = -Infinity;
  const look = async (): Promise<void> => {
    const { answers, replaces } = await request(options);
    if (isStopping()) return;
    const successor = answers.find((response) => response.replaces === clusterId);
    if (successor !== undefined && !hasLeader()) {
      const problem = `cluster ${clusterId} was replaced by ${successor.clusterId}, says member ${successor.memberId}`;
      const advice = `Keep the data directory of ${memberId} aside, and start it with an empty one`;
      onReplaced(new StorageError('refused', 'identity', `${problem}. ${advice}: it then joins that cluster.`));
      return;
    }
    const split = answers.filter((response) => {
      if (response.phase !== 'formed' || response.clusterId === clusterId) return false;
      // An unrelated cluster may reuse the address of a removed member.
      const sharesOrigin = replaces !== '' && (response.clusterId === replaces || response.replaces === replaces);
      return sharesOrigin || response.replaces === clusterId || options.awaited().includes(response.memberId);
    });
    isSplit = split.length > 0;
    options.onSplit(split.map((response) => response.memberId));
    const [other] = split;
    // The alert counts these events, and expects one a minute.
    if (other === undefined || clock.monotonicMs() - reportedMs < lookEveryMs) return;
    reportedMs = clock.monotonicMs();
    onEvent({ kind: 'two-clusters', other: other.clusterId, member: other.memberId });
  };
  let silent = 0;
  let lookedMs = clock.monotonicMs();
  const tick = async (): Promise<void> => {
    if (isStopping()) return;
    silent = hasLeader() ? 0 : silent + 1;
    const everyMs = isSplit || options.awaited().length > 0 ? lookOftenMs : lookEveryMs;
    const isDue = silent === 0 ? clock.monotonicMs() - lookedMs >= everyMs : silent % silentTimeouts === 0;
    if (isDue) {
      lookedMs = clock.monotonicMs();
      await look();
    }
    next();
  };
  const next = (): void => {
    clock.setTimer(electionTimeoutMs, () => void tick(), { unref: true });
  };
  next();
}

/** Queries the addresses of all current and initial members. */
async function request({
  consensus,
  memberId,
  own,
}: SuccessorOptions): Promise<{ readonly answers: readonly FormState[]; readonly replaces: string }> {
  const state = own();
  const known = [...state.members, ...state.initialMembers].filter(({ id }) => id !== memberId);
  const responses = await Promise.all(
    [...new Set(known.map(({ peerAddress }) => peerAddress))].map((address) => {
      return consensus.requestBootstrapState(address, state, requestTimeoutMs).catch(() => undefined);
    }),
  );
  return { answers: responses.filter((response) => response !== undefined), replaces: state.replaces };
}

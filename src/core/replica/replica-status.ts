import type { LevelRange } from '../../domain/feature-levels.ts';
import type { MemberId } from '../raft/types.ts';
import type { MembershipRecord } from '../storage/log/entry-log.ts';
import type { Identity } from '../storage/directory/directory-identity.ts';
import type { ConsensusStatus } from './consensus/consensus-port.ts';
import type { Recovered } from './recovery.ts';
import type { MemoryGauge } from './serving/memory-guard.ts';
import type { Serving } from './serving/serving.ts';
import type { ReplicaStatus } from './types.ts';

export interface StatusSources extends Pick<ReplicaStatus, 'awaitedMembers' | 'backupError' | 'splitMembers'> {
  readonly memberId: MemberId;
  readonly identity: Identity | undefined;
  readonly levels: LevelRange;
  readonly membership: MembershipRecord | undefined;
  /** Only `phaseOf` returns `starting`. */
  readonly phase: Exclude<ReplicaStatus['phase'], 'starting'>;
  readonly waitingFor: string;
  readonly serving: Serving | undefined;
  readonly recovered: Recovered | undefined;
  readonly consensus: ConsensusStatus;
  /** The free disk space measured at startup. */
  readonly diskFreeBytes: number;
  readonly memory: MemoryGauge | undefined;
  readonly uptimeMs: number;
}

/** A member that already belongs to a cluster is not bootstrapping: it is reading its data directory. */
function phaseOf({ phase, identity, recovered }: StatusSources): ReplicaStatus['phase'] {
  const hasPlace = identity === undefined || identity.phase === 'formed';
  // The member has joined, but was stopped before it heard of any other member. So it waits for them again.
  const knowsNobody = recovered?.consensus.membership.voters.length === 0;
  return phase === 'forming' && hasPlace && !knowsNobody ? 'starting' : phase;
}

/** Combines the status of the parts that have started. */
export function statusOf(sources: StatusSources): ReplicaStatus {
  const { serving, recovered, identity, memory } = sources;
  const { core, logBytes, peers } = sources.consensus;
  const state = serving?.state;
  const registry = state?.registry;
  const progress = new Map(core?.peers.map((peer) => [peer.id, peer]));
  return {
    clusterId: identity?.clusterId ?? '',
    memberId: sources.memberId,
    directoryId: identity?.directoryId ?? '',
    boot: recovered?.consensus.boot ?? 0,
    phase: phaseOf(sources),
    waitingFor: state?.restore.waitingFor || sources.waitingFor,
    role: core?.role ?? 'follower',
    leader: core?.leader ?? '',
    term: core?.term ?? 0,
    commit: core?.commit ?? 0,
    applied: registry?.position.index ?? 0,
    lastIndex: core?.lastIndex ?? 0,
    lastTerm: core?.lastTerm ?? 0,
    durableIndex: core?.durableIndex ?? 0,
    flushedIndex: state?.flusher.flushedIndex ?? 0,
    firstKeptIndex: core === undefined ? 0 : core.base.index + 1,
    revision: registry?.position.revision ?? 0,
    restoredRevision: registry?.restored?.revision ?? 0,
    featureLevel: registry?.featureLevel ?? 0,
    levels: sources.levels,
    stateHash: registry?.stateHash() ?? '',
    fenced: serving?.fenced ?? false,
    diskFreeBytes: serving?.fullDisk.freeBytes ?? sources.diskFreeBytes,
    writesLimited: serving?.fullDisk.rejection !== undefined,
    memoryUsedBytes: memory?.usedBytes ?? 0,
    memoryBudgetBytes: memory === undefined || memory.budgetBytes === Infinity ? 0 : memory.budgetBytes,
    memoryLimited: serving?.memory.limitedBy !== undefined,
    awaitedMembers: sources.awaitedMembers,
    splitMembers: sources.splitMembers,
    backupError: sources.backupError,
    logBytes,
    uptimeMs: sources.uptimeMs,
    peers: peers.map((peer) => ({
      ...peer,
      matchIndex: progress.get(peer.memberId)?.match ?? 0,
      replicationState: progress.get(peer.memberId)?.state ?? '',
    })),
  };
}

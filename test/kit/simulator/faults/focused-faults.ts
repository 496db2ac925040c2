import { RollcallError } from '../../../../src/domain/errors.ts';
import type { SimMember } from '../cluster/sim-cluster.ts';
import { emptiedBeforeFailover } from './directory-faults.ts';
import { damages } from './disk-faults.ts';
import { both, type FaultContext, type FaultKind } from './fault-kinds.ts';

/** Picks the kind of record first. Most records are results of requests, whose loss shows even without the hash. */
async function loseRecord(context: FaultContext, member: SimMember): Promise<string | undefined> {
  const medium = await member.disk.activeMedium();
  const keys = medium?.sorted(Buffer.alloc(0)).map(({ key }) => key) ?? [];
  if (medium === undefined || keys.length < 3) return undefined;
  const kind = context.pick([...new Set(keys.map((key) => key[0]))]);
  const lost = context.pick(keys.filter((key) => key[0] === kind));
  medium.loseRecords([lost]);
  return JSON.stringify(lost);
}

/** The earlier flushes alone must cover the entries that the compaction dropped. */
const diesAfterCompaction: FaultKind = {
  name: 'die-after-compaction',
  area: 'process',
  weight: 8,
  begin: (context) => {
    const { cluster } = context;
    const member = context.pick(cluster.members);
    let disarm = cluster.arm(member, 'beforeLogCompact', 1, () => {
      disarm = cluster.arm(member, 'beforeFlush', 1, () => cluster.kill(member, true));
    });
    return { text: `${member.id} loses power after its next compaction`, forMs: 8_000, mend: () => void disarm() };
  },
};

/** The other members commit entries, which this one applies before they are in its own log. */
const diesWithSlowDisk: FaultKind = {
  name: 'die-with-slow-disk',
  area: 'disk',
  weight: 5,
  begin: (context) => {
    const { cluster } = context;
    const member = context.victim(cluster.running);
    if (member === undefined) return undefined;
    const forMs = context.between(300, 1_500);
    member.disk.slowMs = forMs;
    return {
      text: `the disk of ${member.id} hangs for ${forMs} ms, then it loses power`,
      forMs,
      mend: () => {
        member.disk.slowMs = 0;
        cluster.kill(member, true);
      },
    };
  },
};

/** A candidate dies after voting for itself. It returns when a second candidate of that term needs its vote. */
const rivalCandidates: FaultKind = {
  name: 'rival-candidates',
  area: 'process',
  weight: 8,
  begin: (context) => {
    const { cluster } = context;
    const { leader } = cluster;
    if (leader === undefined || context.active.has('rival-candidates')) return undefined;
    const undo: (() => unknown)[] = [];
    let first: SimMember | undefined;
    const onCandidate = (member: SimMember): void => {
      if (first === undefined) {
        first = member;
        cluster.kill(member, false, false);
        undo.push(() => cluster.start(member));
      } else {
        const others = cluster.ids.filter((id) => id !== first?.id);
        undo.push(context.cut(both([member.id], others)));
        cluster.start(first);
      }
    };
    const awaitCandidacy = (member: SimMember): void => {
      const disarm = cluster.arm(member, 'beforeVoteRequest', 1, ({ replica }) => {
        // Requests for pre-votes pass the same point.
        if (replica?.status().role === 'candidate') onCandidate(member);
        else awaitCandidacy(member);
      });
      undo.push(disarm);
    };
    for (const member of cluster.members) awaitCandidacy(member);
    cluster.kill(leader, false);
    return {
      text: `${leader.id} is killed, and the first candidate is down until there is a second one`,
      forMs: context.electionTimeouts(2, 3),
      mend: () => {
        for (const step of undo) step();
      },
    };
  },
};

/** Only the leader gets a membership change, which the entries of its successor then replace. */
const isolatedDuringChange: FaultKind = {
  name: 'isolate-during-change',
  area: 'membership',
  weight: 10,
  begin: (context) => {
    const { cluster } = context;
    const { leader } = cluster;
    const replica = leader?.life?.replica;
    const learner = cluster.belonging.find(({ joins }) => joins === 'learner');
    if (leader === undefined || replica?.phase !== 'serving' || learner === undefined) return undefined;
    if (context.active.has('isolate-during-change')) return undefined;
    const mend = context.cut(both([leader.id], cluster.ids));
    // No retry: the same change by the successor would hide a leftover of this one.
    replica.admin.changeMembership({ kind: 'remove', memberId: learner.id }, false).catch((error: unknown) => {
      if (!(error instanceof RollcallError)) throw error;
    });
    return { text: `${leader.id} is cut off, and removes ${learner.id}`, forMs: context.electionTimeouts(2, 3), mend };
  },
};

/** Too short for an election, so the same leader must account for the pause in its leases. */
const briefPause: FaultKind = {
  name: 'pause-leader-briefly',
  area: 'process',
  weight: 6,
  begin: (context) => {
    const { cluster } = context;
    const { leader } = cluster;
    if (leader === undefined || !cluster.freeze(leader, 'both')) return undefined;
    const forMs = context.electionTimeouts(0.2, 0.4);
    return { text: `${leader.id} is paused for ${forMs} ms`, forMs, mend: () => cluster.thaw(leader) };
  },
};

/** Writes complete through the other members while the confirmation of a read travels to this follower. */
const slowFollower: FaultKind = {
  name: 'slow-follower',
  area: 'network',
  weight: 12,
  begin: (context) => {
    const { ids, leader, links } = context.cluster;
    if (leader === undefined || context.active.has('slow-follower')) return undefined;
    const follower = context.pick(ids.filter((id) => id !== leader.id));
    const slowMs = context.between(300, 800);
    links.slow(leader.id, follower, slowMs, 0);
    return {
      text: `packets from ${leader.id} to ${follower} take ${slowMs} ms more`,
      forMs: 5_000,
      mend: () => links.slow(leader.id, follower, 0, 0),
    };
  },
};

/** Only for the focused profiles that name them. */
export const focusedFaults: readonly FaultKind[] = [
  damages('lost-record', 4, loseRecord),
  diesAfterCompaction,
  diesWithSlowDisk,
  emptiedBeforeFailover,
  rivalCandidates,
  isolatedDuringChange,
  briefPause,
  slowFollower,
];

import type { Directory } from '../cluster/machine-disk.ts';
import type { SimMember } from '../cluster/sim-cluster.ts';
import { mayLose } from './disk-faults.ts';
import { type StartedFault, both, type FaultContext, type FaultKind } from './fault-kinds.ts';

/** Runs a member on another directory for a while, and then on its own again. */
function onOther(
  context: FaultContext,
  member: SimMember,
  other: Directory | undefined,
  forMs: number,
  text: string,
): StartedFault {
  const { cluster } = context;
  cluster.kill(member, false, false);
  const own = member.disk.replace(other);
  member.suffered.add('data');
  member.foreign = true;
  cluster.start(member);
  return {
    text,
    forMs,
    mend: () => {
      cluster.kill(member, false, false);
      member.disk.replace(own);
      member.suffered.delete('data');
      member.foreign = false;
      cluster.start(member);
    },
  };
}

/** Before its cluster has formed, a member whose directory was lost takes part with a new one. */
function formed({ cluster }: FaultContext): readonly SimMember[] {
  return cluster.members.every((member) => member.formed) ? cluster.running : [];
}

const emptied: FaultKind = {
  name: 'emptied-directory',
  area: 'directory',
  weight: 3,
  begin: (context) => {
    const member = context.victim(formed(context));
    if (member === undefined || !mayLose(context, member)) return undefined;
    const forMs = context.lasting(1_500, 8_000);
    return onOther(context, member, undefined, forMs, `${member.id} runs on an empty directory for ${forMs} ms`);
  },
};

/**
 * The leader fails while some members lag, and an up-to-date member restarts on an empty directory. The lagging members
 * need one more vote, which the emptied member must not grant.
 */
const emptiedAmongLagging: FaultKind = {
  name: 'emptied-among-lagging',
  area: 'directory',
  weight: 3,
  begin: (context) => {
    const { cluster, world } = context;
    const { leader } = cluster;
    const followers = formed(context).filter((one) => one !== leader && cluster.membership.voters.includes(one.id));
    const [member, ...lagging] = context.sample(followers, context.majority);
    if (member === undefined || leader === undefined || lagging.length < context.majority - 1) return undefined;
    if (!mayLose(context, member)) return undefined;
    const lagIds = lagging.map(({ id }) => id);
    const heal = context.cut(both(lagIds, [leader.id, member.id]));
    const lagMs = context.between(50, 3_000);
    const awayMs = context.electionTimeouts(1, 3);
    let emptying: StartedFault | undefined;
    const turn = world.setTimer(lagMs, () => {
      heal();
      if (member.life === undefined || !mayLose(context, member)) {
        context.note('emptied-among-lagging finds nobody to empty');
        return;
      }
      cluster.kill(leader, context.chance(2), false);
      cluster.restartLater(leader, awayMs);
      emptying = onOther(context, member, undefined, awayMs, '');
    });
    return {
      text: `${member.id} runs on an empty directory once ${leader.id} goes, in ${lagMs} ms; ${lagIds.join()} lag`,
      forMs: lagMs + awayMs,
      mend: () => {
        turn.cancel();
        heal();
        emptying?.mend?.();
      },
    };
  },
};

/** Like `emptiedAmongLagging`, but the leader stays until the emptied member serves: a bootstrap needs all members. */
export const emptiedBeforeFailover: FaultKind = {
  name: 'emptied-before-failover',
  area: 'directory',
  weight: 3,
  begin: (context) => {
    const { cluster, world } = context;
    const { leader } = cluster;
    const followers = formed(context).filter((one) => one !== leader);
    const [member, lagging] = context.sample(followers, 2);
    if (member === undefined || lagging === undefined || leader === undefined) return undefined;
    if (context.active.size > 0 || !mayLose(context, member)) return undefined;
    const heal = context.cut(both([lagging.id], [leader.id]));
    const lagMs = context.between(500, 1_500);
    const awayMs = context.electionTimeouts(2, 3);
    let emptying: StartedFault | undefined;
    let timer = world.setTimer(lagMs, () => {
      emptying = onOther(context, member, undefined, awayMs, '');
      awaitServing();
    });
    const awaitServing = (): void => {
      if (member.life?.replica?.phase === 'serving') cluster.kill(leader, false, false);
      else timer = world.setTimer(2, awaitServing);
    };
    return {
      text: `${member.id} runs on an empty directory in ${lagMs} ms, and ${leader.id} is killed if it serves`,
      forMs: lagMs + awayMs,
      mend: () => {
        timer.cancel();
        heal();
        emptying?.mend?.();
        cluster.start(leader);
      },
    };
  },
};

const swapped: FaultKind = {
  name: 'swapped-directory',
  area: 'directory',
  weight: 2,
  begin: (context) => {
    const [member, other] = context.sample(formed(context), 2);
    if (member === undefined || other === undefined || !mayLose(context, member)) return undefined;
    const forMs = context.between(1_000, 4_000);
    const text = `${member.id} runs on a copy of the directory of ${other.id} for ${forMs} ms`;
    return onOther(context, member, other.disk.copy(), forMs, text);
  },
};

interface Copy {
  readonly directory: Directory;
  /** The boot number when the copy was taken. */
  readonly boot: number;
  /** The log was durable up to there. */
  readonly durableIndex: number;
}

const copies = new WeakMap<SimMember, Copy>();

const copied: FaultKind = {
  name: 'copy-directory',
  area: 'directory',
  weight: 3,
  begin: (context) => {
    const member = context.victim(context.cluster.running);
    const { boot = 0, durableIndex = 0 } = member?.life?.replica?.status() ?? {};
    if (member === undefined || boot === 0 || copies.has(member)) return undefined;
    // The copy would report a corrupt log too, so it would be accepted and repaired before it votes.
    if (member.repairing) return undefined;
    copies.set(member, { directory: member.disk.copy(), boot, durableIndex });
    return { text: `the directory of ${member.id} is copied in its start ${boot}` };
  },
};

/**
 * Runs a member on an old copy of its directory, if that is detectable: all peers have seen a boot number that the copy
 * does not exceed, or the leader knows that it had acknowledged more. The fault must end before a peer restarts or the
 * leader changes, since that knowledge is then lost. The copy is started only once, because each start brings it closer
 * to an unseen boot number.
 */
const old: FaultKind = {
  name: 'old-directory',
  area: 'directory',
  weight: 6,
  begin: (context) => {
    const { cluster } = context;
    const known = cluster.members.filter((member) => {
      const copy = copies.get(member);
      const boot = member.life?.replica?.status().boot ?? 0;
      if (copy === undefined) return false;
      return (boot > copy.boot && heardByAll(context, member, boot)) || isMissed(context, member, copy);
    });
    const member = context.victim(known);
    const copy = member === undefined ? undefined : copies.get(member);
    if (member === undefined || copy === undefined || !mayLose(context, member)) return undefined;
    const { leader } = cluster;
    if (context.active.size > 0 || leader === undefined || leader === member) return undefined;
    copies.delete(member);
    const forMs = context.between(500, 2_000);
    const { members } = cluster;
    const others = members.filter((one) => one !== member).map(({ life }) => life);
    const text = `${member.id} runs on a copy of its directory of start ${copy.boot} for ${forMs} ms`;
    const begun = onOther(context, member, copy.directory, forMs, text);
    member.held = true;
    const watch = (): void => {
      if (member.life === undefined || !member.suffered.has('data')) return;
      // A restarted peer remembers no boot numbers, so the copy must be gone by then.
      const isGone =
        members !== cluster.members || others.some((life) => life?.isOver !== false) || !cluster.leads(leader);
      if (isGone) cluster.kill(member, false, false);
      else context.world.setTimer(1, watch);
    };
    watch();
    return {
      ...begun,
      mend: () => {
        member.held = false;
        begun.mend?.();
        startAbove(context, member, copy.boot + 1);
      },
    };
  },
};

/**
 * Peers that saw the copy reject the real directory while it has the same boot number. Restarts the member once more,
 * as their error message advises.
 */
function startAbove(context: FaultContext, member: SimMember, copyBoot: number): void {
  const { cluster, world } = context;
  const look = (): void => {
    // Another fault has replaced its directory, and will restore it later.
    if (member.suffered.has('data')) return;
    const boot = member.life?.replica?.status().boot ?? 0;
    if (boot > copyBoot) return;
    if (boot > 0) {
      context.detail(`${member.id} has the number ${boot} of its copy, and is started again`);
      cluster.kill(member, false, false);
      cluster.start(member);
    }
    world.setTimer(10, look);
  };
  look();
}

function heardByAll({ cluster }: FaultContext, member: SimMember, boot: number): boolean {
  return cluster.members.every((other) => {
    if (other === member) return true;
    const peer = other.life?.replica?.status().peers.find(({ memberId }) => memberId === member.id);
    return peer?.boot === boot && peer.connected;
  });
}

/** The leader has heard from the member in its term that it holds more than the copy does. */
function isMissed({ cluster }: FaultContext, member: SimMember, copy: Copy): boolean {
  const status = cluster.leader?.life?.replica?.status();
  const peer = status?.peers.find(({ memberId }) => memberId === member.id);
  return peer !== undefined && peer.connected && peer.matchIndex > copy.durableIndex;
}

/** A member's state diverges from the others, as after a memory error. */
const oddState: FaultKind = {
  name: 'odd-state',
  area: 'directory',
  weight: 4,
  begin: (context) => {
    const { cluster } = context;
    // Only the hashes of voters are compared.
    const member = context.victim(cluster.awake.filter(({ id }) => cluster.membership.voters.includes(id)));
    const life = member?.life;
    if (member === undefined || life === undefined || !mayLose(context, member)) return undefined;
    life.isOdd = true;
    member.suffered.add('odd');
    const forMs = context.between(8_000, 20_000);
    return {
      text: `the state of ${member.id} hashes to another value than that of the others for ${forMs} ms`,
      forMs,
      mend: () => {
        // A fenced member is restarted by its operator.
        if (member.life === life) cluster.kill(member, false);
        member.suffered.delete('odd');
      },
    };
  },
};

export const directoryFaults: readonly FaultKind[] = [emptied, emptiedAmongLagging, swapped, copied, old, oddState];

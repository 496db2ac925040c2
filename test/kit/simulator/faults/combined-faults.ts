import { both, type FaultKind } from './fault-kinds.ts';

/** All disks and all links between members are slow. The leader may fail meanwhile, losing its last messages. */
const brownOut: FaultKind = {
  name: 'brown-out',
  area: 'process',
  weight: 4,
  begin: (context) => {
    const { cluster, world } = context;
    const { links, ids, members } = cluster;
    const slowMs = context.between(5, 150);
    const syncMs = context.between(50, 600);
    // Long enough to include an election.
    const forMs = 5_000 + context.below(6_000);
    const pairs = ids.flatMap((from) => ids.filter((to) => to !== from).map((to) => [from, to] as const));
    for (const [from, to] of pairs) links.slow(from, to, slowMs, slowMs);
    for (const { disk } of members) disk.slowMs = syncMs;
    const goes = context.chance(4) ? 0 : 500 + context.below(2_000);
    const power = context.chance(2);
    const end = (): void => {
      const { leader } = cluster;
      if (leader !== undefined) cluster.kill(leader, power);
    };
    const ending = goes > 0 ? world.setTimer(goes, end) : undefined;
    const what = power ? 'loses power' : 'is killed';
    const endText = goes === 0 ? '' : `; after ${goes} ms the leader ${what}`;
    return {
      text: `links take up to ${2 * slowMs} ms, syncs ${syncMs} ms more for ${forMs} ms everywhere${endText}`,
      forMs,
      mend: () => {
        ending?.cancel();
        for (const [from, to] of pairs) links.slow(from, to, 0, 0);
        for (const { disk } of members) disk.slowMs = 0;
      },
    };
  },
};

/** A lagging member loses power during its large catch-up write, so that only some pages survive. */
const diesCatchingUp: FaultKind = {
  name: 'die-catching-up',
  area: 'process',
  weight: 8,
  begin: (context) => {
    const { cluster } = context;
    const [member] = context.sample(
      cluster.running.filter((one) => one !== cluster.leader),
      1,
    );
    if (member === undefined) return undefined;
    // Long enough for what it missed to take several pages.
    const pauseMs = 1_500 + context.below(5_000);
    cluster.kill(member, context.chance(2), false);
    cluster.restartLater(member, pauseMs);
    const disarm = cluster.arm(member, 'afterLongAppendBeforeSync', 1, () => {
      context.note('dies at afterLongAppendBeforeSync');
      cluster.kill(member, true);
    });
    return {
      text: `${member.id} goes down for ${pauseMs} ms, and loses power when it catches up`,
      forMs: pauseMs + 4_000,
      mend: () => void disarm(),
    };
  },
};

const lookMs = 100;
const leftMsMost = 20_000;

/**
 * An isolated member keeps serving reads until the leader has compacted the entries that it needs. A snapshot then
 * replaces its state while readers are connected.
 */
const leftBehind: FaultKind = {
  name: 'left-behind',
  area: 'network',
  weight: 5,
  begin: (context) => {
    const { cluster, world } = context;
    const { ids, leader } = cluster;
    const [member] = context.sample(
      cluster.running.filter((one) => one !== leader),
      1,
    );
    if (member === undefined || leader === undefined) return undefined;
    const heal = context.cut(both([member.id], ids));
    let isOver = false;
    const until = new Promise<void>((resolve) => {
      const look = (): void => {
        const kept = cluster.leader?.life?.replica?.status().firstKeptIndex ?? 0;
        const held = member.life?.replica?.status().lastIndex ?? Number.MAX_SAFE_INTEGER;
        if (isOver || kept > held + 1) resolve();
        else world.setTimer(lookMs, look);
      };
      look();
    });
    return {
      text: `${member.id} is cut off from the others until their log begins behind its own`,
      forMs: leftMsMost,
      until,
      mend: () => {
        isOver = true;
        heal();
      },
    };
  },
};

export const combinedFaults: readonly FaultKind[] = [brownOut, diesCatchingUp, leftBehind];

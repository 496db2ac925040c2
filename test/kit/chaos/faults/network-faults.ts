import { type Fault, type FaultContext, type Injected, minorityOf, pick, pickSome } from './fault.ts';

/** Packets from one member to another are dropped where they arrive: all, or a share of them. */
interface Cut {
  readonly from: string;
  readonly to: string;
  /** The fraction of packets to drop. */
  readonly share: number;
}

/** A dedicated iptables chain, so that cleanup removes all rules in one step. */
const chain = 'ROLLCALL-CHAOS';

/** Clients reach all members all the time: only what members send each other is dropped. */
async function cut(
  { place }: FaultContext,
  cuts: readonly Cut[],
  { text, holdMs }: Pick<Injected, 'text' | 'holdMs'>,
): Promise<Injected> {
  const targets = [...new Set(cuts.map(({ to }) => to))];
  const tables = async (id: string, ...args: string[]): Promise<string> => {
    const { exitCode, output } = await place.run(id, ['iptables', '-w', ...args]);
    if (exitCode !== 0) throw new Error(`iptables ${args.join(' ')} beside member ${id}: ${output}`);
    return output;
  };
  const heal = async (): Promise<void> => {
    await Promise.all(targets.map((id) => place.run(id, ['sh', '-c', removal])));
  };
  try {
    await Promise.all(
      targets.map(async (id) => {
        await tables(id, '-N', chain);
        for (const { from, to, share } of cuts) {
          if (to !== id) continue;
          const some = ['-m', 'statistic', '--mode', 'random', '--probability', share.toFixed(3)];
          await tables(id, '-A', chain, '-s', place.ipOf(from), ...(share < 1 ? some : []), '-j', 'DROP');
        }
        await tables(id, '-I', 'INPUT', '-j', chain);
      }),
    );
  } catch (error) {
    await heal();
    throw error;
  }
  return {
    text,
    holdMs,
    evidence: async () => {
      const dropped = await Promise.all(targets.map(async (id) => packetsIn(await tables(id, '-nvxL', chain))));
      return dropped.some((packets) => packets === 0)
        ? ''
        : `${dropped.reduce((sum, packets) => sum + packets, 0)} packets dropped`;
    },
    heal,
  };
}

const removal = `iptables -w -D INPUT -j ${chain}; iptables -w -F ${chain}; iptables -w -X ${chain}; true`;

/** Sums the packet counters in the first column of an iptables listing, after its two header lines. */
function packetsIn(listing: string): number {
  const lines = listing.trim().split('\n').slice(2);
  return lines.reduce((sum, line) => sum + Number(line.trim().split(/\s+/)[0] ?? 0), 0);
}

/** Cuts every link between the two groups, in both directions. */
function between(these: readonly string[], those: readonly string[], share: number = 1): Cut[] {
  return these.flatMap((one) =>
    those.flatMap((other) => [
      { from: one, to: other, share },
      { from: other, to: one, share },
    ]),
  );
}

function without(ids: readonly string[], left: readonly string[]): string[] {
  return ids.filter((id) => !left.includes(id));
}

function holdMs({ random }: FaultContext): number {
  return 3_000 + random.below('hold', 3_000);
}

export const networkFaults: readonly Fault[] = [
  {
    name: 'partition-halves',
    about: 'a minority of the members is cut off from the others',
    needs: 'network',
    keepsMajority: true,
    begin: (context) => {
      const { initial } = context.place;
      const apart = pickSome(context.random, 'apart', initial, minorityOf(initial));
      const text = `${apart.join(', ')} | ${without(initial, apart).join(', ')}`;
      return cut(context, between(apart, without(initial, apart)), { text, holdMs: holdMs(context) });
    },
  },
  {
    name: 'partition-leader',
    about: 'the leader is cut off from all others, and clients still reach it',
    needs: 'network',
    keepsMajority: true,
    begin: async (context) => {
      const leader = await context.view.leader(10_000);
      const cuts = between([leader], without(context.place.initial, [leader]));
      return cut(context, cuts, { text: `${leader}, which leads, | all others`, holdMs: holdMs(context) });
    },
  },
  {
    name: 'partition-bridge',
    about: 'two halves that do not hear each other, and one member that hears both',
    needs: 'network',
    keepsMajority: true,
    begin: (context) => {
      const { initial } = context.place;
      const bridge = pick(context.random, 'bridge', initial);
      const others = without(initial, [bridge]);
      const [left, right] = [others.slice(0, others.length / 2), others.slice(others.length / 2)];
      const text = `${left.join(', ')} | ${right.join(', ')}, with ${bridge} between them`;
      return cut(context, between(left, right), { text, holdMs: holdMs(context) });
    },
  },
  {
    name: 'partition-ring',
    about: 'each member hears its two neighbours alone',
    needs: 'network',
    keepsMajority: true,
    membersMin: 5,
    begin: (context) => {
      const { initial } = context.place;
      const cuts = initial.flatMap((id, at) => {
        const next = initial[(at + 1) % initial.length] ?? '';
        const previous = initial.at(at - 1) ?? '';
        return without(initial, [id, next, previous]).map((from) => ({ from, to: id, share: 1 }));
      });
      return cut(context, cuts, { text: `${initial.join(' - ')} - ${initial[0]}`, holdMs: holdMs(context) });
    },
  },
  {
    name: 'one-way',
    about: 'what the leader sends arrives, what is sent to it does not; or the other way round',
    needs: 'network',
    keepsMajority: true,
    begin: async (context) => {
      const leader = await context.view.leader(10_000);
      const others = without(context.place.initial, [leader]);
      const isDeaf = context.random.below('direction', 2) === 0;
      const cuts = others.map((id) => ({ from: isDeaf ? id : leader, to: isDeaf ? leader : id, share: 1 }));
      const text = `${leader}, which leads, ${isDeaf ? 'hears nobody' : 'is heard by nobody'}`;
      return cut(context, cuts, { text, holdMs: holdMs(context) });
    },
  },
  {
    name: 'loss',
    about: 'a share of all packets between members is lost',
    needs: 'network',
    begin: (context) => {
      const { initial } = context.place;
      const share = (5 + context.random.below('share', 20)) / 100;
      const cuts = initial.flatMap((to) => without(initial, [to]).map((from) => ({ from, to, share })));
      return cut(context, cuts, { text: `${Math.round(share * 100)} % of packets lost`, holdMs: holdMs(context) });
    },
  },
];

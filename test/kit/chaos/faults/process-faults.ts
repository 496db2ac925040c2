import { type Fault, type FaultContext, type Injected, minorityOf, pick, pickSome } from './fault.ts';

/** The recovery timeout for two killed members. */
const backMsMax = 30_000;

/** SIGKILL to all of these at once; they are started again when the fault is healed. */
async function kill(context: FaultContext, ids: readonly string[], holdMs: number): Promise<Injected> {
  const { place } = context;
  const running = (): Promise<boolean[]> => Promise.all(ids.map((id) => place.isRunning(id)));
  const before = await running();
  await Promise.all(ids.map((id) => place.end(id, 'SIGKILL')));
  return {
    text: `kill -9 ${ids.join(', ')}`,
    holdMs,
    evidence: async () =>
      before.includes(false) || (await running()).includes(true) ? '' : `${ids.join(', ')} ran, and ran no more`,
    heal: async () => {
      for (const id of ids) if (!(await place.isRunning(id))) await place.start(id);
    },
  };
}

function downMs({ random }: FaultContext): number {
  return 500 + random.below('down', 5_000);
}

/** Kills each pair of members in turn. Writes must continue each time. */
async function killEachPair(context: FaultContext): Promise<Injected> {
  const { initial } = context.place;
  const pairs = initial.flatMap((one, at) => initial.slice(at + 1).map((other) => [one, other]));
  let slowestMs = 0;
  for (const pair of pairs) {
    const killed = await kill(context, pair, 0);
    try {
      await context.writesFlow();
    } finally {
      await killed.heal();
    }
    const healedMs = performance.now();
    await context.view.whole(initial, backMsMax);
    slowestMs = Math.max(slowestMs, Math.round(performance.now() - healedMs));
  }
  return {
    text: `kill -9 of ${pairs.map((pair) => pair.join(' and ')).join(', ')}`,
    holdMs: 0,
    evidence: () =>
      Promise.resolve(`writes went on without each of ${pairs.length} pairs; the slowest recovered in ${slowestMs} ms`),
    heal: () => Promise.resolve(),
  };
}

async function pause({ place, view }: FaultContext, ids: readonly string[], holdMs: number): Promise<Injected> {
  await Promise.all(ids.map((id) => place.pause(id)));
  let isPaused = true;
  return {
    text: `${ids.join(', ')} paused`,
    holdMs,
    evidence: async () => {
      const responses = await Promise.all(ids.map((id) => view.statusOf(id, 300)));
      return responses.some((response) => response !== undefined) ? '' : `${ids.join(', ')} answered nothing meanwhile`;
    },
    heal: async () => {
      if (!isPaused) return;
      isPaused = false;
      await Promise.all(ids.map((id) => place.resume(id)));
    },
  };
}

export const processFaults: readonly Fault[] = [
  {
    name: 'kill-one',
    about: 'kill -9 of any member, and its restart',
    keepsMajority: true,
    begin: (context) => kill(context, [pick(context.random, 'victim', context.place.initial)], downMs(context)),
  },
  {
    name: 'kill-leader',
    about: 'kill -9 of the leader, and its restart',
    keepsMajority: true,
    begin: async (context) => kill(context, [await context.view.leader(10_000)], downMs(context)),
  },
  {
    name: 'kill-minority',
    about: 'kill -9 of as many members as the others can do without: two of five',
    membersMin: 5,
    keepsMajority: true,
    begin: async (context) => {
      const { place, random } = context;
      return kill(context, pickSome(random, 'victims', place.initial, minorityOf(place.initial)), downMs(context));
    },
  },
  {
    name: 'kill-each-pair',
    about: 'kill -9 of any two of five, one pair after the other: writes go on each time',
    membersMin: 5,
    begin: killEachPair,
  },
  {
    name: 'kill-majority',
    about: 'kill -9 of two of three, or three of five, and their restart',
    begin: async (context) => {
      const { place, random } = context;
      const count = place.initial.length - minorityOf(place.initial);
      return kill(context, pickSome(random, 'victims', place.initial, count), downMs(context));
    },
  },
  {
    name: 'kill-all',
    about: 'kill -9 of all members at once, and their restart',
    begin: (context) => kill(context, context.place.initial, downMs(context)),
  },
  {
    name: 'pause-one',
    about: 'any member stands still and goes on',
    keepsMajority: true,
    begin: (context) => {
      const { place, random } = context;
      return pause(context, [pick(random, 'victim', place.initial)], 1_500 + random.below('pause', 3_000));
    },
  },
  {
    name: 'pause-leader',
    about: 'the leader stands still and goes on in the belief that it leads',
    keepsMajority: true,
    begin: async (context) => {
      const { random, view } = context;
      return pause(context, [await view.leader(10_000)], 1_500 + random.below('pause', 3_000));
    },
  },
];

import { z } from 'zod';
import type { Member, Members } from '../rig/members.ts';
import type { Participant, World } from '../world.ts';
import { callerNames, memberNames, step } from './step.ts';

const memberActions = {
  start: (members, member) => members.start(member),
  stop: (members, member) => members.kill(member, 'SIGTERM'),
  kill: (members, member) => members.kill(member),
  wipe: (members, member) => members.wipe(member),
  restart: (members, member) => members.kill(member).then(() => members.start(member)),
  freeze: async ({ cluster }, { id }) => cluster.signal(id, 'SIGSTOP'),
  resume: async ({ cluster }, { id }) => cluster.signal(id, 'SIGCONT'),
} satisfies Record<string, (members: Members, member: Member) => Promise<void>>;

const callerActions = {
  start: (world, caller) => world.start(caller),
  kill: (world, caller) => world.kill(caller),
  wipe: (world, caller) => world.kill(caller).then(() => caller.workspace.deleteCache()),
  restart: (world, caller) => world.kill(caller).then(() => world.start(caller)),
  freeze: async (_, { workspace }) => workspace.signal('SIGSTOP'),
  resume: async (_, { workspace }) => workspace.signal('SIGCONT'),
} satisfies Record<string, (world: World, caller: Participant) => Promise<void>>;

/** Parses `{ ACTION: NAMES }`. */
function actionOn<Act>(
  actions: Readonly<Record<string, Act>>,
  names: z.ZodType<string[]>,
): z.ZodType<{ act: Act; names: string[] }> {
  return z
    .partialRecord(z.enum(Object.keys(actions)), names)
    .refine((given) => Object.keys(given).length === 1, `needs exactly one of ${Object.keys(actions).join(', ')}`)
    .transform((given) => {
      const [key = ''] = Object.keys(given);
      return { act: actions[key] as Act, names: given[key] ?? [] };
    });
}

const to = memberNames.default(['all']);
const roundTripMs = z.int().nonnegative().default(0);

export const faultSteps = {
  members: step(actionOn(memberActions, memberNames), async ({ members }, { act, names }) =>
    Promise.all((await members.select(names)).map((member) => act(members, member))),
  ),

  callers: step(actionOn(callerActions, callerNames), (world, { act, names }) =>
    world.judge({ callers: names }, (caller) => act(world, caller)),
  ),

  link: step(
    z.strictObject({
      from: z.enum(['callers', 'providers']),
      to,
      state: z.enum(['open', 'cut', 'refused']).default('open'),
      roundTripMs,
    }),
    async ({ members }, args) => {
      for (const member of await members.select(args.to))
        await members.setLink(args.from, member, args.state, args.roundTripMs);
    },
  ),

  peerLink: step(
    z.strictObject({ from: memberNames, to, state: z.enum(['open', 'cut']) }),
    async ({ members }, args) => {
      for (const one of await members.select(args.from)) {
        for (const other of await members.select(args.to)) {
          members.setPeerLink(one, other, args.state === 'cut');
          members.setPeerLink(other, one, args.state === 'cut');
        }
      }
    },
  ),

  disk: step(z.strictObject({ of: memberNames, syncMs: z.int().nonnegative() }), async ({ members }, args) => {
    for (const { id } of await members.select(args.of)) members.disks.delay(id, args.syncMs);
  }),

  peerDelay: step(z.strictObject({ to, roundTripMs }), async ({ members }, args) => {
    for (const { peerRelay } of await members.select(args.to)) peerRelay.roundTripMs = args.roundTripMs;
  }),
};

import { until } from '../../fixtures/waiting.ts';
import { type Fault, type FaultContext, type Injected, pick } from './fault.ts';

/** How long a member may take to notice what was done to its disk, ms. */
const noticeMsMax = 20_000;

async function shell({ place }: FaultContext, id: string, script: string): Promise<void> {
  const { exitCode, output } = await place.run(id, ['sh', '-c', script]);
  if (exitCode !== 0) throw new Error(`beside member ${id}: ${script}: ${output}`);
}

/** Counts the occurrences of `text` in each member's log. */
async function whoSays({ place }: FaultContext, text: string): Promise<Map<string, number>> {
  const logs = await Promise.all(place.initial.map(async (id) => [id, await place.logOf(id)] as const));
  return new Map(logs.map(([id, log]) => [id, log.split(text).length - 1]));
}

/** Restarts a member on a different data directory, expects it or a peer to log `text`, then restores the original. */
async function swapped(
  context: FaultContext,
  id: string,
  { prepare, says, about }: { readonly prepare: string; readonly says: string; readonly about: string },
): Promise<Injected> {
  const { place } = context;
  const data = place.dataPathOf(id);
  const before = await whoSays(context, says);
  await place.end(id, 'SIGKILL');
  await shell(context, id, `mv ${data} ${data}.aside && ${prepare}`);
  await place.start(id);
  let isSwapped = true;
  return {
    text: `${id} ${about}`,
    holdMs: 0,
    evidence: async () => {
      const refused = async (): Promise<string | undefined> => {
        const now = await whoSays(context, says);
        const [by] = [...now].find(([one, count]) => count > (before.get(one) ?? 0)) ?? [];
        return by;
      };
      try {
        return `refused by name: the log of ${await until(refused, 'the refusal', noticeMsMax)} says "${says}"`;
      } catch {
        return '';
      }
    },
    heal: async () => {
      if (!isSwapped) return;
      isSwapped = false;
      await place.end(id, 'SIGKILL');
      await shell(context, id, `rm -rf ${data} && mv ${data}.aside ${data}`);
      await place.start(id);
      // The copy may have used the same boot number as this start, so restart again to get a unique one.
      await context.sleep(1_000);
      await place.end(id, 'SIGTERM');
      await place.start(id);
    },
  };
}

/** Never fills the first member's disk: a full disk truncates the log, and the checkers need that log in full. */
async function fill(context: FaultContext, ids: readonly string[]): Promise<Injected> {
  const { place } = context;
  const said = 'the disk is nearly full';
  const before = await whoSays(context, said);
  const ballastOf = (id: string): string => `${place.dataPathOf(id)}.ballast`;
  // dd stops when the disk is full. The member then frees its reserve, so repeat to fill that too.
  const write = (id: string): string => `dd if=/dev/zero bs=64k oflag=append conv=notrunc of=${ballastOf(id)}`;
  const again = (id: string): string => `for i in $(seq 20); do ${write(id)} 2>/dev/null; sleep 0.1; done; true`;
  await Promise.all(ids.map((id) => shell(context, id, again(id))));
  return {
    text: `the disk of ${ids.join(', ')} is full`,
    holdMs: 3_000,
    evidence: async () => {
      const now = await whoSays(context, said);
      const running = await Promise.all(ids.map((id) => place.isRunning(id)));
      const isShown = ids.every((id, at) => running[at] === true && (now.get(id) ?? 0) > (before.get(id) ?? 0));
      return isShown ? `${ids.join(', ')} said so and went on` : '';
    },
    heal: async () => {
      for (const id of ids) await shell(context, id, `rm -f ${ballastOf(id)}`);
    },
  };
}

export const diskFaults: readonly Fault[] = [
  {
    name: 'disk-full',
    about: 'no byte is left on the disk of one member',
    needs: 'small-disk',
    keepsMajority: true,
    begin: (context) => fill(context, [pick(context.random, 'victim', context.place.initial.slice(1))]),
  },
  {
    name: 'disks-full',
    about: 'no byte is left on the disks of all members but one',
    needs: 'small-disk',
    begin: (context) => fill(context, context.place.initial.slice(1)),
  },
  {
    name: 'emptied-directory',
    about: 'a member comes back with an empty directory, and is refused; then with its own',
    begin: (context) => {
      const id = pick(context.random, 'victim', context.place.initial);
      const says = 'which initialMembers gives for';
      return swapped(context, id, { prepare: 'true', says, about: 'starts with an empty directory' });
    },
  },
  {
    name: 'older-directory',
    about: 'a member comes back with a copy of its directory from before, and is refused; then with its own',
    begin: async (context) => {
      const { place, random, view } = context;
      const id = pick(random, 'victim', place.initial);
      const data = place.dataPathOf(id);
      await place.end(id, 'SIGKILL');
      await shell(context, id, `rm -rf ${data}.old && cp -a ${data} ${data}.old`);
      await place.start(id);
      await view.whole(place.initial, noticeMsMax);
      await context.sleep(1_000);
      const says = 'an old copy of the directory';
      return swapped(context, id, { prepare: `mv ${data}.old ${data}`, says, about: 'starts with an older directory' });
    },
  },
];

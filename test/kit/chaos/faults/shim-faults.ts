import { WaitTimeoutError, until } from '../../fixtures/waiting.ts';
import { must } from '../../../../src/base/assert.ts';
import { ShimControl } from '../shim/control.ts';
import { type Fault, type FaultContext, type Injected, pick } from './fault.ts';

function controlOf({ place }: FaultContext, id: string): ShimControl {
  return new ShimControl(must(place.controlFileOf(id), `a shim of member ${id}`));
}

/** Slows syncs before a power cut, so that many writes are not yet durable. */
const syncBeforeCutUs = 250_000;
const noteMs = 1_000;
/** How long to wait for a write before cutting the power anyway. */
const writeMsMax = 5_000;

/** The timeout for a member to exit, which it does on its first failed sync. */
const failureMsMax = 10_000;

/** Cuts the power during a write: processes die and unsynced data is lost. */
async function cutPower(context: FaultContext, ids: readonly string[]): Promise<Injected> {
  const { place, random } = context;
  const controls = ids.map((id) => controlOf(context, id));
  for (const control of controls) {
    control.set('isNoting', 1);
    control.set('syncDelayUs', syncBeforeCutUs);
  }
  await context.sleep(noteMs);
  for (const control of controls) control.set('diesWriting', 1);
  const oneEnded = async (): Promise<boolean> =>
    (await Promise.all(ids.map((id) => place.isRunning(id)))).includes(false);
  await until(oneEnded, 'a member to end in the midst of a write', writeMsMax).catch((error: unknown) => {
    if (!(error instanceof WaitTimeoutError)) throw error;
  });
  await Promise.all(ids.map((id) => place.end(id, 'SIGKILL')));
  for (const control of controls) {
    control.set('isNoting', 0);
    control.set('syncDelayUs', 0);
    control.set('diesWriting', 0);
  }
  const held = controls.map((control) => control.get('writesHeld'));
  const lost = await Promise.all(ids.map((id) => place.undoUnsynced(id)));
  return {
    text: `no power for ${ids.join(', ')}`,
    holdMs: 300 + random.below('dark', 1_000),
    evidence: () => {
      const text = `lost are ${sum(lost)} writes that were not synced, and ${sum(held)} that were under way`;
      return Promise.resolve(sum(lost) + sum(held) === 0 ? '' : text);
    },
    heal: async () => {
      for (const id of ids) if (!(await place.isRunning(id))) await place.start(id);
    },
  };
}

function sum(counts: readonly number[]): number {
  return counts.reduce((all, count) => all + count, 0);
}

export const shimFaults: readonly Fault[] = [
  {
    name: 'power-one',
    about: 'one member loses its power, and what it had not synced',
    needs: 'shim',
    begin: (context) => cutPower(context, [pick(context.random, 'victim', context.place.initial)]),
  },
  {
    name: 'power-all',
    about: 'all members lose their power at once, and what they had not synced',
    needs: 'shim',
    begin: (context) => cutPower(context, context.place.initial),
  },
  {
    name: 'failing-disk',
    about: 'each sync of one member fails, and what it had written since the last one is lost',
    needs: 'shim',
    keepsMajority: true,
    begin: async (context) => {
      const { place, random } = context;
      const id = pick(random, 'victim', place.initial);
      const control = controlOf(context, id);
      const before = control.get('syncsFailed');
      control.set('isNoting', 1);
      await context.sleep(noteMs);
      control.set('syncsFail', 1);
      const hasEnded = async (): Promise<boolean> => !(await place.isRunning(id));
      await until(hasEnded, `member ${id}, whose syncs fail, to end`, failureMsMax);
      control.set('isNoting', 0);
      control.set('syncsFail', 0);
      const lost = await place.undoUnsynced(id);
      return {
        text: `the syncs of ${id} fail`,
        holdMs: 4_000,
        evidence: () => {
          const count = control.get('syncsFailed') - before;
          return Promise.resolve(count === 0 ? '' : `${count} syncs failed, ${lost} writes are lost, and ${id} ended`);
        },
        heal: async () => {
          if (!(await place.isRunning(id))) await place.start(id);
        },
      };
    },
  },
  {
    name: 'slow-disk',
    about: 'each sync of one member, or of the leader, takes long',
    needs: 'shim',
    begin: async (context) => {
      const { place, random, view } = context;
      const isLeader = random.below('who', 2) === 0;
      const id = isLeader ? await view.leader(10_000) : pick(random, 'victim', place.initial);
      const ms = 50 + random.below('delay', 1_500);
      const control = controlOf(context, id);
      const before = control.get('syncsDelayed');
      control.set('syncDelayUs', ms * 1_000);
      return {
        text: `each sync of ${id} takes ${ms} ms more`,
        holdMs: 5_000,
        evidence: () => {
          const count = control.get('syncsDelayed') - before;
          return Promise.resolve(count === 0 ? '' : `${count} syncs were slow`);
        },
        heal: () => Promise.resolve(control.set('syncDelayUs', 0)),
      };
    },
  },
  {
    name: 'clock-jump',
    about: 'the wall clock of one member jumps by up to a day, forth or back, and returns',
    needs: 'shim',
    begin: (context) => {
      const { place, random } = context;
      const id = pick(random, 'victim', place.initial);
      const ms = (random.below('direction', 2) === 0 ? 1 : -1) * (1_000 + random.below('jump', 86_400_000));
      const control = controlOf(context, id);
      const before = control.get('clocksMoved');
      control.set('clockOffsetMs', ms);
      return Promise.resolve({
        text: `the clock of ${id} jumps by ${Math.round(ms / 1_000)} s`,
        holdMs: 4_000,
        evidence: () => {
          const count = control.get('clocksMoved') - before;
          return Promise.resolve(count === 0 ? '' : `it read that clock ${count} times`);
        },
        heal: () => Promise.resolve(control.set('clockOffsetMs', 0)),
      });
    },
  },
];

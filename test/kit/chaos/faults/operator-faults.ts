import { ClientError } from '../../../../src/client/client-error.ts';
import { until } from '../../fixtures/waiting.ts';
import { type Fault, type Injected, pick } from './fault.ts';

/** The timeout for an admin operation under load. */
const orderMsMax = 60_000;

/** An instantaneous fault, with nothing to heal. */
function done(text: string, evidence: string): Injected {
  return { text, holdMs: 0, evidence: () => Promise.resolve(evidence), heal: () => Promise.resolve() };
}

/** Retries an admin operation after a temporary rejection: another change in progress, or a lost leader. */
function untilTaken<T>(what: string, order: () => Promise<T>): Promise<T> {
  return until(
    async () => {
      try {
        return await order();
      } catch (error) {
        if (error instanceof ClientError) return undefined;
        throw error;
      }
    },
    what,
    orderMsMax,
  );
}

export const operatorFaults: readonly Fault[] = [
  {
    name: 'transfer',
    about: 'leadership is handed to another member, by order',
    begin: async ({ operator, place, random, view }) => {
      const before = await view.leader(10_000);
      const others = place.initial.filter((id) => id !== before);
      const next = pick(random, 'next leader', others);
      const told = await untilTaken(`${next} to lead`, () => operator.cluster.transferLeadership(next));
      const text = `${before} hands over to ${told}`;
      return done(text, told === before ? '' : `${told} leads`);
    },
  },
  {
    name: 'rolling-restart',
    about: 'all members are stopped in order and started again, one after the other',
    begin: async ({ place, view }) => {
      const boots = async (): Promise<number> =>
        (await Promise.all(place.initial.map((id) => place.logOf(id)))).join('').split('"event":"recovered"').length;
      const before = await boots();
      for (const id of place.initial) {
        await place.end(id, 'SIGTERM');
        await place.start(id);
        await view.whole(place.initial, orderMsMax);
      }
      const count = (await boots()) - before;
      const evidence = count < place.initial.length ? '' : `${count} starts`;
      return done(`${place.initial.join(', ')} restarted in turn`, evidence);
    },
  },
  {
    name: 'membership',
    about: 'a new member joins, becomes a voter, and is taken out again',
    spares: 1,
    begin: async ({ operator, place, spare }) => {
      const id = spare();
      const kindOf = async (): Promise<string> => {
        const { members } = await operator.cluster.members();
        return members.find(({ memberId }) => memberId === id)?.kind ?? 'absent';
      };
      await place.start(id);
      await until(async () => (await kindOf()) === 'voter', `${id} to become a voter`, orderMsMax);
      await untilTaken(`${id} to be removed`, async () => {
        if ((await kindOf()) !== 'absent') await operator.cluster.removeMember({ memberId: id });
        return true;
      });
      const left = await kindOf();
      await place.end(id, 'SIGKILL');
      return done(
        `${id} joined and was removed`,
        left === 'absent' ? `${id} was a voter and is no member any more` : '',
      );
    },
  },
];

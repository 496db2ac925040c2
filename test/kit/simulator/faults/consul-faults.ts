import { both, type FaultKind } from './fault-kinds.ts';
import { rollingRestart } from './process-faults.ts';

/** Lasts longer than a blocking query may wait without a leader. Clients still reach the member. */
const longIsolation: FaultKind = {
  name: 'isolate-long',
  area: 'network',
  weight: 8,
  begin: (context) => {
    if (context.active.has('isolate-long')) return undefined;
    const { ids } = context.cluster;
    const id = context.pick(ids);
    const others = ids.filter((other) => other !== id);
    const forMs = context.between(20_000, 30_000);
    return { text: `${id} is cut off for ${forMs} ms`, forMs, mend: context.cut(both([id], others)) };
  },
};

/** The leader commits the writes that a follower forwards, but the follower never gets their results. */
const lostResults: FaultKind = {
  name: 'lose-forwarded-results',
  area: 'network',
  weight: 12,
  begin: (context) => {
    const { ids, leader, network } = context.cluster;
    if (leader === undefined) return undefined;
    const follower = context.pick(ids.filter((id) => id !== leader.id));
    const heal = context.cut([[leader.id, follower]]);
    const forMs = context.between(100, 1_000);
    const mend = (): void => {
      network.breakStreams(leader.id, follower);
      heal();
    };
    return { text: `what ${leader.id} sends to ${follower} is lost for ${forMs} ms`, forMs, mend };
  },
};

/** Only for the profile `consul`. More rolling restarts let the feature level rise while requests are in progress. */
export const consulFaults: readonly FaultKind[] = [longIsolation, lostResults, { ...rollingRestart, weight: 6 }];

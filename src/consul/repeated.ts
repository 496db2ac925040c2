import { needFeature } from '../api/caught-up.ts';
import type { Clock } from '../base/clock.ts';
import { RollcallError } from '../base/errors.ts';
import type { Replica } from '../replica/types.ts';

/** The leader has failed, perhaps after it took the change. */
const leaderLost: ReadonlySet<string> = new Set(['NO_LEADER', 'NOT_PROPOSED', 'OUTCOME_UNKNOWN']);
/** The member or its cluster starts. */
const starting: ReadonlySet<string> = new Set(['NOT_SERVING']);
const patienceMs = 10_000;
const pauseMs = 200;

/**
 * Makes a change that may be made twice, again and again until it is known to be made. Many programs give up, or end,
 * if a call to Consul fails once.
 *
 * @param others Further reasons to try it at once again.
 */
export async function repeated<T>(
  change: () => Promise<T>,
  clock: Clock,
  others: ReadonlySet<string> = new Set(),
): Promise<T> {
  const endMs = clock.monotonicMs() + patienceMs;
  for (;;) {
    try {
      return await change();
    } catch (error) {
      const reason = error instanceof RollcallError ? error.reason : '';
      const isLost = leaderLost.has(reason);
      if (clock.monotonicMs() >= endMs || !(isLost || others.has(reason))) throw error;
      if (isLost || starting.has(reason)) await new Promise<void>((resolve) => clock.setTimer(pauseMs, resolve));
    }
  }
}

/**
 * Waits for a member and a cluster that start: programs that start with them may call only once.
 *
 * @returns False: they are not ready yet, and the call itself will say why.
 */
export function untilStarted(replica: Replica, clock: Clock): Promise<boolean> {
  const check = async (): Promise<boolean> => {
    replica.assertServing();
    await needFeature(replica, '', 'key-sessions');
    return true;
  };
  return repeated(check, clock, starting).catch(() => false);
}

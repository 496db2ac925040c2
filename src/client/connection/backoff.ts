import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { untilCalled } from '../../base/until-called.ts';
import type { ClientError } from '../client-error.ts';
import { clientLimits } from '../limits.ts';

/**
 * How long to wait before attempt `failures + 1`, in ms. Doubles each time, with jitter so that many clients that lost
 * the same member do not return at once. If a member requested a delay, the result is that delay plus up to 25%.
 */
export function backoffMs(failures: number, retryAfterMs: number | undefined, random: Random): number {
  if (retryAfterMs !== undefined) return retryAfterMs + random.below('retry-hint', Math.ceil(retryAfterMs / 4) + 1);
  const ceiling = Math.min(clientLimits.backoffMsMax, clientLimits.backoffMsMin * 2 ** Math.min(failures, 16));
  return Math.ceil(ceiling / 2) + random.below('backoff', Math.ceil(ceiling / 2) + 1);
}

/**
 * How long to wait before reopening the stream that broke with `error`, in ms. The next member is tried at once. There
 * is a pause after each round through all members, and if the error requests a cluster-wide backoff.
 *
 * @param failures Consecutive breaks of short streams, including this one.
 */
export function reopenPauseMs(failures: number, members: number, error: ClientError, random: Random): number {
  const isRetryRequested = error.retryAfterMs !== undefined && !error.isOfOneMember;
  if (failures < members && !isRetryRequested) return 1;
  return backoffMs(Math.floor(failures / members), error.retryAfterMs, random);
}

/** Resolves after `ms`, or as soon as the signal is aborted. */
export async function pause(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  const over = untilCalled<void>((end) => {
    const timer = clock.setTimer(ms, end);
    return () => timer.cancel();
  }, signal);
  await over.catch(() => undefined);
}

import { type Clock, timerMsMax } from '../../base/clock.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { printable } from '../../base/text/printable.ts';
import { pause } from '../../client/connection/backoff.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Watcher, WatchersListed } from '../../client/types.ts';
import { retireLimits } from '../../domain/limits/retire-limits.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { unlessRejected } from '../unless-rejected.ts';
import { formatDuration } from '../values.ts';

/** Initial and maximum poll interval. */
const pollMsMin = 100;
const pollMsMax = 1_000;

/** A service revision that its watchers must acknowledge. */
export interface AwaitedRevision {
  readonly namespace: string;
  readonly service: string;
  readonly revision: number;
  readonly timeoutMs: number;
  /** Cancels the wait. */
  readonly signal: AbortSignal;
  /** Default: the system clock. */
  readonly clock?: Clock;
}

export type LaggingWatchers = Pick<WatchersListed, 'watchers' | 'silentMembers'>;

/**
 * Polls the watchers that have not acknowledged a revision, until `isOver` returns true or the timeout expires.
 *
 * @returns The watchers that are still behind; undefined if no member responded.
 * @throws ClientError if the members reject the request.
 */
export async function watchersBehind(
  client: RollcallClient,
  { clock = new SystemClock(), namespace, revision, service, signal, timeoutMs }: AwaitedRevision,
  isOver: (behind: LaggingWatchers) => boolean,
): Promise<LaggingWatchers | undefined> {
  const limit = new AbortController();
  const timer = clock.setTimer(Math.min(timeoutMs, timerMsMax), () => limit.abort());
  const late = AbortSignal.any([signal, limit.signal]);
  let behind: LaggingWatchers | undefined;
  try {
    for (let pauseMs = pollMsMin; !late.aborted; pauseMs = Math.min(pollMsMax, pauseMs * 2)) {
      try {
        behind = await client.listWatchers(service, { namespace, behindRevision: revision, signal: late });
        if (isOver(behind)) break;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (!error.retryable && !late.aborted) throw error;
      }
      await pause(clock, pauseMs, late);
    }
  } finally {
    timer.cancel();
  }
  if (behind === undefined || isOver(behind) || signal.aborted) return behind;
  // The last poll may be a second old.
  const last = { namespace, behindRevision: revision, signal, timeoutMs: retireLimits.lastPollMs };
  return (await unlessRejected(client.listWatchers(service, last))) ?? behind;
}

export function watcherText({ identity, member, origin }: Watcher): string {
  return `${identity} at ${origin}, served by member ${member}`;
}

export function knowAll({ silentMembers, watchers }: LaggingWatchers): boolean {
  return watchers.length + silentMembers.length === 0;
}

/** Maximum number of watchers listed by name. */
const namedMax = 10;

export function notAcknowledged(
  service: string,
  timeoutMs: number,
  behind: LaggingWatchers | undefined,
  isInterrupted: boolean,
  syncs: readonly string[] = [],
): CliError {
  const { silentMembers = [], watchers = [] } = behind ?? {};
  const named = watchers.slice(0, namedMax).map(watcherText);
  const lines = [
    isInterrupted ? 'stopped waiting' : `not acknowledged by every watcher within ${formatDuration(timeoutMs)}`,
    ...named.map((each) => `  ${each}`),
    ...(watchers.length > namedMax ? [`  and ${watchers.length - namedMax} more`] : []),
    ...syncs.map((each) => `  ${printable(each)}`),
    ...silentMembers.map((member) => `  those of member ${member}, which does not answer`),
    ...(behind === undefined ? ['  no member has reported its watchers'] : []),
  ];
  const hint = `the drain stays; run the command again to keep waiting, or see \`rollcall explain ${service}\``;
  const facts = { reason: 'NOT_ACKNOWLEDGED' } as const;
  return new CliError(exitCodes.timeout, lines.join('\n'), hint, facts);
}

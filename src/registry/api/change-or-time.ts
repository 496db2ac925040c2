import type { Clock } from '../../base/clock.ts';
import { untilCalled } from '../../base/until-called.ts';
import type { Feed } from '../../core/replica/feed.ts';
import type { Replica } from '../../core/replica/types.ts';

/** With the changes of tables. */
export type FollowedReplica = Replica & { readonly feed: Feed };

export interface AwaitedChange {
  readonly table: string;
  readonly scope: string;
  /** Changes after it count. */
  readonly revision: number;
  /** How long to wait at most. */
  readonly ms: number;
  readonly signal: AbortSignal;
  /** Until it is aborted, the feed notes the changes of the scope. Default: until the wait ends. */
  readonly noted?: AbortSignal;
}

/**
 * Resolves when the scope may have changed, with the last revision up to which it had not. Resolves with undefined when
 * the time is over, or when the signal is aborted.
 */
export function changeOrTime(
  { feed }: FollowedReplica,
  clock: Clock,
  { ms, noted, revision, scope, signal, table }: AwaitedChange,
): Promise<number | undefined> {
  const changeOrEnd = untilCalled<number | undefined>((end) => {
    const stop = new AbortController();
    const timer = clock.setTimer(ms, () => end(undefined));
    feed.next(revision, table, scope, noted ?? stop.signal).then(end, () => undefined);
    return () => {
      timer.cancel();
      stop.abort();
    };
  }, signal);
  return changeOrEnd.catch(() => undefined);
}

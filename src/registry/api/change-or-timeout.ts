import type { Clock } from '../../base/clock.ts';
import { untilCalled } from '../../base/until-called.ts';
import type { Feed } from '../../core/replica/feed.ts';
import type { Replica } from '../../core/replica/types.ts';

/** A replica with a feed of table changes. */
export type FollowedReplica = Replica & { readonly feed: Feed };

export interface AwaitedChange {
  readonly table: string;
  readonly scope: string;
  /** Wait for a change after this revision. */
  readonly revision: number;
  /** The timeout. */
  readonly ms: number;
  readonly signal: AbortSignal;
  /** Until it is aborted, the feed tracks the changes of the scope. Default: until the wait ends. */
  readonly noted?: AbortSignal;
}

/**
 * Resolves when the scope may have changed, with the last revision up to which it had not. Resolves with undefined when
 * the timeout expires, or when the signal is aborted.
 */
export function changeOrTimeout(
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

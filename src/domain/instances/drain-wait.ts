import type { Clock } from '../../base/clock.ts';
import { retireLimits } from '../limits/retire-limits.ts';

export interface DrainWait {
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** Ends the wait early. */
  readonly signal: AbortSignal;
  /** Counts the watchers that have not acknowledged the drain; undefined: unknown. `ended` aborts after the wait. */
  readonly countBehind: (ended: AbortSignal) => Promise<number | undefined>;
}

/** Waits for `lingerMs` and until no watcher is behind, but at most `timeoutMs`. Resolves with the count then. */
export async function waitForDrain({ clock, countBehind, signal, timeoutMs }: DrainWait): Promise<number> {
  if (signal.aborted) return 0;
  const { lastPollMs, lingerMs, pollMsMax, pollMsMin } = retireLimits;
  const ended = new AbortController();
  const earliestMs = clock.monotonicMs() + lingerMs;
  let behind = 0;
  await new Promise<void>((resolve, reject) => {
    const end = (): void => resolve();
    const poll = async (pauseMs: number): Promise<void> => {
      const count = await countBehind(ended.signal);
      if (ended.signal.aborted) return;
      behind = count ?? behind;
      next =
        count === 0
          ? clock.setTimer(Math.max(0, earliestMs - clock.monotonicMs()), end)
          : clock.setTimer(pauseMs, () => void poll(Math.min(pollMsMax, 2 * pauseMs)).catch(reject));
    };
    const pollLast = async (): Promise<void> => {
      deadline = clock.setTimer(lastPollMs, end);
      behind = (await countBehind(ended.signal)) ?? behind;
    };
    let deadline = clock.setTimer(timeoutMs, () => (behind === 0 ? end() : void pollLast().then(end, reject)));
    let next = clock.nextTurn(() => void poll(pollMsMin).catch(reject));
    signal.addEventListener('abort', end);
    ended.signal.addEventListener('abort', () => {
      signal.removeEventListener('abort', end);
      deadline.cancel();
      next.cancel();
    });
  }).finally(() => ended.abort());
  return behind;
}

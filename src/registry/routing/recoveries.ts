import type { Clock, Timer } from '../../base/clock.ts';
import { Recovery } from '../../domain/routing/fallback.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { keyOf, type SetQuery } from './service-sets.ts';
import type { ServiceView } from './service-view.ts';

/** How often shares are updated while traffic returns from a fallback. */
export const recoveryStepMs = 1_000;

interface Tracked {
  readonly query: SetQuery;
  readonly recovery: Recovery;
  readonly stop: () => void;
  atLeast: number;
  timer: Timer | undefined;
}

/**
 * The return of calls from fallbacks. It begins when the local instances return, even if nobody asks then, and is the
 * same for all interfaces.
 */
export class Recoveries {
  readonly #view: Pick<ServiceView, 'follow' | 'read'>;
  readonly #clock: Clock;
  /** Least recently used first. */
  readonly #tracked = new Map<string, Tracked>();

  constructor(view: Pick<ServiceView, 'follow' | 'read'>, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
  }

  isRising(query: SetQuery): boolean {
    return this.#tracked.size > 0 && this.#tracked.get(keyOf(commonPart(query)))?.recovery.isRising === true;
  }

  /** The fraction of the callable local instances that counts so far, above 0. */
  progress(query: SetQuery, atLeast: number): number {
    const common = commonPart(query);
    const key = keyOf(common);
    const tracked = this.#tracked.get(key) ?? this.#track(common);
    this.#tracked.delete(key);
    this.#tracked.set(key, tracked);
    for (const [oldest, { stop }] of this.#tracked) {
      if (this.#tracked.size <= apiLimits.decodedSetsMax) break;
      stop();
      this.#tracked.delete(oldest);
    }
    tracked.atLeast = atLeast;
    return this.#update(tracked);
  }

  #track(query: SetQuery): Tracked {
    const stop = this.#view.follow(query, () => {
      tracked.timer ??= this.#clock.setTimer(recoveryStepMs, () => void this.#update(tracked), { unref: true });
    });
    const tracked: Tracked = { query, recovery: new Recovery(), stop, atLeast: 1, timer: undefined };
    return tracked;
  }

  #update(tracked: Tracked): number {
    const { atLeast, query, recovery } = tracked;
    tracked.timer?.cancel();
    tracked.timer = undefined;
    const { callable } = this.#view.read(query);
    const nowMs = recoveryStepMs * Math.floor(this.#clock.monotonicMs() / recoveryStepMs);
    const counted = recovery.count(callable, atLeast, nowMs);
    return callable === 0 ? 1 : counted / Math.min(callable, atLeast);
  }
}

/** Leaves out the fields in which the interfaces differ. */
function commonPart({ endpoint, matcher, namespace, protocol, service }: SetQuery): SetQuery {
  return { namespace, service, endpoint, protocol, matcher, maybePortless: true };
}

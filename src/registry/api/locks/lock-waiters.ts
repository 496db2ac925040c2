import type { Clock } from '../../../base/clock.ts';
import { fitsReserve } from '../../../domain/limits/reserve.ts';
import { quotaKeyOf, type QuotaUsage } from '../../../domain/limits/shared-quota.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import { allWaiters, countLocks, lockTableName } from '../../../core/state-machine/tables/lock-table.ts';
import type { Caller } from '../types.ts';

/** Counting decodes all waiters. */
const recountMs = 1_000;

/**
 * The quota of the calls that wait for locks in the whole cluster. A member cannot evict those of other members, so a
 * further tenth of the limit is reserved for callers who use less than a hundredth of it.
 */
export class LockWaiters implements QuotaUsage {
  readonly limit: number;
  rejections = 0;
  readonly #state: () => Registry;
  readonly #clock: Clock;
  readonly #byCaller = new Map<string, number>();
  #countedMs = -Infinity;

  constructor(limit: number, state: () => Registry, clock: Clock) {
    this.limit = limit;
    this.#state = state;
    this.#clock = clock;
  }

  get used(): number {
    return countLocks(this.#state().table(lockTableName)).waiting;
  }

  /** Whether the caller may wait for one more lock. */
  admit(caller: Caller): boolean {
    const { limit, used } = this;
    if (used < limit) return true;
    if (this.#clock.monotonicMs() - this.#countedMs >= recountMs) this.#recount();
    return fitsReserve(limit, used, () => this.#count(quotaKeyOf(caller)) - 1);
  }

  #recount(): void {
    this.#countedMs = this.#clock.monotonicMs();
    this.#byCaller.clear();
    for (const { identity: actor, origin } of allWaiters(this.#state().table(lockTableName))) {
      this.#count(quotaKeyOf({ actor, origin }));
    }
  }

  #count(key: string): number {
    const count = (this.#byCaller.get(key) ?? 0) + 1;
    this.#byCaller.set(key, count);
    return count;
  }
}

import type { Clock, Timer } from '../../base/clock.ts';
import { timerMsMax } from '../../base/clock.ts';

/**
 * When to renew each lease. Due times are rounded to a grain, so that leases with the same TTL go in one message. One
 * timer is enough for all.
 */
export class LeaseSchedule {
  readonly #clock: Clock;
  readonly #onDue: () => void;
  /** Lease ids by due time on the monotonic clock, ms. No set is empty. */
  readonly #instants = new Map<number, Set<number>>();
  readonly #instantOf = new Map<number, number>();
  #timer: Timer | undefined;
  /** The time at which the timer fires. */
  #timerMs = Number.POSITIVE_INFINITY;
  #closed = false;

  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /**
   * Makes the lease due in `delayMs`, or up to `grainMs` earlier: instants are multiples of the grain, which is rounded
   * down to a power of two.
   */
  put(leaseId: number, delayMs: number, grainMs: number): void {
    this.remove(leaseId);
    const nowMs = this.#clock.monotonicMs();
    const grain = 2 ** Math.max(0, Math.floor(Math.log2(Math.max(1, grainMs))));
    const instant = Math.max(Math.floor(nowMs), Math.floor((nowMs + delayMs) / grain) * grain);
    const leases = this.#instants.get(instant) ?? new Set();
    leases.add(leaseId);
    this.#instants.set(instant, leases);
    this.#instantOf.set(leaseId, instant);
    if (instant < this.#timerMs) this.#arm(instant);
  }

  remove(leaseId: number): void {
    const instant = this.#instantOf.get(leaseId);
    if (instant === undefined) return;
    this.#instantOf.delete(leaseId);
    const leases = this.#instants.get(instant);
    leases?.delete(leaseId);
    if (leases?.size === 0) this.#instants.delete(instant);
  }

  /** Removes and returns at most `countMax` leases that are due. */
  takeDue(countMax: number): number[] {
    const nowMs = this.#clock.monotonicMs();
    const due: number[] = [];
    for (const [instant, leases] of this.#instants) {
      if (instant > nowMs) continue;
      for (const leaseId of leases) {
        if (due.length === countMax) return due;
        due.push(leaseId);
        this.remove(leaseId);
      }
    }
    return due;
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#instants.clear();
    this.#instantOf.clear();
  }

  #arm(instant: number): void {
    this.#timer?.cancel();
    this.#timerMs = instant;
    const delayMs = Math.min(timerMsMax, Math.max(0, instant - this.#clock.monotonicMs()));
    this.#timer = this.#clock.setTimer(delayMs, () => this.#fire());
  }

  #fire(): void {
    this.#timerMs = Number.POSITIVE_INFINITY;
    // Read before the listener runs: a timer may fire a little early, and a lease that becomes due right after the
    // listener would otherwise be missed.
    const nowMs = this.#clock.monotonicMs();
    this.#onDue();
    if (this.#closed) return;
    // Leases that the listener skipped, because too many renewals are in flight, wait for the next response.
    let next = Number.POSITIVE_INFINITY;
    for (const instant of this.#instants.keys()) if (instant > nowMs && instant < next) next = instant;
    if (next < this.#timerMs) this.#arm(next);
  }
}

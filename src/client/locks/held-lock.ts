import type { Clock, Timer } from '../../base/clock.ts';
import { ClientError } from '../client-error.ts';
import type { Lock } from './lock-types.ts';

/** @internal */
export interface HeldLockOptions {
  readonly name: string;
  readonly leaseId: number;
  readonly ttlMs: number;
  readonly clock: Clock;
  /** Lets the lease expire instead of revoking it, so that the holder has time to stop. */
  readonly onLost: (leaseId: number) => void;
  /** Ends its lease. */
  readonly end: (leaseId: number) => Promise<void>;
}

/**
 * A lock with its own lease, from before acquisition until release.
 * @internal
 */
export class HeldLock implements Lock {
  readonly name: string;
  readonly leaseId: number;
  fence = 0;
  readonly #options: HeldLockOptions;
  readonly #lost = new AbortController();
  /** The monotonic time until which the lease is certain to live. */
  #untilMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;
  #onRenewed: (() => void) | undefined;
  #ending: Promise<void> | undefined;

  constructor(options: HeldLockOptions) {
    this.#options = options;
    this.name = options.name;
    this.leaseId = options.leaseId;
  }

  /** Checks the clock: after a pause of the process, the timer may not have run yet. */
  get lost(): AbortSignal {
    this.#look();
    return this.#lost.signal;
  }

  get remainingMs(): number {
    return Math.max(0, this.#untilMs - this.#options.clock.monotonicMs());
  }

  unlock(): Promise<void> {
    this.#timer?.cancel();
    this.#untilMs = Number.NEGATIVE_INFINITY;
    this.#ending ??= this.#options.end(this.leaseId);
    return this.#ending;
  }

  /** Resolves when the lease has been renewed for the first time, is lost, or the signal is aborted. */
  confirmed(signal: AbortSignal): Promise<void> {
    if (this.#timer !== undefined || this.#lost.signal.aborted || signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        signal.removeEventListener('abort', end);
        resolve();
      };
      this.#onRenewed = end;
      signal.addEventListener('abort', end);
    });
  }

  /** @param remainingMs How long the lease is certain to live. */
  renewed(remainingMs: number): void {
    if (this.#ending !== undefined || this.#lost.signal.aborted) return;
    this.#untilMs = this.#options.clock.monotonicMs() + remainingMs;
    this.#look();
    this.#onRenewed?.();
  }

  /** The lease has ended. */
  ended(): void {
    this.#untilMs = Number.NEGATIVE_INFINITY;
    this.lose('its lease has ended');
  }

  /** The lease is not renewed any more. */
  lose(why: string): void {
    if (this.#ending !== undefined || this.#lost.signal.aborted) return;
    this.#timer?.cancel();
    this.#options.onLost(this.leaseId);
    this.#lost.abort(new ClientError('ABORTED', 'UNKNOWN_LEASE', `the lock ${this.name} is lost: ${why}`));
    this.#onRenewed?.();
  }

  #look(): void {
    if (this.#ending !== undefined || this.#lost.signal.aborted) return;
    const leftMs = this.remainingMs - this.#options.ttlMs / 3;
    this.#timer?.cancel();
    if (leftMs <= 0) this.lose('its lease was not renewed in time');
    else this.#timer = this.#options.clock.setTimer(leftMs, () => this.#look());
  }
}

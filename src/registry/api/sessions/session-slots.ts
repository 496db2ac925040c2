import { assert } from '../../../base/assert.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';

interface Waiter {
  readonly settle: (isTurn: boolean) => void;
  readonly reject: (error: RollcallError) => void;
}

/** How long a rejected caller should wait. */
const noLeaderRetryAfterMs = 200;

/** Limits a member's session writes: the number in flight, with a FIFO queue for the rest, and the bytes queued. */
export class SessionSlots {
  readonly #inFlightMax: number;
  readonly #bytesMax: number;
  /** By owner, in arrival order. */
  readonly #waiting = new Map<object, Waiter>();
  #inFlight = 0;
  #bytes = 0;

  constructor(
    inFlightMax: number = apiLimits.sessionWritesInFlightMax,
    bytesMax: number = apiLimits.sessionBytesQueuedMax,
  ) {
    this.#inFlightMax = inFlightMax;
    this.#bytesMax = bytesMax;
  }

  /** Whether the queued bytes have reached the limit. */
  get full(): boolean {
    return this.#bytes >= this.#bytesMax;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  addBytes(bytes: number): void {
    this.#bytes += bytes;
    assert(this.#bytes >= 0, 'more bytes taken away than queued');
  }

  /** The length of the queue. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /**
   * Resolves with true once the caller has a slot; call `leave` afterwards. Resolves with false after `forget` for the
   * same owner, and rejects after `rejectWaiting`. An owner may wait for only one slot at a time.
   */
  async enter(owner: object = {}): Promise<boolean> {
    if (this.#inFlight < this.#inFlightMax) {
      this.#inFlight++;
      return true;
    }
    // `leave` passes the slot on, so the count stays the same.
    assert(!this.#waiting.has(owner), 'owner queued twice');
    return new Promise<boolean>((settle, reject) => this.#waiting.set(owner, { settle, reject }));
  }

  /** The owner has left: removes it from the queue, if it is there. */
  forget(owner: object): void {
    const waiter = this.#waiting.get(owner);
    this.#waiting.delete(owner);
    waiter?.settle(false);
  }

  /** Rejects all waiters after a write timed out without a leader; otherwise each would time out in turn. */
  rejectWaiting(): void {
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    const message = 'no leader accepts writes from this member; nothing was changed';
    for (const { reject } of waiting) {
      reject(new RollcallError('NO_LEADER', message, { retryAfterMs: noLeaderRetryAfterMs }));
    }
  }

  leave(): void {
    assert(this.#inFlight > 0, 'leave without a matching enter');
    for (const [owner, next] of this.#waiting) {
      this.#waiting.delete(owner);
      next.settle(true);
      return;
    }
    this.#inFlight--;
  }
}

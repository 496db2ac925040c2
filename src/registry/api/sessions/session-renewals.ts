import { assert } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import type { RenewResult, Replica } from '../../../core/replica/types.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';

export type RenewalStatus = RenewResult['status'];

/**
 * Collects the pings of all sessions of a member in one turn of the event loop, and renews their leases in batches: one
 * quorum round and one message to the leader for up to `sessionRenewalsMax` sessions.
 */
export class SessionRenewals {
  readonly #replica: Replica;
  readonly #clock: Clock;
  /** Waiting callbacks by session: several if a stream replaced another in the same turn. */
  #requested = new Map<number, ((status: RenewalStatus) => void)[]>();
  #scheduled = false;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** `onResponse` is called once, in a later turn. The renewal counts from the turn of this call. */
  renew(sessionId: number, onResponse: (status: RenewalStatus) => void): void {
    const waiting = this.#requested.get(sessionId);
    if (waiting === undefined) this.#requested.set(sessionId, [onResponse]);
    else waiting.push(onResponse);
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#clock.nextTurn(() => this.#request());
  }

  #request(): void {
    this.#scheduled = false;
    const requested = [...this.#requested];
    this.#requested = new Map();
    for (let at = 0; at < requested.length; at += apiLimits.sessionRenewalsMax) {
      // Only rejects for a broken invariant, which ends the process.
      void this.#renew(requested.slice(at, at + apiLimits.sessionRenewalsMax));
    }
  }

  async #renew(batch: readonly (readonly [number, ((status: RenewalStatus) => void)[]])[]): Promise<void> {
    const results = await this.#results(batch.map(([sessionId]) => sessionId));
    assert(results === undefined || results.length === batch.length, 'a renewal without a result');
    batch.forEach(([sessionId, waiting], i) => {
      const result = results?.[i];
      assert(result === undefined || result.leaseId === sessionId, 'results of renewals out of order');
      for (const onResponse of waiting) onResponse(result?.status ?? 'unavailable');
    });
  }

  /** Undefined if no member could be reached. */
  async #results(sessionIds: readonly number[]): Promise<readonly RenewResult[] | undefined> {
    try {
      return await this.#replica.renew(sessionIds);
    } catch (error) {
      if (error instanceof RollcallError) return undefined;
      throw error;
    }
  }
}

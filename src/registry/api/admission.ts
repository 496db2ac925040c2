import { assert } from '../../base/assert.ts';
import { RollcallError } from '../../domain/errors.ts';
import { anonymous, type Identity } from '../auth/identity.ts';
import { quotaKeyOf, type QuotaUsage } from '../../domain/limits/shared-quota.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';

/**
 * Multiplier of the limit for each kind of call. Reads are shed first and renewals last, because without renewals
 * healthy instances would expire.
 */
const reserves = { read: 1, write: 1.1, renewal: 1.25 } as const;

export type CallKind = keyof typeof reserves;

export interface AdmissionOptions {
  /** Reads in flight. Default `apiLimits.callsInFlightMax`. */
  readonly callsMax?: number | undefined;
  /** Calls of one identity; an address without a credential may borrow more. Default: half of `callsMax`. */
  readonly callsPerIdentityMax?: number | undefined;
}

/** Limits the calls that a member handles at once: further calls are rejected before they cost anything. */
export class Admission implements QuotaUsage {
  readonly #callsMax: number;
  readonly #perIdentityMax: number;
  /** No entry is zero. */
  readonly #byCaller = new Map<string, number>();
  #calls = 0;
  /** Calls of addresses beyond their share. A call cannot be evicted, so these do not count against other callers. */
  #borrowed = 0;
  #rejections = 0;

  constructor({ callsMax = apiLimits.callsInFlightMax, callsPerIdentityMax }: AdmissionOptions = {}) {
    this.#callsMax = callsMax;
    this.#perIdentityMax = callsPerIdentityMax ?? Math.ceil(callsMax / 2);
  }

  get callsInFlight(): number {
    return this.#calls;
  }

  get used(): number {
    return this.#calls;
  }

  get limit(): number {
    return this.#callsMax;
  }

  get rejections(): number {
    return this.#rejections;
  }

  /** Runs `call`, which counts until its promise is settled. Rejects with OVERLOADED if there are too many. */
  async run<T>(kind: CallKind, caller: Identity, call: () => Promise<T>): Promise<T> {
    const key = quotaKeyOf(caller);
    const own = this.#byCaller.get(key) ?? 0;
    const borrows = own >= this.#perIdentityMax;
    if (this.#calls - (borrows ? 0 : this.#borrowed) >= Math.ceil(reserves[kind] * this.#callsMax)) {
      throw this.#rejected(`this member already handles ${this.#calls} calls; try again, or another member`);
    }
    if (borrows && caller.actor !== anonymous) {
      throw this.#rejected(`this member already handles ${own} calls of ${key}, the maximum; wait for some`);
    }
    this.#calls++;
    if (borrows) this.#borrowed++;
    this.#byCaller.set(key, own + 1);
    try {
      return await call();
    } finally {
      this.#ended(key);
    }
  }

  #ended(key: string): void {
    const left = (this.#byCaller.get(key) ?? 0) - 1;
    assert(left >= 0, 'more calls ended than begun');
    this.#calls--;
    if (left >= this.#perIdentityMax) this.#borrowed--;
    if (left === 0) this.#byCaller.delete(key);
    else this.#byCaller.set(key, left);
  }

  #rejected(message: string): RollcallError {
    this.#rejections++;
    return new RollcallError('OVERLOADED', message, { retryAfterMs: apiLimits.overloadedRetryAfterMs });
  }
}

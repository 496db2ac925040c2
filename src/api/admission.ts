import { assert } from '../base/assert.ts';
import { RollcallError } from '../base/errors.ts';
import { anonymous } from '../auth/identity.ts';
import { apiBounds } from './bounds.ts';

/**
 * How far beyond the limit a member still takes calls of a kind. Reads are refused first. Renewals are refused last:
 * without them, healthy instances would vanish.
 */
const reserves = { read: 1, write: 1.1, renewal: 1.25 } as const;

export type CallKind = keyof typeof reserves;

export interface AdmissionOptions {
  /** Reads in flight. Default `apiBounds.callsInFlightMax`. */
  readonly callsMax?: number | undefined;
  /** Calls of one identity; those without a credential count as different callers. Default: half of `callsMax`. */
  readonly callsPerIdentityMax?: number | undefined;
}

/** Limits the calls that a member handles at once: further calls are refused before they cost anything. */
export class Admission {
  readonly #callsMax: number;
  readonly #perIdentityMax: number;
  /** No entry is zero. */
  readonly #byActor = new Map<string, number>();
  #calls = 0;

  constructor({ callsMax = apiBounds.callsInFlightMax, callsPerIdentityMax }: AdmissionOptions = {}) {
    this.#callsMax = callsMax;
    this.#perIdentityMax = callsPerIdentityMax ?? Math.ceil(callsMax / 2);
  }

  get callsInFlight(): number {
    return this.#calls;
  }

  /** Runs `call`, which counts until its promise is settled. Rejects with OVERLOADED if there are too many. */
  async run<T>(kind: CallKind, { actor }: { readonly actor: string }, call: () => Promise<T>): Promise<T> {
    if (this.#calls >= Math.ceil(reserves[kind] * this.#callsMax)) {
      throw overloaded(`this member already handles ${this.#calls} calls; try again, or another member`);
    }
    const isKnown = actor !== anonymous;
    const own = isKnown ? (this.#byActor.get(actor) ?? 0) : 0;
    if (isKnown && own >= this.#perIdentityMax) {
      throw overloaded(`this member already handles ${own} calls of ${actor}, the maximum; wait for some`);
    }
    this.#calls++;
    if (isKnown) this.#byActor.set(actor, own + 1);
    try {
      return await call();
    } finally {
      this.#calls--;
      if (isKnown) this.#ended(actor);
    }
  }

  #ended(actor: string): void {
    const left = (this.#byActor.get(actor) ?? 0) - 1;
    assert(left >= 0, 'more calls ended than begun');
    if (left === 0) this.#byActor.delete(actor);
    else this.#byActor.set(actor, left);
  }
}

function overloaded(message: string): RollcallError {
  return new RollcallError('OVERLOADED', message, { retryAfterMs: apiBounds.overloadedRetryAfterMs });
}

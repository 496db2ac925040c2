import { hash } from 'node:crypto';
import type { Clock } from '../../base/clock.ts';
import type { RollcallError } from '../../domain/errors.ts';
import type { IsNamed, Renewed } from '../../registry/auth/company-login.ts';

const renewalLimits = {
  /** Callers get an error after this time, which is less than their default timeout. The renewal goes on. */
  waitMs: 8_000,
  /** For this long, a repeated renewal gets the same result. */
  repeatMs: 30_000,
  rememberedMax: 1_000,
} as const;

export interface RenewalsOptions {
  readonly clock: Clock;
  /** The longest life of a login. */
  readonly loginMs: number;
  readonly renew: (renewal: string, isNamed: IsNamed) => Promise<Renewed>;
  readonly lateError: () => RollcallError;
}

interface Attempt {
  readonly result: Promise<Renewed>;
  waiting: number;
}

/** Uses each refresh token once: providers end a login whose token is used twice. */
export class Renewals {
  readonly #options: RenewalsOptions;
  /** By the hash of the renewal. */
  readonly #attempts = new Map<string, Attempt>();
  /** By the same hash: the next renewal, if it arrived when nobody waited for it. */
  readonly #successors = new Map<string, string>();

  constructor(options: RenewalsOptions) {
    this.#options = options;
  }

  async renew(renewal: string, isNamed: IsNamed): Promise<Renewed> {
    const { clock, lateError } = this.#options;
    const key = hash('sha256', renewal, 'base64');
    const successor = this.#successors.get(key);
    if (successor !== undefined) return this.renew(successor, isNamed);
    const attempt = this.#attempts.get(key) ?? this.#begin(key, this.#options.renew(renewal, isNamed));
    let giveUp = (): void => undefined;
    const late = new Promise<never>((_, reject) => (giveUp = () => reject(lateError())));
    const timer = clock.setTimer(renewalLimits.waitMs, giveUp);
    attempt.waiting += 1;
    try {
      return await Promise.race([attempt.result, late]);
    } finally {
      attempt.waiting -= 1;
      timer.cancel();
    }
  }

  #begin(key: string, result: Promise<Renewed>): Attempt {
    const { clock, loginMs } = this.#options;
    const attempt = { result, waiting: 0 };
    if (this.#attempts.size >= renewalLimits.rememberedMax) return attempt;
    this.#attempts.set(key, attempt);
    const forget = (): void => void this.#attempts.delete(key);
    result.then(({ login: { renewal, validMs }, problem }) => {
      if (attempt.waiting === 0 && this.#successors.size < renewalLimits.rememberedMax) {
        this.#successors.set(key, renewal);
        clock.setTimer(loginMs, () => void this.#successors.delete(key), { unref: true });
      }
      const keptMs = problem === '' ? Math.min(renewalLimits.repeatMs, validMs / 2) : renewalLimits.repeatMs;
      clock.setTimer(keptMs, forget, { unref: true });
    }, forget);
    return attempt;
  }
}

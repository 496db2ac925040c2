import { createHash } from 'node:crypto';
import type { Clock } from '../base/clock.ts';
import { TokenBucket } from '../base/token-bucket.ts';
import { Problem, retrySoonHeaders } from './problem.ts';

/** A caller and its rate limit. */
export interface Caller {
  /** For the log and the metrics; `anonymous` without a token. */
  readonly name: string;
  readonly hasToken: boolean;
  readonly gate: RateLimit;
}

/** Limits calls per second, with a burst of the same size. */
export class RateLimit {
  readonly #perSecond: number;
  readonly #bucket: TokenBucket;

  /** @param perSecond Infinity: no limit. */
  constructor(perSecond: number, clock: Clock) {
    this.#perSecond = perSecond;
    this.#bucket = new TokenBucket(perSecond, clock);
  }

  /** @throws Problem 429 */
  pass(what: string): void {
    if (this.#perSecond === Infinity || this.#bucket.take()) return;
    throw new Problem(429, `${what}: more than ${this.#perSecond} calls a second`, retrySoonHeaders);
  }
}

/** Looks up callers by token. Stores only hashes, so that comparisons leak nothing about a token. */
export class KnownCallers {
  #byHash: ReadonlyMap<string, Caller> = new Map();
  readonly #anonymous: Caller | undefined;

  /** @param anonymous Undefined: every caller needs a token. */
  constructor(byToken: ReadonlyMap<string, Caller>, anonymous: Caller | undefined) {
    this.replace(byToken);
    this.#anonymous = anonymous;
  }

  /** Replaces all valid tokens. */
  replace(byToken: ReadonlyMap<string, Caller>): void {
    this.#byHash = new Map([...byToken].map(([token, caller]) => [hashOf(token), caller]));
  }

  /** @throws Problem 401 */
  callerWith(token: string | undefined): Caller {
    const caller = token === undefined ? this.#anonymous : this.#byHash.get(hashOf(token));
    if (caller !== undefined) return caller;
    const problem = token === undefined ? 'this gateway needs a token' : 'this gateway does not know the token';
    // Java's standard client treats a 401 without an authentication scheme as malformed.
    const headers = { 'www-authenticate': 'Rollcall-Token' };
    throw new Problem(401, `${problem}; send yours in the header or metadata rollcall-token`, headers);
  }
}

function hashOf(token: string): string {
  return createHash('sha256').update(token).digest('base64');
}

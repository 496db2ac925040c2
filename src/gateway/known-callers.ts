import { createHash } from 'node:crypto';
import type { Clock } from '../base/clock.ts';
import { TokenBucket } from '../base/limits/token-bucket.ts';
import { Problem, soon } from './problem.ts';

/** Who may call, and how often. */
export interface Caller {
  /** For the log and the metrics; `anonymous` without a token. */
  readonly name: string;
  readonly hasToken: boolean;
  readonly gate: RateLimit;
}

/** Lets so many calls through each second, and as many at once. */
export class RateLimit {
  readonly #perSecond: number;
  readonly #bucket: TokenBucket;

  /** @param perSecond Infinity: all. */
  constructor(perSecond: number, clock: Clock) {
    this.#perSecond = perSecond;
    this.#bucket = new TokenBucket(perSecond, clock);
  }

  /** @throws Problem 429 */
  pass(what: string): void {
    if (this.#perSecond === Infinity || this.#bucket.take()) return;
    throw new Problem(429, `${what}: more than ${this.#perSecond} calls a second`, soon);
  }
}

/** Knows callers by their tokens. It keeps only hashes: comparing them tells nothing about a token. */
export class KnownCallers {
  #byHash: ReadonlyMap<string, Caller> = new Map();
  readonly #anonymous: Caller | undefined;

  /** @param anonymous Undefined: every caller needs a token. */
  constructor(byToken: ReadonlyMap<string, Caller>, anonymous: Caller | undefined) {
    this.replace(byToken);
    this.#anonymous = anonymous;
  }

  /** From now on, these tokens count and no others. */
  replace(byToken: ReadonlyMap<string, Caller>): void {
    this.#byHash = new Map([...byToken].map(([token, caller]) => [hashOf(token), caller]));
  }

  /** @throws Problem 401 */
  callerWith(token: string | undefined): Caller {
    const caller = token === undefined ? this.#anonymous : this.#byHash.get(hashOf(token));
    if (caller !== undefined) return caller;
    const problem = token === undefined ? 'this gateway needs a token' : 'this gateway does not know the token';
    // Java's standard client takes a 401 without a scheme for a broken answer.
    const headers = { 'www-authenticate': 'Rollcall-Token' };
    throw new Problem(401, `${problem}; send yours in the header or metadata rollcall-token`, headers);
  }
}

function hashOf(token: string): string {
  return createHash('sha256').update(token).digest('base64');
}

import { must } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { agentLimits } from '../limits.ts';
import { Unavailable } from './member-pool.ts';
import type { MemberResponse } from './transport.ts';

export interface CachedResponse extends MemberResponse {
  readonly storedMs: number;
}

interface User {
  readonly name: string;
  bytes: number;
  /** Oldest first. */
  readonly keys: Set<string>;
}

type UserOf = (key: string, response: MemberResponse) => string;

/** An estimate for the headers and objects of an entry. */
const entryBytes = 1_024;

/**
 * The last response to each query, for use while no member responds. When full, it evicts the oldest entry of the user
 * with the most bytes.
 */
export class ResponseCache {
  readonly #clock: Clock;
  readonly #userOf: UserOf;
  readonly #entries = new Map<string, { readonly response: CachedResponse; readonly user: User }>();
  readonly #users = new Map<string, User>();
  #bytes = 0;

  constructor(clock: Clock, userOf: UserOf = () => '') {
    this.#userOf = userOf;
    this.#clock = clock;
  }

  get(key: string): CachedResponse | undefined {
    return this.#entries.get(key)?.response;
  }

  /** Any response replaces the former one, so that a token that was rejected gets nothing from the cache. */
  put(key: string, response: MemberResponse): void {
    if (response.status >= 429) return;
    this.#delete(key);
    if (response.status !== 200 || response.rest !== undefined) return;
    // A small buffer would keep its whole pool in memory.
    const body = Buffer.from(new Uint8Array(response.body).buffer);
    const name = this.#userOf(key, response);
    const user = this.#users.get(name) ?? { name, bytes: 0, keys: new Set() };
    this.#users.set(name, user);
    this.#entries.set(key, { user, response: { storedMs: this.#clock.monotonicMs(), ...response, body } });
    user.keys.add(key);
    user.bytes += sizeOf(key, response);
    this.#bytes += sizeOf(key, response);
    while (this.#bytes > agentLimits.cacheBytesMax) {
      let largest = user;
      for (const other of this.#users.values()) if (other.bytes > largest.bytes) largest = other;
      const [oldest] = largest.keys;
      this.#delete(must(oldest, 'a response of the largest user'));
    }
  }

  deletePrefix(prefix: string): void {
    for (const key of this.#entries.keys()) if (key.startsWith(prefix)) this.#delete(key);
  }

  /** Resolves with `fresh`, or with undefined if no member is available or `withinMs` have passed. */
  refresh(key: string, fresh: Promise<MemberResponse>, withinMs: number): Promise<MemberResponse | undefined> {
    return new Promise((resolve, reject) => {
      let isLate = false;
      const timer = this.#clock.setTimer(withinMs, () => {
        isLate = true;
        resolve(undefined);
      });
      const received = (response: MemberResponse): void => {
        this.put(key, response);
        if (isLate) response.rest?.destroy();
        resolve(response);
      };
      const failed = (error: Error): void => (error instanceof Unavailable ? resolve(undefined) : reject(error));
      void fresh.then(received, failed).finally(() => timer.cancel());
    });
  }

  #delete(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    const { response, user } = entry;
    this.#bytes -= sizeOf(key, response);
    user.bytes -= sizeOf(key, response);
    user.keys.delete(key);
    if (user.keys.size === 0) this.#users.delete(user.name);
    this.#entries.delete(key);
  }
}

function sizeOf(key: string, { body }: MemberResponse): number {
  return key.length + body.length + entryBytes;
}

import type { Clock } from '../../base/clock.ts';
import { agentLimits } from '../limits.ts';
import { Unavailable } from './member-pool.ts';
import type { MemberResponse } from './transport.ts';

export interface CachedResponse extends MemberResponse {
  readonly storedMs: number;
}

/** An estimate for the headers and objects of an entry. */
const entryBytes = 1_024;

/** The last response to each query, for use while no member responds. The least recently used is dropped first. */
export class ResponseCache {
  readonly #clock: Clock;
  readonly #entries = new Map<string, CachedResponse>();
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get(key: string): CachedResponse | undefined {
    return this.#entries.get(key);
  }

  /** Any response replaces the former one, so that a token that was rejected gets nothing from the cache. */
  put(key: string, response: MemberResponse): void {
    if (response.status >= 429) return;
    this.#delete(key);
    if (response.status !== 200 || response.rest !== undefined) return;
    // A small buffer would keep its whole pool in memory.
    const body = Buffer.from(new Uint8Array(response.body).buffer);
    this.#entries.set(key, { storedMs: this.#clock.monotonicMs(), ...response, body });
    this.#bytes += sizeOf(key, response);
    for (const oldest of this.#entries.keys()) {
      if (this.#bytes <= agentLimits.cacheBytesMax) break;
      this.#delete(oldest);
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
    if (entry !== undefined) this.#bytes -= sizeOf(key, entry);
    this.#entries.delete(key);
  }
}

function sizeOf(key: string, { body }: MemberResponse): number {
  return key.length + body.length + entryBytes;
}

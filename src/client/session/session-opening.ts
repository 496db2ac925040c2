import { must } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import type { rollcall } from '../../gen/rollcall.js';
import { clientLimits } from '../limits.ts';

const requestIdBytes = 12;

/** Builds each stream's first message, which resumes the session or requests a new one. */
export class SessionOpening {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #ttlMs: number;
  #sessionId = 0;
  /** The cluster of the session; '' if members do not report it. */
  #clusterId = '';
  #attachment = 1;
  /** The request for a new session, kept for retries as long as members remember it. */
  #request: { readonly id: string; readonly firstSentMs: number } | undefined;

  constructor(clock: Clock, random: Random, ttlMs: number) {
    this.#clock = clock;
    this.#random = random;
    this.#ttlMs = ttlMs;
  }

  /** 0: none is open. */
  get sessionId(): number {
    return this.#sessionId;
  }

  /** Counts the streams of the session, including failed ones, so that members know which is the latest. */
  get attachment(): number {
    return this.#attachment;
  }

  /** The message for the next stream. */
  next(): rollcall.v1.SessionOpen.$Properties {
    if (this.#sessionId !== 0) {
      this.#attachment += 1;
      return { sessionId: this.#sessionId, attachment: this.#attachment, clusterId: this.#clusterId };
    }
    const nowMs = this.#clock.monotonicMs();
    if (this.#request === undefined || nowMs - this.#request.firstSentMs > clientLimits.repeatWriteMsMax) {
      const id = Buffer.from(this.#random.bytes('request-id', requestIdBytes)).toString('hex');
      this.#request = { id, firstSentMs: nowMs };
    }
    return { ttlMs: this.#ttlMs, requestId: this.#request.id };
  }

  /**
   * Records a newly opened session. Returns the time of the first request, from which the TTL counts, since an earlier
   * attempt may have opened the session.
   */
  begun({ header, sessionId }: rollcall.v1.SessionOpened.$Properties): number {
    const { firstSentMs } = must(this.#request, 'request of a new session');
    this.#sessionId = sessionId ?? 0;
    this.#clusterId = header?.clusterId ?? '';
    this.#attachment = 1;
    this.#request = undefined;
    return firstSentMs;
  }

  /** Forgets the session and the pending request, whose session may have ended too. */
  ended(): void {
    this.#sessionId = 0;
    this.#request = undefined;
  }
}

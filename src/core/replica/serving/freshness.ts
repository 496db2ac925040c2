export interface FreshnessOptions {
  /** Monotonic. */
  readonly nowMs: () => number;
  /** A linearizable read barrier. It must call `confirmed`. */
  readonly barrier: () => Promise<void>;
}

/** For this long after a call of `ageMs`, each call of `request` starts a barrier, ms. */
const wantedMs = 10_000;
/**
 * Later, only one of this many calls does, since each barrier wakes a majority of the members. The first age after a
 * pause is therefore greater.
 */
const requestsPerBarrier = 2;

/**
 * The age of the state while it is unknown: before this member has heard a leader, it may have been down for any time.
 * This is the greatest number that the interface supports.
 */
export const unknownAgeMs: number = Number.MAX_SAFE_INTEGER;

/**
 * Measures how old a stale response of this member may be: the time since it started its last confirmed read barrier.
 * Everything acknowledged before that is applied here. The start is measured on this member's own clock, so neither
 * slow messages nor a pause of this process make the age too low.
 */
export class Freshness {
  readonly #options: FreshnessOptions;
  /** Undefined: no barrier was confirmed since the start. */
  #freshAtMs: number | undefined;
  #isRequesting = false;
  #wantedAtMs = Number.NEGATIVE_INFINITY;
  #requests = 0;

  constructor(options: FreshnessOptions) {
    this.#options = options;
  }

  ageMs(): number {
    const nowMs = this.#options.nowMs();
    this.#wantedAtMs = nowMs;
    if (this.#freshAtMs === undefined) return unknownAgeMs;
    return Math.max(0, Math.ceil(nowMs - this.#freshAtMs));
  }

  /** A barrier that was requested at this time is confirmed. */
  confirmed(requestedMs: number): void {
    this.#freshAtMs = Math.max(this.#freshAtMs ?? 0, requestedMs);
  }

  /** Starts a barrier unless one is open. Called regularly, such as at each heartbeat. */
  request(): void {
    const requestedMs = this.#options.nowMs();
    const isWanted = requestedMs - this.#wantedAtMs <= wantedMs;
    if (this.#isRequesting || (this.#requests++ % requestsPerBarrier !== 0 && !isWanted)) return;
    this.#isRequesting = true;
    const onEnd = (): void => void (this.#isRequesting = false);
    this.#options.barrier().then(onEnd, onEnd);
  }
}

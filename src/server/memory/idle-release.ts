import type { Clock } from '../../base/clock.ts';
import type { Allocator } from './allocator.ts';
import type { Heap } from './heap-limiter.ts';

const mib = 1024 * 1024;

const releaseLimits = {
  /** A smaller growth is not worth a pause. */
  grownBytesMin: 32 * mib,
  /** The thread is idle while it works for less than this share of the time. */
  busyShareMax: 0.1,
  checkMsMin: 900,
  /** After a longer gap, the member may have been busy just now. */
  checkMsMax: 3_000,
  idleChecksMin: 3,
  everyMs: 60_000,
  /** Collecting a larger heap would delay calls for too long. */
  objectBytesMax: 96 * mib,
  /** A release takes about three times as long as a collection, and a pause of 250 ms counts as a stall. */
  collectionMsMax: 80,
} as const;

export interface IdleSources {
  readonly heap: Heap;
  readonly allocator: Allocator | undefined;
  /** How long the calling thread has worked so far. */
  readonly busyMs: () => number;
}

/** Returns the garbage of a burst to the system once the member is idle. V8 and glibc would keep much of it. */
export class IdleRelease {
  readonly #clock: Clock;
  readonly #sources: IdleSources;
  /** The least memory since the last release. */
  #leastBytes = Infinity;
  #checked = { ms: -Infinity, busyMs: 0 };
  #idleChecks = 0;
  #releasedMs = -Infinity;
  #collectionMs = 0;

  constructor(clock: Clock, sources: IdleSources) {
    this.#clock = clock;
    this.#sources = sources;
  }

  check(residentBytes: number): void {
    const { checkMsMax, checkMsMin, everyMs, grownBytesMin, idleChecksMin } = releaseLimits;
    const nowMs = this.#clock.monotonicMs();
    const passedMs = nowMs - this.#checked.ms;
    if (passedMs < checkMsMin) return;
    const isIdle = this.#sources.busyMs() - this.#checked.busyMs < releaseLimits.busyShareMax * passedMs;
    this.#leastBytes = Math.min(this.#leastBytes, residentBytes);
    const isReleasing = this.#idleChecks >= idleChecksMin;
    const isDue = residentBytes - this.#leastBytes >= grownBytesMin && nowMs - this.#releasedMs >= everyMs;
    this.#idleChecks = isIdle && passedMs <= checkMsMax && (isDue || isReleasing) ? this.#idleChecks + 1 : 0;
    if (this.#idleChecks >= idleChecksMin) this.#takeStep(this.#idleChecks - idleChecksMin, nowMs);
    // The work of a step must not count as a burst.
    this.#checked = { ms: nowMs, busyMs: this.#sources.busyMs() };
  }

  /** One step for each check, since V8 frees memory in the background. */
  #takeStep(step: number, nowMs: number): void {
    const { allocator, heap } = this.#sources;
    this.#releasedMs = nowMs;
    if (step === 0 && heap.objectBytes() <= releaseLimits.objectBytesMax) {
      heap.collect('all');
      this.#collectionMs = this.#clock.monotonicMs() - nowMs;
      return;
    }
    if (step === 1 && this.#collectionMs <= releaseLimits.collectionMsMax) return heap.collect('release');
    allocator?.trim();
    [this.#leastBytes, this.#idleChecks] = [Infinity, 0];
  }
}

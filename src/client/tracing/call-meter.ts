import { type CallReason, type CallReasons, addReasons, noReasons } from '../../domain/call-reasons.ts';
import { bucketOf, type Latency, latencyOf, pauseUsMin } from '../../domain/latency.ts';
import { OpenBodies } from './open-bodies.ts';

/** Versions of one service in a report. Calls to further ones count without a version. */
const versionsMax = 16;

/** @internal */
export class CallCounter {
  calls = 0;
  errors = 0;
  clientErrors = 0;
  totalUs = 0;
  slowestUs = 0;
  reasons: Record<keyof CallReasons, number> | undefined;
  readonly #buckets = new Map<number, number>();
  #pauses: Map<number, number> | undefined;
  #openBodies: Map<number, number> | undefined;

  get latency(): Latency {
    return latencyOf((bucket) => this.#buckets.get(bucket) ?? 0);
  }

  get pauses(): Latency {
    return latencyOf((bucket) => this.#pauses?.get(bucket) ?? 0);
  }

  get openBodies(): Latency {
    return latencyOf((bucket) => this.#openBodies?.get(bucket) ?? 0);
  }

  get meanUs(): number {
    return this.totalUs / this.calls;
  }

  count(durationUs: number, isError: boolean, latencyUs: number = durationUs): void {
    this.calls += 1;
    this.totalUs += durationUs;
    if (durationUs > this.slowestUs) this.slowestUs = durationUs;
    if (isError) this.errors += 1;
    else this.#addTo(bucketOf(latencyUs), 1);
  }

  /**
   * Turns a success into an error. Members reject more errors than calls, so if the call was in an earlier report, the
   * most similar success stands in for it. Without one, the call counts again.
   */
  revoke(durationUs: number): void {
    const own = bucketOf(durationUs);
    const [nearest] = [...this.#buckets]
      .flatMap(([bucket, count]) => (count > 0 ? bucket : []))
      .toSorted((a, b) => Math.abs(a - own) - Math.abs(b - own));
    if (nearest === undefined || this.#unspoiled <= 0) return this.count(durationUs, true);
    this.#addTo(nearest, -1);
    this.errors += 1;
    this.clientErrors = Math.min(this.clientErrors, this.calls - this.errors);
  }

  /** Turns a success into an abandoned call. As in `revoke`, another success stands in, or the call counts again. */
  abandon(durationUs: number): void {
    if (this.#unspoiled <= this.clientErrors) this.count(durationUs, false);
    this.note('abandoned');
  }

  addPauses(bucket: number, count: number): void {
    (this.#pauses ??= new Map()).set(bucket, (this.#pauses.get(bucket) ?? 0) + count);
  }

  addOpenBodies(bucket: number, count: number): void {
    (this.#openBodies ??= new Map()).set(bucket, (this.#openBodies.get(bucket) ?? 0) + count);
  }

  /** The successes and client errors. */
  get #unspoiled(): number {
    return this.calls - this.errors - (this.reasons?.abandoned ?? 0);
  }

  note(name: keyof CallReasons): void {
    (this.reasons ??= { ...noReasons })[name] += 1;
  }

  add(other: CallCounter): void {
    this.reasons = addReasons(this.reasons, other.reasons);
    this.calls += other.calls;
    this.errors += other.errors;
    this.clientErrors += other.clientErrors;
    this.totalUs += other.totalUs;
    this.slowestUs = Math.max(this.slowestUs, other.slowestUs);
    for (const [bucket, count] of other.#buckets) this.#addTo(bucket, count);
    for (const [bucket, count] of other.#pauses ?? []) this.addPauses(bucket, count);
    for (const [bucket, count] of other.#openBodies ?? []) this.addOpenBodies(bucket, count);
  }

  #addTo(bucket: number, count: number): void {
    this.#buckets.set(bucket, (this.#buckets.get(bucket) ?? 0) + count);
  }
}

/**
 * Counters by version, and then by instance id. Both are '' for calls that found no instance.
 * @internal
 */
export type MeteredCalls = ReadonlyMap<string, ReadonlyMap<string, CallCounter>>;

/**
 * Counts the calls to one service since the last report.
 * @internal
 */
export class CallMeter {
  /** A call has had a key. */
  byKey = false;
  /** Open resolvers. */
  users = 0;
  /** Only those of successes in this cluster. */
  readonly openBodies: OpenBodies = new OpenBodies();
  #versions = new Map<string, Map<string, CallCounter>>();

  get hasCalls(): boolean {
    return this.#versions.size > 0;
  }

  /** `version` and `id` are those of the instance. */
  add(
    durationMs: number,
    isError: boolean,
    version: string = '',
    id: string = '',
    latencyMs: number = durationMs,
  ): void {
    this.#counterOf(version, id).count(Math.round(durationMs * 1_000), isError, Math.round(latencyMs * 1_000));
  }

  /** The call that was just added as a success is a client error. */
  rejected(version: string = '', id: string = ''): void {
    this.#counterOf(version, id).clientErrors += 1;
  }

  /** Says why the call that was just added has not succeeded, or that it was retried. */
  note(name: CallReason | 'retried', version: string = '', id: string = ''): void {
    this.#counterOf(version, id).note(name);
  }

  /** A call that was added as an error is tried again. Has no effect if a report has taken that error. */
  retried(version: string = '', id: string = ''): void {
    const counter = (this.#versions.get(version) ?? this.#versions.get(''))?.get(id);
    if (counter !== undefined && counter.errors > (counter.reasons?.retried ?? 0)) counter.note('retried');
  }

  /** A call that was added as a success has failed after all. */
  revoke(durationMs: number, version: string, id: string): void {
    this.#counterOf(version, id).revoke(Math.round(durationMs * 1_000));
  }

  /** The caller has given up on the body of a call that was added as a success. */
  abandon(durationMs: number, version: string, id: string): void {
    this.#counterOf(version, id).abandon(Math.round(durationMs * 1_000));
  }

  /** The longest pause in the body of a success. It counts only for the version, and not in another cluster. */
  paused(durationMs: number, version: string, id: string): void {
    const us = durationMs * 1_000;
    if (us >= pauseUsMin && !id.includes('/')) this.#counterOf(version, '').addPauses(bucketOf(us), 1);
  }

  /** Call it before `take`. */
  countOpenBodies(nowMs: number): void {
    for (const { bucket, version } of this.openBodies.due(nowMs)) this.#counterOf(version, '').addOpenBodies(bucket, 1);
  }

  #counterOf(version: string, id: string): CallCounter {
    const versions = this.#versions;
    const key = versions.size < versionsMax || versions.has(version) ? version : '';
    let instances = versions.get(key);
    if (instances === undefined) versions.set(key, (instances = new Map()));
    let counter = instances.get(id);
    if (counter === undefined) instances.set(id, (counter = new CallCounter()));
    return counter;
  }

  /** Resets the counts. */
  take(): MeteredCalls {
    const taken = this.#versions;
    this.#versions = new Map();
    return taken;
  }
}

/**
 * Of one response body.
 * @internal
 */
export class LongestPause {
  #lastMs = Number.POSITIVE_INFINITY;
  #longestMs = 0;

  /** Notes the headers, a part or the end, and returns the longest pause so far. */
  after(nowMs: number): number {
    this.#longestMs = Math.max(this.#longestMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    return this.#longestMs;
  }
}

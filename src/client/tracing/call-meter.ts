import { bucketOf, type Latency, latencyOf } from '../../domain/latency.ts';

/** Versions of one service in a report. Calls to further ones count without a version. */
const versionsMax = 16;

/** @internal */
export class CallCounter {
  calls = 0;
  errors = 0;
  totalUs = 0;
  slowestUs = 0;
  readonly #buckets = new Map<number, number>();

  get latency(): Latency {
    return latencyOf((bucket) => this.#buckets.get(bucket) ?? 0);
  }

  get meanUs(): number {
    return this.totalUs / this.calls;
  }

  count(durationUs: number, isError: boolean): void {
    this.calls += 1;
    this.totalUs += durationUs;
    if (durationUs > this.slowestUs) this.slowestUs = durationUs;
    if (isError) this.errors += 1;
    else this.#addTo(bucketOf(durationUs), 1);
  }

  add(other: CallCounter): void {
    this.calls += other.calls;
    this.errors += other.errors;
    this.totalUs += other.totalUs;
    this.slowestUs = Math.max(this.slowestUs, other.slowestUs);
    for (const [bucket, count] of other.#buckets) this.#addTo(bucket, count);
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
  /** Open resolvers. */
  users = 0;
  #versions = new Map<string, Map<string, CallCounter>>();

  /** `version` and `id` are those of the instance. */
  add(durationMs: number, isError: boolean, version: string = '', id: string = ''): void {
    const versions = this.#versions;
    const key = versions.size < versionsMax || versions.has(version) ? version : '';
    let instances = versions.get(key);
    if (instances === undefined) versions.set(key, (instances = new Map()));
    let counter = instances.get(id);
    if (counter === undefined) instances.set(id, (counter = new CallCounter()));
    counter.count(Math.round(durationMs * 1_000), isError);
  }

  /** Resets the counts. */
  take(): MeteredCalls {
    const taken = this.#versions;
    this.#versions = new Map();
    return taken;
  }
}

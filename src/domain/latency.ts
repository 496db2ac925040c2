/**
 * A histogram of call durations, as `LatencyBuckets` in traffic.proto defines it. Bucket `n` begins at
 * 100 µs × 2^(n/4). The first and the last bucket also count all shorter and longer calls.
 */
export interface Latency {
  /** The bucket of `counts[0]`. */
  readonly first: number;
  readonly counts: readonly number[];
}

/** Calls to a service, a version or an instance. */
export interface CallTally {
  readonly calls: number;
  readonly errors: number;
  /** Only successful calls, so that fast errors do not make an instance look good. Older libraries report none. */
  readonly latency: Latency;
}

export const latencyBuckets = 80;
export const noLatency: Latency = { first: 0, counts: [] };
export const noTally: CallTally = { calls: 0, errors: 0, latency: noLatency };

/** Callers report only pauses in a response body from this length on. */
export const pauseUsMin = 50_000;

/** Callers report open response bodies from this bucket on, once in each doubling of their age. */
export const firstOpenBucket = 52;
export const bucketsPerDoubling = 4;

const baseUs = 100;

export function bucketOf(durationUs: number): number {
  if (!(durationUs > baseUs)) return 0;
  return Math.min(Math.floor(bucketsPerDoubling * Math.log2(durationUs / baseUs)), latencyBuckets - 1);
}

export function startUsOf(bucket: number): number {
  return baseUs * 2 ** (bucket / bucketsPerDoubling);
}

/**
 * Leaves out the empty buckets at both ends.
 *
 * @param within No bucket outside its range has a count.
 */
export function latencyOf(countOf: (bucket: number) => number, within?: Latency): Latency {
  let first = within?.first ?? 0;
  let last = first + (within?.counts.length ?? latencyBuckets) - 1;
  while (first <= last && countOf(first) === 0) first++;
  if (first > last) return noLatency;
  while (countOf(last) === 0) last--;
  const counts: number[] = [];
  for (let bucket = first; bucket <= last; bucket++) counts.push(countOf(bucket));
  return { first, counts };
}

export function timedCalls({ counts }: Latency): number {
  return counts.reduce((sum, count) => sum + count, 0);
}

/**
 * The duration that `percent` of the calls did not exceed; undefined without calls. It is the middle of a bucket, and
 * so within 10 % of the true value from 0.1 ms to 100 s.
 */
export function percentileUs(latency: Latency, percent: number): number | undefined {
  let left = Math.max(1, Math.ceil((timedCalls(latency) * percent) / 100));
  const at = latency.counts.findIndex((count) => (left -= count) <= 0);
  return at < 0 ? undefined : Math.round(startUsOf(latency.first + at + 0.5));
}

export function mergeLatency(a: Latency, b: Latency): Latency {
  if (a.counts.length === 0) return b;
  if (b.counts.length === 0) return a;
  const first = Math.min(a.first, b.first);
  const end = Math.min(Math.max(a.first + a.counts.length, b.first + b.counts.length), latencyBuckets);
  const counts: number[] = [];
  for (let bucket = first; bucket < end; bucket++) counts.push(countAt(a, bucket) + countAt(b, bucket));
  return { first, counts };
}

function countAt({ counts, first }: Latency, bucket: number): number {
  return bucket < first ? 0 : (counts[bucket - first] ?? 0);
}

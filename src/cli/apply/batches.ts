export type Group<T> = [T, ...T[]];

/** Requests at the same time. */
const concurrency = 16;

/** In the order in which the keys first appear. */
export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string | number): Group<T>[] {
  return [...Map.groupBy(items, keyOf).values()] as Group<T>[];
}

interface BatchLimits<T> {
  readonly countMax: number;
  readonly bytesMax?: number;
  readonly bytesOf?: (item: T) => number;
}

/** Splits the items, in order, into batches that each fit one request. */
export function inBatches<T>(items: readonly T[], limits: BatchLimits<T>): Group<T>[] {
  const { bytesMax = 0, bytesOf = () => 0, countMax } = limits;
  const batches: Group<T>[] = [];
  let bytes = 0;
  for (const item of items) {
    const size = bytesOf(item);
    const batch = batches.at(-1);
    bytes += size;
    if (batch !== undefined && batch.length < countMax && bytes <= bytesMax) batch.push(item);
    else {
      batches.push([item]);
      bytes = size;
    }
  }
  return batches;
}

/** Runs a few calls at a time. After a failure it starts no more, and waits for those in flight. */
export async function mapConcurrently<T, R>(items: readonly T[], call: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (const batch of inBatches(items, { countMax: concurrency })) {
    for (const result of await Promise.allSettled(batch.map(call))) {
      if (result.status === 'rejected') throw result.reason;
      results.push(result.value);
    }
  }
  return results;
}

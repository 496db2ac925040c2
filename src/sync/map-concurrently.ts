/** Concurrent requests per registry. */
const lanesMax = 16;

/** Maps items concurrently, keeping their order. After a failure, starts no more and rejects once all have ended. */
export async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const queue = items.entries();
  const failures: unknown[] = [];
  const lane = async (): Promise<void> => {
    for (const [i, item] of queue) {
      if (failures.length > 0) return;
      results[i] = await work(item);
    }
  };
  const lanes = Array.from({ length: Math.min(lanesMax, items.length) }, lane);
  await Promise.all(lanes.map((each) => each.catch((error: unknown) => void failures.push(error))));
  if (failures.length > 0) throw failures[0];
  return results;
}

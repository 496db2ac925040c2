/*
 * Limits on stored records. Unlike the holdings of a SharedQuota, a record cannot be evicted. One user may therefore
 * fill the limit, and small users get a reserve beyond it.
 */

/**
 * Whether a user may add a record. A further tenth of the limit is for users with less than a hundredth of it.
 *
 * @param own Counts the user's records, and may stop at `countMax`.
 */
export function fitsReserve(limit: number, used: number, own: (countMax: number) => number): boolean {
  return used < limit || (used < limit + limit / 10 && own(limit / 100) < limit / 100);
}

/** Who has created a record, and where. */
export interface RecordOwner {
  readonly identity: string;
  readonly namespace: string;
}

/**
 * Like `fitsReserve`, for limits small enough to scan all records. At the limit, an identity may still own up to a
 * tenth of the limit, not counting its fullest other namespace. The total is then capped too, with each identity
 * counted as at most that tenth, so that invented names or concurrent requests cannot exhaust the reserve. Anonymous
 * callers count by namespace.
 */
export function fitsShare(limit: number, records: readonly RecordOwner[], caller: RecordOwner): boolean {
  if (records.length < limit) return true;
  const share = limit / 10;
  const byUser = new Map<string, number>();
  const elsewhere = new Map<string, number>();
  for (const record of records) {
    const user = userOf(record);
    byUser.set(user, (byUser.get(user) ?? 0) + 1);
    if (user !== userOf(caller) || record.namespace === caller.namespace) continue;
    elsewhere.set(record.namespace, (elsewhere.get(record.namespace) ?? 0) + 1);
  }
  const own = (byUser.get(userOf(caller)) ?? 0) - Math.max(0, ...elsewhere.values());
  const counted = [...byUser.values()].reduce((sum, count) => sum + Math.min(count, share), 0);
  return own < share && counted < limit && records.length < 2 * limit + share;
}

function userOf({ identity, namespace }: RecordOwner): string {
  return identity === 'anonymous' ? `anonymous ${namespace}` : identity;
}

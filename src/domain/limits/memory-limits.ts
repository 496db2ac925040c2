const mib = 1024 * 1024;

export interface MemoryThresholds {
  /** Above this, the cluster keeps less history. */
  readonly shortBytes: number;
  /** Above this, the member warns. */
  readonly warnBytes: number;
  /** Above this, the member is full. The rest of the budget is for requests in flight and for removals. */
  readonly fullBytes: number;
  /** Each condition ends this far below its threshold, to avoid flapping. */
  readonly marginBytes: number;
}

export function memoryThresholds(budgetBytes: number): MemoryThresholds {
  const reserveBytes = Math.min(budgetBytes / 12, 128 * mib);
  const [warnBytes, marginBytes] = [0.85 * budgetBytes, reserveBytes / 4];
  return { shortBytes: warnBytes - 2 * marginBytes, warnBytes, fullBytes: budgetBytes - reserveBytes, marginBytes };
}

/** The part of the memory budget that the state leaves free for responses and caches. */
export interface FreeMemory {
  /** Whether caches must shrink, so that they do not make the member full. */
  readonly isShort: boolean;
  /** Counts bytes that a response is about to hold. False: they do not fit. */
  claim(bytes: number): boolean;
}

/** Each kind of response may hold this much on any member, so that a full one still serves ordinary reads. */
const assuredBytes = 4 * mib;

/** Caps the limit for a kind of response at its current usage, unless the member has memory for `moreBytes`. */
export function limitWithin(
  memory: FreeMemory | undefined,
  limit: number,
  heldBytes: number,
  moreBytes: number,
): number {
  return memory === undefined || heldBytes < assuredBytes || memory.claim(moreBytes)
    ? limit
    : Math.min(limit, heldBytes);
}

const mib = 1024 * 1024;

export interface MemoryThresholds {
  /** From here on, the cluster keeps less history. */
  readonly shortBytes: number;
  /** From here on, the member warns. */
  readonly warnBytes: number;
  /** From here on, the member is full. The rest of the budget is for requests in flight and for removals. */
  readonly fullBytes: number;
  /** Each condition ends this far below its threshold, to avoid flapping. */
  readonly marginBytes: number;
}

export function memoryThresholds(budgetBytes: number): MemoryThresholds {
  const reserveBytes = Math.min(budgetBytes / 12, 128 * mib);
  const [warnBytes, marginBytes] = [0.85 * budgetBytes, reserveBytes / 4];
  return { shortBytes: warnBytes - 2 * marginBytes, warnBytes, fullBytes: budgetBytes - reserveBytes, marginBytes };
}

export const restoreLimits = {
  /** In one RestoreInstances request. */
  removalsMax: 200,
  /** Concurrent writes of one request. */
  writesMax: 50,
} as const;

const mib = 1024 * 1024;

/** How much `rollcall apply` reads and sends at once. */
export const applyLimits = {
  /** Total size of all files. */
  bytesMax: 64 * mib,
  instancesMax: 100_000,
  /** The server's limit per request. */
  batchInstancesMax: 1_000,
  /** Batch size as JSON, an upper bound on the protobuf size. Leaves headroom for the rest of the request. */
  batchBytesMax: mib - 64 * 1024,
  /** Half of the server's limit per transaction, since each key is also compared. */
  batchKeysMax: 64,
  /** The server's limit per cluster. */
  rolesMax: 1_000,
  /** For another run of the same source. */
  lockWaitMs: 300_000,
  /** Problems that are printed; the rest are counted. */
  problemsShown: 20,
} as const;

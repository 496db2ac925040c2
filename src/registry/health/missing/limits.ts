/** Limits of the checks of missing instances. Those of their table are in `stateMachineLimits`. */
export const missingLimits = {
  /** A missing instance is dropped after this time without a passed check. */
  silentMsMax: 15 * 60_000,
  /** It is dropped this long after its expiry in any case. */
  ageMsMax: 60 * 60_000,
  checkIntervalMs: 3_000,
  /** The leader starts checks and collects their results at this interval. */
  pollMs: 100,
  startsPerPollMax: 50,
  /** Concurrent checks in the cluster. */
  runningMax: 256,
} as const;

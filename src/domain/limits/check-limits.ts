/** Limits and defaults of health checks. Times are in ms. */
export const checkLimits = {
  /** In addition to the first check. */
  moreMax: 63,
  /** Members that lack feature level 9 run no more than these. */
  moreMaxBelowLevel9: 15,
  intervalMsMin: 1_000,
  intervalMsMax: 3_600_000,
  intervalMsDefault: 10_000,
  /** The default TTL. */
  silenceMsDefault: 30_000,
  timeoutMsMin: 100,
  timeoutMsMax: 60_000,
  timeoutMsDefault: 2_000,
  /** Consecutive results needed to change the health status. */
  countMax: 100,
  countDefault: 2,
} as const;

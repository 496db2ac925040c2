/** What a check may ask for, and what it means if it asks for nothing. Times in ms. */
export const checkBounds = {
  /** Beside the first one. */
  moreMax: 15,
  intervalMsMin: 1_000,
  intervalMsMax: 3_600_000,
  intervalMsDefault: 10_000,
  /** TTL. */
  silenceMsDefault: 30_000,
  timeoutMsMin: 100,
  timeoutMsMax: 60_000,
  timeoutMsDefault: 2_000,
  /** Checks in a row that change the verdict. */
  countMax: 100,
  countDefault: 2,
} as const;

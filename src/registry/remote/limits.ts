const mib = 1024 * 1024;

/** Limits per member and remote cluster. */
export const remoteLimits = {
  servicesMax: 1_000,
  /** Evictions of empty services to admit new ones. Each costs two messages, which count towards the byte rate. */
  replacementsPerSecondMax: 500,
  /** Instance bytes per service, and in total. */
  serviceBytesMax: 8 * mib,
  bytesMax: 64 * mib,
  /** The sustained receive rate, after a burst of `bytesMax`. */
  bytesPerSecondMax: mib,
  /** How long a service stays watched after the last query. */
  keptMs: 600_000,
  /** Ping intervals: while services are watched, and while idle. */
  pollEveryMs: 1_000,
  idlePollEveryMs: 10_000,
  /** The ping timeout, and the longest that callers wait for a first response. */
  responseMsMax: 2_000,
  /** The interval of watch progress notifications. */
  progressMs: 10_000,
  /** The retry delay for a rejected watch. */
  againMs: 5_000,
} as const;

/** Limits of the session operation `retire`, for members and the client library. */
export const retireLimits = {
  /** Per write. Each needs a command of its own to set the status. */
  operationsMax: 100,
  /** The shortest wait, for callers that have just resolved the instance. */
  lingerMs: 1_000,
  timeoutMsDefault: 5_000,
  timeoutMsMax: 86_400_000,
  /** The interval between queries for watchers doubles from `pollMsMin` up to `pollMsMax`. */
  pollMsMin: 100,
  pollMsMax: 1_000,
  /** The time for a last query at the timeout. By default, cached DNS responses expire just before it. */
  lastPollMs: 250,
  /** Concurrent queries for watchers on one member. They share the peer links with writes. */
  queriesMax: 64,
} as const;

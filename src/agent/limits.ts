export const agentLimits = {
  connectionsMax: 2_000,
  /** A transaction of 1 MiB, in base64. */
  requestBytesMax: 2 * 1024 * 1024,
  /** One registration with its checks. */
  definitionBytesMax: 128 * 1024,
  /** A larger response is streamed, and neither retried nor cached. */
  bufferedBytesMax: 4 * 1024 * 1024,
  /** For HTTP and DNS each. */
  cacheBytesMax: 8 * 1024 * 1024,
  dnsQueriesInFlightMax: 256,
  dnsQueriesPerSecondMax: 10_000,
} as const;

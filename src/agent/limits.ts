export const agentLimits = {
  /** The limit on requests in flight, shared by all tokens. */
  requestsMax: 2_000,
  /** Above `requestsMax`, since a request's token is known only after its connection is accepted. */
  connectionsMax: 2_500,
  /** A transaction of 1 MiB, in base64. */
  requestBytesMax: 2 * 1024 * 1024,
  /** One registration with its checks. */
  definitionBytesMax: 128 * 1024,
  /** A larger response is streamed, and neither retried nor cached. */
  bufferedBytesMax: 4 * 1024 * 1024,
  /** For HTTP and DNS each. */
  cacheBytesMax: 8 * 1024 * 1024,
  /** Service slots and check slots that a node reserves for teams with fewer entries than this. */
  reservedEntries: 100,
  /** Tokens whose permissions the agent remembers. */
  knownTokensMax: 2_500,
  dnsQueriesInFlightMax: 256,
  dnsQueriesPerSecondMax: 10_000,
} as const;

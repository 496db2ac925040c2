export const xdsLimits = {
  /** Limit per member. */
  streamsMax: 10_000,
  /** Resources of one type on one stream. Envoy has two clusters for each service. */
  namesMax: 2_000,
  /** Limit across all streams of a member. */
  subscriptionsMax: 500_000,
  nameBytesMax: 512,
  /** Remaining endpoints go in the next response: gRPC clients accept at most 4 MiB. */
  responseBytesMax: 1024 * 1024,
  /** A member ends a stream that it cannot serve or keep current for this long. The client then fails over. */
  silentMsMax: 15_000,
} as const;

/** Concurrent calls that a client may make to one service: in effect unlimited, as without xDS. */
export const concurrencyMax = 1_000_000;

export const xdsBounds = {
  /** Of one member. */
  streamsMax: 10_000,
  /** Resources of one type on one stream. Envoy has two clusters for each service. */
  namesMax: 2_000,
  /** Of all streams of a member together. */
  subscriptionsMax: 500_000,
  nameBytesMax: 512,
  /** Further endpoints wait for the next response: gRPC clients take 4 MiB. */
  responseBytesMax: 1024 * 1024,
  /** A member ends a stream that it cannot answer, or keep current, for so long. The client then asks another one. */
  silentMsMax: 15_000,
  /** So long a new or restored cluster waits for registrations before it answers clients of another cluster. */
  newClusterMs: 60_000,
} as const;

/** Limits of the transport. Sizes are in bytes, times in milliseconds. */
export interface TransportLimits {
  /** Encoded bytes that wait for one peer, including those that the connection has not written yet. */
  readonly queueBytesMax: number;
  /** Messages and forwarded calls that wait for one peer. Small ones take more memory than their bytes. */
  readonly queueItemsMax: number;
  /** Size of a batch on the wire. A larger message is sent alone. */
  readonly batchBytesMax: number;
  /** Longest message on the wire, in both directions. */
  readonly messageBytesMax: number;
  /** Bytes that the connection may hold unwritten. Later messages wait, and can still be combined into batches. */
  readonly unwrittenBytesMax: number;
  /** Timeout from dialing until the peer accepts the stream. */
  readonly connectMsMax: number;
  /**
   * When a peer appears, a running attempt has this long to be accepted. Then the link dials again, since the attempt
   * may lead elsewhere.
   */
  readonly wokenDialMsMax: number;
  /** Timeout of a probe, including the name lookup. */
  readonly probeMsMax: number;
  /** If both streams of a peer end within this time, that is reported once. */
  readonly sameEndMsMax: number;
  /** Timeout for the first batch on an incoming stream. */
  readonly firstBatchMsMax: number;
  /** Limit on callers that are not in this member's log: see Transport.setPeers. */
  readonly callersMax: number;
  /**
   * Wait before dialing again. It doubles from the minimum to the maximum, and half of it is random. After a stream
   * that lasted for the maximum, the first new attempt follows within a quarter of the minimum.
   */
  readonly backoffMsMin: number;
  readonly backoffMsMax: number;
  /** Both sides give up a snapshot that makes no progress for this long. */
  readonly snapshotStallMsMax: number;
  /** Timeout from the last byte of a snapshot to the response that it is installed. */
  readonly snapshotResponseMsMax: number;
  readonly snapshotChunkBytesMax: number;
  /** Timeout for the first call on an accepted connection (gRPC only). */
  readonly silentMsMax: number;
  /** Idle time before a ping, and the ping timeout after which the connection is closed (gRPC only). */
  readonly keepaliveMs: number;
  readonly keepaliveAnswerMsMax: number;
}

export const transportDefaults: TransportLimits = {
  queueBytesMax: 32 * 1024 * 1024,
  queueItemsMax: 65_536,
  batchBytesMax: 1024 * 1024,
  messageBytesMax: 8 * 1024 * 1024,
  unwrittenBytesMax: 1024 * 1024,
  connectMsMax: 2_000,
  wokenDialMsMax: 200,
  probeMsMax: 100,
  sameEndMsMax: 250,
  firstBatchMsMax: 5_000,
  // The largest number of members in a cluster.
  callersMax: 31,
  backoffMsMin: 20,
  backoffMsMax: 500,
  snapshotStallMsMax: 30_000,
  snapshotResponseMsMax: 300_000,
  snapshotChunkBytesMax: 256 * 1024,
  silentMsMax: 5_000,
  // TCP alone would need half a minute to detect a peer that died silently.
  keepaliveMs: 2_000,
  keepaliveAnswerMsMax: 4_000,
};

/** Longest id and address from a peer, in UTF-16 units. Configuration only allows shorter ones. */
export const idLengthMax = 256;
export const addressLengthMax = 512;
/** Most members in a form state. */
export const formMembersMax = 64;
/** Most messages, and most forwarded calls, in one batch from a peer. */
export const batchItemsMax = 65_536;

import { apiBounds } from '../../base/limits/bounds.ts';

const kib = 1024;

/** Limits what a client can make a member hold or do before a use case runs. */
export interface GrpcLimits {
  /**
   * A request message. Above the limit of the API, so that a slightly larger request gets INVALID_FIELD; beyond this it
   * gets RESOURCE_EXHAUSTED before it is read. Default 1 MiB + 64 KiB.
   */
  readonly receiveBytesMax: number;
  /** An answer: a page with its header and token. Default 4 MiB + 64 KiB. */
  readonly sendBytesMax: number;
  /** Concurrent calls on one connection. HTTP/2 announces it, and clients queue further ones. Default 128. */
  readonly streamsPerConnectionMax: number;
  /** Names and values of one call's metadata as HTTP/2 counts them (32 bytes more an entry). Default 16 KiB. */
  readonly headerListBytesMax: number;
  /** Frames of one header block. Default 9: one and its continuations. */
  readonly headerFramesMax: number;
  /** Unsent answers of one connection, MB (10^6); from there on, it gets no new streams. Default 32. */
  readonly sessionMemoryMb: number;
  /** Unsent bytes in the socket of a connection; from there on, it is not read. Default 256 KiB. */
  readonly socketBytesMax: number;
  /** Requests above 64 KiB that one connection may send at a time, together. The others wait. Default 8 MiB. */
  readonly largeRequestsBytesMax: number;
  /** Frames that bring no call forward: so many at once, and so many a second. Defaults 1,000 and 100. */
  readonly idleFramesMax: number;
  readonly idleFramesPerSecond: number;
  /** The reset of a younger stream is such a frame. Default 100 ms. */
  readonly earlyResetMs: number;
  /** From the last byte for a client until its socket is destroyed. Default 5 s. */
  readonly closeMsMax: number;
  /** Time between two pings, and the time limit for its answer. Defaults 20 s, 10 s. */
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  /** A ping that measures bandwidth waits so long, or until so much data was sent. Defaults 250 ms, 32 KiB. */
  readonly pingHoldMs: number;
  readonly pingHoldBytesMax: number;
  /** A connection without any call is closed after this. Default 15 min. */
  readonly connectionIdleMs: number;
  /** From accept to the client's first HTTP/2 frame. Default 5 s. */
  readonly firstFrameTimeoutMs: number;
  /** Connections in total, and from one IP address. Defaults 5,000 and 1,000. */
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  /** Connections that the kernel holds until they are accepted, so that a reconnect storm loses none. Default 4,096. */
  readonly acceptBacklogMax: number;
  /** Unanswered KeepAlive requests of one stream; at this many, the stream is not read. Default 64. */
  readonly keepAliveUnansweredMax: number;
  /** Lease ids handed to the use case at once. Default 8,192. */
  readonly renewBatchIdsMax: number;
  /** From the half-close of a session stream to the end of the session, unless a reset follows. Default 100 ms. */
  readonly sessionCloseDelayMs: number;
  /** How long a stopping member waits for sessions to move to other members. Default 1 s. */
  readonly sessionLeaveMsMax: number;
  /** Unsent answers of one session stream; at this many, the stream is not read. Default 64. */
  readonly sessionUnsentMax: number;
  /**
   * Unsent answers and notices of one session stream; at this many, it ends with OVERLOADED, and the next stream
   * reports the losses again. Far more than can be lost in one turn of the event loop. Default 10,000.
   */
  readonly sessionUnsentEndMax: number;
  /**
   * Unsent bytes of one watch stream inside HTTP/2. Each client that stops reading costs this and one
   * response. About what HTTP/2 sends at once. Default 64 KiB.
   */
  readonly watchQueueBytesMax: number;
  /** Maximum length of an error message, UTF-16 units. Default 1,024. */
  readonly statusMessageUnitsMax: number;
}

export const grpcLimits: GrpcLimits = {
  receiveBytesMax: apiBounds.requestBytesMax + 64 * kib,
  sendBytesMax: apiBounds.pageBytesMax + 64 * kib,
  streamsPerConnectionMax: 128,
  headerListBytesMax: 16 * kib,
  headerFramesMax: 9,
  sessionMemoryMb: 32,
  socketBytesMax: 256 * kib,
  largeRequestsBytesMax: 8 * kib * kib,
  idleFramesMax: 1_000,
  idleFramesPerSecond: 100,
  earlyResetMs: 100,
  closeMsMax: 5_000,
  keepaliveTimeMs: 20_000,
  keepaliveTimeoutMs: 10_000,
  pingHoldMs: 250,
  pingHoldBytesMax: 32 * kib,
  connectionIdleMs: 900_000,
  firstFrameTimeoutMs: 5_000,
  connectionsMax: 5_000,
  connectionsPerAddressMax: 1_000,
  acceptBacklogMax: 4_096,
  keepAliveUnansweredMax: 64,
  renewBatchIdsMax: 8_192,
  sessionCloseDelayMs: 100,
  sessionLeaveMsMax: 1_000,
  sessionUnsentMax: 64,
  sessionUnsentEndMax: 10_000,
  watchQueueBytesMax: 64 * kib,
  statusMessageUnitsMax: 1_024,
};

import { apiLimits } from '../../domain/limits/api-limits.ts';

const kib = 1024;

/** Limits on the memory and work that a client can consume before a handler runs. */
export interface GrpcLimits {
  /**
   * A request message. Above the limit of the API, so that a slightly larger request gets INVALID_FIELD; beyond this it
   * gets RESOURCE_EXHAUSTED before it is read. Default 1 MiB + 64 KiB.
   */
  readonly receiveBytesMax: number;
  /** A response: a page with its header and token. Default 4 MiB + 64 KiB. */
  readonly sendBytesMax: number;
  /** Concurrent calls on one connection. HTTP/2 announces it, and clients queue further ones. Default 128. */
  readonly streamsPerConnectionMax: number;
  /** Names and values of one call's metadata as HTTP/2 counts them (32 bytes more an entry). Default 16 KiB. */
  readonly headerListBytesMax: number;
  /** Frames of one header block. Default 9: one and its continuations. */
  readonly headerFramesMax: number;
  /** Unsent responses per connection, in MB (10^6), at which new streams are rejected. Default 32. */
  readonly sessionMemoryMb: number;
  /** Unsent bytes in a socket at which reading pauses. Default 256 KiB. */
  readonly socketBytesMax: number;
  /** Total size of concurrent requests above 64 KiB per connection. Further ones wait. Default 8 MiB. */
  readonly largeRequestsBytesMax: number;
  /** Burst and rate limit for frames that advance no call. Defaults 1,000 and 100. */
  readonly idleFramesMax: number;
  readonly idleFramesPerSecond: number;
  /** Resetting a stream younger than this counts against `idleFramesMax`. Default 100 ms. */
  readonly earlyResetMs: number;
  /** From the last byte for a client until its socket is destroyed. Default 5 s. */
  readonly closeMsMax: number;
  /** Ping interval and ping timeout. Defaults 20 s, 10 s. */
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  /** A bandwidth ping's ACK is held for this long, or until this much data was sent. Defaults 250 ms, 32 KiB. */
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
  /** Unsent responses of one session stream; at this many, the stream is not read. Default 64. */
  readonly sessionUnsentMax: number;
  /**
   * Unsent responses and notices of one session stream; at this many, it ends with OVERLOADED, and the next stream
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
  receiveBytesMax: apiLimits.requestBytesMax + 64 * kib,
  sendBytesMax: apiLimits.pageBytesMax + 64 * kib,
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

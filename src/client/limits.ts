import { keptTargetsMs } from '../domain/routing/routing.ts';

const mib = 1024 * 1024;

/** Limits and timeouts of a client. Those marked as settable are defaults of ClientOptions or SessionOptions. */
export const clientLimits = {
  /** Addresses given to one client. */
  addressesMax: 64,
  /** A whole call with its retries; settable. */
  callTimeoutMs: 10_000,
  callTimeoutMsMax: 600_000,
  /**
   * One attempt, so that the call has time for others; settable. A live member responds within two election timeouts
   * (2 s).
   */
  attemptTimeoutMs: 3_000,
  /**
   * With less time left, a write that was certainly not applied is not tried again: a timeout would make the outcome
   * unknown.
   */
  writeAttemptMsMin: 500,
  /**
   * Retries of a write end after this. Members remember a request id for 60 s: a later repeat would be a second write.
   */
  repeatWriteMsMax: 45_000,
  /** If connecting takes longer, the next call starts a new connection. Below `attemptTimeoutMs`. */
  connectMsMax: 2_500,
  /** The minimum delay after a failed connection attempt; calls in between fail immediately. */
  reconnectMsMin: 100,
  backoffMsMin: 50,
  backoffMsMax: 2_000,
  /** Concurrent unary calls; more are rejected locally. Matches a member's limit. */
  callsInFlightMax: 2_048,
  /** The maximum response size; exceeds a 4 MiB page plus its header. */
  receiveBytesMax: 8 * mib,
  /** The HTTP/2 receive window. The default of 64 KiB allows only 0.8 MB/s at a round trip of 80 ms. */
  receiveWindowBytes: 4 * mib,
  /** The wait for the first response of a view or resolver; settable. */
  startTimeoutMs: 10_000,
  /** Pages per result. */
  pagesMax: 10_000,

  /** The delay from the first call to a service until its report for the service map. */
  firstCallReportMs: 1_000,
  /** The range of the interval between later reports, which the member chooses. */
  callReportMsMin: 5_000,
  callReportMsMax: 300_000,
  /** How long a closed client keeps its connection for the last report. Closing must end within 1 s. */
  lastCallReportMs: 900,
  /** Instances with figures of their own in one report. */
  reportedInstancesMax: 1_000,

  /** The idle timeout of a backup stream. Longer than a member may take to start. */
  backupSilenceMs: 30_000,

  /** Watches per client, and as many resolvers. Matches a member's limit per stream. */
  watchesMax: 1_000,
  /** Key watches per client. Each has a stream, and a member accepts 128 per connection. */
  configWatchesMax: 64,
  /** How long a key schema, or its absence, is cached. */
  schemaKeptMs: 10_000,
  schemasKeptMax: 1_000,
  /** Buffered bytes per key watch. Above this, the reader gets the rest from a new stream. */
  configWatchQueueBytesMax: 8 * mib,
  /** Buffered events per watch. Above this, they are merged into one reset. */
  watchQueueEventsMax: 10_000,
  /** How often a quiet watch gets a progress batch. */
  progressIntervalMs: 5_000,
  /** The minimum interval between a client's watch acknowledgements. */
  ackIntervalMs: 100,
  /** A stream that breaks sooner counts as a further consecutive failure. */
  streamLastedMsMin: 1_000,
  /** The idle timeout of a watch stream; longer if all its watches request fewer progress batches. */
  watchSilenceMs: 15_000,
  /**
   * The timeout for a watch stream's first message, if there is another member. Longer than the two election timeouts
   * (2 s) within which a member responds. Doubles after each round without any message.
   */
  watchFirstWordMs: 3_000,
  /** A member whose progress batches are older than this has lost its leader: the client fails over. */
  watchAgeMsMax: 15_000,

  /** A follow stream moves to the next member after three missed heartbeats, or as long without a leader. */
  followSilenceMs: 6_000,
  followAgeMsMax: 6_000,
  /** After a member has rejected a follow, the others have this long to get their responses before the stream moves. */
  followMoveAfterMs: 250,
  /** How often a client checks whether its member has been upgraded to `Follow`. */
  followProbeMs: 60_000,
  /** How often a client that has left its preferred members probes one of them. */
  preferredProbeMs: 30_000,
  /** A resolver or view without a first response accepts a stale one after this, and then reads its cache file. */
  staleAfterMs: 2_000,
  cacheAfterMs: 3_000,
  /** Cache files that one client writes, and the minimum interval between two writes of one. */
  cacheFilesMax: 1_000,
  cacheWriteIntervalMs: 1_000,
  /** How long a resolver keeps the targets that a new cluster does not know. */
  keptTargetsMs,
  /** A resolver retries a rejected query after one to two times this delay. */
  resolverRetryMs: 10_000,
  slowStartMsMax: 3_600_000,
  /** Services cached for gRPC channels. Above this, one without a channel is evicted. */
  grpcServicesKept: 100,
  /** Resolvers cached for `fetch`. Above this, the least recently used is evicted. */
  keptResolversMax: 100,

  /** Sessions of one client: they all fit on one member, at `sessionStreamsPerConnection`. */
  sessionsMax: 10_000,
  /** Below the 128 streams that a member accepts per connection, because an ending stream still counts for a while. */
  sessionStreamsPerConnection: 100,
  /** Time to live of a session; settable. */
  sessionTtlMs: 10_000,
  sessionTtlMsMin: 1_000,
  sessionTtlMsMax: 86_400_000,
  /** Instances of one session. */
  sessionInstancesMax: 100_000,
  /** Pending operations per session; more are rejected locally. */
  sessionQueuedMax: 100_000,
  sessionQueuedBytesMax: 64 * mib,
  /** Limits per write: a member's operation limit, and a size below its 1 MiB message limit. */
  sessionWriteOperationsMax: 1_000,
  sessionWriteBytesMax: 900 * 1024,
  /** Size of one encoded instance, as on the members. */
  specBytesMax: 64 * 1024,
  /**
   * The timeout for `open`: a third of the TTL, within these limits. A member responds within two election timeouts (2
   * s), or a little later if the request was queued.
   */
  sessionOpenAnswerMsMin: 1_000,
  sessionOpenAnswerMsMax: 3_000,
  /** The `open` timeout doubles each time it expires, up to this. */
  sessionOpenAnswerMsLongest: 30_000,
  /** `open` requests in flight per client; further sessions wait. */
  sessionOpeningsMax: 256,
  /** Caps on the ping interval and ping timeout, which are otherwise a third of the TTL. */
  sessionPingMsMax: 30_000,
  sessionPongMsMax: 10_000,
  /**
   * The timeout before a write moves to another member, if there is one. Longer than the two election timeouts (2 s)
   * for which a member tries. Doubles each time it expires.
   */
  sessionWriteAnswerMs: 3_000,
  /**
   * The timeout for moving a session off a stopping member, if yet another member can be tried. The stopping member
   * serves for one more second.
   */
  sessionMoveAnswerMs: 300,
  /** Sessions of one client that return to their first member at the same time. */
  sessionHomecomingsMax: 16,
  /** A session returns to its first member after this, up to twice as long; later if that fails. */
  sessionHomeMsMin: 5_000,
  sessionHomeMsMax: 300_000,
  /** The timeout before a half-close is retried on another member. */
  sessionCloseAnswerMs: 5_000,
  /** A call that is cancelled sooner, such as a hedged one, is abandoned. A later cancellation is taken as a timeout. */
  cancelledMsMax: 1_000,
  /** After this many calls in a row to an instance without a success, every cancellation is taken as a timeout. */
  cancelledInRowMax: 15,
  /** How long a member may take to end an abandoned stream before the client cancels it. */
  sessionLeaveMs: 1_000,
  /** Sessions that lost a member together reopen their streams spread over this time. */
  sessionReopenSpreadMs: 50,

  /** Time to live of a lock; settable. */
  lockTtlMs: 15_000,
  /** A week. */
  lockWaitMsMax: 604_800_000,

  /** Leases of one keeper. */
  leasesMax: 100_000,
  leaseIdsPerRequestMax: 1_000,
  /** Requests in flight per stream; more are queued locally. */
  keepAliveUnansweredMax: 32,
  /** The renewal timeout: a third of the shortest TTL, within these limits. */
  keepAliveAnswerMsMin: 500,
  keepAliveAnswerMsMax: 3_000,
} as const;

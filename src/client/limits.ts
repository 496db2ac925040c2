const mib = 1024 * 1024;

/** Limits and times of a client. Those marked as settable are defaults of ClientOptions or SessionOptions. */
export const clientLimits = {
  /** Addresses given to one client. */
  addressesMax: 64,
  /** A whole call with its retries; settable. */
  callTimeoutMs: 10_000,
  callTimeoutMsMax: 600_000,
  /**
   * One attempt, so that the call has time for others; settable. A live member answers within two election timeouts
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
  /** From a failed attempt to connect to a member to the next one; calls in between fail at once. */
  reconnectMsMin: 100,
  backoffMsMin: 50,
  backoffMsMax: 2_000,
  /** Unary calls at once; more are refused here. As many as one member takes. */
  callsInFlightMax: 2_048,
  /** An answer: above a page of 4 MiB with its header. */
  receiveBytesMax: 8 * mib,
  /** Pages of one answer. */
  pagesMax: 10_000,

  /** From the first call to a service until the map is told. */
  firstCallReportMs: 1_000,
  /** Between later reports; the member chooses. */
  callReportMsMin: 5_000,
  callReportMsMax: 300_000,

  /** A backup ends if its member sends nothing for so long. Above the time that a member may take to begin. */
  backupSilenceMs: 30_000,

  /** Watches of one client: as many as a member takes on one stream. */
  watchesMax: 1_000,
  /** Watches of keys of one client: each has a stream, and a member takes 128 on one connection. */
  configWatchesMax: 64,
  /** How long a schema of keys, or that there is none, is known without asking again. */
  schemaKeptMs: 10_000,
  schemasKeptMax: 1_000,
  /** Messages that wait for the reader of one of them; beyond, it gets the rest from a new stream. */
  configWatchQueueBytesMax: 8 * mib,
  /** Events that wait for the reader of one watch; beyond, they are merged into one reset. */
  watchQueueEventsMax: 10_000,
  /** How often a quiet watch gets a progress batch. */
  progressIntervalMs: 5_000,
  /** Between two acknowledgements of the watches of a client. */
  ackIntervalMs: 100,
  /** A stream that breaks sooner counts as a further consecutive failure. */
  streamLastedMsMin: 1_000,
  /** A stream is given up after this much silence; later if all its watches want fewer progress batches. */
  watchSilenceMs: 15_000,
  /**
   * The same before the first message, if another member can be asked. Above two election timeouts (2 s), within which
   * a member answers. Doubles after each round without any message.
   */
  watchFirstWordMs: 3_000,
  /** A member whose progress batches are older than this has lost its leader: another one is asked. */
  watchAgeMsMax: 15_000,

  /** A resolver whose watch was refused tries again after this, up to twice as long. */
  resolverRetryMs: 10_000,
  slowStartMsMax: 3_600_000,
  /** Services that gRPC channels have called. Beyond, one without a channel is no longer watched. */
  grpcServicesKept: 100,
  /** Services that are called by `fetch`; beyond, the least recently called one is forgotten. */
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
  /** Unanswered operations of one session; more are refused here. */
  sessionQueuedMax: 100_000,
  sessionQueuedBytesMax: 64 * mib,
  /** One write: as many operations as a member takes, and bytes below its bound of 1 MiB for a message. */
  sessionWriteOperationsMax: 1_000,
  sessionWriteBytesMax: 900 * 1024,
  /** Size of one encoded instance, as on the members. */
  specBytesMax: 64 * 1024,
  /**
   * How long the answer to `open` may take: a third of the TTL, within these limits. A member answers within two
   * election timeouts (2 s), or a little later if the request had to wait.
   */
  sessionOpenAnswerMsMin: 1_000,
  sessionOpenAnswerMsMax: 3_000,
  /** Doubles after each opening without an answer, up to this. */
  sessionOpenAnswerMsLongest: 30_000,
  /** Unanswered openings of one client; further sessions wait. */
  sessionOpeningsMax: 256,
  /** A ping is sent, and must be answered, within a third of the TTL, but at most within these. */
  sessionPingMsMax: 30_000,
  sessionPongMsMax: 10_000,
  /**
   * How long the answer to a write may take before another member is asked, if there is one. Above the two election
   * timeouts (2 s) for which a member tries. Doubles after each write without an answer.
   */
  sessionWriteAnswerMs: 3_000,
  /**
   * While a member is about to stop, how long another one may take to open the next stream of a session, if a third one
   * could be asked. The stopping member serves for one more second.
   */
  sessionMoveAnswerMs: 300,
  /** Sessions of one client that return to their first member at the same time. */
  sessionHomecomingsMax: 16,
  /** A session returns to its first member after this, up to twice as long; later if that fails. */
  sessionHomeMsMin: 5_000,
  sessionHomeMsMax: 300_000,
  /** How long the answer to a half-close may take before it is tried on another member. */
  sessionCloseAnswerMs: 5_000,
  /** How long a member may take to end a stream that was left; then it is cancelled. */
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
  /** Unanswered requests of one stream; more wait here. */
  keepAliveUnansweredMax: 32,
  /** How long an answer may take: a third of the shortest TTL, within these limits. */
  keepAliveAnswerMsMin: 500,
  keepAliveAnswerMsMax: 3_000,
} as const;

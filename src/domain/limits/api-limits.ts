import { checkLimits } from './check-limits.ts';

/**
 * Limits on requests and responses. A request that exceeds one is rejected with the name of the field. Lengths are
 * UTF-8 bytes, which equal characters for ASCII-only names.
 */
export const apiLimits = {
  requestBytesMax: 1024 * 1024,
  /** A whole response, with its header and page token. */
  pageBytesMax: 4 * 1024 * 1024,
  /** One encoded instance. Without `consul` and checks, the known fields at their limits take less than half. */
  specBytesMax: 64 * 1024,

  namespaceBytesMax: 128,
  serviceBytesMax: 128,
  idBytesMax: 256,
  endpointsMax: 16,
  endpointNameBytesMax: 64,
  protocolBytesMax: 32,
  /** RFC 1123 section 2.1 and RFC 1035 section 2.3.4, without the final dot. */
  hostNameBytesMax: 253,
  hostLabelBytesMax: 63,
  portMax: 65_535,
  versionBytesMax: 128,
  weightMax: 1_000_000,
  tagsMax: 64,
  tagBytesMax: 128,
  metadataPairsMax: 64,
  metadataKeyBytesMax: 128,
  /** Keys and values together. */
  metadataBytesMax: 8 * 1024,
  localityBytesMax: 64,

  /** In addition to the first check. */
  moreChecksMax: checkLimits.moreMax,
  checkPathBytesMax: 1_024,
  checkMethodBytesMax: 16,
  checkHeadersMax: 16,
  checkHeaderNameBytesMax: 128,
  checkHeaderValueBytesMax: 2_048,
  /** Names and values together. */
  checkHeadersBytesMax: 4 * 1024,
  checkBodyBytesMax: 4 * 1024,
  checkGrpcServiceBytesMax: 256,
  checkIntervalMsMin: checkLimits.intervalMsMin,
  checkIntervalMsMax: checkLimits.intervalMsMax,
  checkIntervalMsDefault: checkLimits.intervalMsDefault,
  checkTimeoutMsMin: checkLimits.timeoutMsMin,
  checkTimeoutMsMax: checkLimits.timeoutMsMax,
  /** Consecutive results needed to change the health status. */
  checkCountMax: checkLimits.countMax,
  checkRemoveAfterMsMin: 60_000,
  checkRemoveAfterMsMax: 31_536_000_000,
  /** The data that the Consul API adds to a registration. Consul's largest `Meta` must fit. */
  consulBytesMax: 40 * 1024,

  ttlMsMin: 1_000,
  ttlMsMax: 86_400_000,
  requestIdBytesMax: 64,
  reasonBytesMax: 256,
  leaseIdsMax: 1_000,
  listPageSizeMax: 1_000,
  pageTokenBytesMax: 1_024,
  progressIntervalMsMin: 100,
  batchItemsMax: 1_000,
  memberIdBytesMax: 128,
  /** host:port of a member. */
  memberAddressBytesMax: 256,

  /** Per key. */
  configValueBytesMax: 512 * 1024,
  /** Across all namespaces. */
  configKeysMax: 1_000_000,

  /** Watches of keys on one member. Each has a stream. */
  configWatchesMax: 5_000,
  /** Per watch message; the next key or revision beyond this size starts a new message. */
  configWatchPartBytesMax: 512 * 1024,
  /** After this long without leader contact, a member ends its key watches so that they resume elsewhere. */
  configWatchAgeMsMax: 15_000,

  filterTagsMax: 16,
  filterMetadataMax: 16,
  /** Per condition. */
  filterValuesMax: 16,
  filterZonesMax: 16,
  filterRegionsMax: 16,
  filterStatusesMax: 4,
  filterIdsMax: 64,
  /** Applies separately to addresses, ports and protocols. */
  filterEndpointsMax: 16,
  filterExceptionsMax: 4,
  versionRangeBytesMax: 256,
  /** One encoded filter: an open watch keeps it in memory. */
  filterBytesMax: 16 * 1024,
  /** Instances that a member examines for one page with a filter: 1.7 us each with many conditions. */
  discoverScanViewsMax: 4_000,

  /** Name of a caller that wants the same instances each time. */
  callerBytesMax: 256,
  /** Instances per response. */
  resolvedMax: 1_000,
  /** Decoded instances that a member caches, across all services. */
  decodedInstancesMax: 50_000,
  /** Cached instance sets, one per service and query. */
  decodedSetsMax: 1_000,
  watchersPerMemberMax: 1_000,
  /** Edges per response. */
  mapArrowsMax: 10_000,
  /** Call digests per report, and in total per member. */
  mapDigestsPerReportMax: 1_000,
  mapDigestsMax: 100_000,
  /** Instances with figures of their own in one report. */
  mapInstancesPerReportMax: 1_000,
  /** The shortest time between two reports. A member lengthens it to stay within `mapReportsPerSecond`. */
  mapReportMsMin: 5_000,
  mapReportsPerSecond: 200,
  /** Connections whose last renewal a member remembers, to name them on the map. */
  mapRenewersMax: 50_000,
  drainTtlMsMin: 1_000,
  drainTtlMsMax: 31_536_000_000,
  /** Per cluster: every instance change scans the drains of its service. */
  drainsMax: 1_000,
  /** Per cluster, across all kinds: they must fit in one response. */
  policiesMax: 1_000,
  policyHistoryMax: 100,
  routeReviewMsMin: 1_000,
  routeReviewMsMax: 31_536_000_000,
  routeReviewMsDefault: 604_800_000,
  warmUpMsMin: 5_000,
  warmUpMsMax: 3_600_000,
  /** The name of a secret, or a name in a certificate. */
  tlsNameBytesMax: 256,
  fallbackAtLeastMax: 100_000,
  remotesMax: 16,
  remoteCaBytesMax: 16 * 1024,
  /** Cached query results per remote service. */
  remoteSetsMax: 32,
  /** Remote services, and active fallbacks, listed per response. */
  remoteListedMax: 100,

  /** Concurrent reads of a member; more are rejected with OVERLOADED. For writes and renewals see Admission. */
  callsInFlightMax: 2_048,
  /** Concurrent reads per identity. */
  callsPerIdentityMax: 1_024,
  /** How long a rejected caller should wait. */
  overloadedRetryAfterMs: 100,

  /** Operations per write of a session: each may change one instance, and a revision has at most 1,000 events. */
  sessionOperationsMax: 1_000,
  /** Session streams on one member. */
  sessionStreamsMax: 50_000,
  /** A member with an older state must catch up before it takes over a session. */
  sessionStateAgeMsMax: 1_000,
  /** Pending writes of one session; at this many, its stream is not read. */
  sessionWritesQueuedMax: 8,
  /** Pending pings of one session; more end its stream with OVERLOADED. */
  sessionPingsQueuedMax: 64,
  /** Session writes in flight to the leader, per member; further ones are queued. */
  sessionWritesInFlightMax: 512,
  /** Bytes of all waiting writes; above this, streams with a waiting write are not read. */
  sessionBytesQueuedMax: 64 * 1024 * 1024,
  /** Sessions whose pings go to the leader in one batch. */
  sessionRenewalsMax: 1_000,
} as const;

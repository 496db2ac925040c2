const mib = 1024 * 1024;

/** Of one member, for each other cluster. */
export const remoteBounds = {
  servicesMax: 1_000,
  /** Of services without instances, for new ones. Each costs two messages, which count towards `bytesPerSecondMax`. */
  replacementsPerSecondMax: 500,
  /** The instances of one service, and of all. */
  serviceBytesMax: 8 * mib,
  bytesMax: 64 * mib,
  /** Beyond `bytesMax` at once, a cluster may send so much a second. */
  bytesPerSecondMax: mib,
  /** A service is followed for so long after the last question. */
  keptMs: 600_000,
  /** A member asks so often whether the cluster is there, while it follows something, and otherwise. */
  askEveryMs: 1_000,
  idleAskEveryMs: 10_000,
  /** A cluster that takes longer counts as cut off. Callers wait at most so long for a first answer. */
  answerMsMax: 2_000,
  /** Each watch says so often that nothing has changed. */
  progressMs: 10_000,
  /** A watch that was refused is tried again after this time. */
  againMs: 5_000,
} as const;

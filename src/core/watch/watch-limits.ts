export interface WatchHubLimits {
  readonly watchesPerStreamMax: number;
  /** ENDED batches that may wait for one client. */
  readonly endingsPerStreamMax: number;
  /**
   * Encoded batches that wait for the sink of one stream. Above this, a watch keeps only its position and gets
   * coalesced changes later.
   */
  readonly backlogBytesMax: number;
  /** Backlog limit for all streams together. A shared batch counts once. */
  readonly backlogsBytesMax: number;
  /** The size of one WatchResponse, unless a single event is larger. */
  readonly partBytesMax: number;
  /**
   * Response size limit for snapshots and missed changes. Each stream's sink copies a part, so 1,000 stalled streams
   * hold at most 128 MiB.
   */
  readonly catchUpPartBytesMax: number;
  /** A slow reader that missed up to this many bytes gets every change. Above it, changes are coalesced. */
  readonly plainCatchUpBytesMax: number;
  /** Memory of all change logs together. */
  readonly changedKeysBytesMax: number;
  /** How long other readers may reuse a batch of coalesced changes. */
  readonly changesReuseMs: number;
  /** Memory of all snapshots and coalesced changes. */
  readonly snapshotBytesMax: number;
  /** The part of `snapshotBytesMax` that may be kept without readers, for the next watch of the same service. */
  readonly snapshotCacheBytesMax: number;
  /** Under memory pressure, a reader that has stalled for this long loses its snapshot. */
  readonly snapshotStallMs: number;
  /** Bytes of snapshots and missed changes that one turn of the event loop makes: 2 to 5 ms. */
  readonly turnWorkBytesMax: number;
}

const kib = 1024;
const mib = 1024 * kib;

export const watchHubLimits: WatchHubLimits = {
  watchesPerStreamMax: 1_000,
  endingsPerStreamMax: 2_000,
  backlogBytesMax: 4 * mib,
  backlogsBytesMax: 64 * mib,
  partBytesMax: mib,
  catchUpPartBytesMax: 128 * kib,
  plainCatchUpBytesMax: 64 * kib,
  changedKeysBytesMax: 64 * mib,
  changesReuseMs: 1_000,
  snapshotBytesMax: 256 * mib,
  snapshotCacheBytesMax: 16 * mib,
  snapshotStallMs: 10_000,
  turnWorkBytesMax: 512 * kib,
};

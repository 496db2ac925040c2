export interface WatchBounds {
  readonly watchesPerStreamMax: number;
  /** ENDED batches that may wait for one client. */
  readonly endingsPerStreamMax: number;
  /**
   * Encoded batches that wait for the sink of one stream. Above this, a watch keeps only its position and gets
   * coalesced changes later.
   */
  readonly backlogBytesMax: number;
  /** The same for all streams together. A shared batch counts once. */
  readonly backlogsBytesMax: number;
  /** The size of one WatchResponse, unless a single event is larger. */
  readonly partBytesMax: number;
  /**
   * The same for snapshots and missed changes. The sink of each stream copies a part, so 1,000 streams that stop
   * reading hold at most 128 MiB.
   */
  readonly catchUpPartBytesMax: number;
  /** A slow reader gets up to so many missed bytes change by change. Above this, it gets each changed instance once. */
  readonly plainCatchUpBytesMax: number;
  /** Memory of all change logs together. */
  readonly changedKeysBytesMax: number;
  /** For so long, other readers share the coalesced changes that were made for one. */
  readonly changesReuseMs: number;
  /** Memory of all snapshots and coalesced changes. */
  readonly snapshotBytesMax: number;
  /** The part of it that may be kept without readers, for the next watch of the same service. */
  readonly snapshotCacheBytesMax: number;
  /** If room is needed, a reader that has taken nothing for so long loses its snapshot. */
  readonly snapshotStallMs: number;
  /** Bytes of snapshots and missed changes that one turn of the event loop makes: 2 to 5 ms. */
  readonly turnWorkBytesMax: number;
}

const kib = 1024;
const mib = 1024 * kib;

export const watchBounds: WatchBounds = {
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

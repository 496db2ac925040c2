import { type WatchHubLimits, watchHubLimits } from '../../core/watch/watch-limits.ts';
import { responseLimits } from '../../registry/api/response-limits.ts';
import { viewCacheLimits } from '../../registry/api/views/view-cache.ts';

const mib = 1024 * 1024;

/** Limits of local caches and buffers, in bytes. They are ceilings, not reservations, so their sum may be larger. */
export interface MemoryShares {
  readonly logCache: number;
  /** Applied changes that wait for LevelDB, which holds two more copies while it writes them. */
  readonly unflushed: number;
  readonly views: number;
  /** For gRPC and for the HTTP API, each. */
  readonly unreadResponses: number;
  readonly consulResponses: number;
  readonly watches: Pick<
    WatchHubLimits,
    'backlogsBytesMax' | 'changedKeysBytesMax' | 'snapshotBytesMax' | 'snapshotCacheBytesMax'
  >;
  /** How much the heap and buffers of each thread may grow between two garbage collections. */
  readonly garbage: number;
}

/** Most limits have their full size from this budget on, and shrink in proportion below it. */
const ampleBytes = 1024 * mib;

export function memoryShares(budgetBytes: number = Infinity): MemoryShares {
  const scaled = (bytes: number): number => Math.floor(bytes * Math.min(1, budgetBytes / ampleBytes));
  return {
    logCache: scaled(8 * mib),
    unflushed: budgetBytes / 64,
    views: Math.min(Math.floor(budgetBytes / 16), viewCacheLimits.bytesMax),
    unreadResponses: scaled(responseLimits.unreadBytesMax),
    consulResponses: scaled(512 * mib),
    watches: {
      backlogsBytesMax: scaled(watchHubLimits.backlogsBytesMax),
      changedKeysBytesMax: scaled(watchHubLimits.changedKeysBytesMax),
      snapshotBytesMax: scaled(watchHubLimits.snapshotBytesMax),
      snapshotCacheBytesMax: scaled(watchHubLimits.snapshotCacheBytesMax),
    },
    garbage: budgetBytes / 20,
  };
}

import type { DueWheel } from '../../base/due-wheel.ts';
import type { RollcallError } from '../../domain/errors.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import type { BacklogBudget } from './backlog-budget.ts';
import type { BatchHeader } from './batch-encoder.ts';
import type { WatchHubLimits } from './watch-limits.ts';
import type { ChangeLogs } from './change-logs.ts';
import type { CatchUpCache } from './catch-up-cache.ts';
import type { TurnBudget } from './turn-budget.ts';
import type { HubWatch } from './hub-watch.ts';
import type { WatchIndex } from './watch-index.ts';

/** A stream that continues in a later turn. */
export interface Flushable {
  flush(): void;
}

export interface HubParts {
  readonly limits: WatchHubLimits;
  readonly index: WatchIndex<HubWatch>;
  readonly cache: CatchUpCache;
  readonly logs: ChangeLogs;
  readonly backlogBudget: BacklogBudget;
  readonly wheel: DueWheel<HubWatch>;
  readonly work: TurnBudget;
  readonly counters: {
    resets: number;
    batches: number;
    /** Coalesced batches that were sent completely. */
    coalesced: number;
    /** Watches that are behind because their clients do not read. */
    behind: number;
  };
  state(): Registry;
  /** The hub has processed all changes up to this revision. */
  served(): number;
  nowMs(): number;
  header(linearizable: boolean): BatchHeader;
  /** Calls `flush` in a later turn. */
  later(stream: Flushable): void;
  /** Reports that a response could not be encoded. Returns the error for its watches. */
  failed(error: unknown): RollcallError;
  stopReason(): string | undefined;
}

/** The cost of the smallest step, in bytes of work: a few microseconds. */
export const pieceWorkBytes = 4 * 1024;

import { RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import {
  encodeRetentionCommand,
  retainedBytesMax,
  retentionLimits,
  retentionTableName,
} from '../../state-machine/tables/retention-table.ts';
import type { LeaderTask, LeaderTaskContext } from '../leader-task.ts';
import type { MemoryShortage } from './memory-guard.ts';

/** The limit halves this often while a voter is short of memory. Otherwise it doubles every `raiseEveryMs`. */
const lowerEveryMs = 1_000;
const raiseEveryMs = 60_000;
/** How often an idle cluster that is short of memory lets request ids expire, which only an entry can do. */
const expireEveryMs = 5_000;

/**
 * Trades history for data while a voter lacks memory. A removal only moves data into the histories, so without this an
 * emptied cluster could stay full.
 */
export class HistoryLimiter implements LeaderTask {
  readonly #context: LeaderTaskContext;
  readonly #shortage: () => MemoryShortage | undefined;
  readonly #onFatal: (error: unknown) => void;
  #leads = false;
  #isProposing = false;
  #nowMs = 0;
  #proposedMs = -Infinity;
  #shortMs = 0;

  constructor(
    context: LeaderTaskContext,
    shortage: () => MemoryShortage | undefined,
    onFatal: (error: unknown) => void,
  ) {
    this.#context = context;
    this.#shortage = shortage;
    this.#onFatal = onFatal;
  }

  lead(): void {
    this.#leads = true;
    this.#shortMs = this.#nowMs;
  }

  follow(): void {
    this.#leads = false;
  }

  applied(): void {
    // Memory is measured, not computed.
  }

  tick(nowTick: number): void {
    this.#nowMs = nowTick * this.#context.tickMs;
    if (!this.#leads || this.#isProposing) return;
    const shortage = this.#shortage();
    if (shortage !== undefined) this.#shortMs = this.#nowMs;
    const state = this.#context.state();
    if (!levelAllows(state.featureLevel, 'history-limit')) return;
    const { bytesMax, bytesMin, stepBytes } = retentionLimits;
    const limit = retainedBytesMax(state.table(retentionTableName));
    const restedMs = this.#nowMs - this.#proposedMs;
    if (shortage === undefined) {
      const isDue = Math.min(restedMs, this.#nowMs - this.#shortMs) >= raiseEveryMs;
      if (limit < bytesMax && isDue) void this.#propose(2 * limit, 1);
    } else if (limit === bytesMin) {
      if (restedMs >= expireEveryMs) void this.#propose(limit, 1);
    } else if (shortage === 'full' || restedMs >= lowerEveryMs) {
      const wanted = shortage === 'full' ? bytesMin : Math.max(Math.floor(limit / 2), bytesMin);
      void this.#propose(wanted, Math.ceil((limit - wanted) / stepBytes));
    }
  }

  async #propose(wantedBytes: number, steps: number): Promise<void> {
    const { propose, state } = this.#context;
    const body = {
      kind: 'change-table',
      table: retentionTableName,
      command: encodeRetentionCommand(wantedBytes),
    } as const;
    const { storedBytes } = state();
    this.#isProposing = true;
    const outcomes = await Promise.allSettled(
      Array.from({ length: steps }, () => propose(body, 'memory of the voters')),
    );
    this.#isProposing = false;
    // One entry expires only some of the request ids, so continue at once while that frees data.
    const isExpiring = steps === 1 && wantedBytes === retentionLimits.bytesMin && state().storedBytes < storedBytes;
    this.#proposedMs = isExpiring ? -Infinity : this.#nowMs;
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected' && !(outcome.reason instanceof RollcallError)) this.#onFatal(outcome.reason);
    }
  }
}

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
  #leads = false;
  #isProposing = false;
  #nowMs = 0;
  #proposedMs = -Infinity;
  #shortMs = 0;

  constructor(context: LeaderTaskContext, shortage: () => MemoryShortage | undefined) {
    this.#context = context;
    this.#shortage = shortage;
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
    const [{ bytesMax, bytesMin, stepBytes }, { onError }] = [retentionLimits, this.#context];
    const limit = retainedBytesMax(state.table(retentionTableName));
    const restedMs = this.#nowMs - this.#proposedMs;
    if (shortage === undefined) {
      const isDue = Math.min(restedMs, this.#nowMs - this.#shortMs) >= raiseEveryMs;
      if (limit < bytesMax && isDue) this.#propose(2 * limit, 1).catch(onError);
    } else if (limit === bytesMin) {
      if (restedMs >= expireEveryMs) this.#propose(limit, 1).catch(onError);
    } else if (shortage === 'full' || restedMs >= lowerEveryMs) {
      const wanted = shortage === 'full' ? bytesMin : Math.max(Math.floor(limit / 2), bytesMin);
      this.#propose(wanted, Math.ceil((limit - wanted) / stepBytes)).catch(onError);
    }
  }

  async #propose(wantedBytes: number, steps: number): Promise<void> {
    const { onError, propose, state } = this.#context;
    const body = {
      kind: 'change-table',
      table: retentionTableName,
      command: encodeRetentionCommand(wantedBytes),
    } as const;
    const { storedBytes } = state();
    this.#isProposing = true;
    await Promise.all(Array.from({ length: steps }, () => propose(body, 'memory of the voters').catch(onError)));
    this.#isProposing = false;
    // One entry expires only some of the request ids, so continue at once while that frees data.
    const isExpiring = steps === 1 && wantedBytes === retentionLimits.bytesMin && state().storedBytes < storedBytes;
    this.#proposedMs = isExpiring ? -Infinity : this.#nowMs;
  }
}

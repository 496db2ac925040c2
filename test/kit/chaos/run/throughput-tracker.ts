import type { SimEvent } from '../../simulator/types.ts';

const sliceMs = 100;

/** Operation counts for one 100 ms interval. */
export interface Slice {
  readonly atMs: number;
  begun: number;
  ok: number;
  writes: number;
  failed: number;
  unknown: number;
}

/** Counts what succeeds, and finds the longest time without an acknowledged write. */
export class ThroughputTracker {
  readonly slices: Slice[] = [];
  readonly #writesMs: number[] = [];

  see(atMs: number, event: SimEvent): void {
    if (event.kind === 'invoked') this.#sliceAt(atMs).begun++;
    if (event.kind !== 'returned') return;
    const { action, outcome } = event.operation;
    const slice = this.#sliceAt(atMs);
    if (outcome?.kind === 'failed') slice.failed++;
    else if (outcome?.kind === 'unknown') slice.unknown++;
    else if (outcome !== undefined) slice.ok++;
    const isRead = action.kind === 'discover' || action.kind === 'renew';
    if (outcome?.kind !== 'ok' || isRead) return;
    slice.writes++;
    this.#writesMs.push(atMs);
  }

  /** Operations a second that succeeded in [fromMs, toMs). */
  rate(fromMs: number, toMs: number): number {
    return (this.#sum('ok', fromMs, toMs) * 1_000) / Math.max(1, toMs - fromMs);
  }

  /** How many operations succeeded in [fromMs, toMs). */
  succeeded(fromMs: number, toMs: number): number {
    return this.#sum('ok', fromMs, toMs);
  }

  /** How many operations clients began in [fromMs, toMs), to a tenth of a second. */
  begun(fromMs: number, toMs: number): number {
    return this.#sum('begun', fromMs, toMs);
  }

  /** Returns the longest gap between acknowledged writes that overlaps [fromMs, toMs]. */
  longestGap(fromMs: number, toMs: number): { readonly fromMs: number; readonly ms: number } {
    let last = this.#writesMs.findLast((ms) => ms < fromMs) ?? fromMs;
    let longest = { fromMs: last, ms: 0 };
    for (const ms of [...this.#writesMs.filter((at) => at >= fromMs && at <= toMs), toMs]) {
      if (ms - last > longest.ms) longest = { fromMs: last, ms: ms - last };
      last = ms;
    }
    return longest;
  }

  /** How many writes were acknowledged since. */
  writesSince(ms: number): number {
    return this.#writesMs.length - this.#writesMs.findLastIndex((at) => at < ms) - 1;
  }

  #sum(what: 'begun' | 'ok', fromMs: number, toMs: number): number {
    const seen = this.slices.filter(({ atMs }) => atMs >= fromMs && atMs < toMs);
    return seen.reduce((sum, slice) => sum + slice[what], 0);
  }

  #sliceAt(atMs: number): Slice {
    const startMs = Math.floor(atMs / sliceMs) * sliceMs;
    for (let next = (this.slices.at(-1)?.atMs ?? -sliceMs) + sliceMs; next <= startMs; next += sliceMs) {
      this.slices.push({ atMs: next, begun: 0, ok: 0, writes: 0, failed: 0, unknown: 0 });
    }
    const slice = this.slices.at(-1);
    if (slice === undefined) throw new Error(`nothing happens at ${atMs} ms`);
    return slice;
  }
}

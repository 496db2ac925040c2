import { must } from './assert.ts';
import type { Clock, Timer } from './clock.ts';

/** A recurring entry of the timing wheel. */
export interface DueEntry {
  /** Monotonic time. It may be postponed at any time; to bring it forward, remove the entry and add it again. */
  readonly dueMs: number;
  /** Managed by the wheel. */
  slot: number | undefined;
}

const tickMs = 50;
/** Entries due in one tick; the others follow in the next. */
const duePerTickMax = 1_000;

/**
 * A timing wheel that calls `due` for each entry at its time, at most two ticks late unless overloaded. If `due`
 * returns true, the entry stays and is due again at least two ticks later. All entries share one timer, which is set
 * for the earliest entry and is off while the wheel is empty.
 */
export class DueWheel<E extends DueEntry> {
  readonly #clock: Clock;
  readonly #due: (entry: E) => boolean;
  readonly #slots = new Map<number, Set<E>>();
  #size = 0;
  #timer: Timer | undefined;
  #nextSlot = 0;
  /** The slot that the timer is set for. */
  #armedSlot = 0;

  constructor(clock: Clock, due: (entry: E) => boolean) {
    this.#clock = clock;
    this.#due = due;
  }

  get size(): number {
    return this.#size;
  }

  /** Does nothing for an entry that is in the wheel. */
  add(entry: E): void {
    if (entry.slot !== undefined) return;
    if (this.#timer === undefined) this.#nextSlot = Math.floor(this.#clock.monotonicMs() / tickMs);
    const slot = this.#place(entry);
    if (this.#timer === undefined || slot < this.#armedSlot) this.#arm(slot);
  }

  remove(entry: E): void {
    if (entry.slot === undefined) return;
    this.#take(entry);
    if (this.#size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #place(entry: E): number {
    const slot = Math.max(this.#nextSlot, Math.ceil(entry.dueMs / tickMs));
    let entries = this.#slots.get(slot);
    if (entries === undefined) this.#slots.set(slot, (entries = new Set()));
    entries.add(entry);
    entry.slot = slot;
    this.#size++;
    return slot;
  }

  #take(entry: E): void {
    const slot = must(entry.slot, 'slot of an entry in the wheel');
    const entries = must(this.#slots.get(slot), 'entries of a slot');
    entries.delete(entry);
    if (entries.size === 0) this.#slots.delete(slot);
    entry.slot = undefined;
    this.#size--;
  }

  #arm(slot: number): void {
    this.#timer?.cancel();
    this.#armedSlot = slot;
    const ms = Math.max(tickMs, slot * tickMs - this.#clock.monotonicMs());
    this.#timer = this.#clock.setTimer(ms, () => this.#tick(), { unref: true });
  }

  #tick(): void {
    const nowMs = this.#clock.monotonicMs();
    const lastSlot = Math.floor(nowMs / tickMs);
    let count = 0;
    // Skipped slots are empty: otherwise the timer would have been set for them.
    this.#nextSlot = Math.max(this.#nextSlot, Math.min(lastSlot, this.#firstSlot()));
    while (this.#nextSlot <= lastSlot && count < duePerTickMax) {
      const entries = this.#slots.get(this.#nextSlot);
      if (entries === undefined) {
        this.#nextSlot++;
        continue;
      }
      for (const entry of entries) {
        if (count === duePerTickMax) break;
        this.#take(entry);
        if (entry.dueMs <= nowMs) {
          count++;
          if (!this.#due(entry)) continue;
        }
        // Its new slot is beyond this loop's range, so it is not visited again.
        this.#place(entry);
      }
    }
    if (this.#size > 0) this.#arm(this.#firstSlot());
    else this.#timer = undefined;
  }

  /** The earliest non-empty slot. The scan is short: at most one slot per tick of the longest delay. */
  #firstSlot(): number {
    let first = Number.MAX_SAFE_INTEGER;
    for (const slot of this.#slots.keys()) if (slot < first) first = slot;
    return first;
  }
}

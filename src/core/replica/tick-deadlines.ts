/**
 * Deadlines with the same number of ticks, so the order of arrival is also the order of deadlines. Settled items stay
 * in the queue, and are skipped.
 */
export class TickDeadlines<T extends { readonly settled: boolean }> {
  readonly #lengthTicks: number;
  #items: ({ readonly item: T; readonly deadlineTick: number } | undefined)[] = [];
  #head = 0;

  constructor(lengthTicks: number) {
    this.#lengthTicks = lengthTicks;
  }

  add(item: T, nowTick: number): void {
    this.#items.push({ item, deadlineTick: nowTick + this.#lengthTicks });
  }

  /** Removes and returns the items that are due and not settled. */
  due(nowTick: number): T[] {
    const due: T[] = [];
    for (;;) {
      const first = this.#items[this.#head];
      if (first === undefined || (first.deadlineTick > nowTick && !first.item.settled)) break;
      if (!first.item.settled) due.push(first.item);
      // Frees the item before the array is shortened.
      this.#items[this.#head] = undefined;
      this.#head++;
    }
    // `shift` would move the whole array each time.
    if (this.#head > 1_024 && this.#head * 2 > this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return due;
  }
}

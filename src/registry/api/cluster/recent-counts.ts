interface Counted<Subject> {
  readonly subject: Subject;
  count: number;
}

/**
 * Counts events by key, in the current time window and the one before. A full window forgets its less frequent half,
 * so frequent keys survive any number of rare ones, and no count is too high.
 */
export class RecentCounts<Subject> {
  readonly #windowMs: number;
  readonly #keysMax: number;
  readonly #startMs: number;
  #window = 0;
  #current = new Map<string, Counted<Subject>>();
  #previous = new Map<string, Counted<Subject>>();

  constructor(windowMs: number, keysMax: number, startMs: number) {
    this.#windowMs = windowMs;
    this.#keysMax = keysMax;
    this.#startMs = startMs;
  }

  add(key: string, subject: Subject, nowMs: number): void {
    this.#advance(nowMs);
    const known = this.#current.get(key);
    if (known !== undefined) {
      known.count += 1;
      return;
    }
    if (this.#current.size >= this.#keysMax) {
      this.#current = new Map([...this.#current].sort((a, b) => b[1].count - a[1].count).slice(0, this.#keysMax / 2));
    }
    this.#current.set(key, { subject, count: 1 });
  }

  /** The most frequent first, and the time that the counts cover. */
  read(nowMs: number): { readonly counts: readonly Counted<Subject>[]; readonly periodMs: number } {
    this.#advance(nowMs);
    const sums = new Map(this.#previous);
    for (const [key, { count, subject }] of this.#current) {
      sums.set(key, { subject, count: count + (sums.get(key)?.count ?? 0) });
    }
    const periodMs = Math.ceil(nowMs - this.#startMs - Math.max(0, this.#window - 1) * this.#windowMs);
    return { counts: [...sums.values()].sort((a, b) => b.count - a.count), periodMs };
  }

  #advance(nowMs: number): void {
    const window = Math.floor((nowMs - this.#startMs) / this.#windowMs);
    if (window === this.#window) return;
    this.#previous = window === this.#window + 1 ? this.#current : new Map<string, Counted<Subject>>();
    this.#current = new Map();
    this.#window = window;
  }
}

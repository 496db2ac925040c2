/** What is said about one thing. */
export interface Saying<Value> {
  readonly key: string;
  /** Undefined: what was said before is taken back. */
  readonly value: Value | undefined;
}

/**
 * What one member says to another about many things, by their keys. Only changes travel, and they travel again until
 * the other one has heard them.
 */
export class Sayings<Value> {
  readonly #isSame: (a: Value, b: Value) => boolean;
  readonly #said = new Map<string, Value>();
  /** Changes that the other one has not heard. */
  readonly #unheard = new Map<string, Value | undefined>();
  /** Those of the last message. */
  #sent: readonly Saying<Value>[] = [];

  constructor(isSame: (a: Value, b: Value) => boolean) {
    this.#isSame = isSame;
  }

  /** There is more to say than what was sent last. */
  get hasMore(): boolean {
    return this.#unheard.size > this.#sent.length;
  }

  /** @param value Undefined: there is nothing to say about it any more. */
  say(key: string, value: Value | undefined): void {
    const before = this.#said.get(key);
    if (value === undefined ? before === undefined : before !== undefined && this.#isSame(before, value)) return;
    if (value === undefined) this.#said.delete(key);
    else this.#said.set(key, value);
    // Behind the others, so that one that changes all the time does not hold them up.
    this.#unheard.delete(key);
    this.#unheard.set(key, value);
  }

  /** For the next message: the oldest changes, at most `countMax`. */
  next(countMax: number): readonly Saying<Value>[] {
    const sent: Saying<Value>[] = [];
    for (const [key, value] of this.#unheard) {
      if (sent.length === countMax) break;
      sent.push({ key, value });
    }
    this.#sent = sent;
    return sent;
  }

  /** The other one has heard the last message. */
  heard(): void {
    for (const { key, value } of this.#sent) if (this.#unheard.get(key) === value) this.#unheard.delete(key);
    this.#sent = [];
  }

  /** The other one has forgotten everything. */
  startAnew(): void {
    this.#sent = [];
    this.#unheard.clear();
    for (const [key, value] of this.#said) this.#unheard.set(key, value);
  }
}

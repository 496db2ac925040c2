/** A change to one key. */
export interface KeyDelta<Value> {
  readonly key: string;
  /** Undefined: the key was deleted. */
  readonly value: Value | undefined;
}

/** Replicates a map to a peer. Only changes are sent, and they are resent until the peer acknowledges them. */
export class DeltaBuffer<Value> {
  readonly #isSame: (a: Value, b: Value) => boolean;
  readonly #said = new Map<string, Value>();
  /** Unacknowledged changes. */
  readonly #unheard = new Map<string, Value | undefined>();
  /** The changes in the last message. */
  #sent: readonly KeyDelta<Value>[] = [];

  constructor(isSame: (a: Value, b: Value) => boolean) {
    this.#isSame = isSame;
  }

  /** Whether more changes are pending than the last message held. */
  get hasMore(): boolean {
    return this.#unheard.size > this.#sent.length;
  }

  /** @param value Undefined deletes the key. */
  say(key: string, value: Value | undefined): void {
    const before = this.#said.get(key);
    if (value === undefined ? before === undefined : before !== undefined && this.#isSame(before, value)) return;
    if (value === undefined) this.#said.delete(key);
    else this.#said.set(key, value);
    // Move it to the back, so that a flapping key does not starve the others.
    this.#unheard.delete(key);
    this.#unheard.set(key, value);
  }

  /** For the next message: the oldest changes, at most `countMax`. */
  next(countMax: number): readonly KeyDelta<Value>[] {
    const sent: KeyDelta<Value>[] = [];
    for (const [key, value] of this.#unheard) {
      if (sent.length === countMax) break;
      sent.push({ key, value });
    }
    this.#sent = sent;
    return sent;
  }

  /** The peer has acknowledged the last message. */
  heard(): void {
    for (const { key, value } of this.#sent) if (this.#unheard.get(key) === value) this.#unheard.delete(key);
    this.#sent = [];
  }

  /** The peer has lost its state: resend everything. */
  startAnew(): void {
    this.#sent = [];
    this.#unheard.clear();
    for (const [key, value] of this.#said) this.#unheard.set(key, value);
  }
}

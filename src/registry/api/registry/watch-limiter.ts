import { assert } from '../../../base/assert.ts';

/** One stream, with its share of the limit of its connection. */
export interface WatchHolder {
  /** Watches that are being opened, are open, or whose end is not sent. */
  readonly held: number;
}

/**
 * Limits the watches of each connection, over all its streams. The remote address and port identify a connection.
 */
export class WatchLimiter {
  readonly #watchesMax: number;
  /** No set is empty. */
  readonly #holders = new Map<string, Set<WatchHolder>>();

  constructor(watchesMax: number) {
    this.#watchesMax = watchesMax;
  }

  /** The limit of one connection, and so of each of its streams. */
  get watchesMax(): number {
    return this.#watchesMax;
  }

  /** Connections with a stream open. */
  get connections(): number {
    return this.#holders.size;
  }

  enter(connection: string, holder: WatchHolder): void {
    let holders = this.#holders.get(connection);
    if (holders === undefined) this.#holders.set(connection, (holders = new Set()));
    assert(!holders.has(holder), 'stream capacity reserved twice');
    holders.add(holder);
  }

  leave(connection: string, holder: WatchHolder): void {
    const holders = this.#holders.get(connection);
    if (holders?.delete(holder) === true && holders.size === 0) this.#holders.delete(connection);
  }

  /** Whether the connection may have one more watch. */
  hasCapacity(connection: string): boolean {
    let held = 0;
    for (const holder of this.#holders.get(connection) ?? []) held += holder.held;
    return held < this.#watchesMax;
  }
}

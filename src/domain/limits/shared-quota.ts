import { type FreeMemory, limitWithin } from './memory-limits.ts';

/** A part of a quota that one request or stream uses. */
export interface Holding {
  /** Returns false, and keeps the former amount, if the quota has no more for this user. */
  grow(amount: number): boolean;
  /** May be called several times, and after an eviction. */
  release(): void;
}

interface Held {
  amount: number;
  readonly onEvicted: () => void;
}

interface User {
  readonly key: string;
  amount: number;
  /** Oldest first. */
  readonly holdings: Set<Held>;
}

/**
 * A limit that all callers share. One caller may use all of it while nobody else needs any. At the limit, the largest
 * user is rejected, or loses its oldest holding to a smaller one.
 */
export class SharedQuota {
  readonly limit: number;
  readonly #memory: FreeMemory | undefined;
  readonly #users = new Map<string, User>();
  #used = 0;
  #rejections = 0;

  /** @param memory Also limits a byte quota to the free memory. */
  constructor(limit: number, memory?: FreeMemory) {
    this.limit = limit;
    this.#memory = memory;
  }

  get used(): number {
    return this.#used;
  }

  /** Rejected and evicted holdings so far. */
  get rejections(): number {
    return this.#rejections;
  }

  /**
   * Returns undefined if the user is rejected.
   *
   * @param key See `quotaKeyOf`.
   * @param onEvicted Must end the request or stream. The holding is already released.
   */
  acquire(key: string, onEvicted: () => void, amount: number = 1): Holding | undefined {
    const user = this.#users.get(key) ?? { key, amount: 0, holdings: new Set() };
    const held: Held = { amount: 0, onEvicted };
    this.#users.set(key, user);
    user.holdings.add(held);
    const holding: Holding = {
      grow: (more) => this.#grow(user, held, more),
      release: () => this.#release(user, held),
    };
    if (holding.grow(amount)) return holding;
    holding.release();
    return undefined;
  }

  #grow(user: User, held: Held, amount: number): boolean {
    const limit = limitWithin(this.#memory, this.limit, this.#used, amount);
    while (user.holdings.has(held) && this.#used + amount > limit) {
      this.#rejections += 1;
      let largest = user;
      for (const other of this.#users.values()) if (other.amount > largest.amount) largest = other;
      const [oldest] = largest.holdings;
      // Users of equal size would evict each other forever.
      if (oldest === undefined || largest.amount <= user.amount + amount) return false;
      this.#release(largest, oldest);
      oldest.onEvicted();
    }
    if (!user.holdings.has(held)) return false;
    held.amount += amount;
    user.amount += amount;
    this.#used += amount;
    return true;
  }

  #release(user: User, held: Held): void {
    if (!user.holdings.delete(held)) return;
    user.amount -= held.amount;
    this.#used -= held.amount;
    if (user.holdings.size === 0) this.#users.delete(user.key);
  }
}

export type QuotaUsage = Pick<SharedQuota, 'limit' | 'rejections' | 'used'>;

/** The shared quotas of a member, by the label that they have in its metrics. */
export class Quotas {
  readonly #byName = new Map<string, QuotaUsage>();
  readonly #memory: FreeMemory | undefined;

  constructor(memory?: FreeMemory) {
    this.#memory = memory;
  }

  get all(): ReadonlyMap<string, QuotaUsage> {
    return this.#byName;
  }

  /** For a quota whose holdings cannot be evicted, and which has its own rule. */
  add(name: string, usage: QuotaUsage): void {
    this.#byName.set(name, usage);
  }

  /** A quota whose name ends in `_bytes` counts memory. */
  create(name: string, limit: number): SharedQuota {
    const quota = new SharedQuota(limit, name.endsWith('_bytes') ? this.#memory : undefined);
    this.#byName.set(name, quota);
    return quota;
  }
}

/** The identity of a caller, or its address without the port if it has none. */
export function quotaKeyOf({ actor, origin = '' }: { readonly actor: string; readonly origin?: string }): string {
  return actor === 'anonymous' ? origin.replace(/:\d+$/, '') : actor;
}

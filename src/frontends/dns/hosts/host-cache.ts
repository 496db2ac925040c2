import type { Clock } from '../../../base/clock.ts';
import type { HostLookup } from './host-lookup.ts';

export const hostLimits = {
  namesMax: 10_000,
  concurrentLookupsMax: 32,
  /** Of each address family, for one name. */
  addressesMax: 16,
  /** Services that the host names of one service may refer to, also indirectly. */
  aliasesMax: 16,
  /** How long a response waits for a lookup. */
  waitMsMax: 1_500,
  /** How long addresses stay in use while the name servers fail. */
  staleMsMax: 3_600_000,
} as const;

/** What is known about a host name. */
export interface Resolution {
  readonly addresses: readonly string[];
  /** Why there are no addresses. */
  readonly problem?: string | undefined;
  /** Set while a lookup is worth waiting for. Never rejects. */
  readonly pending?: Promise<unknown> | undefined;
}

interface Entry {
  readonly name: string;
  resolution: Resolution;
  usedMs: number;
  foundMs: number;
  /** Infinite during a lookup. */
  expiresMs: number;
  hasFailed: boolean;
  endWait?: () => void;
}

const ttlMsMin = 5_000;
const ttlMsMax = 60_000;
/** Extends the TTL in a large cache, so that a member refreshes at most 200 names a second. */
const ttlMsPerName = 5;
/** In a full cache, a name that was not used for this long is replaced. */
const idleMs = 60_000;

/** Caches the addresses of host names, and refreshes them when they are used. */
export class HostCache {
  readonly #lookup: Pick<HostLookup, 'find'>;
  readonly #clock: Clock;
  /** Least recently used first. */
  readonly #entries = new Map<string, Entry>();
  readonly #queue = new Set<Entry>();
  /** Names whose last lookup failed. They get half of the lookups at most, so that they cannot delay the others. */
  readonly #retryQueue = new Set<Entry>();
  #running = 0;

  constructor(lookup: Pick<HostLookup, 'find'>, clock: Clock) {
    this.#lookup = lookup;
    this.#clock = clock;
  }

  get(name: string): Resolution {
    const nowMs = this.#clock.monotonicMs();
    const entry = this.#entries.get(name) ?? this.#create(name, nowMs);
    if (entry === undefined) {
      return { addresses: [], problem: `the member resolves ${hostLimits.namesMax} other names, the maximum` };
    }
    entry.usedMs = nowMs;
    this.#entries.delete(name);
    this.#entries.set(name, entry);
    if (entry.expiresMs > nowMs) return entry.resolution;
    // A name in constant use is refreshed in the background. The addresses of a rarely used one may be very old.
    if (nowMs - entry.expiresMs > ttlMsMin) this.#beginWait(entry);
    entry.expiresMs = Infinity;
    (entry.hasFailed ? this.#retryQueue : this.#queue).add(entry);
    this.#startLookups();
    return entry.resolution;
  }

  #create(name: string, nowMs: number): Entry | undefined {
    const [oldest] = this.#entries.values();
    if (oldest !== undefined && this.#entries.size >= hostLimits.namesMax) {
      if (nowMs - oldest.usedMs < idleMs) return undefined;
      this.#entries.delete(oldest.name);
      this.#queue.delete(oldest);
      this.#retryQueue.delete(oldest);
    }
    const resolution = { addresses: [], problem: 'no name server has responded yet' };
    return { name, resolution, usedMs: nowMs, foundMs: -Infinity, expiresMs: -Infinity, hasFailed: false };
  }

  #beginWait(entry: Entry): void {
    const pending = new Promise<void>((resolve) => {
      const timer = this.#clock.setTimer(hostLimits.waitMsMax, () => entry.endWait?.(), { unref: true });
      entry.endWait = () => {
        timer.cancel();
        entry.resolution = { ...entry.resolution, pending: undefined };
        resolve();
      };
    });
    entry.resolution = { ...entry.resolution, pending };
  }

  #startLookups(): void {
    while (this.#running < hostLimits.concurrentLookupsMax) {
      const mayRetry = this.#queue.size === 0 && this.#running < hostLimits.concurrentLookupsMax / 2;
      const queue = mayRetry ? this.#retryQueue : this.#queue;
      const [entry] = queue;
      if (entry === undefined) return;
      queue.delete(entry);
      void this.#refresh(entry);
    }
  }

  async #refresh(entry: Entry): Promise<void> {
    this.#running += 1;
    let ttlMs = 0;
    try {
      const records = await this.#lookup.find(entry.name);
      const addresses = limitedAddresses(records.map(({ address }) => address));
      entry.resolution = { addresses, problem: addresses.length === 0 ? 'it has no address' : undefined };
      entry.foundMs = this.#clock.monotonicMs();
      entry.hasFailed = false;
      if (records.length > 0) ttlMs = records.reduce((least, { ttl }) => Math.min(least, ttl * 1_000), ttlMsMax);
    } catch (error) {
      entry.hasFailed = true;
      if (this.#clock.monotonicMs() - entry.foundMs > hostLimits.staleMsMax) {
        const { code, message } = error as NodeJS.ErrnoException;
        entry.resolution = { addresses: [], problem: `the lookup failed (${code ?? message})` };
      }
    }
    entry.expiresMs = this.#clock.monotonicMs() + Math.max(ttlMs, ttlMsMin, this.#entries.size * ttlMsPerName);
    entry.endWait?.();
    this.#running -= 1;
    this.#startLookups();
  }
}

/** Sorted, so that a name server that rotates its records causes no update. */
export function limitedAddresses(addresses: readonly string[]): string[] {
  const sorted = [...new Set(addresses)].sort();
  return [false, true].flatMap((isV6) =>
    sorted.filter((address) => address.includes(':') === isV6).slice(0, hostLimits.addressesMax),
  );
}

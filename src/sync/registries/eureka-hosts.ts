import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { Clock } from '../../base/clock.ts';
import { pause } from '../../client/connection/backoff.ts';

export type Lookup = (host: string) => Promise<readonly { readonly address: string }[]>;

export const hostLookupTimes = {
  /** A poll waits this long for the lookups of new names. The rest go on in the background. */
  waitMs: 2_000,
  refreshMs: 60_000,
} as const;

/** The addresses of the instances' host names, as this machine resolves them. */
export class HostAddresses {
  readonly #clock: Clock;
  readonly #lookup: Lookup;
  readonly #known = new Map<string, { readonly addresses: readonly string[]; readonly untilMs: number }>();
  #isResolving = false;

  constructor(clock: Clock, resolve: Lookup = (host) => lookup(host, { all: true })) {
    this.#clock = clock;
    this.#lookup = resolve;
  }

  /** Whether the host is known to lead to other addresses than this one. */
  differs(host: string, address: string): boolean {
    const addresses = isIP(host) === 0 ? (this.#known.get(host)?.addresses ?? []) : [host];
    return addresses.length > 0 && !addresses.includes(address);
  }

  /** Resolves these hosts, and forgets all others. */
  async update(hosts: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    if (this.#isResolving) return;
    for (const host of this.#known.keys()) if (!hosts.has(host)) this.#known.delete(host);
    const fresh = [...hosts].filter((host) => isIP(host) === 0 && !this.#known.has(host));
    const old = [...this.#known].filter(([, { untilMs }]) => untilMs <= this.#clock.monotonicMs());
    const done = new AbortController();
    void this.#resolve([...fresh, ...old.map(([host]) => host)], signal).then(() => done.abort());
    if (fresh.length > 0) await pause(this.#clock, hostLookupTimes.waitMs, done.signal);
  }

  /** One at a time, because each lookup blocks one of the few threads that connections need too. */
  async #resolve(hosts: readonly string[], signal: AbortSignal): Promise<void> {
    this.#isResolving = true;
    for (const host of hosts) {
      if (signal.aborted) break;
      const found = await this.#lookup(host).catch(() => undefined);
      // A DNS outage must not change the copies.
      const addresses = found?.map(({ address }) => address) ?? this.#known.get(host)?.addresses ?? [];
      this.#known.set(host, { addresses, untilMs: this.#clock.monotonicMs() + hostLookupTimes.refreshMs });
    }
    this.#isResolving = false;
  }
}

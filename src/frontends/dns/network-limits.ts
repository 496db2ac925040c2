import type { Clock } from '../../base/clock.ts';
import { isWithin, type Network } from '../../daemon/net/targets.ts';

/** The queries that one address may still make. */
export interface Allowance {
  readonly isLeft: boolean;
  /** @param workMs Time spent on the response. An expensive query counts as several. */
  spend(workMs: number): void;
}

/** The work that counts as one query. */
const queryMs = 0.1;
/** Addresses of one network whose demand is counted. Further ones cannot use the reserve. */
const addressesMax = 10_000;

/** An allowlist of networks, with a query rate limit for each. */
export class NetworkLimits {
  readonly #clock: Clock;
  readonly #buckets: readonly { readonly network: Network; readonly bucket: FairBucket }[];

  constructor(networks: readonly Network[], perSecond: number, clock: Clock) {
    this.#clock = clock;
    this.#buckets = networks.map((network) => ({ network, bucket: new FairBucket(perSecond, clock.monotonicMs()) }));
  }

  /** Counts a request in the first network that contains the address, if any. */
  of(address: string): Allowance | undefined {
    const found = this.#buckets.find(({ network }) => isWithin(address, [network]));
    return found?.bucket.request(address, this.#clock.monotonicMs());
  }
}

/**
 * A token bucket that rejects its largest user first. When it is empty, an address may borrow from a reserve of one
 * second: the smaller its demand, the more. The debt is repaid before larger users are served again.
 */
class FairBucket {
  readonly #perSecond: number;
  /** Recent queries by address, including rejected ones. Halves every second. */
  readonly #demands = new Map<string, number>();
  #demandMax = 0;
  #left: number;
  #filledMs: number;
  #decayedMs: number;

  constructor(perSecond: number, nowMs: number) {
    this.#perSecond = this.#left = perSecond;
    this.#filledMs = this.#decayedMs = nowMs;
  }

  request(address: string, nowMs: number): Allowance {
    this.#advance(nowMs);
    const demand = this.#addDemand(address, 1);
    const credit = this.#perSecond * (1 - demand / this.#demandMax);
    return {
      isLeft: this.#left + credit >= 1,
      spend: (workMs) => {
        // One pause of the process must not silence a network for long.
        const cost = Math.max(1, Math.min(workMs / queryMs, this.#perSecond / 10));
        this.#left -= cost;
        this.#addDemand(address, cost - 1);
      },
    };
  }

  #addDemand(address: string, queries: number): number {
    const former = this.#demands.get(address);
    if (former === undefined && this.#demands.size >= addressesMax) return this.#demandMax;
    const demand = (former ?? 0) + queries;
    this.#demands.set(address, demand);
    this.#demandMax = Math.max(this.#demandMax, demand);
    return demand;
  }

  #advance(nowMs: number): void {
    this.#left = Math.min(this.#perSecond, this.#left + ((nowMs - this.#filledMs) / 1_000) * this.#perSecond);
    this.#filledMs = nowMs;
    const factor = 0.5 ** ((nowMs - this.#decayedMs) / 1_000);
    if (factor > 0.5) return;
    this.#decayedMs = nowMs;
    this.#demandMax *= factor;
    for (const [address, demand] of this.#demands) {
      if (demand * factor < 1) this.#demands.delete(address);
      else this.#demands.set(address, demand * factor);
    }
  }
}

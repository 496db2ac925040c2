import type { Clock } from '../../base/clock.ts';
import { isWithin, type Network } from '../../daemon/net/targets.ts';

/** The queries that one network may still make. */
export interface Allowance {
  readonly isLeft: boolean;
  /** @param workMs Time spent on the response. An expensive query counts as several. */
  spend(workMs: number): void;
}

/** The work that counts as one query. */
const queryMs = 0.1;

/** An allowlist of networks, with a query rate limit for each. */
export class NetworkLimits {
  readonly #clock: Clock;
  readonly #perSecond: number;
  readonly #buckets: readonly { readonly network: Network; left: number; atMs: number }[];

  constructor(networks: readonly Network[], perSecond: number, clock: Clock) {
    this.#clock = clock;
    this.#perSecond = perSecond;
    this.#buckets = networks.map((network) => ({ network, left: perSecond, atMs: clock.monotonicMs() }));
  }

  /** The allowance of the first network that contains the address, if any. */
  of(address: string): Allowance | undefined {
    const bucket = this.#buckets.find(({ network }) => isWithin(address, [network]));
    if (bucket === undefined) return undefined;
    const nowMs = this.#clock.monotonicMs();
    bucket.left = Math.min(this.#perSecond, bucket.left + ((nowMs - bucket.atMs) / 1_000) * this.#perSecond);
    bucket.atMs = nowMs;
    return {
      isLeft: bucket.left >= 1,
      // One pause of the process must not silence a network for long.
      spend: (workMs) => (bucket.left -= Math.max(1, Math.min(workMs / queryMs, this.#perSecond / 10))),
    };
  }
}

import type { CallCost } from './call-cost.ts';
import { placeAt, shareAt, sharesOf } from './shares.ts';

/** Targets that may take each other's calls without changing the shares of routes and zones. */
export class Peers<Server extends { readonly cost: CallCost }> {
  readonly #servers: readonly Server[];
  readonly #places: ReadonlyMap<Server, number>;
  readonly #sums: Float64Array;

  constructor(weights: ReadonlyMap<Server, number>) {
    this.#servers = [...weights.keys()];
    this.#places = new Map(this.#servers.map((server, place) => [server, place]));
    const shares = Array.from(weights.values(), (weight) => ({ weight, isNear: true }));
    this.#sums = sharesOf(shares, 1).sums;
  }

  /** Draws another peer by share, and returns it if `first` is much slower. */
  insteadOf(first: Server, nowMs: number, roll: () => number): Server | undefined {
    const place = this.#places.get(first);
    const { length } = this.#servers;
    if (place === undefined || length < 2) return undefined;
    const share = shareAt(this.#sums, place);
    // Leaves out the range of the first.
    const at = roll() * (1 - share);
    const other = placeAt(this.#sums, at < (this.#sums[place - 1] ?? 0) ? at : at + share);
    const second = this.#servers[other] as Server;
    const secondShare = shareAt(this.#sums, other);
    return first.cost.yieldsTo(second.cost, nowMs, share * length, secondShare * length) ? second : undefined;
  }
}

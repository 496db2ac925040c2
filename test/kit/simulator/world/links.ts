import type { Random } from '../../../../src/base/random.ts';

/** The state of one direction between two hosts. */
interface Link {
  /** The reasons why it is cut. Each is healed separately. */
  readonly cuts: Set<string>;
  /** The extra latency and its jitter. */
  slowMs: number;
  jitterMs: number;
}

/** A transport that is notified when a direction is cut or healed. */
export interface LinkCarrier {
  cut(from: string, to: string): void;
  heal(from: string, to: string): void;
}

/** All directions between all hosts, members and clients alike. */
export class Links {
  readonly #random: Random;
  readonly #links = new Map<string, Link>();
  readonly #carriers: LinkCarrier[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  add(carrier: LinkCarrier): void {
    this.#carriers.push(carrier);
  }

  isCut(from: string, to: string): boolean {
    return (this.#links.get(`${from} ${to}`)?.cuts.size ?? 0) > 0;
  }

  /** The latency: 0.5 to 1.5 ms on a healthy link. */
  delayMs(from: string, to: string): number {
    const base = 0.5 + this.#random.below('delay', 1_000) / 1_000;
    const link = this.#links.get(`${from} ${to}`);
    if (link === undefined || link.slowMs + link.jitterMs === 0) return base;
    return base + link.slowMs + (link.jitterMs > 0 ? this.#random.below('jitter', link.jitterMs) : 0);
  }

  cut(from: string, to: string, reason: string): void {
    const link = this.#link(from, to);
    link.cuts.add(reason);
    if (link.cuts.size === 1) for (const carrier of this.#carriers) carrier.cut(from, to);
  }

  heal(from: string, to: string, reason: string): void {
    const link = this.#links.get(`${from} ${to}`);
    if (link === undefined || !link.cuts.delete(reason) || link.cuts.size > 0) return;
    for (const carrier of this.#carriers) carrier.heal(from, to);
  }

  slow(from: string, to: string, slowMs: number, jitterMs: number): void {
    Object.assign(this.#link(from, to), { slowMs, jitterMs });
  }

  #link(from: string, to: string): Link {
    const key = `${from} ${to}`;
    let link = this.#links.get(key);
    if (link === undefined) {
      link = { cuts: new Set(), slowMs: 0, jitterMs: 0 };
      this.#links.set(key, link);
    }
    return link;
  }
}

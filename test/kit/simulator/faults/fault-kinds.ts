import { must } from '../../../../src/base/assert.ts';
import type { Random } from '../../../../src/base/random.ts';
import type { SimCluster, SimMember } from '../cluster/sim-cluster.ts';
import type { WorldClock } from '../world/world-clock.ts';

/** One direction between two hosts. */
export type Direction = readonly [from: string, to: string];

/** Both directions of each pair of hosts, one of either list. */
export function both(as: readonly string[], bs: readonly string[]): Direction[] {
  return as.flatMap((a) => bs.flatMap((b) => (a === b ? [] : [[a, b] as const, [b, a] as const])));
}

/** The context of one fault. It has its own random source, so omitting other faults does not affect it. */
export class FaultContext {
  /** Which of the run's faults it is. */
  readonly number: number;
  readonly cluster: SimCluster;
  readonly world: WorldClock;
  readonly clientHosts: readonly string[];
  /** The names of the active faults. */
  readonly active: ReadonlySet<string>;
  /** Adds a note to the story and to the situation coverage. */
  readonly note: (text: string) => void;
  /** Adds a note only to the story. */
  readonly detail: (text: string) => void;
  readonly #random: Random;

  constructor(options: {
    readonly number: number;
    readonly cluster: SimCluster;
    readonly world: WorldClock;
    readonly clientHosts: readonly string[];
    readonly active: ReadonlySet<string>;
    readonly random: Random;
    readonly note: (text: string) => void;
    readonly detail: (text: string) => void;
  }) {
    this.number = options.number;
    this.cluster = options.cluster;
    this.world = options.world;
    this.clientHosts = options.clientHosts;
    this.active = options.active;
    this.#random = options.random;
    this.note = options.note;
    this.detail = options.detail;
  }

  below(limit: number): number {
    return this.#random.below('fault', limit);
  }

  /** From `least` to below `most`; short times are likelier. */
  between(least: number, most: number): number {
    const share = (this.below(1_000) * this.below(1_000)) / 1_000_000;
    return Math.floor(least + share * (most - least));
  }

  /**
   * Draws an outage duration of at least `least` ms. It is usually short and below `most`. One in three lasts about as
   * long as a failover in this run, which is when bugs tend to appear.
   */
  lasting(least: number, most: number): number {
    return this.chance(3) ? this.electionTimeouts(0.5, 2.5) : this.between(least, most);
  }

  /** From `least` to below `most` election timeouts, ms. */
  electionTimeouts(least: number, most: number): number {
    const share = this.below(1_000) / 1_000;
    return Math.floor(this.cluster.electionTimeoutMs * (least + share * (most - least)));
  }

  /** Cuts these directions, independently of other cuts. Returns an idempotent function that heals them. */
  cut(directions: readonly Direction[]): () => void {
    const { links } = this.cluster;
    const reason = `fault ${this.number}`;
    for (const [from, to] of directions) links.cut(from, to, reason);
    return () => {
      for (const [from, to] of directions) links.heal(from, to, reason);
    };
  }

  chance(oneIn: number): boolean {
    return this.below(oneIn) === 0;
  }

  pick<T>(items: readonly T[]): T {
    return must(items[this.below(items.length)], 'something to pick');
  }

  /** Picks the leader or another member with equal probability. */
  victim(members: readonly SimMember[]): SimMember | undefined {
    if (members.length === 0) return undefined;
    const { leader } = this.cluster;
    return leader !== undefined && members.includes(leader) && this.chance(2) ? leader : this.pick(members);
  }

  /** Picks `count` items in random order. */
  sample<T>(items: readonly T[], count: number): readonly T[] {
    const left = [...items];
    const taken: T[] = [];
    while (taken.length < count && left.length > 0) taken.push(...left.splice(this.below(left.length), 1));
    return taken;
  }

  get majority(): number {
    return Math.floor(this.cluster.membership.voters.length / 2) + 1;
  }
}

export interface StartedFault {
  /** What happened, for the story. */
  readonly text: string;
  /** The fault's duration. Absent for an instantaneous fault. */
  readonly forMs?: number;
  readonly mend?: () => void;
  /** It may be over earlier. */
  readonly until?: Promise<unknown>;
}

export interface FaultKind {
  readonly name: string;
  /** Profiles weight faults by area. */
  readonly area: 'process' | 'network' | 'disk' | 'directory' | 'clock' | 'membership';
  readonly weight: number;
  /** Returns undefined if the fault does not apply now. */
  begin(context: FaultContext): StartedFault | undefined;
}

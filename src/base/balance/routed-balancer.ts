import { idHashOf } from '../instances/choose-instances.ts';
import { mixed } from '../random.ts';
import { partAt } from '../route-parts.ts';
import { Balancer, type BalancerOptions, type Outcome, type Target, type Wish } from './balancer.ts';
import { evenRoll } from './shares.ts';

/** The targets that get one share of the calls together. */
export interface TargetPart<T> {
  /** Unique among the parts, and the same from update to update. */
  readonly name: string;
  /** Undefined: the caller's cluster. */
  readonly cluster: string | undefined;
  readonly isGateway: boolean;
  /** 0: only called if there is no other. */
  readonly share: number;
  readonly targets: readonly T[];
  /** As for `Balancer.update`. */
  readonly nearRegistered: number;
}

interface Lane<T extends Target> extends Omit<TargetPart<T>, 'nearRegistered' | 'targets'> {
  readonly balancer: Balancer<T>;
}

/** Keeps the hash that chooses a version apart from the one that chooses an instance. */
const versionSalt = 0x5bd1e995;

/** Picks a cluster and a version according to the fallback and the route, and then an instance. */
export class RoutedBalancer<T extends Target> {
  readonly #options: BalancerOptions;
  readonly #roll: () => number;
  #lanes: readonly Lane<T>[] = [];
  #byTarget = new Map<string, Balancer<T>>();
  /** A random offset, so that callers that start together do not all call the new version at once. */
  #start: number | undefined;
  #turn = 0;

  /** @param roll Returns a random number in [0, 1). */
  constructor(options: BalancerOptions, roll: () => number) {
    this.#options = options;
    this.#roll = roll;
  }

  update(parts: readonly TargetPart<T>[], nowMs: number): void {
    const before = new Map(this.#lanes.map(({ balancer, name }) => [name, balancer]));
    this.#byTarget = new Map();
    this.#lanes = parts.map(({ nearRegistered, targets, ...part }) => {
      const balancer = before.get(part.name) ?? new Balancer<T>(this.#options, this.#roll);
      balancer.update(targets, nowMs, nearRegistered);
      if (parts.length > 1) for (const { id } of targets) this.#byTarget.set(id, balancer);
      return { ...part, balancer };
    });
  }

  /** The instance for the next call; undefined if there is none besides those of `except`. */
  pick(nowMs: number, wish: Wish = {}): T | undefined {
    const [first] = this.#lanes;
    if (this.#lanes.length < 2 && first?.cluster === undefined) return first?.balancer.pick(nowMs, wish);
    const { reach } = wish;
    let left = this.#lanes.filter(({ cluster, isGateway }) =>
      reach === 'own' ? cluster === undefined : !isGateway || reach === 'gateways',
    );
    let roll = this.#rollFor(wish.key);
    while (left.length > 0) {
      const lane = partAt(left, roll) ?? left[0];
      const picked = lane?.balancer.pick(nowMs, wish);
      if (picked !== undefined) return picked;
      left = left.filter((other) => other !== lane);
      if (wish.key === undefined) roll = this.#roll();
    }
    return undefined;
  }

  avoided(nowMs: number): readonly T[] {
    let all: readonly T[] = [];
    for (const { balancer } of this.#lanes) {
      const some = balancer.avoided(nowMs);
      all = all.length === 0 ? some : all.concat(some);
    }
    return all;
  }

  started(id: string): void {
    this.#balancerOf(id)?.started(id);
  }

  ended(id: string, nowMs: number, outcome?: Outcome): void {
    this.#balancerOf(id)?.ended(id, nowMs, outcome);
  }

  #balancerOf(id: string): Balancer<T> | undefined {
    return this.#lanes.length > 1 ? this.#byTarget.get(id) : this.#lanes[0]?.balancer;
  }

  /** A key keeps its version from call to call, and while the share of that version grows. */
  #rollFor(key: string | undefined): number {
    if (key !== undefined) return (mixed(idHashOf(key) ^ versionSalt) >>> 0) / 2 ** 32;
    this.#start ??= this.#roll();
    return evenRoll(this.#start, this.#turn++);
  }
}

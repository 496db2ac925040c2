// Judges a series of calls by where they arrived.
import type { Outcome } from './rig/arrivals.ts';

export interface Share {
  readonly backends: readonly string[];
  /** Of the successful calls. `some`: at least one. `any`: calls are allowed. */
  readonly percent: number | 'some' | 'any';
}

export interface Expectation {
  /** No request may arrive at any other backend. */
  readonly to: readonly Share[];
  /** The most calls that may fail, or `all` if none may succeed. */
  readonly failed: number | 'all';
  /** The most times that one call may arrive. */
  readonly attempts?: number | undefined;
  /** The most calls that one backend can serve. */
  readonly capacity?: number | undefined;
  /** The highest percentage that each of these backends may serve. */
  readonly atMost?: { readonly backends: readonly string[]; readonly percent: number } | undefined;
}

/** The probability, on each side, that a correct random caller misses its range. */
const falseAlarm = 1e-8;

/** The range of a binomial count, without its two improbable tails. */
export function plausibleRange(calls: number, percent: number): [least: number, most: number] {
  const least = (p: number): number => {
    if (p === 1) return calls;
    let logMass = calls * Math.log(1 - p);
    let count = 0;
    for (let tail = Math.exp(logMass); tail <= falseAlarm; tail += Math.exp(logMass)) {
      logMass += Math.log(((calls - count) * p) / ((count + 1) * (1 - p)));
      count++;
    }
    return count;
  };
  return [least(percent / 100), calls - least(1 - percent / 100)];
}

export class Tally {
  calls = 0;
  failed = 0;
  readonly #served = new Map<string, number>();
  readonly #reached = new Set<string>();
  #attempts = 0;
  #firstError: string | undefined;

  add({ arrivals, error }: Outcome): void {
    this.calls++;
    this.#attempts = Math.max(this.#attempts, arrivals.length);
    for (const { backend } of arrivals) this.#reached.add(backend);
    const backend = arrivals.findLast(({ isServed }) => isServed)?.backend;
    if (error === undefined && backend !== undefined) this.#served.set(backend, this.#servedBy([backend]) + 1);
    else {
      this.failed++;
      this.#firstError ??= error ?? 'the caller reported success, but no backend served the call';
    }
  }

  /** A violation that further calls cannot repair. */
  violation({ attempts = Infinity, capacity = Infinity, failed, to }: Expectation): string | undefined {
    const stray = [...this.#reached].find((name) => !to.some(({ backends }) => backends.includes(name)));
    if (stray !== undefined) return `${stray} must get no call`;
    if (this.#attempts > attempts) return `a call arrived ${this.#attempts} times`;
    const [overloaded] = [...this.#served].find(([, count]) => count > capacity) ?? [];
    if (overloaded !== undefined) return `${overloaded} can serve only ${capacity} calls`;
    if (failed === 'all') return this.failed < this.calls ? 'all calls must fail' : undefined;
    return this.failed > failed ? `at most ${failed} calls may fail` : undefined;
  }

  /** Counts the calls that failed, or that a wrong or overloaded backend served. */
  lost({ capacity = Infinity, to }: Expectation): number {
    const allowed = [...new Set(to.flatMap(({ backends }) => backends))];
    return allowed.reduce((rest, name) => rest - Math.min(capacity, this.#servedBy([name])), this.calls);
  }

  /** Whether a share has had no call yet, and chance can still explain that. `some` counts as 5 %. */
  needsMoreCalls({ to }: Expectation): boolean {
    return this.#unserved(to).some(
      ({ percent }) => plausibleRange(this.calls, typeof percent === 'number' ? percent : 5)[0] === 0,
    );
  }

  /** Throws unless the calls meet the expectation. */
  check(expectation: Expectation): void {
    const problem = this.violation(expectation) ?? this.#wrongShare(expectation.to) ?? this.#excess(expectation);
    if (problem !== undefined) throw new Error(`${problem}; ${this.toString()}`);
  }

  /** The percentage of the successful calls that the busiest of these backends served. */
  busiest(backends: readonly string[]): number {
    return (100 * Math.max(...backends.map((name) => this.#servedBy([name])))) / (this.calls - this.failed);
  }

  toString(): string {
    const parts = [...this.#served].map(([name, count]) => `${count} to ${name}`);
    if (this.failed > 0) parts.push(`${this.failed} failed (${this.#firstError?.replace(/\s+/g, ' ').slice(0, 200)})`);
    return `${this.calls} calls: ${parts.join(', ')}`;
  }

  #excess({ atMost }: Expectation): string | undefined {
    if (atMost === undefined || this.busiest(atMost.backends) <= atMost.percent) return undefined;
    return `none of ${atMost.backends.join('+')} may get more than ${atMost.percent} %`;
  }

  #wrongShare(shares: readonly Share[]): string | undefined {
    for (const { backends, percent } of shares) {
      if (typeof percent !== 'number') continue;
      const [least, most] = plausibleRange(this.calls - this.failed, percent);
      const count = this.#servedBy(backends);
      if (count < least || count > most) return `${backends.join('+')} must get ${percent} % (${least} to ${most})`;
    }
    const [unserved] = this.#unserved(shares);
    return unserved && `${unserved.backends.join('+')} must get calls`;
  }

  #unserved(shares: readonly Share[]): Share[] {
    return shares.filter(({ backends, percent }) => percent !== 'any' && this.#servedBy(backends) === 0);
  }

  #servedBy(backends: readonly string[]): number {
    return backends.reduce((sum, name) => sum + (this.#served.get(name) ?? 0), 0);
  }
}

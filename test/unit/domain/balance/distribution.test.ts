import { describe, expect, it } from 'vitest';
import { Balancer, type BalancerOptions, type Policy, type Target } from '../../../../src/domain/balance/balancer.ts';
import { SeededRandom } from '../../../../src/base/random.ts';

// A million calls to 100 instances, compared with the expected distribution.

const calls = 1_000_000;
const instances = 100;

function rollOf(seed: number): () => number {
  const random = new SeededRandom(seed);
  return () => random.below('roll', 2 ** 32) / 2 ** 32;
}

function balancer(
  policy: Policy,
  targets: readonly Target[],
  options: Partial<BalancerOptions> = {},
): Balancer<Target> {
  const made = new Balancer<Target>({ policy, zone: '', slowStartMs: 0, ...options }, rollOf(24));
  made.update(targets, 0);
  return made;
}

function targets(weightOf: (i: number) => number = () => 100): Target[] {
  return Array.from({ length: instances }, (_, i) => ({
    id: `web-${i}`,
    weight: weightOf(i),
    share: weightOf(i),
    priority: 0,
    zone: '',
  }));
}

/** Calls that each instance got. */
function spread(from: Balancer<Target>, all: readonly Target[], keyOf?: (i: number) => string): number[] {
  const counts = new Map(all.map(({ id }) => [id, 0]));
  for (let i = 0; i < calls; i++) {
    const { id = '' } = from.pick(0, { key: keyOf?.(i) }) ?? {};
    counts.set(id, (counts.get(id) ?? 0) + 1);
  }
  return [...counts.values()];
}

/** The largest deviation of a count, in standard deviations of independent draws. */
function worstDeviation(counts: readonly number[], shareOf: (i: number) => number): number {
  const deviations = counts.map((count, i) => {
    const share = shareOf(i);
    return Math.abs(count - calls * share) / Math.sqrt(calls * share * (1 - share));
  });
  return Math.max(...deviations);
}

/** Weights of 50, 100 and 200, in turn. */
const mixedWeight = (i: number): number => 50 * 2 ** (i % 3);
const mixedShare = (i: number): number =>
  mixedWeight(i) / targets(mixedWeight).reduce((sum, { weight }) => sum + weight, 0);

describe('a million calls', () => {
  it('are spread equally by round-robin, regardless of weights', () => {
    const all = targets(mixedWeight);
    const counts = spread(balancer('round-robin', all), all);
    expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1);
  });

  it('follow the weights with weighted-round-robin, closer than chance would', () => {
    const all = targets(mixedWeight);
    const counts = spread(balancer('weighted-round-robin', all), all);
    const off = counts.map((count, i) => Math.abs(count - calls * mixedShare(i)));
    expect(Math.max(...off)).toBeLessThan(10);
  });

  it('follow the weights with random, as independent draws do', () => {
    const all = targets(mixedWeight);
    const worst = worstDeviation(spread(balancer('random', all), all), mixedShare);
    // The largest of 100 normal deviations is between these in all but one of 10,000 cases.
    expect(worst).toBeGreaterThan(1);
    expect(worst).toBeLessThan(5);
  });

  it('keep the in-flight count of each instance near the average with least-loaded', () => {
    const mostUnderWay = (policy: Policy): number => {
      const from = balancer(policy, targets());
      const roll = rollOf(7);
      const open: string[] = [];
      const counts = new Map<string, number>();
      let most = 0;
      for (let i = 0; i < calls / 4; i++) {
        if (open.length === 10 * instances) {
          const [ended = ''] = open.splice(Math.floor(roll() * open.length), 1);
          from.ended(ended, 0);
          counts.set(ended, (counts.get(ended) ?? 0) - 1);
        }
        const { id = '' } = from.pick(0) ?? {};
        from.started(id);
        open.push(id);
        counts.set(id, (counts.get(id) ?? 0) + 1);
        most = Math.max(most, counts.get(id) ?? 0);
      }
      return most;
    };
    // With 10 on average, the better of two stays near it, and independent draws reach more than twice as many.
    expect(mostUnderWay('least-loaded')).toBeLessThanOrEqual(15);
    expect(mostUnderWay('random')).toBeGreaterThan(20);
  });

  it('give an idle instance with a small share no more than that share with least-loaded', () => {
    const usual = { weight: 100, zone: '', priority: 0 };
    const from = balancer('least-loaded', [
      { id: 'warm', share: 9, ...usual },
      { id: 'cold', share: 1, ...usual },
    ]);
    from.started('warm');
    const cold = Array.from({ length: 10_000 }, () => from.pick(0)).filter((picked) => picked?.id === 'cold');
    expect(cold.length / 10_000).toBeCloseTo(0.1, 1);
  });

  it('stay on one instance per key with consistent-hash; a removal moves only its own keys', () => {
    const all = targets();
    const keyOf = (i: number): string => `customer-${i % 100_000}`;
    const counts = spread(balancer('consistent-hash', all), all, keyOf);
    // 160 points an instance: shares differ by a standard deviation of 1 / √160.
    const off = counts.map((count) => Math.abs((count * instances) / calls - 1));
    expect(Math.max(...off)).toBeLessThan(5 / Math.sqrt(160));

    const [left, ...others] = all;
    const [before, after] = [balancer('consistent-hash', all), balancer('consistent-hash', others)];
    let moved = 0;
    for (let i = 0; i < 100_000; i++) {
      const wish = { key: keyOf(i) };
      const [was, is] = [before.pick(0, wish)?.id, after.pick(0, wish)?.id];
      if (was !== is) moved++;
      if (was !== left?.id) expect(is).toBe(was);
    }
    expect(moved / 100_000).toBeCloseTo((counts[0] ?? 0) / calls, 5);
  });
});

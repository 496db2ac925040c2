import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  Balancer,
  balancerBounds,
  type BalancerOptions,
  policies,
  type Target,
  type Wish,
} from '../../../../src/domain/balance/balancer.ts';
import type { AttemptReason } from '../../../../src/domain/balance/outcome.ts';
import { type GroupTarget, RoutedBalancer } from '../../../../src/domain/balance/routed-balancer.ts';
import { callableSet } from '../../../../src/domain/routing/callable-set.ts';
import { routingAnswer } from '../../../../src/domain/routing/routing.ts';
import { SeededRandom } from '../../../../src/base/random.ts';

const usual = { weight: 100, zone: '', priority: 0, share: 1 };

function rollOf(seed: number): () => number {
  const random = new SeededRandom(seed);
  return () => random.below('roll', 2 ** 32) / 2 ** 32;
}

function balancer(options: Partial<BalancerOptions> = {}): Balancer<Target> {
  return new Balancer<Target>({ policy: 'weighted-round-robin', zone: '', slowStartMs: 0, ...options }, rollOf(1));
}

function named(...ids: readonly string[]): Target[] {
  return ids.map((id) => ({ id, ...usual }));
}

/** The part of 1,000 calls that each instance gets, in percent. */
function shares(from: Balancer<Target>, nowMs: number = 0): Record<string, number> {
  const counts: Record<string, number> = {};
  for (let i = 0; i < 1_000; i++) {
    const { id = 'none' } = from.pick(nowMs) ?? {};
    counts[id] = (counts[id] ?? 0) + 0.1;
  }
  return Object.fromEntries(Object.entries(counts).map(([id, part]) => [id, Math.round(part)]));
}

function fail(from: Balancer<Target>, id: string, nowMs: number): void {
  from.started(id);
  from.ended(id, nowMs, { failed: true });
}

describe('zones', () => {
  function answerFor(zone: string, drained?: string): Target[] {
    const all = ['a1', 'a2', 'b1', 'b2'].map((id) => {
      return { id, weight: 100, zone: id.charAt(0), status: 0, failure: 0, drained: id === drained };
    });
    return routingAnswer(callableSet(all), { zone }).map(({ instance, ...target }) => ({ ...instance, ...target }));
  }

  it('keep the calls of their own callers', () => {
    const from = balancer({ zone: 'a' });
    from.update(answerFor('a'), 0);
    expect(shares(from)).toEqual({ a1: 50, a2: 50 });
  });

  it.each(['weighted-round-robin', 'round-robin'] as const)(
    'spill calls over when instances are missing: %s',
    (policy) => {
      const from = balancer({ zone: 'a', policy });
      from.update(answerFor('a', 'a1'), 0);
      // One of two is left, and takes 1.4 times its usual load.
      expect(shares(from)).toEqual({ a2: 70, b1: 15, b2: 15 });
    },
  );

  it('spill calls over when instances are avoided, and keep retries as long as they can', () => {
    const from = balancer({ zone: 'a' });
    from.update(answerFor('a'), 0);
    for (let i = 0; i < 20; i++) expect(from.pick(0, { except: new Set(['a1']) })?.id).toBe('a2');
    fail(from, 'a1', 0);
    expect(shares(from)).toEqual({ a2: 70, b1: 15, b2: 15 });
  });

  it('do not matter to callers without one, or whose zone has no instance', () => {
    for (const zone of ['', 'c']) {
      const from = balancer({ zone });
      from.update(answerFor(zone), 0);
      expect(shares(from)).toEqual({ a1: 25, a2: 25, b1: 25, b2: 25 });
    }
  });
});

describe('a new instance', () => {
  it('ramps up its share', () => {
    const from = balancer({ slowStartMs: 10_000 });
    from.update(named('a'), 0);
    from.update(named('a', 'b'), 1_000);
    expect(shares(from, 1_000)).toEqual({ a: 91, b: 9 });
    expect(shares(from, 6_000)).toEqual({ a: 67, b: 33 });
    expect(shares(from, 11_000)).toEqual({ a: 50, b: 50 });
  });

  it('gets its full share when the slow start is ended, unless its calls have failed', () => {
    const from = balancer({ slowStartMs: 10_000 });
    from.update(named('a'), 0);
    from.update(named('a', 'b', 'c'), 0);
    fail(from, 'c', 0);
    from.endSlowStart();
    expect(shares(from, balancerBounds.avoidMsMin)).toEqual({ a: 48, b: 48, c: 5 });
  });

  it('keeps returning slowly after a failure and a success, although the slow start is ended', () => {
    const from = balancer({ slowStartMs: 10_000 });
    from.update(named('a', 'b'), 0);
    fail(from, 'b', 0);
    from.ended('b', 1_000);
    from.endSlowStart();
    expect(shares(from, 1_000)).toEqual({ a: 91, b: 9 });
  });

  it('skips slow start if the caller has just started too', () => {
    const from = balancer({ slowStartMs: 10_000 });
    from.update(named('a', 'b'), 0);
    expect(shares(from)).toEqual({ a: 50, b: 50 });
  });
});

describe('reported load', () => {
  const report = (utilization: number): object => ({
    load: { utilization, requestsPerSecond: 100, errorsPerSecond: 0 },
  });

  it('shifts calls to servers with spare capacity; those without reports get an average share', () => {
    const from = balancer();
    from.update(named('busy', 'idle', 'silent'), 0);
    from.ended('busy', 0, report(0.9));
    from.ended('idle', 0, report(0.3));
    const found = shares(from, balancerBounds.shareAgeMsMax);
    expect(found).toEqual({ busy: 17, idle: 50, silent: 33 });
  });

  it('is ignored without a utilization, even if it has errors', () => {
    const from = balancer();
    from.update(named('busy', 'idle', 'unknown'), 0);
    from.ended('busy', 0, report(0.9));
    from.ended('idle', 0, report(0.3));
    from.ended('unknown', 0, { load: { utilization: 0, requestsPerSecond: 100, errorsPerSecond: 1 } });
    expect(shares(from, balancerBounds.shareAgeMsMax)).toEqual({ busy: 17, idle: 50, unknown: 33 });
  });

  it('is forgotten after a while', () => {
    const from = balancer();
    from.update(named('busy', 'idle'), 0);
    from.ended('busy', 0, report(0.9));
    from.ended('idle', 0, report(0.3));
    from.pick(balancerBounds.shareAgeMsMax);
    expect(shares(from, balancerBounds.reportAgeMsMax)).toEqual({ busy: 50, idle: 50 });
  });
});

describe('consistent hashing', () => {
  it.each(policies)('keeps overlapping calls with one key on one instance under %s, until it fails', (policy) => {
    const from = balancer({ policy, passOverSlow: true });
    from.update(named('a', 'b', 'c'), 0);
    const open = (nowMs: number): string => {
      const { id = '' } = from.pick(nowMs, { key: 'u' }) ?? {};
      from.started(id);
      return id;
    };
    const own = open(0);
    expect(new Set(Array.from({ length: 100 }, () => open(0)))).toEqual(new Set([own]));
    fail(from, own, 0);
    expect(open(0)).not.toBe(own);
    expect(open(balancerBounds.avoidMsMin)).toBe(own);
  });

  it('with a load bound, passes calls on when an instance has a quarter more than its share', () => {
    const from = balancer({ policy: 'consistent-hash', loadBoundPercent: 125 });
    from.update(named('a', 'b', 'c', 'd'), 0);
    const counts = new Map<string, number>();
    for (let i = 0; i < 400; i++) {
      const { id = '' } = from.pick(0, { key: 'the same' }) ?? {};
      from.started(id);
      counts.set(id, (counts.get(id) ?? 0) + 1);
    }
    expect(Math.max(...counts.values())).toBeLessThanOrEqual(126);
    expect(counts.size).toBe(4);
  });
});

describe('any balancer', () => {
  const target = fc.record({
    id: fc.constantFrom('a', 'b', 'c', 'd', 'e'),
    weight: fc.constantFrom(0, 1, 100, 10_000),
    priority: fc.integer({ min: 0, max: 3 }),
    share: fc.constantFrom(1, 1_000, 1_000_000),
    zone: fc.constantFrom('', 'a', 'b'),
  });
  const step = fc.oneof(
    fc.record({ update: fc.uniqueArray(target, { selector: ({ id }) => id }) }),
    fc.record({ ended: fc.constantFrom('a', 'b', 'c'), failed: fc.boolean() }),
    fc.record({ waitMs: fc.integer({ min: 1, max: 60_000 }) }),
  );

  it('picks a current instance unless all are excluded', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(...policies),
        fc.array(step),
        fc.subarray(['a', 'b', 'c']),
        (policy, steps, tried) => {
          const from = balancer({ policy, zone: 'a', slowStartMs: 10_000 });
          let present: readonly string[] = [];
          let nowMs = 0;
          for (const each of steps) {
            if ('update' in each) {
              present = each.update.map(({ id }) => id);
              from.update(each.update, nowMs);
            } else if ('waitMs' in each) nowMs += each.waitMs;
            else from.ended(each.ended, nowMs, { failed: each.failed });
            const except = new Set(tried);
            const left = present.filter((id) => !except.has(id));
            const picked = from.pick(nowMs, { except, key: 'k' })?.id;
            if (left.length === 0) expect(picked).toBeUndefined();
            else expect(left).toContain(picked);
            if (picked !== undefined) from.started(picked);
          }
        },
      ),
    );
  });
});

it.each([
  ['keeps its share', { share: 1 }, 50],
  ['starts slowly if it had no calls', { share: 0 }, 9],
  ['starts slowly if it was replaced', { incarnation: 1 }, 9],
])('after the removal of a route, an instance %s', (_, before, percent) => {
  const routed = new RoutedBalancer({ policy: 'weighted-round-robin', zone: '', slowStartMs: 10_000 }, rollOf(1));
  const targetOf = (id: string) => ({ id, ...usual, protocol: 'http', group: 0 });
  routed.update([targetOf('a'), { ...targetOf('b'), group: 1, ...before }], 0);
  routed.update([targetOf('a'), targetOf('b')], 60_000);
  const picked = Array.from({ length: 1_000 }, () => routed.pick(60_000)?.id);
  expect(picked.filter((id) => id === 'b').length / 10).toBeCloseTo(percent, 0);
});

describe('a group whose targets accept no connection', () => {
  /** The targets of the group `a` are `a1`, `a2` and so on. */
  function routed(groups: Readonly<Record<string, number>>, length = 3): RoutedBalancer<GroupTarget> {
    const from = new RoutedBalancer({ policy: 'weighted-round-robin', zone: '', slowStartMs: 0 }, rollOf(1));
    const targets = Object.entries(groups).flatMap(([name, share], group) =>
      named(...Array.from({ length }, (_, i) => `${name}${i + 1}`)).map((target) => {
        return { ...target, group, protocol: 'http', ...(share === 0 ? { priority: 2 } : { share }) };
      }),
    );
    from.update(targets, 0);
    return from;
  }

  function end(from: RoutedBalancer<GroupTarget>, ids: string, reason: AttemptReason = 'noConnection'): void {
    for (const id of ids.split(' ')) from.ended(id, 0, { failed: true, reason });
  }

  /** The tenths of the calls that each group gets. */
  function parts(from: RoutedBalancer<GroupTarget>, nowMs: number, wish?: Wish): Record<string, number> {
    const names = Array.from({ length: 1_000 }, () => from.pick(nowMs, wish)?.id.charAt(0) ?? '');
    return Object.fromEntries(
      [...new Set(names)].map((name) => [name, Math.round(names.filter((each) => each === name).length / 100)]),
    );
  }

  it('does not get the last attempt of a call that has missed it twice', () => {
    const from = routed({ a: 1, b: 1 }, 30);
    end(from, 'b1 b2');
    const groupsFor = (tried: string[], isRetry: boolean) =>
      new Set(Array.from({ length: 50 }, () => from.pick(0, { except: new Set(tried), isRetry })?.id[0]));
    expect(groupsFor(['b1', 'b2'], true)).toEqual(new Set('a'));
    expect(groupsFor(['b1'], true)).toEqual(new Set('ab'));
    expect(groupsFor(['b1', 'b2'], false)).toEqual(new Set('ab'));
  });

  it('gives nothing to a group with the share 0', () => {
    const from = routed({ a: 1, b: 1, z: 0 });
    end(from, 'b1 b2 b3');
    expect(parts(from, 0, { except: new Set(['a1', 'a2', 'a3']) })).toEqual({ b: 10 });
    end(from, 'a1 a2 a3');
    expect(parts(from, 0)).toEqual({ a: 5, b: 5 });
  });

  it('moves no key of another group', () => {
    const from = routed({ a: 1, b: 1, c: 1 });
    const groupsOfKeys = () => Array.from({ length: 100 }, (_, i) => from.pick(0, { key: `${i}` })?.group);
    const before = groupsOfKeys();
    end(from, 'a1 a2 a3');
    const after = groupsOfKeys();
    expect(after).not.toContain(0);
    expect(after.map((group, i) => (before[i] === 0 ? 0 : group))).toEqual(before);
  });
});

import { describe, it } from 'vitest';
import type { CommandBody } from '../../../../src/core/state-machine/types.ts';
import { expectViolation, expectClean, Story } from '../../../kit/simulator/checkers/story-kit.ts';

const ttlMs = 5_500;
const tickMs = 11;
/** The minimum lifetime with a pause: by the fastest clock, minus the ticks that count during the pause. */
const leastMs = 5_000 - (2 * tickMs) / 1.1;

const expire: CommandBody = { kind: 'expire-lease', leaseId: 1, epoch: 1, term: 1 };

/** Leader "a" is paused between these moments; the lease is granted at 1,000. */
function paused(fromMs: number, toMs: number): Story {
  const of = (member: string, least: number, most: number) => {
    const ms = member === 'a' ? Math.max(0, Math.min(most, toMs) - Math.max(least, fromMs)) : 0;
    return { ms, count: ms === 0 ? 0 : 1 };
  };
  const story = new Story({ pauses: { tickMs, of } });
  story.lead('a', 1);
  const granted = story.invoke({ kind: 'grant', ttlMs });
  story.apply({ kind: 'grant-lease', ttlMs });
  story.ok(granted, { leaseId: 1 });
  return story;
}

describe('the lease time checker', () => {
  it('accepts a lease that lives for its TTL plus the pauses of its leader', () => {
    const story = paused(2_000, 3_000);
    story.wait(leastMs + 1_000);
    story.apply(expire);
    expectClean(story);
  });

  it('detects an expiry that counts a pause of the leader', () => {
    const story = paused(2_000, 3_000);
    story.wait(leastMs + 999);
    story.apply(expire);
    const text = 'lease 1 of 5500 ms is ended by leader a of term 1, of the 5979 ms since it leads at 1000';
    expectViolation(story, 'lease-time', text, 'it was paused for 1000');
  });

  it('counts from the last acknowledged renewal', () => {
    const renewed = (): Story => {
      const story = paused(3_000, 4_000);
      story.wait(1_000);
      const operation = story.invoke({ kind: 'renew', leaseId: 1, ttlMs });
      story.ok(operation, { existed: true });
      story.wait(1_000);
      story.tell({ kind: 'kept', client: 'x', leaseId: 1, sinceMs: 2_500 });
      return story;
    };
    const good = renewed();
    good.wait(leastMs + 500);
    good.apply(expire);
    expectClean(good);
    const early = renewed();
    early.wait(leastMs + 499);
    early.apply(expire);
    expectViolation(early, 'lease-time', 'since a renewal at 2500 it was paused for 1000');
  });

  it('ignores pauses before the election and pauses of other members', () => {
    const before = paused(500, 1_000);
    before.wait(5_000);
    before.apply(expire);
    expectClean(before);
    const other = paused(2_000, 3_000);
    other.lead('b', 2);
    other.wait(5_000);
    const applied = { ...other.entry({ ...expire, term: 2 }), term: 2 };
    other.applyOn(applied, 'b');
    expectClean(other);
  });
});

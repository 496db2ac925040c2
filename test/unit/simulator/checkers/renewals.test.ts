import { describe, it } from 'vitest';
import { expectViolation, expectClean, Story } from '../../../kit/simulator/checkers/story-kit.ts';

const ttlMs = 60_000;

function leads(story: Story, member: string, term: number): void {
  story.lead(member, term);
  story.tell({ kind: 'replica', member, life: story.life(member), event: { kind: 'leading', term, leases: 1 } });
}

/** Leader "a" has granted a lease; "b" is elected, and a majority has taken an entry of its term. */
function deposed(): Story {
  const story = new Story();
  leads(story, 'a', 1);
  const granted = story.invoke({ kind: 'grant', ttlMs });
  story.apply({ kind: 'grant-lease', ttlMs });
  story.ok(granted, { leaseId: 1 });
  story.wait(100);
  leads(story, 'b', 2);
  story.committed('b', { index: story.index + 1, term: 2, hash: '', data: new Uint8Array(0) });
  return story;
}

function renew(story: Story, member: string, tookMs = 10): void {
  const operation = story.invoke({ kind: 'renew', leaseId: 1, ttlMs });
  story.wait(tookMs);
  story.ok(operation, { existed: true, member });
}

describe('the renewal checker', () => {
  it('detects a renewal confirmed by a deposed leader', () => {
    const story = deposed();
    story.wait(1);
    renew(story, 'a');
    expectViolation(
      story,
      'renewals',
      'a, leader of term 1, acknowledges a renewal of lease 1 sent at 1101',
      'at 1100',
    );
  });

  it('accepts a renewal sent before the new term, since its quorum round may have finished', () => {
    const story = deposed();
    renew(story, 'a', 50);
    expectClean(story);
  });

  it('accepts a renewal that the new leader confirmed, directly or through a follower', () => {
    const story = deposed();
    story.wait(1);
    renew(story, 'b');
    renew(story, 'c');
    const role = { role: 'follower', leader: 'b', ownTermCommitted: false } as const;
    story.tell({ kind: 'role', member: 'a', life: story.life('a'), term: 2, ...role });
    renew(story, 'a');
    expectClean(story);
  });
});

import { describe, it } from 'vitest';
import type { Action } from '../../../kit/simulator/types.ts';
import { expectViolation, expectClean, key, registerAction, Story } from '../../../kit/simulator/checkers/story-kit.ts';

const ttlMs = 5_500;

/** Sends a request that is rejected 100 ms later. `meanwhile` runs in between. */
function reject(story: Story, action: Action, reason: string, meanwhile: () => void = () => undefined): void {
  const operation = story.invoke(action, 'y');
  story.wait(50);
  meanwhile();
  story.wait(50);
  story.return(operation, { kind: 'refused', reason });
}

const ifAbsent = registerAction(7, { ifAbsent: true });

function granted(): Story {
  const story = new Story();
  const operation = story.invoke({ kind: 'grant', ttlMs });
  story.apply({ kind: 'grant-lease', ttlMs });
  story.ok(operation, { leaseId: 1 });
  return story;
}

function expire(story: Story): void {
  story.wait(ttlMs);
  story.apply({ kind: 'expire-lease', leaseId: 1, epoch: 1, term: 1 });
}

describe('the rejection checker', () => {
  it('accepts a rejection that was justified at any time during the call', () => {
    const story = new Story();
    story.register(1);
    reject(story, ifAbsent, 'ALREADY_REGISTERED');
    reject(story, registerAction(8, { ifIncarnation: 99 }), 'SUPERSEDED');
    // Removed, and put again, before the answer.
    reject(story, ifAbsent, 'ALREADY_REGISTERED', () => story.deregister());
    reject(story, registerAction(9, { ifIncarnation: 1 }), 'UNKNOWN_INSTANCE');
    reject(story, ifAbsent, 'ALREADY_REGISTERED', () => {
      story.register(2);
      story.deregister();
    });
    reject(story, { kind: 'batch', keys: [key], values: [5], absent: [key] }, 'ALREADY_REGISTERED', () => {
      story.register(3);
    });
    expectClean(story);
  });

  it('detects a rejection caused by an instance that was removed before the request', () => {
    const story = new Story();
    story.register(1);
    story.deregister();
    reject(story, ifAbsent, 'ALREADY_REGISTERED');
    expectViolation(story, 'refusals', 'that was not so between revision 2 and now, where the log has nothing');
  });

  it('detects a rejection of the current incarnation, or for a condition that was not requested', () => {
    const story = new Story();
    story.register(1);
    reject(story, registerAction(8, { ifIncarnation: 1 }), 'SUPERSEDED');
    expectViolation(story, 'refusals', 'incarnation 1');
    const free = new Story();
    free.register(1);
    reject(free, registerAction(8), 'ALREADY_REGISTERED');
    expectViolation(free, 'refusals', 'that was not so');
    const there = new Story();
    there.register(1);
    reject(there, registerAction(8, { ifIncarnation: 1 }), 'UNKNOWN_INSTANCE');
    expectViolation(there, 'refusals', 'that was not so');
  });

  it('detects a rejected batch whose instances did not exist', () => {
    const story = new Story();
    reject(story, { kind: 'batch', keys: [key], values: [5], absent: [key] }, 'ALREADY_REGISTERED');
    expectViolation(story, 'refusals', `none of ${key} was there meanwhile`);
  });

  it('accepts a lease that is reported as unknown after it ended', () => {
    const story = granted();
    const renewal = story.invoke({ kind: 'renew', leaseId: 1, ttlMs });
    expire(story);
    story.ok(renewal, { existed: false });
    reject(story, registerAction(2, { lifetime: 'lease', leaseId: 1 }), 'UNKNOWN_LEASE');
    expectClean(story);
  });

  it.each([
    ['a renewal', { kind: 'renew', leaseId: 1, ttlMs }],
    ['a revocation', { kind: 'revoke', leaseId: 1 }],
  ] as const)('detects %s that reports a live lease as unknown', (_what, action) => {
    const story = granted();
    story.ok(story.invoke(action), { existed: false });
    expectViolation(story, 'refusals', 'lease 1 is said to be gone, it has not ended');
  });

  it('detects a registration that is rejected although its lease is live', () => {
    const story = granted();
    reject(story, registerAction(2, { lifetime: 'lease', leaseId: 1 }), 'UNKNOWN_LEASE');
    expectViolation(story, 'refusals', 'lease 1 is said to be gone, it has not ended');
  });
});

import { describe, it } from 'vitest';
import type { Action, Outcome } from '../../../kit/simulator/types.ts';
import { key, registerAction, registerBody, Story, expectClean } from '../../../kit/simulator/checkers/story-kit.ts';

const discover: Action = {
  kind: 'discover',
  service: 'api',
  consistency: 'linearizable',
  minRevision: 0,
  filtered: false,
};

/** Ignores the log checkers, so that only the clients' observations count. */
function only(story: Story): string {
  const found = story.breaches.find(({ checker }) => checker === 'linearizability');
  return found?.text ?? '';
}

function answered(story: Story, action: Action, outcome: Outcome, client = 'x'): void {
  story.return(story.invoke(action, client), outcome);
}

describe('the linearizability checker', () => {
  it('accepts a run of all kinds of calls', ({ expect }) => {
    const story = new Story();
    story.register(1);
    const open = story.invoke(registerAction(2), 'y');
    story.register(3, { lifetime: 'new', ttlMs: 5_000 });
    const seen = story.seen();
    answered(story, discover, { kind: 'ok', revision: 2, member: 'a', instances: seen === undefined ? [] : [seen] });
    story.apply(registerBody(registerAction(2)));
    story.return(open, { kind: 'unknown', reason: 'OUTCOME_UNKNOWN' });
    answered(story, registerAction(4, { ifAbsent: true }), { kind: 'refused', reason: 'ALREADY_REGISTERED' });
    answered(story, { kind: 'update', key, value: 5, incarnation: 1 }, { kind: 'refused', reason: 'SUPERSEDED' });
    answered(story, registerAction(6), { kind: 'failed', reason: 'NO_LEADER' });
    answered(story, registerAction(7, { lifetime: 'lease', leaseId: 9 }), { kind: 'refused', reason: 'UNKNOWN_LEASE' });
    story.deregister();
    story.deregister();
    answered(story, discover, { kind: 'ok', revision: story.revision, member: 'a', instances: [] });
    story.end();
    expect(only(story)).toBe('');
    expectClean(story);
  });

  it('detects a read of an overwritten value, and a wrong removal result', ({ expect }) => {
    const read = new Story();
    read.register(1);
    const before = read.seen();
    read.register(2);
    answered(read, discover, { kind: 'ok', revision: 2, member: 'a', instances: before === undefined ? [] : [before] });
    read.end();
    expect(only(read)).toContain(key);
    const removal = new Story();
    removal.register(1);
    answered(
      removal,
      { kind: 'deregister', key, incarnation: 0 },
      { kind: 'ok', revision: 1, member: 'a', existed: false },
    );
    removal.end();
    expect(only(removal)).toContain(key);
    const missing = new Story();
    missing.register(1);
    answered(missing, discover, { kind: 'ok', revision: 1, member: 'a', instances: [] });
    missing.end();
    expect(only(missing)).toContain(key);
  });

  it('detects a half-lost batch and an impossible rejection', ({ expect }) => {
    const batch = new Story();
    const keys = [key, 'default/api/two'];
    answered(batch, { kind: 'batch', keys, values: [1, 2] }, { kind: 'ok', revision: 1, member: 'a' });
    answered(
      batch,
      { kind: 'deregister', key, incarnation: 0 },
      { kind: 'ok', revision: 1, member: 'a', existed: false },
    );
    batch.end();
    expect(only(batch)).toContain(key);
    const rejection = new Story();
    answered(rejection, registerAction(1, { ifAbsent: true }), { kind: 'refused', reason: 'ALREADY_REGISTERED' });
    rejection.end();
    expect(only(rejection)).toContain(key);
    const update = new Story();
    const changed = { kind: 'ok', revision: 1, member: 'a', changed: true } as const;
    answered(update, { kind: 'update', key, value: 1, incarnation: 1 }, changed);
    update.end();
    expect(only(update)).toContain(key);
  });

  it('skips session keys, stale and filtered reads, and inconsistent pages', ({ expect }) => {
    const story = new Story();
    story.register(1);
    const nothing = { kind: 'ok', revision: 1, member: 'a', instances: [] } as const;
    answered(story, { ...discover, consistency: 'stale' }, nothing);
    answered(story, { ...discover, filtered: true }, nothing);
    answered(story, discover, { ...nothing, inexact: true });
    story.end();
    expect(only(story)).toBe('');
    const session = new Story();
    session.register(1);
    session.invoke(registerAction(2, { lifetime: 'session', leaseId: 1 }));
    answered(session, discover, nothing);
    session.end();
    expect(only(session)).toBe('');
  });
});

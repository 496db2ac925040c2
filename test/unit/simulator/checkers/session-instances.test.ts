import { describe, it } from 'vitest';
import type { HeldBySession } from '../../../kit/simulator/types.ts';
import {
  key,
  nameOf,
  registerAction,
  specOf,
  Story,
  expectViolation,
  expectClean,
} from '../../../kit/simulator/checkers/story-kit.ts';

const ttlMs = 5_000;

/** Session 1 of client x, with one instance as incarnation 1. */
function held(): Story {
  const story = new Story();
  const operation = story.invoke({ kind: 'open-session', ttlMs });
  story.apply({ kind: 'open-session', ttlMs });
  story.ok(operation, { leaseId: 1 });
  const start = story.invoke(registerAction(1, { lifetime: 'session', leaseId: 1 }));
  const register = { kind: 'register', name: nameOf(key), spec: specOf(key, 1), restore: false, ownIncarnation: 0 };
  const operations = [{ ...register, kind: 'register' } as const];
  story.apply({ kind: 'write-session', sessionId: 1, attachment: 1, sequence: 1, operations });
  story.ok(start, { incarnation: 1 });
  return story;
}

function tell(story: Story, fields: Partial<HeldBySession>): void {
  const usual = { sessionId: 1, state: 'live', instances: [{ key, incarnation: 1 }] } as const;
  story.tell({ kind: 'holds', client: 'x', held: { ...usual, ...fields } });
}

describe('the session instance checker', () => {
  it('accepts a session that knows which instances it holds and has lost', () => {
    const story = held();
    tell(story, {});
    story.register(2, {}, [], 'y');
    tell(story, { instances: [] });
    expectClean(story);
  });

  it('detects a session that was not notified of a lost instance', () => {
    const story = held();
    story.register(2, {}, [], 'y');
    tell(story, {});
    expectViolation(story, 'holdings', 'session 1 of x believes to hold', 'as incarnation 1: value 2 incarnation 2');
  });

  it('detects a held instance that is gone or has another incarnation', () => {
    const gone = held();
    gone.deregister();
    tell(gone, {});
    expectViolation(gone, 'holdings', 'believes to hold', 'nothing');
    const other = held();
    tell(other, { instances: [{ key, incarnation: 2 }] });
    expectViolation(other, 'holdings', 'as incarnation 2: value 1 incarnation 1');
  });

  it('detects an instance that its session does not know of', () => {
    const story = held();
    tell(story, { instances: [] });
    expectViolation(story, 'holdings', `does not know that it holds ${key}`);
  });

  it('detects a session that is not live after the cluster has settled', () => {
    for (const state of ['connecting', 'uncertain', 'ended'] as const) {
      const story = held();
      tell(story, { state });
      expectViolation(story, 'holdings', `session 1 of x is ${state}`);
    }
  });
});

import { describe, expect, it } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import { key, registerAction, registerBody, Story } from '../../../kit/simulator/checkers/story-kit.ts';
import type { Applied } from '../../../kit/simulator/checkers/ledger.ts';
import type { Action, Operation, Outcome } from '../../../kit/simulator/types.ts';
import { judge } from '../../../kit/chaos/verdict/judge.ts';
import type { Recorded } from '../../../kit/chaos/verdict/run-record.ts';

/** Two consecutive registrations of one key, and the responses that their client received. */
class Told {
  readonly log: Applied[] = [];
  readonly events: Recorded[] = [];
  readonly #story = new Story();

  call(action: Action, outcome: Outcome): void {
    const atMs = this.events.length * 10;
    const operation: Operation = {
      number: this.events.length,
      client: 'x',
      action,
      startMs: atMs,
      endMs: atMs + 10,
      outcome,
    };
    this.events.push({ atMs, event: { kind: 'invoked', operation } });
    this.events.push({ atMs: atMs + 10, event: { kind: 'returned', operation } });
  }

  register(value: number): void {
    const action = registerAction(value);
    const applied = this.#story.entry(registerBody(action));
    const { revision } = applied;
    this.log.push(applied);
    this.call(action, { kind: 'ok', revision, member: 'a', incarnation: revision, replaced: revision > 1 });
  }

  read(revision: number, value: number, consistency: 'linearizable' | 'stale' = 'linearizable'): void {
    const action = { kind: 'discover', service: 'api', consistency, minRevision: 0 } as const;
    const seen = { key, value, incarnation: revision, modifyRevision: revision, leaseId: 0 };
    const outcome = {
      kind: 'ok',
      revision,
      member: 'a',
      ageMs: consistency === 'stale' ? 60_000 : 0,
      instances: [seen],
    } as const;
    this.call({ ...action, filtered: false }, outcome);
  }

  verdict(log: readonly Applied[] = this.log, hash: string = must(log.at(-1), 'last entry').hash) {
    const states = [{ member: 'b', appliedIndex: log.length, stateHash: hash }];
    return judge({ events: this.events, states }, log);
  }
}

function told(): Told {
  const story = new Told();
  story.register(1);
  story.register(2);
  return story;
}

describe('checking a run', () => {
  it('accepts responses that match the log', () => {
    const story = told();
    story.read(2, 2);
    const { violations, undecided, history } = story.verdict();
    expect([violations, undecided]).toEqual([[], '']);
    expect(history.map(({ input }) => input.kind)).toEqual(['register', 'register', 'read']);
  });

  it('detects an acknowledged write missing from the log', () => {
    const story = told();
    const { violations } = story.verdict(story.log.slice(0, 1));
    expect(violations[0]).toMatchObject({ checker: 'acknowledged', text: expect.stringContaining('the log ends') });
  });

  it('detects a stale linearizable read', () => {
    const story = told();
    story.read(1, 1);
    const checkers = new Set(story.verdict().violations.map(({ checker }) => checker));
    expect([...checkers]).toEqual(['reads', 'linearizability']);
  });

  it('detects a member whose revision decreases, except across a restart', () => {
    for (const isStarted of [false, true]) {
      const story = told();
      story.read(2, 2, 'stale');
      if (isStarted) {
        story.events.push({ atMs: story.events.length * 10, event: { kind: 'started', member: 'a', life: 2 } });
      }
      story.read(1, 1, 'stale');
      expect(story.verdict().violations.map(({ checker }) => checker)).toEqual(isStarted ? [] : ['reads']);
    }
  });

  it('detects a member whose state has diverged', () => {
    const { violations } = told().verdict(undefined, 'f00d');
    expect(violations).toEqual([expect.objectContaining({ checker: 'state-hash' })]);
  });
});

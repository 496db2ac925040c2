import { describe, expect, it } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import type { Action, Operation, Outcome } from '../../../kit/simulator/types.ts';
import { key, Story, expectViolation, expectClean } from '../../../kit/simulator/checkers/story-kit.ts';

const other = 'default/api/two';
type Discover = Extract<Action, { kind: 'discover' }>;
type Ok = Extract<Outcome, { kind: 'ok' }>;

function ask(story: Story, fields: Partial<Discover> = {}): Operation {
  const consistency = 'linearizable';
  return story.invoke({ kind: 'discover', service: 'api', consistency, minRevision: 0, filtered: false, ...fields });
}

/** Both instances as they are now, unless the fields say otherwise. */
function respond(story: Story, operation: Operation, fields: Partial<Ok> = {}): void {
  const instances = [key, other].flatMap((name) => story.seen(name) ?? []);
  story.ok(operation, { instances, ageMs: 0, inexact: false, ...fields });
}

function told(): Story {
  const story = new Story();
  story.register(1);
  story.register(2, { key: other });
  return story;
}

describe('the read checker', () => {
  it('accepts linearizable, stale, filtered and paged responses', () => {
    const story = told();
    const before = must(story.seen(), 'instance');
    respond(story, ask(story));
    const stale = ask(story, { consistency: 'stale' });
    story.register(3);
    respond(story, stale, {
      revision: 2,
      instances: [before, must(story.seen(other), 'other')],
      member: 'b',
      ageMs: 100,
    });
    respond(story, ask(story, { filtered: true }), { instances: [must(story.seen(), 'one')] });
    respond(story, ask(story), { instances: [before, must(story.seen(other), 'other')], inexact: true });
    respond(story, ask(story, { minRevision: 3, consistency: 'stale' }));
    expect(story.breaches.filter(({ checker }) => checker === 'reads')).toEqual([]);
  });

  it('detects a linearizable response that is older than an earlier response or watch batch', () => {
    const story = told();
    respond(story, ask(story), { revision: 1, instances: [must(story.seen(), 'one')] });
    expectViolation(story, 'reads', 'answered revision 1, when it was asked 2 was known already');
    const watched = new Story();
    watched.register(1);
    watched.tell({
      kind: 'watch-opened',
      watch: 1,
      client: 'x',
      since: 0,
      about: { service: 'api', prefix: '', tag: '' },
    });
    watched.step({ kind: 'snapshot', events: [watched.put()] });
    respond(watched, ask(watched), { revision: 0, instances: [] });
    expectViolation(watched, 'reads', 'answered revision 0, when it was asked 1 was known already');
  });

  it('allows a response to miss a concurrent write', () => {
    const story = told();
    const operation = ask(story);
    const instances = [key, other].map((name) => must(story.seen(name), 'instance'));
    story.register(3);
    respond(story, operation, { revision: 2, instances });
    expect(story.breaches.filter(({ checker }) => checker === 'reads')).toEqual([]);
  });

  it('detects a response below the minimum revision', () => {
    const story = told();
    respond(story, ask(story, { consistency: 'stale', minRevision: 3 }));
    expectViolation(story, 'reads', 'answered revision 2, asked for at least 3');
  });

  it('detects a response that understates its age by more than clock drift allows', () => {
    const old = (ageMs: number): Story => {
      const story = new Story();
      story.register(1);
      story.wait(1_000);
      const instances = [must(story.seen(), 'one')];
      story.register(2, { key: other });
      story.wait(900);
      respond(story, ask(story, { consistency: 'stale' }), { revision: 1, instances, ageMs });
      return story;
    };
    expectViolation(old(809), 'reads', 'answered revision 1 of age 809 ms, 2 was known before');
    expectClean(old(810));
    expectViolation(old(-1), 'reads', 'an age of -1 ms');
  });

  it('detects non-monotonic reads by one client from one process', () => {
    const story = told();
    const stale = { consistency: 'stale' } as const;
    respond(story, ask(story, stale), { ageMs: 9e15, member: 'b' });
    const one = [must(story.seen(), 'one')];
    respond(story, ask(story, stale), { ageMs: 9e15, member: 'c', revision: 1, instances: one });
    expectClean(story);
    respond(story, ask(story, stale), { ageMs: 9e15, member: 'b', revision: 1, instances: one });
    expectViolation(story, 'reads', 'b answered revision 1, this client had 2 from it before');
    const restarted = told();
    respond(restarted, ask(restarted, stale), { ageMs: 9e15, member: 'b' });
    restarted.tell({ kind: 'started', member: 'b', life: 2 });
    respond(restarted, ask(restarted, stale), { ageMs: 9e15, member: 'b', revision: 1, instances: one });
    expectClean(restarted);
  });

  const contents: readonly (readonly [string, (story: Story) => Partial<Ok>, string])[] = [
    ['lacks an instance', (story) => ({ instances: [must(story.seen(), 'one')] }), 'default/api/two was value 2'],
    ['shows one twice', (story) => ({ instances: [story.seen(), story.seen()].flatMap((one) => one ?? []) }), 'twice'],
    [
      'shows another value',
      (story) => ({ instances: [{ ...must(story.seen(), 'one'), value: 9 }, must(story.seen(other), 'two')] }),
      'default/api/one was value 1 incarnation 1 at 1 lease 0, answered was value 9',
    ],
    [
      'shows what is not there',
      (story) => ({
        instances: [key, other, 'default/api/x'].map((name) => ({ ...must(story.seen(), 'one'), key: name })),
        inexact: true,
      }),
      'default/api/two was nothing',
    ],
  ];
  it.each(contents)('detects a response that %s', (_what, fields, text) => {
    const story = told();
    respond(story, ask(story), fields(story));
    expectViolation(story, 'reads', text);
  });

  it('detects a filtered response with an outdated instance, and a response with a future revision', () => {
    const story = told();
    const before = must(story.seen(), 'one');
    story.register(3);
    respond(story, ask(story, { filtered: true }), { instances: [before] });
    expectViolation(story, 'reads', 'was value 3 incarnation 3 at 3 lease 0, answered was value 1');
    const future = told();
    respond(future, ask(future), { revision: 7 });
    expectClean(future);
    future.end();
    expectViolation(future, 'reads', 'answered revision 7, the log ends at 2');
  });

  it('checks a response once the log reaches its revision', () => {
    const story = told();
    story.invoke({ kind: 'deregister', key: other, incarnation: 0 });
    const operation = ask(story);
    const applied = story.entry({
      kind: 'deregister',
      name: { namespace: 'default', service: 'api', id: 'two' },
      incarnation: 0,
    });
    respond(story, operation, { instances: [must(story.seen(), 'one'), { ...must(story.seen(), 'one'), key: other }] });
    expectClean(story);
    story.applyOn(applied, 'a');
    expectViolation(story, 'reads', 'default/api/two was nothing');
  });
});

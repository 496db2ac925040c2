import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isOrderable, type Successors } from '../../../kit/simulator/linearizability/brute-force.ts';
import { checkInstances } from '../../../kit/simulator/linearizability/check-instances.ts';
import { checkLinearizable } from '../../../kit/simulator/linearizability/check-linearizable.ts';
import { instanceModelFor } from '../../../kit/simulator/linearizability/instance-model.ts';
import {
  applyReference,
  expirySteps,
  type ReferenceInstance,
  emptyReference,
} from '../../../kit/simulator/linearizability/reference-instance.ts';
import type { InstanceInput, InstanceOperation, InstanceOutput } from '../../../kit/simulator/linearizability/types.ts';
import { cases } from '../../../kit/project/effort.ts';

const incarnation = fc.nat(5);
const content = fc.integer({ min: 1, max: 6 });
const session = fc.constantFrom('s', 't');

const input: fc.Arbitrary<InstanceInput> = fc.oneof(
  { weight: 3, arbitrary: fc.constant({ kind: 'read' } as const) },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('register' as const),
      content,
      lifetime: fc.constantFrom({ kind: 'persistent' } as const, { kind: 'lease' } as const),
      condition: fc.oneof(
        fc.constantFrom({ kind: 'none' } as const, { kind: 'if-absent' } as const),
        incarnation.map((is) => ({ kind: 'if-incarnation', incarnation: is + 1 }) as const),
      ),
    }),
  },
  fc.record({
    kind: fc.constant('register' as const),
    content,
    lifetime: fc.constant({ kind: 'persistent' } as const),
    condition: fc.constant({ kind: 'keep-equal' } as const),
  }),
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('register' as const),
      content,
      lifetime: session.map((is) => ({ kind: 'session', session: is }) as const),
      condition: fc.oneof(
        fc.constant({ kind: 'none' } as const),
        incarnation.map((is) => ({ kind: 'restore', ownIncarnation: is }) as const),
      ),
    }),
  },
  incarnation.chain((is) => content.map((what) => ({ kind: 'update', content: what, incarnation: is + 1 }) as const)),
  fc.record({ kind: fc.constant('update' as const), content, incarnation, session }),
  incarnation.map((is) => ({ kind: 'deregister', incarnation: is }) as const),
  fc.record({ kind: fc.constant('deregister' as const), incarnation, session }),
);

const call = fc.record({
  input,
  before: fc.nat(12),
  after: fc.nat(12),
  chance: fc.nat(11),
  isOpen: fc.nat(4).map((is) => is === 0),
  isTelling: fc.boolean(),
});

const history = fc.record({
  calls: fc.array(call, { minLength: 1, maxLength: 6 }),
  swapped: fc.option(fc.tuple(fc.nat(5), fc.nat(5))),
});

/** A valid history of one instance, possibly with two responses swapped. */
function operationsOf({ calls, swapped }: typeof history extends fc.Arbitrary<infer Is> ? Is : never) {
  let state = emptyReference;
  const operations = calls.map(
    ({ input: asked, before, after, chance, isOpen, isTelling }, index): InstanceOperation => {
      const at = index * 5;
      const times = { client: `c${index}`, key: 'x', start: at - before, input: asked };
      const possible = expirySteps(state);
      const [response, next] = applyReference(possible[chance] ?? state, asked, index + 1);
      if (!isOpen || chance % 2 === 0) state = next;
      if (isOpen) return { ...times, end: Infinity, output: undefined };
      const output =
        isTelling || response.kind !== 'refused' ? response : { kind: response.kind, reason: response.reason };
      return { ...times, end: at + after, output };
    },
  );
  const [one, other] = (swapped ?? []).map((index) => operations[index]);
  if (one?.output === undefined || other?.output === undefined) return operations;
  return operations.map((operation) => {
    if (operation === one) return { ...operation, output: other.output };
    return operation === other ? { ...operation, output: one.output } : operation;
  });
}

const incarnationsMax = 7;

/** All successor states, with any expiry first and any possible incarnation. */
const successors: Successors<InstanceInput, InstanceOutput, ReferenceInstance> = (state, asked, output) => {
  const next = new Map<string, ReferenceInstance>();
  for (const now of expirySteps(state)) {
    for (const given of incarnationsAbove(state.floor)) {
      const [response, after] = applyReference(now, asked, given);
      if (output === undefined || isAnswer(response, output)) next.set(JSON.stringify(after), after);
    }
  }
  return [...next.values()];
};

/** All incarnations that a response may contain, and one that none does. */
function incarnationsAbove(floor: number): readonly number[] {
  const told = Array.from({ length: incarnationsMax }, (_, index) => index + 1);
  return [floor + 0.5, ...told.filter((is) => is > floor)];
}

function isAnswer(response: InstanceOutput, told: InstanceOutput): boolean {
  if (response.kind !== 'refused' || told.kind !== 'refused') return isDeepStrictEqual(response, told);
  return response.reason === told.reason && (told.incarnation ?? response.incarnation) === response.incarnation;
}

describe('the instance model, compared with brute force', () => {
  it('agrees, even if reads reveal operations without a response', async () => {
    const seen = { true: 0, false: 0 };
    // Run more cases manually. Each tries every order of up to six operations.
    const numRuns = cases(1_500);
    await fc.assert(
      fc.property(history, (drawn) => {
        const operations = operationsOf(drawn);
        const expected = isOrderable(operations, emptyReference, successors);
        seen[`${expected}`] += 1;
        const model = instanceModelFor(operations);
        expect(checkLinearizable(operations, model).ok).toBe(expected);
        expect(checkInstances(operations).ok).toBe(expected);
      }),
      { numRuns },
    );
    expect(Math.min(seen.true, seen.false)).toBeGreaterThan(numRuns / 10);
  });
});

import { expect, it } from 'vitest';
import { CollectedTurn, type ConsensusTurn, onlyAccepts } from '../../../src/core/replica/consensus/consensus-turn.ts';

const accepting: ConsensusTurn = {
  ...new CollectedTurn().take(1),
  proposed: [{ id: 1, result: { accepted: true, index: 2, term: 1 } }],
};

it('the report of an accepted proposal may wait', () => {
  expect(onlyAccepts(accepting)).toBe(true);
});

it('the report of a rejected proposal may not wait', () => {
  const proposed = [...accepting.proposed, { id: 2, result: { accepted: false, reason: 'not-leader' } } as const];
  expect(onlyAccepts({ ...accepting, proposed })).toBe(false);
});

// The fields come from the turn itself, so a new field fails here until `onlyAccepts` handles it.
it.each(Object.entries(accepting).filter(([field]) => field !== 'proposed' && field !== 'commit'))(
  'a turn with %s may not wait',
  (field, none) => {
    expect(onlyAccepts({ ...accepting, [field]: Array.isArray(none) ? [{}] : {} })).toBe(false);
  },
);

import { expect, it } from 'vitest';
import { withDownReason } from '../../../src/cli/run/down-reason.ts';

it('removes the reason after a recovery, and omits it if the metadata is full', () => {
  const down = withDownReason({ team: 'a' }, 'why');
  expect([down, withDownReason(down, undefined)]).toEqual([
    { team: 'a', 'rollcall-down-reason': 'why' },
    { team: 'a' },
  ]);
  const pairs = Object.fromEntries(Array.from({ length: 64 }, (_, i) => [`k${i}`, '']));
  for (const full of [pairs, { k: 'x'.repeat(8_190) }]) expect(withDownReason(full, 'why')).toEqual(full);
});

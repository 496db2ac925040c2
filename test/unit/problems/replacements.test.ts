import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Departure, Loss, Recorded } from '../../../src/registry/problems/instance-events.ts';
import { unreplaced } from '../../../src/registry/problems/replacements.ts';

const startMs = 1e9;
const fates = ['lost', 'returns', 'replaced', 'replaced ahead', 'restarted', 'restarted ahead'] as const;

it('lists as many losses as the service lacks, however faults and planned work mix', () => {
  const event = fc.record({
    fate: fc.constantFrom(...fates),
    atS: fc.nat(600),
    delayS: fc.integer({ min: 1, max: 25 }),
  });
  fc.assert(
    fc.property(fc.array(event, { maxLength: 12 }), (events) => {
      const [losses, departures, returns, startsMs]: [Recorded<Loss>[], Departure[], { startMs: number }[], number[]] =
        [[], [], [], []];
      for (const [i, { atS, delayS, fate }] of events.entries()) {
        const atMs = startMs + atS * 1_000 + i;
        const nextMs = atMs + (fate.endsWith('ahead') ? -delayS : delayS) * 1_000;
        const place = { instance: `i${i}`, host: '', version: '', zone: '' };
        if (fate !== 'lost') startsMs.push(nextMs);
        if (fate === 'returns') returns.push({ startMs: nextMs });
        else if (fate.startsWith('restarted')) departures.push({ startMs: 1, leftMs: atMs });
        else losses.push({ target: 'default/web', atMs, createdMs: 1, crash: '', ...place });
      }
      const lacking = events.filter(({ fate }) => fate === 'lost');
      expect(unreplaced(losses, startsMs, { losses, departures, returns })).toHaveLength(lacking.length);
    }),
  );
});

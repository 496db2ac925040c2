import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Departure, Loss, Recorded, Return } from '../../../src/registry/problems/instance-events.ts';
import { unreplaced } from '../../../src/registry/problems/replacements.ts';

const startMs = 1e9;
const fates = ['lost', 'returns', 'replaced', 'replaced ahead', 'restarted', 'restarted ahead'] as const;

it('lists as many losses as the service lacks, however faults and planned work mix', async () => {
  const event = fc.record({
    fate: fc.constantFrom(...fates),
    atS: fc.nat(600),
    delayS: fc.integer({ min: 1, max: 25 }),
  });
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 12 }), (events) => {
      const [losses, departures, returns, startsMs]: [Recorded<Loss>[], Departure[], Return[], number[]] = [
        [],
        [],
        [],
        [],
      ];
      // What leaves before the first loss counts as not needed.
      const all = [{ fate: 'lost', atS: -60, delayS: 1 }, ...events];
      for (const [i, { atS, delayS, fate }] of all.entries()) {
        const atMs = startMs + atS * 1_000 + i;
        const nextMs = atMs + (fate.endsWith('ahead') ? -delayS : delayS) * 1_000;
        const place = { instance: `i${i}`, host: '', version: '', zone: '' };
        if (fate !== 'lost') startsMs.push(nextMs);
        if (fate === 'returns') returns.push({ startMs: nextMs, firstMs: 1 });
        else if (fate.startsWith('restarted')) departures.push({ version: '', startMs: 1, leftMs: atMs });
        else losses.push({ target: 'default/web', atMs, createdMs: 1, crash: '', ...place });
      }
      const lacking = all.filter(({ fate }) => fate === 'lost');
      expect(
        unreplaced(
          losses,
          startsMs.map((ms) => ({ startMs: ms, version: '' })),
          { losses, departures, returns },
        ),
      ).toHaveLength(lacking.length);
    }),
  );
});

it.each([
  { version: 'v1', aheadS: 20, listed: 0 },
  { version: 'v1', aheadS: 60, listed: 1 },
  { version: 'v2', aheadS: 200, listed: 0 },
  { version: 'v2', aheadS: 400, listed: 1 },
])('a start of $version, $aheadS s before a loss of v1, leaves $listed listed', ({ aheadS, listed, version }) => {
  const place = { instance: 'old', host: '', version: 'v1', zone: '' };
  const losses = [{ target: 'default/web', atMs: startMs, createdMs: 1, crash: '', ...place }];
  const starts = [{ startMs: startMs - aheadS * 1_000, version }];
  expect(unreplaced(losses, starts, { losses, departures: [], returns: [] })).toHaveLength(listed);
});

it('a canary that had left before a loss does not replace it', () => {
  const place = { instance: 'old', host: '', version: 'v1', zone: '' };
  const losses = [{ target: 'default/web', atMs: startMs, createdMs: 1, crash: '', ...place }];
  const departures = [{ version: 'v2', startMs: startMs - 100_000, leftMs: startMs - 60_000 }];
  expect(unreplaced(losses, [], { losses, departures, returns: [] })).toEqual(losses);
});

it('a deployment stays a replacement after its version has left, and a scale-down takes no later one', () => {
  const place = { instance: 'old', host: '', version: 'v1', zone: '' };
  const losses = [{ target: 'default/web', atMs: startMs, createdMs: 1, crash: '', ...place }];
  const left = { version: 'v2', startMs: startMs - 50_000, leftMs: startMs + 60_000 };
  expect(unreplaced(losses, [], { losses, departures: [left], returns: [] })).toEqual([]);
  const departures = [{ version: 'v1', startMs: 1, leftMs: startMs - 20_000 }];
  expect(
    unreplaced(losses, [{ version: 'v1', startMs: startMs + 5_000 }], { losses, departures, returns: [] }),
  ).toEqual([]);
});

it('chooses the same of two hosts that were lost at once, whichever had registered first', () => {
  const left = (...hosts: string[]) => {
    const lost = { target: 'default/web', atMs: startMs, crash: '', version: '', zone: '' };
    const losses = hosts.map((host, i) => ({ ...lost, instance: host, host, createdMs: startMs - 20_000 + i }));
    const starts = [{ startMs: startMs + 60_000, version: '' }];
    return unreplaced(losses, starts, { losses, departures: [], returns: [] }).map(({ host }) => host);
  };
  expect([left('a', 'b'), left('b', 'a')]).toEqual([['a'], ['a']]);
});

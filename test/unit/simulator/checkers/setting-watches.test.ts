import { expect, it } from 'vitest';
import { stateMachineLimits as bounds } from '../../../../src/core/state-machine/types.ts';
import type { Action, Operation, Outcome, SettingsStep, SimEvent } from '../../../kit/simulator/types.ts';
import { SettingWatches } from '../../../kit/simulator/checkers/setting-watches.ts';

type Change = SettingsStep['changed'][number];

/** The checker's verdict on these events, if the final version of `k` is `atEnd` (0: none). */
function verdict(atEnd: number, ...events: readonly SimEvent[]): string {
  const breaches: string[] = [];
  const view = { nowMs: 0, clockRateMax: 1, clockRateMin: 1, breach: (_: string, text: string) => breaches.push(text) };
  const checker = new SettingWatches(view, () => new Map(atEnd === 0 ? [] : [['k', atEnd]]), bounds);
  for (const event of events) checker.see(event);
  checker.atEnd();
  return breaches[0] ?? '';
}

let operations = 0;
function call(kind: 'put' | 'delete', outcome: Partial<Outcome>, value = 0): SimEvent[] {
  const then = [{ kind, name: 'k', value, version: 0 }];
  const action: Action = { kind: 'change-settings', mark: '', compare: [], then, otherwise: [] };
  const operation: Operation = { number: ++operations, client: 'c', action, startMs: 0, endMs: 0, outcome: undefined };
  operation.outcome = { kind: 'ok', revision: 1, member: 'a', ...outcome } as Outcome;
  return [
    { kind: 'invoked', operation },
    { kind: 'returned', operation },
  ];
}

function told(revision: number, changed: Omit<Change, 'name'> & Partial<Change>, isReset = false): SimEvent {
  const step = { watch: 1, client: 'c', member: 'a', revision, isReset, changed: [{ name: 'k', ...changed }] };
  return { kind: 'settings-watched', step };
}

const put = (version: number): SimEvent[] => call('put', { versions: [version] }, version * 10);
const installed: SimEvent = {
  kind: 'replica',
  member: 'a',
  life: 1,
  event: { kind: 'snapshot-installed', index: 8, revision: 8 },
};
const deletion = call('delete', { existed: true });
const one = told(1, { version: 1, value: 10 });

it.each<[string, RegExp | '', number, readonly SimEvent[]]>([
  ['a valid history', '', 2, [...put(1), one, ...put(2), told(2, { version: 2, value: 20 })]],
  [
    'two values of a version',
    /version 1 of k is 11, others were shown 10/,
    1,
    [...put(1), told(1, { version: 1, value: 11 })],
  ],
  ['a gap', /version 3 of k comes behind 1/, 3, [one, told(2, { version: 3, value: 30 })]],
  ['a repeat', /version 1 of k comes behind 1/, 1, [one, told(2, { version: 1, value: 10 })]],
  ['a change that was not told', /ends with version 1 of k, not 2/, 2, [one, ...put(1), ...put(2)]],
  ['a deletion that was not told', /ends with version 1 of k, not 0/, 0, [one, ...put(1), ...deletion]],
  ['a deletion before the watch', '', 0, [...put(1), ...deletion, told(3, { name: 'j', version: 2, value: 0 })]],
  [
    'a key that came and went before a reset',
    '',
    5,
    [
      one,
      told(2, { version: 2, value: 0 }),
      installed,
      told(8, { name: 'j', version: 1, value: 10 }, true),
      told(9, { version: 5, value: 50 }),
      told(10, { name: 'j', version: 2, value: 0 }),
    ],
  ],
  [
    'a key that came and went before a reset that brought nothing new',
    '',
    5,
    [one, told(2, { version: 2, value: 0 }), installed, told(9, { version: 5, value: 50 })],
  ],
  [
    'a gap behind a deletion, when no state was replaced since',
    /version 5 of k comes behind 2/,
    5,
    [
      installed,
      told(8, { version: 1, value: 10 }),
      told(9, { version: 2, value: 0 }),
      told(10, { version: 5, value: 50 }),
    ],
  ],
  ['a reset without a reason', /a resets it/, 3, [one, told(2, { version: 3, value: 30 }, true)]],
])('%s', (_what, expected, atEnd, events) => {
  if (expected === '') expect(verdict(atEnd, ...events)).toBe('');
  else expect(verdict(atEnd, ...events)).toMatch(expected);
});

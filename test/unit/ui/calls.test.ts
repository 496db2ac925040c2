import { expect, it } from 'vitest';
import { noReasons } from '../../../src/domain/call-reasons.ts';
import { lateStarter } from '../../../src/format/late-start.ts';
import { unservedTone, versionlessLabel } from '../../../src/ui/data/calls.ts';

it.each([
  [{}, 'neutral'],
  [{ rejected: 100 }, 'neutral'],
  [{ denied: 5 }, 'neutral'],
  [{ throttled: 6, abandoned: 6 }, 'fair'],
  [{ denied: 70 }, 'bad'],
])('100 calls with the reasons %j are %s', (reasons, tone) => {
  expect(unservedTone({ calls: 100, reasons: { ...noReasons, ...reasons } })).toBe(tone);
});

it.each([
  ['one has restarted', [3_600, 120, 300], 'm1'],
  ['the restart was before the window', [3_600, 901], undefined],
  ['the cluster is new', [70, 60, 55], undefined],
  ['there is only one', [60], undefined],
  ['none is known', [], undefined],
])('finds the member that lacks a part of the history if %s', (_, seconds, memberId) => {
  const members = seconds.map((each, i) => ({ memberId: `m${i}`, uptimeMs: 1_000 * each }));
  expect(lateStarter(members, 900_000)?.memberId).toBe(memberId);
});

it.each([
  [true, 0, undefined, 'no version'],
  [false, 1, 5, 'no instance found'],
  [false, 1, undefined, 'no instance found'],
  [false, 1, 0, 'version unknown'],
  [false, 0.5, 5, 'version unknown'],
])(
  'names calls without a version: running %s, errors %s, no instance %s',
  (isRunning, errorRatio, noInstance, label) => {
    const recent = noInstance === undefined ? undefined : { calls: 5, reasons: { ...noReasons, noInstance } };
    expect(versionlessLabel(isRunning, { errorRatio }, recent)).toBe(label);
  },
);

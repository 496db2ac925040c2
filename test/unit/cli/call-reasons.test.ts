import { expect, it } from 'vitest';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { recentStats } from '../../../src/cli/output/json-calls.ts';
import { mapLines } from '../../../src/cli/calls/map-command.ts';
import { recentCallsLines } from '../../../src/cli/calls/recent-calls.ts';
import type { MapArrow, RecentFigures, RecentStats } from '../../../src/client/types.ts';
import { noReasons } from '../../../src/domain/call-reasons.ts';

const reasons = { ...noReasons, tls: 6, denied: 9, retried: 6 };
const rates = { callsPerMinute: 60, errorsPerMinute: 6, meanUs: 1_000, slowestUs: 2_000 };
const edge: MapArrow = {
  caller: 'default/web',
  identity: '',
  target: 'default/pay',
  programs: 1,
  reporting: 1,
  versions: [{ ...rates, version: 'v1', callsPerMinute: 30 }],
  ...rates,
};

function recentWith(more: Pick<RecentFigures, 'reasons'>): RecentStats {
  const counts = { calls: 60, errors: 6, clientErrors: 9, timedCalls: 54, medianUs: 1_000, p99Us: 2_000 };
  const total = { version: 'v1', id: '', ...counts, ...more };
  const instances = [{ version: 'v1', id: 'a', ...counts }];
  return { total, versions: [total], instances, unattributedCalls: 0, truncated: false, silentMembers: [] };
}

it('explain adds a last column if there are reasons', () => {
  expect(recentCallsLines(recentWith({ reasons })).slice(2)).toEqual([
    'VERSION  INSTANCE  CALLS  ERRORS  REJECTED  MEDIAN  P99   REASONS',
    'v1       (all)     60     10%     15%       1 ms    2 ms  denied 9, TLS failure 6',
    'v1       a         60     10%     15%       1 ms    2 ms  -',
  ]);
  expect(recentCallsLines(recentWith({ reasons: noReasons }))).toEqual(recentCallsLines(recentWith({})));
});

it('map adds a last column if there are reasons, which versions do not repeat', () => {
  expect(mapLines([{ ...edge, reasons, security: 'encrypted' }])).toEqual([
    'CALLER  SERVICE  PROGRAMS  CALLS  ERRORS  MEAN  SLOWEST  SECURITY   REASONS (1m)',
    'web     pay      1         1/s    10%     1 ms  2 ms     encrypted  denied 9, TLS failure 6',
    'web     pay@v1   -         0.5/s  20%     1 ms  2 ms     -          -',
  ]);
  expect(mapLines([edge])[0]).toMatch(/SLOWEST$/);
});

it('the JSON documents have the reasons', () => {
  const map = { schema: 'rollcall.map.v1', arrows: [{ ...edge, reasons }, edge], truncated: false, silentMembers: [] };
  expect(jsonDocuments['rollcall.map.v1'].parse(map)).toEqual(map);
  expect(recentStats.parse(recentWith({ reasons }))).toEqual(recentWith({ reasons }));
});

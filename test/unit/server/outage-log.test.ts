import { expect, it } from 'vitest';
import { healthOf } from '../../../src/frontends/http/health-report.ts';
import type { ReplicaStatus } from '../../../src/core/replica/types.ts';
import { OutageLog } from '../../../src/server/telemetry/outage-log.ts';
import { ReplicaDouble } from '../../kit/doubles/replica-double.ts';

function logged(...seen: readonly (readonly [ms: number, changes: Partial<ReplicaStatus>])[]): string[] {
  const lines: string[] = [];
  const log = new OutageLog({
    afterMs: 2_000,
    log: ({ level, message, fields }) => lines.push(`${level} ${message} ${JSON.stringify(fields)}`),
  });
  const replica = new ReplicaDouble();
  for (const [ms, changes] of seen) {
    replica.reported = { phase: 'serving', leader: 'a', ...changes };
    const status = replica.status();
    log.see(healthOf(status), status, ms);
  }
  return lines;
}

const peer = { address: '', boot: 0, clientAddress: '', levels: undefined, lastHeardMs: undefined, matchIndex: 0 };
const link = { ...peer, queuedBytes: 0, droppedBatches: 0, replicationState: '' };
const peers = [
  { ...link, memberId: 'b', connected: false },
  { ...link, memberId: 'c', connected: true },
];

it('logs a long outage once with its reason, and the recovery once', () => {
  const away = { leader: '', peers };
  const lines = logged([0, {}], [100, away], [2_099, away], [2_100, away], [9_000, away], [9_100, {}], [9_200, {}]);
  expect(lines).toEqual([
    'warn does not serve: no leader is known; stale reads only {"reason":"no-leader","unreachable":"b","ms":2000}',
    'info serves again {"ms":9000}',
  ]);
});

it('is silent about elections, starts and stops', () => {
  const lines = logged([0, { leader: '' }], [1_999, { leader: '' }], [2_000, {}], [3_000, { leader: '' }], [4_000, {}]);
  expect(lines).toEqual([]);
  expect(logged([0, { phase: 'forming' }], [9_000, { phase: 'forming' }], [9_100, { phase: 'stopping' }])).toEqual([]);
});

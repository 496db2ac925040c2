import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { configurationOf } from '../../../scripts/bench/cluster/settings.ts';
import { type Sample, tableOf } from '../../../scripts/bench/cluster/table.ts';

function samplesOf(store: string, unit: Sample['unit'], values: readonly number[]): Sample[] {
  return values.map((value) => ({ row: 'a row', store, unit, value }));
}

describe('the table of the benchmark', () => {
  it('takes the ratio of a rate within each round', () => {
    const samples = [...samplesOf('ours', '/s', [200, 900]), ...samplesOf('theirs', '/s', [100, 300])];
    expect(tableOf(samples, ['ours', 'theirs'])).toContain('| a row | 550 /s | 200 /s | 2.50 [2.00-3.00] |');
  });

  it('shows a longer time as a ratio below 1', () => {
    const samples = [...samplesOf('ours', 'ms', [400]), ...samplesOf('theirs', 'ms', [100])];
    expect(tableOf(samples, ['ours', 'theirs'])).toContain('| a row | 400 ms | 100 ms | 0.25 |');
  });
});

describe('the settings of the benchmark', () => {
  it('become YAML', () => {
    const lines = configurationOf(['raft.tickMs: 20', 'listen.wire: grpc-js', 'raft.heartbeatTicks: 1']);
    expect(parse(lines)).toEqual({
      listen: { wire: 'grpc-js' },
      raft: { tickMs: 20, heartbeatTicks: 1 },
    });
  });
});

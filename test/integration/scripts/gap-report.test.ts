import { join } from 'node:path';
import { expect, it } from 'vitest';
import {
  planRounds,
  readResults,
  renderResults,
  resultOfOtherSetup,
  writeResults,
} from '../../../scripts/bench/failover/gap-report.ts';
import type { EventKind, GapResult } from '../../../scripts/bench/failover/gap-run.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

function result(kind: EventKind, gaps: readonly number[], breaches: readonly string[] = []): GapResult {
  const others = { fromMs: 0, terms: 1, lateMs: 1, writesPerSecond: 1_000, retries: 3, failed: 1, wholeMs: 900 };
  const rounds = gaps.map((gapMs) => ({ kind, gapMs, ...others }));
  return { name: 'Rollcall', setup: 'calls', rounds, acknowledged: 500, breaches, seconds: 10 };
}

it('plans the remaining rounds, interleaving the kinds', () => {
  const wanted = { kill: 5, pause: 2, term: 1, none: 0 };
  expect(planRounds(wanted, 'Rollcall', [])).toEqual([
    'kill',
    'pause',
    'kill',
    'kill',
    'term',
    'kill',
    'pause',
    'kill',
  ]);
  const done = [result('kill', [1, 2, 3]), result('pause', [1, 2, 3])];
  expect(planRounds(wanted, 'Rollcall', done)).toEqual(['kill', 'term', 'kill']);
  expect(planRounds(wanted, 'etcd', done)).toHaveLength(8);
});

it('adds the runs of one store up', () => {
  const hundred = Array.from({ length: 100 }, (_, i) => i + 1);
  const text = renderResults([result('kill', hundred.slice(50)), result('kill', hundred.slice(0, 50), ['x'])], 'again');
  expect(text).toContain('| Rollcall | kill | 100 | 50 | 99 | 100 | 100 | 1000 (1000) |');
  expect(text).toContain('- Rollcall (calls): 1000 acknowledged writes in 20 s, 1 breaches\n- BREACH of Rollcall: x');
});

it('detects results measured with a different setup', () => {
  const done = [result('kill', [1])];
  expect(resultOfOtherSetup(done, new Map([['Rollcall', 'calls']]))).toBeUndefined();
  expect(resultOfOtherSetup(done, new Map([['etcd', 'sessions']]))).toBeUndefined();
  expect(resultOfOtherSetup(done, new Map([['Rollcall', 'sessions']]))).toBe(done[0]);
});

it('keeps the results of earlier runs', () => {
  const directory = new Scratch().path;
  const file = join(directory, 'results.json');
  expect(readResults(file)).toEqual([]);
  const results = [result('term', [7])];
  writeResults(file, results);
  expect(readResults(file)).toEqual(results);
});

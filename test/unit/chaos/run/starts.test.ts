import { expect, it } from 'vitest';
import { startsIn } from '../../../kit/chaos/run/starts.ts';

it('extracts startup times from a log, ignoring truncated lines', () => {
  const serves = (ms: number): string => `{"level":"info","clients":"0.0.0.0:7400","startMs":${ms},"msg":"serves"}`;
  const log = [serves(410), '{"level":"info","msg":"stopping"}', serves(1_200), serves(9).slice(0, -3)].join('\n');
  expect(startsIn(log)).toEqual([410, 1_200]);
});

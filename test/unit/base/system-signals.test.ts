import { expect, it } from 'vitest';
import { withoutDuplicateSignals } from '../../../src/base/system-signals.ts';

it('drops only immediate duplicates of stop signals', () => {
  let nowMs = 5;
  const heard: string[] = [];
  const hear = withoutDuplicateSignals((signal: string) => heard.push(signal), { monotonicMs: () => nowMs });
  for (const signal of ['SIGTERM', 'SIGTERM', 'SIGINT', 'SIGUSR1', 'SIGUSR1']) hear(signal);
  expect(heard.splice(0)).toEqual(['SIGTERM', 'SIGINT', 'SIGUSR1', 'SIGUSR1']);
  nowMs += 1_000;
  hear('SIGTERM');
  expect(heard).toEqual(['SIGTERM']);
});
